//! Deprecated aliases of public methods that have been renamed since a release.

use store::HistoryDb;
use types::{Epoch, PublicKeyBytes, Root, Slot};

use crate::interchange::Interchange;
use crate::{Certainty, HistoryBackup, HistoryError, HistoryVersion, Message, Signer, Vault, Watermarks};

#[doc(hidden)]
impl Vault {
    /// Deprecated alias of [`Self::watermarks`], kept for compatibility with earlier releases.
    pub fn marks(&self, shares: &[PublicKeyBytes]) -> Result<Vec<Option<Watermarks>>, HistoryError> {
        self.watermarks(shares)
    }

    /// Deprecated alias of [`Self::history_version`], kept for compatibility with earlier releases.
    pub fn history_mark(&self) -> HistoryVersion {
        self.history_version()
    }

    /// Deprecated alias of [`Self::bind_shares`], kept for compatibility with earlier releases.
    pub fn claim(&self, given: &[Signer]) -> Result<Vec<Signer>, HistoryError> {
        self.bind_shares(given)
    }

    /// Deprecated alias of [`Self::may_have_run_elsewhere`], kept for compatibility with earlier releases.
    pub fn is_provisional(&self) -> Result<bool, HistoryError> {
        self.may_have_run_elsewhere()
    }

    /// Deprecated alias of [`Self::count_open_floors`], kept for compatibility with earlier releases.
    pub fn open_floors(&self, certainty: Certainty) -> usize {
        self.count_open_floors(certainty)
    }

    /// Deprecated alias of [`Self::complete_floors`], kept for compatibility with earlier releases.
    pub fn settle(&self, now: Option<(Epoch, Slot)>, justified: Option<Epoch>) -> Result<(), HistoryError> {
        self.complete_floors(now, justified)
    }
}

#[doc(hidden)]
impl HistoryBackup {
    /// Deprecated alias of [`Self::count_newer_shares`], kept for compatibility with earlier releases.
    pub fn shares_ahead(&self, db: &HistoryDb) -> Result<usize, HistoryError> {
        self.count_newer_shares(db)
    }
}

#[doc(hidden)]
impl Message {
    /// Deprecated alias of [`Self::watermarks_after`], kept for compatibility with earlier releases.
    pub fn raise(&self, watermarks: Watermarks) -> Watermarks {
        self.watermarks_after(watermarks)
    }
}

#[doc(hidden)]
impl Interchange {
    /// Deprecated alias of [`Self::of_watermarks`], kept for compatibility with earlier releases.
    pub fn of_marks(chain: Root, shares: impl IntoIterator<Item = (PublicKeyBytes, Watermarks)>) -> Self {
        Self::of_watermarks(chain, shares)
    }
}
