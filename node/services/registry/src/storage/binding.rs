//! Binds a data directory to one registry, one operator key and one signing history.

use sha2::{Digest as _, Sha256};
use store::{Batch, FileId, Generation, RegistryDb, RegistryTable};
use types::rules::NetworkRules;

use crate::error::RegistryError;
use crate::state::ports::HistoryVersion;

pub(crate) const NETWORK: &[u8] = b"network";
pub(crate) const CHAIN_ID: &[u8] = b"chain_id";
pub(crate) const CONTRACT: &[u8] = b"contract";
const HISTORY: &[u8] = b"history";
const OPERATOR: &[u8] = b"operator_key";
const REMOVED: &[u8] = b"operator_removed";
const SKIPPED_REGISTRATION: &[u8] = b"skipped_registration";

/// Checks the database against the configured network and key, or binds a new one.
pub(crate) fn check(db: &RegistryDb, rules: &NetworkRules, own_text: &[u8]) -> Result<(), RegistryError> {
    let chain = rules.chain_id.to_le_bytes();
    let facts: [(&'static str, &[u8], &[u8]); 3] = [
        ("network", NETWORK, rules.name.as_bytes()),
        ("chain id", CHAIN_ID, &chain),
        ("contract", CONTRACT, rules.contract.as_slice()),
    ];
    let mut batch = Batch::new();
    for (what, key, expected) in facts {
        match db.get(RegistryTable::Binding, key)? {
            None => batch.put(RegistryTable::Binding, key, expected),
            Some(found) if found == expected => {}
            Some(found) => {
                let (found, expected) = (display_value(what, &found), display_value(what, expected));
                return Err(RegistryError::OtherRegistry { what, found, expected });
            }
        }
    }
    let fingerprint = Sha256::digest(own_text);
    match db.get(RegistryTable::Binding, OPERATOR)? {
        None => batch.put(RegistryTable::Binding, OPERATOR, fingerprint.as_slice()),
        Some(found) if found == fingerprint.as_slice() => {}
        Some(_) => return Err(RegistryError::OtherOperator),
    }
    db.commit(batch)?;
    Ok(())
}

/// Binds a new registry in `dir` to a network and a key, as a start does.
///
/// # Errors
/// The registry cannot be opened or written, or is bound otherwise.
pub fn bind(dir: &std::path::Path, rules: &NetworkRules, own_text: &str) -> Result<(), RegistryError> {
    check(&RegistryDb::open(dir)?, rules, own_text.as_bytes())
}

/// Whether the database is this network's registry of the contract `retired`. Changes nothing.
///
/// # Errors
/// It is, but belongs to another operator key, or its shares were armed in another signing history than
/// `history`.
pub fn is_of_retired_contract(
    db: &RegistryDb,
    rules: &NetworkRules,
    retired: types::Address,
    own_text: &str,
    history: HistoryVersion,
) -> Result<bool, RegistryError> {
    let has =
        |key, value: &[u8]| db.get(RegistryTable::Binding, key).map(|row| row.as_deref() == Some(value));
    let is_retired = has(NETWORK, rules.name.as_bytes())?
        && has(CHAIN_ID, &rules.chain_id.to_le_bytes())?
        && has(CONTRACT, retired.as_slice())?;
    if !is_retired {
        return Ok(false);
    }
    if !has(OPERATOR, Sha256::digest(own_text).as_slice())? {
        return Err(RegistryError::OtherOperator);
    }
    if !db.rows(RegistryTable::Shares, &[])?.is_empty() {
        check_history(db, history)?;
    }
    Ok(true)
}

fn display_value(what: &str, bytes: &[u8]) -> String {
    match (what, <[u8; 8]>::try_from(bytes)) {
        ("network", _) => String::from_utf8_lossy(bytes).into_owned(),
        ("chain id", Ok(number)) => u64::from_le_bytes(number).to_string(),
        _ => alloy_primitives::hex::encode_prefixed(bytes),
    }
}

/// Checks the signing history against the one that the shares were armed in. Only called if we have shares.
pub(crate) fn check_history(db: &RegistryDb, found: HistoryVersion) -> Result<(), RegistryError> {
    let Some(bytes) = db.get(RegistryTable::Binding, HISTORY)? else { return Ok(()) };
    let layout = RegistryError::Layout { table: "binding" };
    let Some((id, generation)) = bytes.split_first_chunk::<16>() else { return Err(layout) };
    let generation = <[u8; 8]>::try_from(generation).map_err(|_| layout)?;
    let expected = HistoryVersion { id: FileId(*id), generation: Generation(u64::from_le_bytes(generation)) };
    if found.id != expected.id {
        return Err(RegistryError::HistoryMissing);
    }
    if found.generation < expected.generation {
        return Err(RegistryError::older(found.generation, expected.generation));
    }
    Ok(())
}

/// Lets the registry in `dir` accept another signing history. Only for a restored history, which need not be
/// complete.
///
/// # Errors
/// The registry cannot be opened or written.
pub fn unbind_history(dir: &std::path::Path) -> Result<(), RegistryError> {
    let mut batch = Batch::new();
    batch.remove(RegistryTable::Binding, HISTORY);
    RegistryDb::open_existing(dir)?.commit(batch)?;
    Ok(())
}

/// Whether this database has recorded the removal of our operator from the contract.
pub(crate) fn was_removed(db: &RegistryDb) -> Result<bool, RegistryError> {
    Ok(db.get(RegistryTable::Binding, REMOVED)?.is_some())
}

/// Whether a registration that names our operator was ever skipped for its nonce or an unknown operator.
pub(crate) fn skipped_own_registration(db: &RegistryDb) -> Result<bool, RegistryError> {
    Ok(db.get(RegistryTable::Binding, SKIPPED_REGISTRATION)?.is_some())
}

pub(crate) fn note_skipped_registration(batch: &mut Batch<RegistryTable>) {
    batch.put(RegistryTable::Binding, SKIPPED_REGISTRATION, []);
}

/// Records that our operator was removed from the contract, or that a reorg undid the removal.
pub(crate) fn note_removal(batch: &mut Batch<RegistryTable>, is_removed: bool) {
    if is_removed {
        batch.put(RegistryTable::Binding, REMOVED, []);
    } else {
        batch.remove(RegistryTable::Binding, REMOVED);
    }
}

/// Records the signing history's version, to compare at the next startup.
pub(crate) fn note_history(batch: &mut Batch<RegistryTable>, history_version: HistoryVersion) {
    let value = [&history_version.id.0[..], &history_version.generation.0.to_le_bytes()].concat();
    batch.put(RegistryTable::Binding, HISTORY, value);
}
