//! Thirty days of slots on a fast clock, through the node's own journal, event log, signing history and
//! registry, in this process.
//!
//! **Levels off** means: the peak of days 26 to 30 is hardly above that of days 21 to 25. What grew in step
//!   with time would show 1.2.

use std::collections::BTreeMap;
use std::io::Write;
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use alloy_primitives::keccak256;
use anyhow::{Context, Result, ensure};
use bench::goal::Judged;
use bench::goals;
use bench::main_network::MainNetwork;
use bench::memory::resident_kib;
use crypto::bls::SecretKey;
use events::Retention;
use store::HistoryDb;
use tokio::runtime::Runtime;
use types::beacon::AttestationData;
use types::{ChainRules, Checkpoint, CommitteeId, CommitteeIndex, Epoch, PublicKeyBytes, RunnerRole, Slot};
use vault::{AttestationRequest, LoadReason, SecretShare, SignerId, Vault, WatermarkFloor};

use super::diary::{Diary, MISSED_ONE_IN, SLOTS_PER_EPOCH};
use super::{bytes, mib};
use crate::commands::registry::chain::{Chain, Shape};
use crate::commands::registry::client;
use crate::commands::registry::corpus;
use crate::commands::registry::node::Node;

const DAYS: u64 = 30;
const SLOTS_PER_DAY: u64 = 7_200;
const VALIDATORS: u8 = 96;
/// Slots in a commit of the journal, and blocks in one of the registry.
const AT_ONCE: u64 = 16;
/// On the contract, before the month begins at the block after [`FIRST_HEAD`].
const REGISTRATIONS: usize = 1_000;
const FIRST_HEAD: u64 = 100;
/// Events age by the real clock, so here the bound of bytes ends them, after some two weeks.
const RETENTION: Retention = Retention { age: Duration::MAX, bytes: 2 * 1024 * 1024 };
const COLUMNS: [&str; 6] = ["memory", "journal/db", "journal/duties", "event log", "history", "registry"];

/// The greatest of each of [`COLUMNS`] in a day, in MiB.
type Peaks = [f64; COLUMNS.len()];

pub fn run(runtime: &Runtime, folder: &Path, out: &mut impl Write) -> Result<Vec<Judged>> {
    writeln!(
        out,
        "{DAYS} days of slots, peaks in MiB. Scaled: {VALIDATORS} validators, of whose votes 1 in {MISSED_ONE_IN} is missed; {AT_ONCE} slots in a commit of \
         the journal and the registry,\nan epoch in one of the history; {REGISTRATIONS} registrations; an event log of {} MiB\n\nday{}",
        mib(RETENTION.bytes),
        COLUMNS.map(|name| format!("{name:>16}")).concat()
    )?;
    let rules = Arc::new(MainNetwork::new()?.rules);
    let diary = Diary::open(folder, &rules.network, VALIDATORS.into(), RETENTION)?;
    let history = History::open(folder, rules)?;
    let shape = Shape { first: 1, head: FIRST_HEAD, full: 0, grows: false };
    let chain = Arc::new(Chain::new(shape, &corpus::open(REGISTRATIONS)?)?);
    let url = runtime.block_on(client::serve(Arc::clone(&chain)))?;
    let registry = runtime.block_on(async { Node::polling(&url, 1, Some(Duration::from_millis(2))) })?;
    let mut days = BTreeMap::new();
    for day in 1..=DAYS {
        let mut peaks = Peaks::default();
        for first in ((day - 1) * SLOTS_PER_DAY..day * SLOTS_PER_DAY).step_by(usize::try_from(AT_ONCE)?) {
            chain.mine(AT_ONCE);
            diary.schedule(first..first + AT_ONCE)?;
            diary.end(first..first + AT_ONCE)?;
            if first % SLOTS_PER_EPOCH == 0 {
                history.vote(Epoch(first / SLOTS_PER_EPOCH + 1))?;
            }
            let read =
                async { tokio::time::timeout(Duration::from_secs(60), registry.ready(chain.head())).await };
            runtime.block_on(read).context("the registry does not follow")??;
            if first % (SLOTS_PER_DAY / 15) == 0 {
                let sizes = [
                    resident_kib(std::process::id())? * 1024,
                    bytes(&folder.join("journal/db")),
                    bytes(&folder.join("journal/duties")),
                    diary.events().bytes,
                    bytes(&folder.join("history.redb")),
                    bytes(registry.folder.path()),
                ];
                peaks.iter_mut().zip(sizes).for_each(|(peak, size)| *peak = peak.max(mib(size)));
            }
        }
        writeln!(out, "{day:>3}{}", peaks.map(|peak| format!("{peak:>16.1}")).concat())?;
        days.insert(day, peaks);
    }
    ensure!(diary.events().expired > 0, "the event log has not reached its bound");
    let growth = growth(&days);
    writeln!(
        out,
        "\ndays 26 to 30 against days 21 to 25\n   {}\n",
        growth.map(|ratio| format!("{ratio:>16.3}")).concat()
    )?;
    let [memory, databases @ ..] = growth;
    let worst = databases.into_iter().max_by(f64::total_cmp).unwrap_or(f64::NAN);
    Ok(vec![goals::AGED_MEMORY_GROWTH.judge(memory), goals::AGED_DISK_GROWTH.judge(worst)])
}

