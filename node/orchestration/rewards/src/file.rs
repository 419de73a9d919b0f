//! An epoch's file: a line of JSON for its clusters, and one for their validators.
//!
//! Files from before figures were checked have no states. Their numbers are read as unchecked, and what their
//! blocks paid as unknown.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufRead, BufReader, ErrorKind, Read};

use journal::Wei;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer, ser};
use serde_json::value::RawValue;
use types::{Address, Root};

use crate::entry::{Entry, EpochRecord, Estimates, Figure};
use crate::findings;
use crate::payments::Claim;
use crate::sums::{Amounts, BlockRewards, Part, Parts, Payloads, State, Sums, Tally, UnknownPart};

/// Bytes: ten times a line of 130,000 validators with losses.
const MAX_LINE: u64 = 128 << 20;
/// Reasons that are kept for each part of an epoch.
const MAX_REASONS: usize = 3;
const NOT_RECORDED: &str = "not recorded by the version that read this epoch";

/// File's line 1.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Summary {
    /// Last block the rewards depend on.
    pub closing: Root,
    pub clusters: Vec<Cluster>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reasons: Vec<UnknownPart>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub claims: Vec<Claim>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Cluster {
    pub owner: Address,
    pub operators: Vec<u64>,
    #[serde(serialize_with = "write_sums", deserialize_with = "read_sums")]
    pub sums: Sums,
    pub blocks: Vec<BlockRewards>,
    /// See [`crate::retired`]. A day that has epochs of both contracts stores it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub retired_contract: bool,
}

/// A file has [`Sums::checked`] under `known`, and [`Sums::known`] under this name, which older files lack.
const WITH_PAYMENTS: &str = "known_with_payments";

fn write_sums<S: Serializer>(sums: &Sums, file: S) -> Result<S::Ok, S::Error> {
    let stored = Sums { known: sums.checked, ..sums.clone() };
    let mut stored = serde_json::to_value(stored).map_err(ser::Error::custom)?;
    stored[WITH_PAYMENTS] = sums.known.into();
    stored.serialize(file)
}

/// [`Sums`] as a file has them. Read directly: a month has 200,000 of them for 30 clusters.
#[derive(Deserialize)]
struct StoredSums {
    known: u64,
    unknown: u64,
    gwei: Option<Amounts>,
    #[serde(default)]
    unchecked: u64,
    received_wei: Option<Wei>,
    #[serde(default)]
    parts: Parts,
    known_with_payments: Option<u64>,
}

fn read_sums<'de, D: Deserializer<'de>>(file: D) -> Result<Sums, D::Error> {
    let StoredSums { known, unchecked, unknown, parts, gwei, received_wei, known_with_payments } =
        StoredSums::deserialize(file)?;
    let sums = Sums::of_tallies(Tally { known, unchecked, unknown }, parts, gwei, received_wei);
    Ok(Sums { known: known_with_payments.unwrap_or(sums.known), ..sums })
}

/// Each cluster's validators, as (index, sums) pairs.
pub(crate) type Validators = Vec<Vec<(u64, Sums)>>;

/// A validator's index, amounts and states, without the names of fields: there may be 130,000 of these in
/// each epoch.
#[derive(Debug, Serialize, Deserialize)]
struct Row(
    u64,
    Option<Packed>,
    #[serde(default)] Option<Box<MissedPayloads>>,
    /// Two bits for each part.
    #[serde(default)]
    Option<u8>,
    /// Left out if it is 0 or unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    Option<Wei>,
);

/// Gwei (attestations, sync, blocks, ideal), then losses.
pub(crate) type Packed = ([i64; 4], BTreeMap<String, i64>, BTreeMap<u64, i64>);
/// By cause and by operator.
pub(crate) type MissedPayloads = (BTreeMap<String, Payloads>, BTreeMap<u64, Payloads>);

pub(crate) fn pack(gwei: Option<Amounts>) -> (Option<Packed>, Option<Box<MissedPayloads>>) {
    let Some(it) = gwei else { return (None, None) };
    let amounts = [it.attestations, it.sync_committee, it.blocks, it.ideal];
    let missed = (it.missed_payloads_by_cause, it.missed_payloads_by_operator);
    (Some((amounts, it.lost_by_cause, it.lost_by_operator)), (!missed.0.is_empty()).then(|| Box::new(missed)))
}

pub(crate) fn unpack(packed: Option<Packed>, missed: Option<Box<MissedPayloads>>) -> Option<Amounts> {
    let ([attestations, sync_committee, blocks, ideal], lost_by_cause, lost_by_operator) = packed?;
    let (missed_payloads_by_cause, missed_payloads_by_operator) = missed.map(|it| *it).unwrap_or_default();
    Some(Amounts {
        earned: attestations.saturating_add(sync_committee).saturating_add(blocks),
        attestations,
        sync_committee,
        blocks,
        ideal,
        lost_by_cause,
        lost_by_operator,
        missed_payloads_by_cause,
        missed_payloads_by_operator,
    })
}

