//! What the slashing protection database forgets when its network moves to another contract.

use store::{HistoryDb, HistoryTable};

use crate::error::Result;
use crate::exits::decode_exit;
use crate::history::{self, SlashingDbTxn, WatermarksRow, read_rows};
use crate::permit::SignerId;

/// Ends all registrations on a retired contract, in one transaction, and returns their shares. Idempotent.
///
/// No watermark or record changes. Every share is flagged as not loaded, so it gets a new floor if it is ever
/// registered again. Exit requests are dropped, since a request holds for one registration only.
///
/// # Errors
/// The database failed. Nothing is changed then.
pub fn retire_shares(db: &HistoryDb) -> Result<Vec<SignerId>> {
    let shares = history::read_shares(db)?;
    let exits = read_rows(db, HistoryTable::Exits, &[], decode_exit)?;
    SlashingDbTxn::transact(db, |tables| {
        for (share, row) in &shares {
            tables.update_watermarks(share, Some(*row), WatermarksRow { armed: false, ..*row })?;
        }
        exits.iter().try_for_each(|exit| tables.remove_exit(&exit.validator))
    })?;
    for exit in exits {
        tracing::warn!(validator = %exit.validator, "exit request of the old contract dropped: the owner must request the exit again");
    }
    let signer =
        |(share, row): (_, WatermarksRow)| Some(SignerId { validator: row.known_validator()?, share });
    Ok(shares.into_iter().filter_map(signer).collect())
}
