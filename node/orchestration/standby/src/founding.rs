//! Creates and dissolves a group. Both use the signing history of a stopped node, and block while they do.

use store::HistoryDb;
use vault::group::{self as history, Position};
use vault::interchange;

use crate::error::{Result, StandbyError};
use crate::group::{Group, Head};

/// Creates the group from the history in `db`. Returns the initial number of rows.
///
/// # Errors
/// There is a group already, the history may be incomplete, or etcd does not answer.
pub async fn found(group: &Group, db: &HistoryDb) -> Result<usize> {
    if group.state().await?.head.is_some() {
        return Err(StandbyError::Exists);
    }
    if history::replication_position(db)?.is_some() {
        return Err(StandbyError::Lost);
    }
    let (Some(chain), false) = (interchange::stored_genesis_root(db)?, history::may_lack_history(db)?) else {
        return Err(StandbyError::Incomplete);
    };
    let (rows, position) =
        (history::replicated_rows(db)?, Position { group: rand::random(), term: 0, sequence: 0 });
    let head = Head {
        position,
        chain,
        writer: 0,
        slot: history::last_consensus_slot(&rows),
        is_alone: false,
        cleared: None,
        is_lost: false,
        resumed: None,
    };
    if !group.create(&head, &rows).await? {
        return Err(StandbyError::Exists);
    }
    history::merge_replicated_rows(db, chain, position, &[])?;
    Ok(rows.len())
}

/// Merges the shared history into this one and deletes the group, which fences every other machine. This one
/// can run alone afterwards.
///
/// With `force`, `db` leaves the group even if etcd is down or has lost data, and counts as restored from a
/// backup. Returns whether the group is gone from etcd.
///
/// # Errors
/// Machines are still running, or the database fails. Without `force` also: etcd does not answer or has lost
/// data.
pub async fn dissolve(group: &Group, db: &HistoryDb, force: bool) -> Result<bool> {
    let is_removed = match merge_and_remove_group(group, db, force).await {
        Ok(()) => true,
        Err(StandbyError::NoGroup) if force => true,
        Err(StandbyError::Etcd(_)) if force => false,
        Err(error) => return Err(error),
    };
    if force { history::force_leave_group(db) } else { history::leave_group(db) }?;
    Ok(is_removed)
}

async fn merge_and_remove_group(group: &Group, db: &HistoryDb, force: bool) -> Result<()> {
    let state = group.state().await?;
    if !state.machines.is_empty() {
        let names: Vec<_> = state.machines.iter().map(|machine| machine.name.as_str()).collect();
        return Err(StandbyError::Running(names.join(", ")));
    }
    let seen = history::replication_position(db)?;
    if let (None, Some(seen)) = (&state.head, seen)
        && group.was_removed_by(db.id(), seen).await?
    {
        return Ok(());
    }
    let stored =
        if force { state.head.as_ref().ok_or(StandbyError::NoGroup) } else { state.head_after(seen) }?;
    // If a later step fails, the history must still record that etcd is behind it.
    let position = seen.filter(|_| force).unwrap_or(stored.head.position);
    let rows = group.rows(&stored.head, 0).await?;
    history::merge_replicated_rows(db, stored.head.chain, position, &rows)?;
    history::unload_shares_below_floor(db, &rows, stored.head.resumed)?;
    if group.remove(stored, db.id()).await? { Ok(()) } else { Err(StandbyError::Changed) }
}