impl Row {
    fn of(index: u64, sums: Sums) -> Self {
        let bits = |part| match sums.parts.get(part).state() {
            State::Known => 0_u8,
            State::Unchecked => 1,
            State::Unknown => 2,
        };
        let states = Part::ALL.into_iter().rev().fold(0, |states, part| (states << 2) | bits(part));
        let (packed, missed) = pack(sums.gwei);
        Self(index, packed, missed, Some(states), sums.received_wei.filter(|wei| wei.0 > 0))
    }

    fn sums(self, proposers: &BTreeSet<u64>) -> (u64, Sums) {
        let Self(index, packed, missed, states, received) = self;
        let states = match states {
            Some(states) => [0, 2, 4, 6].map(|shift| match (states >> shift) & 3 {
                0 => State::Known,
                1 => State::Unchecked,
                _ => State::Unknown,
            }),
            None if packed.is_none() => [State::Unknown; 4],
            None if proposers.contains(&index) => {
                [State::Unchecked, State::Unchecked, State::Unchecked, State::Unknown]
            }
            None => [State::Unchecked; 4],
        };
        let received = (states[3] != State::Unknown).then(|| received.unwrap_or(Wei(0)));
        (index, Sums::of_states(states, unpack(packed, missed), received))
    }
}

impl Cluster {
    fn proposers(&self) -> BTreeSet<u64> {
        self.blocks.iter().filter(|one| one.missed_because.is_none()).map(|one| one.validator_index).collect()
    }

    /// Fills in states for a file that predates them.
    fn add_states(&mut self) {
        let unchecked = self.sums.checked;
        let unknown = self.sums.unknown;
        let paid = u64::try_from(self.proposers().len()).unwrap_or(u64::MAX).min(unchecked);
        let told = Tally { known: 0, unchecked, unknown };
        let payments = Tally { known: 0, unchecked: unchecked - paid, unknown: unknown.saturating_add(paid) };
        self.sums.known = 0;
        self.sums.checked = 0;
        self.sums.unchecked = unchecked;
        self.sums.parts = Parts::of([told, told, told, payments]);
        self.sums.received_wei = (payments.unchecked > 0).then_some(Wei(0));
        self.blocks.iter_mut().for_each(normalize_states);
    }
}

/// Makes states consistent with the amounts.
fn normalize_states(block: &mut BlockRewards) {
    if block.missed_because.is_some() {
        (block.received_wei, block.received_state) = (Some(Wei(0)), State::Known);
        block.reward_state = State::Unchecked;
    }
    if block.received_wei.is_none() || block.received_state == State::Unknown {
        (block.received_wei, block.received_state) = (None, State::Unknown);
    }
    if block.reward_gwei.is_none() || block.reward_state == State::Unknown {
        (block.reward_gwei, block.reward_state) = (None, State::Unknown);
    }
}

/// Encodes a record as (first line, whole file). `reasons` are earlier ones that still hold.
pub(crate) fn encode(account: &EpochRecord, mut reasons: Vec<UnknownPart>) -> io::Result<(Summary, Vec<u8>)> {
    let mut clusters = BTreeMap::<_, (Cluster, Vec<Row>)>::new();
    for entry in &account.entries {
        let (cluster, rows) = clusters.entry((entry.owner, &entry.operators)).or_insert_with(|| {
            (
                Cluster { owner: entry.owner, operators: entry.operators.clone(), ..Cluster::default() },
                Vec::new(),
            )
        });
        let sums = entry.sums();
        cluster.sums.add(&sums);
        cluster.blocks.extend(entry.block_rows.iter().cloned());
        rows.push(Row::of(entry.index, sums));
        for (part, why) in entry.reasons() {
            if reasons.iter().filter(|one| one.part == part).count() < MAX_REASONS {
                let reason = UnknownPart { part, why: findings::reason(&why) };
                if !reasons.contains(&reason) {
                    reasons.push(reason);
                }
            }
        }
    }
    reasons.sort_by_key(|one| one.part);
    let (mut clusters, rows): (Vec<_>, Vec<_>) = clusters.into_values().unzip();
    clusters.iter_mut().flat_map(|cluster| &mut cluster.blocks).for_each(normalize_states);
    let summary = Summary { closing: account.closing, clusters, reasons, claims: account.claims.clone() };
    let bytes = [serde_json::to_vec(&summary)?, serde_json::to_vec(&rows)?].join(&b'\n');
    Ok((summary, bytes))
}

