//! Deprecated aliases of public methods that have been renamed since a release.

use store::HistoryDb;
use types::{Epoch, PublicKeyBytes, Root, Slot};

use crate::interchange::Interchange;
use crate::{Certainty, HistoryBackup, HistoryError, HistoryVersion, Message, Signer, Vault, Watermarks};

types::renamed_methods! { Vault:
    marks => watermarks(self: &Self, shares: &[PublicKeyBytes]) -> Result<Vec<Option<Watermarks>>, HistoryError>;
    sign_objects => sign_non_slashable(self: &Self, requests: &[crate::NonSlashableRequest]) -> Vec<Result<crate::Signed, crate::Refused>>;
    history_mark => history_version(self: &Self) -> HistoryVersion;
    claim => bind_shares(self: &Self, given: &[Signer]) -> Result<Vec<Signer>, HistoryError>;
    is_provisional => may_have_run_elsewhere(self: &Self) -> Result<bool, HistoryError>;
    open_floors => count_open_floors(self: &Self, certainty: Certainty) -> usize;
    settle => complete_floors(self: &Self, now: Option<(Epoch, Slot)>, justified: Option<Epoch>) -> Result<(), HistoryError>;
}

types::renamed_methods! { HistoryBackup:
    shares_ahead => count_newer_shares(self: &Self, db: &HistoryDb) -> Result<usize, HistoryError>;
}

types::renamed_methods! { Message:
    raise => watermarks_after(self: &Self, watermarks: Watermarks) -> Watermarks;
}

types::renamed_methods! { Interchange:
    of_marks => of_watermarks(chain: Root, shares: impl IntoIterator<Item = (PublicKeyBytes, Watermarks)>) -> Self;
}