/// A column that stayed empty has not been measured, and grows without end.
fn growth(days: &BTreeMap<u64, Peaks>) -> Peaks {
    std::array::from_fn(|column| {
        let peak = |range: RangeInclusive<u64>| {
            days.range(range).map(|(_, peaks)| peaks[column]).fold(0.0, f64::max)
        };
        Some(peak(21..=25))
            .filter(|before| *before > 0.0)
            .map_or(f64::INFINITY, |before| peak(26..=30) / before)
    })
}

struct History {
    vault: Vault,
    signers: Vec<SignerId>,
}

impl History {
    fn open(folder: &Path, rules: Arc<ChainRules>) -> Result<Self> {
        let share = |number| {
            let secret = SecretKey::from_be_bytes(&[number; 32])?;
            Ok(SecretShare {
                validator: PublicKeyBytes([number; 48]),
                share: secret.public_key().to_bytes(),
                secret,
            })
        };
        let shares = (1..=VALIDATORS).map(share).collect::<Result<Vec<_>>>()?;
        let (vault, signers) =
            (Vault::open(HistoryDb::open(folder)?, rules)?, shares.iter().map(SecretShare::signer).collect());
        vault.load_shares(
            shares,
            WatermarkFloor::new_final(Epoch(0), Epoch(0), Slot(0)),
            LoadReason::Anew,
        )?;
        Ok(Self { vault, signers })
    }

    fn vote(&self, epoch: Epoch) -> Result<()> {
        let (slot, root) = (Slot(epoch.get() * SLOTS_PER_EPOCH), keccak256(epoch.get().to_le_bytes()));
        let (source, target) =
            (Checkpoint { epoch: epoch.saturating_sub(1), root }, Checkpoint { epoch, root });
        let data =
            AttestationData { slot, index: CommitteeIndex(0), beacon_block_root: root, source, target };
        let votes: Vec<_> = self.signers.iter().map(|&signer| AttestationRequest { signer, data }).collect();
        self.vault.begin_consensus(&[(CommitteeId([1; 32]), RunnerRole::Committee)], slot)?;
        Ok(self
            .vault
            .permit_attestations(slot, &votes)
            .into_iter()
            .try_for_each(|permit| permit.map(drop))?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_grows_with_time_or_was_never_seen_has_not_levelled_off() {
        let day = |day: u8| (day.into(), [day.into(), day.min(21).into(), (day % 5).into(), 0.0, 7.0, 7.0]);
        let is_level =
            growth(&(1..=30).map(day).collect()).map(|ratio| goals::AGED_DISK_GROWTH.judge(ratio).is_met());
        assert_eq!(is_level, [false, true, true, false, true, true]);
    }
}