/// Reads line 1, and if `with_validators` line 2 as [`read_rows`] does. Blocking.
pub(crate) fn decode(
    file: File,
    with_validators: bool,
    only: &[u64],
) -> io::Result<(Summary, Option<Validators>)> {
    let mut file = BufReader::new(file);
    let mut summary: Summary = read_json_line(&mut file)?;
    let mut has_states = true;
    for cluster in summary.clusters.iter_mut().filter(|one| one.sums.parts == Parts::default()) {
        cluster.add_states();
        has_states = false;
    }
    if !has_states {
        summary.reasons.push(UnknownPart { part: Part::Payments, why: NOT_RECORDED.to_owned() });
    }
    if !with_validators {
        return Ok((summary, None));
    }
    let rows: Vec<Vec<Row>> = read_rows(&mut file, only)?;
    if rows.len() < summary.clusters.len() {
        return Err(ErrorKind::UnexpectedEof.into());
    }
    let validators = summary.clusters.iter().zip(rows).map(|(cluster, rows)| {
        let proposers = cluster.proposers();
        rows.into_iter().map(|row| row.sums(&proposers)).collect()
    });
    let validators = validators.collect();
    Ok((summary, Some(validators)))
}

/// Rebuilds the epoch record from its file. Unknown figures get their part's first reason.
pub(crate) fn account(summary: &Summary, validators: Validators) -> EpochRecord {
    fn figure<T>(summary: &Summary, parts: &Parts, part: Part, value: T) -> Figure<T> {
        let why = || summary.reasons.iter().find(|one| one.part == part).map(|one| one.why.clone());
        match parts.get(part).state() {
            State::Known => Figure::Known(value),
            State::Unchecked => Figure::Unchecked(value),
            State::Unknown => Figure::Unknown(why().unwrap_or_else(|| NOT_RECORDED.to_owned())),
        }
    }
    let mut entries = Vec::new();
    for (cluster, validators) in summary.clusters.iter().zip(validators) {
        for (index, Sums { gwei, received_wei, parts, .. }) in validators {
            let gwei = gwei.unwrap_or_default();
            entries.push(Entry {
                index,
                owner: cluster.owner,
                operators: cluster.operators.clone(),
                attestations: figure(summary, &parts, Part::Attestations, gwei.attestations),
                sync_committee: figure(summary, &parts, Part::SyncCommittee, gwei.sync_committee),
                blocks: figure(summary, &parts, Part::Blocks, gwei.blocks),
                received: figure(summary, &parts, Part::Payments, received_wei.map_or(0, |wei| wei.0)),
                estimates: Estimates {
                    ideal: gwei.ideal,
                    lost_by_cause: gwei.lost_by_cause,
                    lost_by_operator: gwei.lost_by_operator,
                    missed_payloads_by_cause: gwei.missed_payloads_by_cause,
                    missed_payloads_by_operator: gwei.missed_payloads_by_operator,
                },
                block_rows: cluster
                    .blocks
                    .iter()
                    .filter(|one| one.validator_index == index)
                    .cloned()
                    .collect(),
            });
        }
    }
    EpochRecord { closing: summary.closing, entries, claims: summary.claims.clone() }
}

pub(crate) fn read_json_line<T: DeserializeOwned>(file: &mut BufReader<File>) -> io::Result<T> {
    Ok(serde_json::from_slice(&read_line(file)?)?)
}

/// Reads each cluster's rows of validators. If `only` has indices, the rows that begin with another are
/// passed over undecoded.
pub(crate) fn read_rows<R: DeserializeOwned>(
    file: &mut BufReader<File>,
    only: &[u64],
) -> io::Result<Vec<Vec<R>>> {
    if only.is_empty() {
        return read_json_line(file);
    }
    let only: BTreeSet<_> = only.iter().copied().collect();
    let may_be_wanted = |row: &&RawValue| index_of(row).is_none_or(|index| only.contains(&index));
    let decode = |rows: Vec<&RawValue>| -> serde_json::Result<Vec<R>> {
        rows.into_iter().filter(may_be_wanted).map(|row| serde_json::from_str(row.get())).collect()
    };
    let line = read_line(file)?;
    let clusters: Vec<Vec<&RawValue>> = serde_json::from_slice(&line)?;
    Ok(clusters.into_iter().map(decode).collect::<Result<_, _>>()?)
}

fn index_of(row: &RawValue) -> Option<u64> {
    row.get().strip_prefix('[')?.split_once(',')?.0.parse().ok()
}

fn read_line(file: &mut BufReader<File>) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    file.by_ref().take(MAX_LINE).read_until(b'\n', &mut bytes)?;
    Ok(bytes)
}
