//! The request sizes and methods that a client accepts: learnt from its errors, and kept until the process
//! exits.

use parking_lot::Mutex;

/// Initial and maximum number of blocks per log request.
const BLOCKS: (u64, u64) = (200, 2000);
/// Initial and maximum number of blocks per read, headers and logs together. If 1% of responses fail, a long
/// range never completes.
const RANGE: (u64, u64) = (2000, 2000);
/// Initial and maximum calls per batch. Clients allow 100 or more.
const CALLS: (u64, u64) = (100, 100);
/// A rejected size is retried after this many successes, since the limit depends on the blocks' contents.
const RETRY_REJECTED_AFTER: u32 = 64;

/// An adaptive request size. It grows with each success, up to a rejected size.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AdaptiveSize {
    first: u64,
    now: u64,
    most: u64,
    /// The largest accepted size.
    answered: u64,
    /// The smallest rejected size.
    refused: Option<u64>,
    answers: u32,
}

impl AdaptiveSize {
    pub(crate) const fn new(first: u64, most: u64) -> Self {
        Self { first, now: first, most, answered: 0, refused: None, answers: 0 }
    }

    pub(crate) const fn current(&self) -> u64 {
        self.now
    }

    /// Records a success. One below the current size proves nothing.
    pub(crate) fn record_success(&mut self, size: u64) {
        if size < self.now {
            return;
        }
        self.answered = self.now;
        self.answers = self.answers.saturating_add(1);
        if self.answers >= RETRY_REJECTED_AFTER {
            (self.refused, self.answers) = (None, 0);
        }
        let wider = match self.refused {
            None => self.now.saturating_mul(2),
            // Grow half-way to the rejected size, unless it is close.
            Some(refused) => match refused.saturating_sub(self.now) / 2 {
                step if step > self.now / 8 => self.now.saturating_add(step),
                _ => self.now,
            },
        };
        self.now = wider.min(self.most);
    }

    /// Lowers the current size to `size`, after a response that was too large.
    fn shrink_to(&mut self, size: u64) {
        self.now = self.now.min(size.max(1));
    }

    /// Records a rejection. Returns `false` if `size` is already minimal, and so was not the cause.
    pub(crate) fn record_rejection(&mut self, size: u64) -> bool {
        if size <= 1 {
            *self = Self::new(self.first, self.most);
            return false;
        }
        // Concurrent requests fail for the same reason: shrink only once.
        if size > self.now {
            return true;
        }
        self.refused = Some(size);
        self.answers = 0;
        // A size accepted earlier may fail now; if so, the next rejection halves it.
        let answered = std::mem::take(&mut self.answered);
        self.now = if answered > 0 && answered < size { answered } else { size / 2 };
        true
    }
}

/// Which request size is limited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SizeKind {
    /// Blocks per `eth_getLogs` call.
    Blocks,
    /// Calls in one batch.
    Calls,
    /// Blocks per range read.
    Range,
}

/// Whether a client has a method.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Has {
    /// Not yet tried.
    #[default]
    Unknown,
    /// It has.
    Yes,
    /// Missing.
    No,
}

#[derive(Debug)]
struct Learnt {
    blocks: AdaptiveSize,
    calls: AdaptiveSize,
    range: AdaptiveSize,
    headers: Has,
    receipts: Has,
}

/// A client's learnt limits.
#[derive(Debug)]
pub struct Limits(Mutex<Learnt>);

impl Default for Limits {
    fn default() -> Self {
        Self(Mutex::new(Learnt {
            blocks: AdaptiveSize::new(BLOCKS.0, BLOCKS.1),
            calls: AdaptiveSize::new(CALLS.0, CALLS.1),
            range: AdaptiveSize::new(RANGE.0, RANGE.1),
            headers: Has::Unknown,
            receipts: Has::Unknown,
        }))
    }
}

impl Limits {
    /// Limits for queries about a few accounts, with few results: many providers allow 10,000 blocks.
    pub fn for_few_logs() -> Self {
        let limits = Self::default();
        limits.0.lock().blocks = AdaptiveSize::new(10_000, 10_000);
        limits
    }

    fn size(learnt: &mut Learnt, kind: SizeKind) -> &mut AdaptiveSize {
        match kind {
            SizeKind::Blocks => &mut learnt.blocks,
            SizeKind::Calls => &mut learnt.calls,
            SizeKind::Range => &mut learnt.range,
        }
    }

    /// The current request size; never 0.
    pub(crate) fn current(&self, kind: SizeKind) -> u64 {
        Self::size(&mut self.0.lock(), kind).current()
    }

    /// Records a success.
    pub(crate) fn record_success(&self, kind: SizeKind, size: u64) {
        Self::size(&mut self.0.lock(), kind).record_success(size);
    }

    /// Records a rejection; `false` if the size is already minimal.
    pub(crate) fn record_rejection(&self, kind: SizeKind, size: u64) -> bool {
        Self::size(&mut self.0.lock(), kind).record_rejection(size)
    }

    /// Lowers the request size to `size`, after a response that took too much memory.
    pub(crate) fn shrink_to(&self, kind: SizeKind, size: u64) {
        Self::size(&mut self.0.lock(), kind).shrink_to(size);
    }

    /// Whether the client serves `eth_getHeaderByNumber`.
    pub(crate) fn headers(&self) -> Has {
        self.0.lock().headers
    }

    pub(crate) fn note_headers(&self, has: bool) {
        self.0.lock().headers = if has { Has::Yes } else { Has::No };
    }

    pub(crate) fn forget_headers(&self) {
        self.0.lock().headers = Has::Unknown;
    }

    /// Whether the client serves block receipts.
    pub fn receipts(&self) -> Has {
        self.0.lock().receipts
    }

    pub(crate) fn note_receipts(&self, has: bool) {
        self.0.lock().receipts = if has { Has::Yes } else { Has::No };
    }
}

#[cfg(test)]
mod tests {
    use super::AdaptiveSize;

    /// Reads so many blocks of a client that answers up to `limit` at once; returns questions and refusals.
    fn read(blocks: u64, limit: u64) -> (u64, u64) {
        let mut size = AdaptiveSize::new(200, 2000);
        let (mut left, mut asked, mut refused) = (blocks, 0, 0);
        while left > 0 {
            asked += 1;
            let now = size.current().min(left);
            if now <= limit {
                size.record_success(now);
                left -= now;
            } else {
                assert!(size.record_rejection(now));
                refused += 1;
            }
        }
        (asked, refused)
    }

    #[test]
    fn a_limit_is_learnt_and_remembered() {
        for limit in [1, 10, 50, 100, 999, 1000, 2000] {
            let (asked, refused) = read(100 * limit, limit);
            assert!(refused <= 20, "{limit}: {refused} of {asked} refused");
            assert!(asked <= 160, "{limit}: {asked} questions for what 100 would do");
        }
    }

    #[test]
    fn a_client_without_a_limit_is_soon_asked_for_the_most() {
        let (asked, refused) = read(200_000, u64::MAX);
        assert!(asked < 110 && refused == 0, "{asked}");
    }

    #[test]
    fn a_refused_single_one_cannot_be_made_smaller() {
        let mut size = AdaptiveSize::new(2, 10);
        assert!(size.record_rejection(2) && size.current() == 1 && !size.record_rejection(1));
        assert_eq!(size.current(), 2, "it was not for the size");
    }
}
