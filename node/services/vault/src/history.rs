//! Reads and writes the rows of the slashing protection database. `migrations/history` documents their
//! layout.

use std::collections::HashMap;

use store::{HistoryDb, HistoryTable, Table as _, Transaction};
use types::{ChainRules, CommitteeId, Epoch, PublicKeyBytes, Root, RunnerRole, Slot};

use crate::error::{HistoryError, Result};
use crate::rules::{self, RuleViolation, Safe};

/// Number of epochs for which individual attestations stay in the slashing protection database. Older ones
/// are pruned, since the watermarks still prevent conflicts with them.
pub(crate) const KEPT_EPOCHS: u64 = 256;
/// Number of slots for which individual blocks stay in the slashing protection database. Older ones are
/// pruned, since the watermarks still prevent conflicts with them.
pub(crate) const KEPT_SLOTS: u64 = 8192;

const CHAIN_KEY: &[u8] = b"genesis_validators_root";
const CLOCK_KEY: &[u8] = b"clock";
const WATERMARKS_LEN: usize = 1 + 48 + 3 * 8;

/// The slashing protection watermarks of a key share (EIP-3076, "minimal" strategy).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Watermarks {
    /// Highest source epoch. A new attestation must not have a lower one.
    pub source: Epoch,
    /// Highest target epoch. A new attestation must have a higher one.
    pub target: Epoch,
    /// Highest block slot. A new block must have a higher one.
    pub slot: Slot,
}

impl Watermarks {
    /// Returns these watermarks raised to `other`: the source epoch, target epoch and slot are each the
    /// higher of the two.
    pub(crate) fn fieldwise_max(self, other: Self) -> Self {
        Self {
            source: self.source.max(other.source),
            target: self.target.max(other.target),
            slot: self.slot.max(other.slot),
        }
    }
}

/// A key share's row in the slashing protection database.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct WatermarksRow {
    /// Whether the key share is loaded for signing, with final (not temporary) watermarks on disk. If
    /// `false`, the share may have signed elsewhere, so its watermarks are raised the next time it is loaded.
    pub armed: bool,
    /// The share's validator; all zeros if the row only comes from an EIP-3076 import.
    pub validator: PublicKeyBytes,
    pub watermarks: Watermarks,
}

impl WatermarksRow {
    /// Returns the share's validator, or `None` if the row only comes from an EIP-3076 import.
    pub(crate) fn known_validator(&self) -> Option<PublicKeyBytes> {
        Some(self.validator).filter(|key| *key != PublicKeyBytes::default())
    }

    /// Returns this row merged with the same share's data from a backup or a standby group. Watermarks are
    /// only raised, and a validator that is already recorded is kept.
    pub(crate) fn merged_with(self, validator: PublicKeyBytes, watermarks: Watermarks) -> Self {
        let validator = self.known_validator().unwrap_or(validator);
        Self { armed: self.armed, validator, watermarks: self.watermarks.fieldwise_max(watermarks) }
    }

    /// Encodes the row for storage: the `armed` (loaded for signing) flag, the validator's public key, then
    /// the source, target and slot watermarks.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let Watermarks { source, target, slot } = self.watermarks;
        let numbers = [source.get(), target.get(), slot.get()].map(u64::to_le_bytes);
        [&[u8::from(self.armed)], &self.validator.0[..], numbers.as_flattened()].concat()
    }

    /// Decodes a key share's stored row of watermarks.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self> {
        let layout = || HistoryError::Layout { table: "marks" };
        let bytes: &[u8; WATERMARKS_LEN] = bytes.try_into().map_err(|_| layout())?;
        let (head, numbers) = bytes.split_at(49);
        let armed = match head.first() {
            Some(0) => false,
            Some(1) => true,
            _ => return Err(layout()),
        };
        let validator =
            head.get(1..).and_then(|key| PublicKeyBytes::try_from(key).ok()).ok_or_else(layout)?;
        let [source, target, slot] = decode_three_u64(numbers).map_err(|_| layout())?;
        let watermarks = Watermarks { source: Epoch(source), target: Epoch(target), slot: Slot(slot) };
        Ok(Self { armed, validator, watermarks })
    }
}

/// Decodes a little-endian `u64` from a database row. `table` is named in the error.
pub(crate) fn decode_u64(bytes: &[u8], table: &'static str) -> Result<u64> {
    let bytes: [u8; 8] = bytes.try_into().map_err(|_| HistoryError::Layout { table })?;
    Ok(u64::from_le_bytes(bytes))
}

