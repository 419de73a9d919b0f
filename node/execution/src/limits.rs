//! The request sizes and methods that a client accepts: learnt from its refusals, remembered for as long as the process runs.

use common::sync::Mutex;

/// Blocks that logs are asked of at once, at first and at most.
const BLOCKS: (u64, u64) = (200, 2000);
/// Blocks that are read as one, from their headers to their logs: where one answer in a hundred breaks off, a long range is never read.
const RANGE: (u64, u64) = (2000, 2000);
/// Calls in one batch, at first and at most: clients allow 100 or more.
const CALLS: (u64, u64) = (100, 100);
/// After so many answers a size that was refused is tried again: what is too much depends on what is in the blocks.
const FORGIVEN_AFTER: u32 = 64;

/// A size that a client takes. It grows with each answer, up to what was refused.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Size {
    first: u64,
    now: u64,
    most: u64,
    /// The largest that was answered.
    answered: u64,
    /// The smallest that was refused.
    refused: Option<u64>,
    answers: u32,
}

impl Size {
    pub(crate) const fn new(first: u64, most: u64) -> Self {
        Self { first, now: first, most, answered: 0, refused: None, answers: 0 }
    }

    pub(crate) const fn now(&self) -> u64 {
        self.now
    }

    /// So much was answered. Less than the present size proves nothing.
    pub(crate) fn answered(&mut self, size: u64) {
        if size < self.now {
            return;
        }
        self.answered = self.now;
        self.answers = self.answers.saturating_add(1);
        if self.answers >= FORGIVEN_AFTER {
            (self.refused, self.answers) = (None, 0);
        }
        let wider = match self.refused {
            None => self.now.saturating_mul(2),
            // Half-way to what was refused, until that is hardly more.
            Some(refused) => match refused.saturating_sub(self.now) / 2 {
                step if step > self.now / 8 => self.now.saturating_add(step),
                _ => self.now,
            },
        };
        self.now = wider.min(self.most);
    }

    /// So much was answered, and no more than `size` should have been asked for.
    fn shrink_to(&mut self, size: u64) {
        self.now = self.now.min(size.max(1));
    }

    /// So much was refused. False when there is nothing smaller to ask for: then it was not for the size.
    pub(crate) fn refused(&mut self, size: u64) -> bool {
        if size <= 1 {
            *self = Self::new(self.first, self.most);
            return false;
        }
        // Several that are on their way at once are refused for one reason.
        if size > self.now {
            return true;
        }
        self.refused = Some(size);
        self.answers = 0;
        // What was answered once may be refused now: then it is halved with the next refusal.
        let answered = std::mem::take(&mut self.answered);
        self.now = if answered > 0 && answered < size { answered } else { size / 2 };
        true
    }
}

/// What there can be too much of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Blocks whose logs are asked for in one call.
    Blocks,
    /// Calls in one batch.
    Calls,
    /// Blocks that are read as one.
    Range,
}

/// Whether a client has a method.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Has {
    /// It was not asked yet.
    #[default]
    Unknown,
    /// It has.
    Yes,
    /// It has not.
    No,
}

#[derive(Debug)]
struct Learnt {
    blocks: Size,
    calls: Size,
    range: Size,
    headers: Has,
    receipts: Has,
}

/// What is known of one client.
#[derive(Debug)]
pub struct Limits(Mutex<Learnt>);

impl Default for Limits {
    fn default() -> Self {
        Self(Mutex::new(Learnt {
            blocks: Size::new(BLOCKS.0, BLOCKS.1),
            calls: Size::new(CALLS.0, CALLS.1),
            range: Size::new(RANGE.0, RANGE.1),
            headers: Has::Unknown,
            receipts: Has::Unknown,
        }))
    }
}

impl Limits {
    /// For questions about a few accounts, whose answers are short: many providers take 10,000 blocks.
    pub fn for_few_logs() -> Self {
        let limits = Self::default();
        limits.0.lock().blocks = Size::new(10_000, 10_000);
        limits
    }

    fn size(learnt: &mut Learnt, kind: Kind) -> &mut Size {
        match kind {
            Kind::Blocks => &mut learnt.blocks,
            Kind::Calls => &mut learnt.calls,
            Kind::Range => &mut learnt.range,
        }
    }

    /// How much to ask for at once; never 0.
    pub(crate) fn now(&self, kind: Kind) -> u64 {
        Self::size(&mut self.0.lock(), kind).now()
    }

    /// So much was answered.
    pub(crate) fn answered(&self, kind: Kind, size: u64) {
        Self::size(&mut self.0.lock(), kind).answered(size);
    }

    /// So much was refused; false when there is nothing smaller to ask for.
    pub(crate) fn refused(&self, kind: Kind, size: u64) -> bool {
        Self::size(&mut self.0.lock(), kind).refused(size)
    }

    /// An answer was larger than is good for memory: no more than this is asked for next.
    pub(crate) fn shrink_to(&self, kind: Kind, size: u64) {
        Self::size(&mut self.0.lock(), kind).shrink_to(size);
    }

    /// Whether it gives headers without the list of transactions.
    pub(crate) fn headers(&self) -> Has {
        self.0.lock().headers
    }

    pub(crate) fn note_headers(&self, has: bool) {
        self.0.lock().headers = if has { Has::Yes } else { Has::No };
    }

    pub(crate) fn forget_headers(&self) {
        self.0.lock().headers = Has::Unknown;
    }

    /// Whether it gives the receipts of a block.
    pub fn receipts(&self) -> Has {
        self.0.lock().receipts
    }

    pub(crate) fn note_receipts(&self, has: bool) {
        self.0.lock().receipts = if has { Has::Yes } else { Has::No };
    }
}

#[cfg(test)]
mod tests {
    use super::Size;

    /// Reads so many blocks of a client that answers up to `limit` at once; returns questions and refusals.
    fn read(blocks: u64, limit: u64) -> (u64, u64) {
        let mut size = Size::new(200, 2000);
        let (mut left, mut asked, mut refused) = (blocks, 0, 0);
        while left > 0 {
            asked += 1;
            let now = size.now().min(left);
            if now <= limit {
                size.answered(now);
                left -= now;
            } else {
                assert!(size.refused(now));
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
        let mut size = Size::new(2, 10);
        assert!(size.refused(2) && size.now() == 1 && !size.refused(1));
        assert_eq!(size.now(), 2, "it was not for the size");
    }
}
