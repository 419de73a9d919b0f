//! How validators are requested from one beacon node. Older nodes and gateways reject the POST, or long
//! requests.

use crate::http::error::CallError;

/// Keys per POST; 512 as in ssv 2.5.
pub(crate) const KEYS_PER_POST: usize = 512;
/// Keys per GET: a 3 kB URL, where servers allow 4 or 8 kB.
const KEYS_PER_GET: usize = 30;

/// An HTTP method, and keys per request.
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