/// Decodes a database value that consists of three little-endian `u64`s. A decoding error always names the
/// `binding` table, which holds the database's metadata.
pub(crate) fn decode_three_u64(bytes: &[u8]) -> Result<[u64; 3]> {
    let (&[a, b, c], []) = bytes.as_chunks() else { return Err(HistoryError::Layout { table: "binding" }) };
    Ok([a, b, c].map(u64::from_le_bytes))
}

/// Decodes a row whose value is a single slot.
pub(crate) fn decode_slot(bytes: &[u8], table: HistoryTable) -> Result<Slot> {
    decode_u64(bytes, table.name()).map(Slot)
}

/// Reads the slot number that `table` stores under `key`, without opening a write transaction.
pub(crate) fn stored_slot(db: &HistoryDb, table: HistoryTable, key: &[u8]) -> Result<Option<Slot>> {
    db.get(table, key)?.map(|bytes| decode_slot(&bytes, table)).transpose()
}

/// Decodes every row of a table whose key starts with `prefix`, in the order of the keys.
pub(crate) fn read_rows<T>(
    db: &HistoryDb,
    table: HistoryTable,
    prefix: &[u8],
    decode: impl Fn(&[u8], &[u8]) -> Result<T>,
) -> Result<Vec<T>> {
    let mut rows = Vec::new();
    db.visit(table, prefix, |key, value| decode(key, value).map(|row| rows.push(row)))?;
    Ok(rows)
}

/// Returns the database key of a recorded attestation or block. It consists of the share's public key, the
/// target epoch or slot (`number`, big-endian), and the signing root.
fn record_key(share: &PublicKeyBytes, number: u64, root: &Root) -> Vec<u8> {
    [&share.0[..], &number.to_be_bytes(), root.as_slice()].concat()
}

/// Returns the database key prefix of a share's attestations with target epoch `number`, or of its blocks at
/// slot `number`. Used as a bound in range scans.
fn key_prefix(share: &PublicKeyBytes, number: u64) -> Vec<u8> {
    [&share.0[..], &number.to_be_bytes()].concat()
}

/// Returns the key under which the last consensus slot of a committee and role is stored.
pub(crate) fn consensus_key(committee: &CommitteeId, role: RunnerRole) -> Vec<u8> {
    [&committee.0[..], &role.number().to_be_bytes()].concat()
}

/// Decodes the stored slot of a committee's last consensus instance.
pub(crate) fn decode_last_slot(bytes: &[u8]) -> Result<Slot> {
    decode_slot(bytes, HistoryTable::Started)
}

/// Typed access to the slashing protection database within one transaction.
pub(crate) struct SlashingDbTxn<'a, 't>(pub(crate) &'a mut Transaction<'t, HistoryTable>);

impl SlashingDbTxn<'_, '_> {
    /// Runs `work` in one transaction, which is committed to disk if it returns `Ok`.
    pub(crate) fn transact<R>(
        db: &HistoryDb,
        work: impl FnOnce(&mut SlashingDbTxn<'_, '_>) -> Result<R>,
    ) -> Result<R> {
        db.transact(|transaction| work(&mut SlashingDbTxn(transaction)))
    }

    /// Reads a key share's row of watermarks, if it has one.
    pub(crate) fn watermarks(&mut self, share: &PublicKeyBytes) -> Result<Option<WatermarksRow>> {
        let stored = self.0.get(HistoryTable::Marks, &share.0)?;
        stored.map(|bytes| WatermarksRow::decode(&bytes)).transpose()
    }

    /// Returns the highest watermarks of each validator, over all the shares that it has had here.
    pub(crate) fn watermarks_by_validator(&mut self) -> Result<HashMap<PublicKeyBytes, Watermarks>> {
        let mut highest = HashMap::<_, Watermarks>::new();
        // The table's keys are 48-byte public keys, so this range covers every row.
        for (_, value) in self.0.rows_between(HistoryTable::Marks, &[], &[0xff; 49])? {
            let row = WatermarksRow::decode(&value)?;
            if let Some(validator) = row.known_validator() {
                let known = highest.entry(validator).or_default();
                *known = known.fieldwise_max(row.watermarks);
            }
        }
        Ok(highest)
    }

