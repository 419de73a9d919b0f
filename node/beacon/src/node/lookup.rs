//! The form in which one node takes the question for validators. Older nodes and gateways refuse the POST, or long requests.

use crate::http::error::CallError;

/// Keys in one POST; 512 as in the reference node.
pub(crate) const KEYS_PER_POST: usize = 512;
/// Keys in one GET: an address of 3 kB, where servers allow 4 or 8.
const KEYS_PER_GET: usize = 30;

/// A method, and the keys in one request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lookup {
    Post(usize),
    Get(usize),
}

impl Default for Lookup {
    fn default() -> Self {
        Self::Post(KEYS_PER_POST)
    }
}

impl Lookup {
    pub const fn keys(self) -> usize {
        let (Self::Post(keys) | Self::Get(keys)) = self;
        keys
    }

    /// What to try after a request with `sent` keys was refused; `None` when no other form can help.
    pub fn after(self, sent: usize, error: &CallError) -> Option<Self> {
        let CallError::Status { status, .. } = error else { return None };
        let half = sent / 2;
        match (self, *status) {
            (Self::Post(_), 413) if half >= KEYS_PER_GET => Some(Self::Post(half)),
            (Self::Post(_), _) if error.is_final() => Some(Self::Get(KEYS_PER_GET)),
            (Self::Get(_), 400 | 403 | 413 | 414 | 431) if half > 0 => Some(Self::Get(half)),
            (Self::Post(_) | Self::Get(_), _) => None,
        }
    }
}