    /// Writes a key share's row of watermarks, replacing any earlier one.
    pub(crate) fn set_watermarks(&mut self, share: &PublicKeyBytes, row: &WatermarksRow) -> Result<()> {
        Ok(self.0.put(HistoryTable::Marks, &share.0, &row.encode())?)
    }

    /// Stores a share's row if it differs from `old`, so that an unchanged row causes no disk write.
    pub(crate) fn update_watermarks(
        &mut self,
        share: &PublicKeyBytes,
        old: Option<WatermarksRow>,
        new: WatermarksRow,
    ) -> Result<()> {
        if old == Some(new) { Ok(()) } else { self.set_watermarks(share, &new) }
    }

    /// Reads the slot number that `table` stores under `key`, within this transaction.
    pub(crate) fn get_slot(&mut self, table: HistoryTable, key: &[u8]) -> Result<Option<Slot>> {
        self.0.get(table, key)?.map(|bytes| decode_slot(&bytes, table)).transpose()
    }

    /// Stores `slot` under `key`, unless the same or a later slot is stored there.
    pub(crate) fn store_slot_if_later(&mut self, table: HistoryTable, key: &[u8], slot: Slot) -> Result<()> {
        if self.get_slot(table, key)? < Some(slot) {
            self.0.put(table, key, &slot.get().to_le_bytes())?;
        }
        Ok(())
    }

    /// Checks an attestation against the slashing rules, and records it if it is safe and new. Returns `None`
    /// if the share has no watermarks.
    pub(crate) fn check_and_record_attestation(
        &mut self,
        share: &PublicKeyBytes,
        attestation: AttestationRecord,
    ) -> Result<Option<Result<Safe, RuleViolation>>> {
        let Some(mut row) = self.watermarks(share)? else { return Ok(None) };
        let key = record_key(share, attestation.target.get(), &attestation.root);
        let recorded = self.0.get(HistoryTable::Attestations, &key)?.is_some();
        let verdict =
            rules::check_attestation(&row.watermarks, attestation.source, attestation.target, recorded);
        if verdict == Ok(Safe::New) {
            self.0.put(HistoryTable::Attestations, &key, &attestation.source.get().to_le_bytes())?;
            row.watermarks.source = row.watermarks.source.max(attestation.source);
            row.watermarks.target = row.watermarks.target.max(attestation.target);
            self.set_watermarks(share, &row)?;
            let cutoff = attestation.target.get().saturating_sub(KEPT_EPOCHS);
            self.prune_records(HistoryTable::Attestations, share, cutoff)?;
        }
        Ok(Some(verdict))
    }

    /// Checks a block against the slashing rules, and records it if it is safe and new. Returns `None` if the
    /// share has no watermarks.
    pub(crate) fn check_and_record_block(
        &mut self,
        share: &PublicKeyBytes,
        slot: Slot,
        root: &Root,
    ) -> Result<Option<Result<Safe, RuleViolation>>> {
        let Some(mut row) = self.watermarks(share)? else { return Ok(None) };
        let key = record_key(share, slot.get(), root);
        let recorded = self.0.get(HistoryTable::Proposals, &key)?.is_some();
        let verdict = rules::check_block(&row.watermarks, slot, recorded);
        if verdict == Ok(Safe::New) {
            self.0.put(HistoryTable::Proposals, &key, &[])?;
            row.watermarks.slot = row.watermarks.slot.max(slot);
            self.set_watermarks(share, &row)?;
            self.prune_records(HistoryTable::Proposals, share, slot.get().saturating_sub(KEPT_SLOTS))?;
        }
        Ok(Some(verdict))
    }

    /// Removes a share's recorded attestations or blocks whose target epoch or slot is below `number`.
    fn prune_records(&mut self, table: HistoryTable, share: &PublicKeyBytes, number: u64) -> Result<()> {
        let rows = self.0.rows_between(table, &key_prefix(share, 0), &key_prefix(share, number))?;
        for (key, _) in rows {
            self.0.remove(table, &key)?;
        }
        Ok(())
    }

    /// Records that this node starts consensus for a committee and role at `slot`, and returns `None`. If the
    /// same or a later slot is recorded already, returns the recorded slot and writes nothing. A recorded
    /// slot after `max_slot` is assumed to come from a wrong clock, and is overwritten.
    pub(crate) fn record_consensus_start(
        &mut self,
        committee: &CommitteeId,
        role: RunnerRole,
        slot: Slot,
        max_slot: Slot,
    ) -> Result<Option<Slot>> {
        let key = consensus_key(committee, role);
        if let Some(last) = self.get_slot(HistoryTable::Started, &key)?
            && slot <= last
            && last <= max_slot
        {
            return Ok(Some(last));
        }
        self.0.put(HistoryTable::Started, &key, &slot.get().to_le_bytes())?;
        Ok(None)
    }

    /// Stores the genesis validators root if the database has none, and otherwise checks that it matches.
    pub(crate) fn store_or_check_genesis(&mut self, chain: Root) -> Result<()> {
        match self.0.get(HistoryTable::Binding, CHAIN_KEY)? {
            None => Ok(self.0.put(HistoryTable::Binding, CHAIN_KEY, chain.as_slice())?),
            Some(bytes) if bytes == chain.as_slice() => Ok(()),
            Some(bytes) => Err(HistoryError::OtherChain { found: decode_root(&bytes)?, expected: chain }),
        }
    }

    /// Stores the chain's genesis time, slot length and epoch length. Fails if different values are stored
    /// already.
    pub(crate) fn store_or_check_clock(&mut self, clock: ChainClock) -> Result<()> {
        let stored_clock = self.0.get(HistoryTable::Binding, CLOCK_KEY)?;
        match stored_clock.map(|bytes| ChainClock::decode(&bytes)).transpose()? {
            Some(noted) if noted != clock && noted != ChainClock::FASTEST => Err(HistoryError::OtherClock),
            Some(_) | None => self.set_chain_clock(clock),
        }
    }

    /// Stores the chain's genesis time, slot length and epoch length, replacing earlier values.
    pub(crate) fn set_chain_clock(&mut self, clock: ChainClock) -> Result<()> {
        let bytes = clock.encode();
        if self.0.get(HistoryTable::Binding, CLOCK_KEY)?.as_ref() != Some(&bytes) {
            self.0.put(HistoryTable::Binding, CLOCK_KEY, &bytes)?;
        }
        Ok(())
    }
}

/// The beacon chain's time parameters: genesis time, slot length and epoch length. They are stored so that an
/// EIP-3076 import can compute the current epoch without a beacon node, and refuse entries from the future.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(crate) struct ChainClock {
    /// Unix seconds.
    pub genesis_time: u64,
    pub slot_millis: u64,
    pub slots_per_epoch: u64,
}

impl ChainClock {
    /// Fallback genesis time, slot length and epoch length for a database that has none stored. With these
    /// values the computed current epoch is later than on any real chain, so a valid EIP-3076 import is never
    /// refused as being from the future.
    const FASTEST: Self = Self { genesis_time: 0, slot_millis: 1_000, slots_per_epoch: 8 };

    /// Takes the genesis time, slot length and epoch length from the chain's rules.
    pub(crate) fn from_rules(chain: &ChainRules) -> Self {
        Self {
            genesis_time: chain.beacon.genesis.genesis_time,
            slot_millis: chain.network.slot_millis(),
            slots_per_epoch: chain.network.slots_per_epoch(),
        }
    }

    /// Returns the epoch at `time` in Unix seconds, or epoch 0 before genesis.
    pub(crate) fn epoch_at(&self, time: u64) -> Epoch {
        let since = time.saturating_sub(self.genesis_time).saturating_mul(1_000);
        self.epoch_of(Slot(since.checked_div(self.slot_millis).unwrap_or(0)))
    }

    /// Returns the epoch that contains `slot`.
    pub(crate) fn epoch_of(&self, slot: Slot) -> Epoch {
        Epoch(slot.get().checked_div(self.slots_per_epoch).unwrap_or(0))
    }

    /// Encodes the chain's time parameters for storage.
    fn encode(&self) -> Vec<u8> {
        [self.genesis_time, self.slot_millis, self.slots_per_epoch].map(u64::to_le_bytes).concat()
    }

    /// Decodes the chain's stored time parameters.
    fn decode(bytes: &[u8]) -> Result<Self> {
        let [genesis_time, slot_millis, slots_per_epoch] = decode_three_u64(bytes)?;
        Ok(Self { genesis_time, slot_millis, slots_per_epoch })
    }
}

/// Reads the stored time parameters of the chain, or returns [`ChainClock::FASTEST`] if there are none.
pub(crate) fn read_chain_clock(db: &HistoryDb) -> Result<ChainClock> {
    let stored = db.get(HistoryTable::Binding, CLOCK_KEY)?;
    stored.map_or(Ok(ChainClock::FASTEST), |bytes| ChainClock::decode(&bytes))
}

/// The fields of an attestation that the slashing protection database stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AttestationRecord {
    pub source: Epoch,
    pub target: Epoch,
    pub root: Root,
}

/// Decodes the stored genesis validators root.
fn decode_root(bytes: &[u8]) -> Result<Root> {
    Root::try_from(bytes).map_err(|_| HistoryError::Layout { table: "binding" })
}

/// Reads the genesis validators root that the slashing protection database stores, if any.
pub(crate) fn read_genesis_root(db: &HistoryDb) -> Result<Option<Root>> {
    db.get(HistoryTable::Binding, CHAIN_KEY)?.map(|bytes| decode_root(&bytes)).transpose()
}

/// Returns the recorded attestations of a share, in ascending order of target epoch.
pub(crate) fn read_attestations(db: &HistoryDb, share: &PublicKeyBytes) -> Result<Vec<AttestationRecord>> {
    let table = "attestations";
    read_rows(db, HistoryTable::Attestations, &share.0, |key, value| {
        let (target, root) = decode_record_key(key, table)?;
        Ok(AttestationRecord { source: Epoch(decode_u64(value, table)?), target: Epoch(target), root })
    })
}

/// Returns the slots of a share's recorded blocks, in ascending order.
pub(crate) fn read_proposed_slots(db: &HistoryDb, share: &PublicKeyBytes) -> Result<Vec<Slot>> {
    read_rows(db, HistoryTable::Proposals, &share.0, |key, _| {
        Ok(Slot(decode_record_key(key, "proposals")?.0))
    })
}

/// Decodes the database key of a recorded attestation or block into its target epoch or slot, and its signing
/// root.
fn decode_record_key(key: &[u8], table: &'static str) -> Result<(u64, Root)> {
    let layout = || HistoryError::Layout { table };
    let (_, rest) = key.split_first_chunk::<48>().ok_or_else(layout)?;
    let (number, root) = rest.split_first_chunk::<8>().ok_or_else(layout)?;
    Ok((u64::from_be_bytes(*number), Root::try_from(root).map_err(|_| layout())?))
}

/// Returns every share in the database with its watermarks.
pub(crate) fn read_shares(db: &HistoryDb) -> Result<Vec<(PublicKeyBytes, WatermarksRow)>> {
    read_rows(db, HistoryTable::Marks, &[], |key, value| {
        let share = PublicKeyBytes::try_from(key).map_err(|_| HistoryError::Layout { table: "marks" })?;
        Ok((share, WatermarksRow::decode(value)?))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_of_watermarks_reads_back() {
        let watermarks = Watermarks { source: Epoch(1), target: Epoch(u64::MAX), slot: Slot(3) };
        for armed in [false, true] {
            let row = WatermarksRow { armed, validator: PublicKeyBytes([7; 48]), watermarks };
            assert_eq!(WatermarksRow::decode(&row.encode()).unwrap(), row);
        }
    }

    #[test]
    fn the_clock_of_a_chain_reads_back_and_counts_as_the_chain_does() {
        let clock = ChainClock { genesis_time: 1_000, slot_millis: 12_000, slots_per_epoch: 32 };
        assert_eq!(ChainClock::decode(&clock.encode()).unwrap(), clock);
        assert!(ChainClock::decode(&clock.encode()[..16]).is_err());
        let epochs = [0, 1_000, 1_383, 1_384].map(|time| clock.epoch_at(time));
        assert_eq!(epochs, [Epoch(0), Epoch(0), Epoch(0), Epoch(1)]);
        assert_eq!([31, 32].map(|slot| clock.epoch_of(Slot(slot))), [Epoch(0), Epoch(1)]);
    }

    #[test]
    fn rows_of_another_layout_are_refused() {
        let row = WatermarksRow {
            armed: true,
            validator: PublicKeyBytes([7; 48]),
            watermarks: Watermarks::default(),
        };
        let mut bytes = row.encode();
        assert!(WatermarksRow::decode(&bytes[1..]).is_err());
        bytes[0] = 2;
        assert!(WatermarksRow::decode(&bytes).is_err());
        assert!(decode_u64(&[0; 7], "started").is_err());
        assert!(decode_record_key(&[0; 87], "attestations").is_err());
    }
}
