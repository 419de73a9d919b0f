//! Takes the steps of a trace with two real vaults, and compares rows, open floors and permits after each.

use std::io;
use std::sync::{Arc, Mutex};

use crypto::bls::SecretKey;
use redb::backends::InMemoryBackend;
use redb::{BackendError, StorageBackend};
use store::HistoryDb;
use test_support::rules::{chain_rules, mainnet};
use types::beacon::{AttestationData, BeaconBlockHeader};
use types::{ChainRules, Checkpoint, CommitteeIndex, PublicKeyBytes, Root, Slot, ValidatorIndex};
use vault::group::{self, FencedWriter, Position, ReplicatedRow};
use vault::{
    AttestationRequest, BlockRequest, FloorStatus, HistoryBackup, SecretShare, SignerId, Vault, interchange,
};

use super::share::{Commit, Key, Open, Row, epoch, number};
use super::{Before, Floors, Name, Record, Stage, State, Step, network};
use crate::search::{Trace, readable};

const CHAIN: Root = Root::repeat_byte(7);
const LATE: Slot = Slot(1 << 20);

/// The byte of a redb file whose lowest bit names the current commit.
const COMMIT_BYTE: u64 = 9;

/// A disk that outlives its process, on which commits end as they are told to.
#[derive(Clone, Debug, Default)]
struct Disk(Arc<(InMemoryBackend, Mutex<Failing>)>);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Failing {
    #[default]
    Nothing,
    Writes,
    /// Not the sync of a file that grows, which comes before the commit.
    SyncAfter {
        commit: u8,
    },
}

impl Disk {
    fn end_commits(&self, commit: Commit) {
        *self.0.1.lock().unwrap() = match commit {
            Commit::Done => Failing::Nothing,
            Commit::Lost => Failing::Writes,
            Commit::Landed => Failing::SyncAfter { commit: self.current_commit() },
        };
    }

    fn current_commit(&self) -> u8 {
        let mut byte = [0];
        self.read(COMMIT_BYTE, &mut byte).unwrap();
        byte[0] & 1
    }

    fn failing(&self) -> Failing {
        *self.0.1.lock().unwrap()
    }

    fn history(&self) -> HistoryDb {
        HistoryDb::open_on(self.clone()).unwrap()
    }
}

impl StorageBackend for Disk {
    fn len(&self) -> Result<u64, BackendError> {
        self.0.0.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.0.0.read(offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.0.0.set_len(len)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        if matches!(self.failing(), Failing::SyncAfter { commit } if commit != self.current_commit()) {
            return Err(io::Error::other("told to fail").into());
        }
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        if self.failing() == Failing::Writes {
            return Err(io::Error::other("told to fail").into());
        }
        self.0.0.write(offset, data)
    }
}

/// What the vault sees of etcd. The tests of `standby` hold the real one to the same.
#[derive(Default)]
struct Etcd(Mutex<Shared>);

#[derive(Default)]
struct Shared {
    term: u64,
    rows: Vec<ReplicatedRow>,
    loses_answer: bool,
}

impl Etcd {
    fn read(&self) -> (Position, Vec<ReplicatedRow>) {
        let shared = self.0.lock().unwrap();
        (Position { group: 1, term: shared.term, sequence: 0 }, shared.rows.clone())
    }
}

impl FencedWriter for Etcd {
    fn record(&self, position: Position, rows: Vec<ReplicatedRow>) -> Option<Position> {
        let mut shared = self.0.lock().unwrap();
        if position.term != shared.term {
            return None;
        }
        shared.rows = rows;
        (!shared.loses_answer).then_some(position)
    }
}

#[derive(Default)]
struct Process {
    disk: Disk,
    vault: Option<Vault>,
    /// The term that it began last, and the rows that it read then.
    term: Option<Position>,
    read: Vec<ReplicatedRow>,
}

struct Group {
    chain: Arc<ChainRules>,
    /// `None` once the group is dissolved.
    etcd: Option<Arc<Etcd>>,
    processes: [Process; 2],
    signer: SignerId,
    /// Requests so far, which makes each differ from all others.
    requests: u64,
}

fn share() -> SecretShare {
    let secret = SecretKey::from_be_bytes(&[1; 32]).unwrap();
    SecretShare { validator: PublicKeyBytes([1; 48]), share: secret.public_key().to_bytes(), secret }
}

impl Group {
    fn new() -> Self {
        let chain = Arc::new(chain_rules(mainnet(), 0, CHAIN, &[0; 5], &[]));
        let (etcd, signer) = (Some(Arc::default()), share().signer());
        let mut group = Self { chain, etcd, processes: Default::default(), signer, requests: 0 };
        group.restart(Name::A, |_| ());
        group.restart(Name::B, |_| ());
        group
    }

    /// Ends a process, does something with its history, and starts another.
    fn restart(&mut self, name: Name, meanwhile: impl FnOnce(&HistoryDb)) {
        let process = &mut self.processes[name as usize];
        process.vault = None;
        let history = process.disk.history();
        meanwhile(&history);
        let fence = self.etcd.clone().map(|etcd| etcd as Arc<dyn FencedWriter>);
        process.vault = Some(Vault::open_replicated(history, Arc::clone(&self.chain), fence).unwrap());
    }

    /// Takes a step from the model's state `old`. True if a vote is permitted. Failures show in the vault's state.
    fn take(&mut self, old: &State, step: Step) -> bool {
        let Some(name) = step.machine() else { return false };
        self.requests += 1;
        let (signer, root) = (self.signer, Root::left_padding_from(&self.requests.to_be_bytes()));
        let shared = self.etcd.as_ref().map(|etcd| etcd.read());
        let process = &mut self.processes[name as usize];
        let (vault, disk) = (process.vault.as_ref().unwrap(), process.disk.clone());
        disk.end_commits(step.commit());
        let mut is_permitted = false;
        match step {
            Step::NextEpoch { .. } | Step::CopyVotes | Step::Claim(_) | Step::Resign(_) => {}
            Step::Arm(_, knows, _) => {
                let (floor, arming) = old.arming(name, knows);
                let _ = vault.load_shares(vec![share()], floor, arming);
            }
            Step::Settle(_, knows, _) => {
                let _ = vault.finalize_watermark_floors(
                    Some(vault::WatermarkFloor::at_current_slot(epoch(old.epoch), Slot(0), None)),
                    old.justified(knows),
                );
            }
            Step::Raise(_, knows, _) | Step::Prepare { before: Before::Raises(knows), .. } => {
                let _ = vault.raise_all_watermarks(old.present(knows));
            }
            Step::Prepare { .. } => {}
            Step::Recover(_) => vault.recover().unwrap(),
            Step::Follow(..) => {
                let (position, rows) = shared.unwrap();
                let _ = group::merge_replicated_rows(vault.slashing_db(), CHAIN, position, &rows);
            }
            Step::BeginTerm(_) => {
                let etcd = self.etcd.as_ref().unwrap();
                etcd.0.lock().unwrap().term += 1;
                process.term = Some(etcd.read().0);
            }
            Step::Merge(..) => {
                process.read = shared.unwrap().1;
                let _ = group::merge_replicated_rows(
                    vault.slashing_db(),
                    CHAIN,
                    process.term.unwrap(),
                    &process.read,
                );
            }
            Step::Inherit(..) => {
                let _ = vault.inherit_temporary_floors(&process.read);
            }
            Step::ShareAll(_) => {
                let rows = group::replicated_rows(vault.slashing_db()).unwrap();
                if !rows.is_empty() {
                    self.etcd.as_ref().unwrap().record(process.term.unwrap(), rows);
                }
            }
            Step::Vote { source, target, record, .. } => {
                let at = |number| Checkpoint { epoch: epoch(number), root };
                let (slot, index) = (network().first_slot(epoch(target)), CommitteeIndex(0));
                let data = AttestationData {
                    slot,
                    index,
                    beacon_block_root: root,
                    source: at(source),
                    target: at(target),
                };
                let lose =
                    |loses| self.etcd.iter().for_each(|etcd| etcd.0.lock().unwrap().loses_answer = loses);
                lose(record == Record::Unconfirmed);
                is_permitted =
                    vault.permit_attestations(LATE, &[AttestationRequest { signer, data }])[0].is_ok();
                lose(false);
            }
            Step::Propose(_) => {
                let header = BeaconBlockHeader {
                    slot: Slot(self.requests),
                    proposer_index: ValidatorIndex(1),
                    parent_root: root,
                    state_root: root,
                    body_root: root,
                };
                drop(vault.permit_blocks(LATE, &[BlockRequest { signer, header }]));
            }
            Step::Crash(_) => self.restart(name, |_| ()),
            Step::Restore(_) => {
                self.restart(name, |history| {
                    HistoryBackup::from_db(history).unwrap().restore(history).unwrap();
                });
            }
            Step::Replace(_) => {
                let early = Vault::open(Disk::default().history(), Arc::clone(&self.chain)).unwrap();
                early.bind_shares(&[signer]).unwrap();
                let backup = HistoryBackup::from_db(early.slashing_db()).unwrap();
                *process = Process::default();
                self.restart(name, |history| backup.restore(history).unwrap());
            }
            Step::Dissolve(_) => {
                let ((position, rows), resumed) = (shared.unwrap(), old.etcd.unwrap().resumed.map(epoch));
                self.etcd = None;
                self.restart(name, |history| {
                    group::merge_replicated_rows(history, CHAIN, position, &rows).unwrap();
                    group::unload_shares_below_floor(history, &rows, resumed).unwrap();
                    group::leave_group(history).unwrap();
                });
            }
        }
        disk.end_commits(Commit::Done);
        is_permitted
    }

    /// What differs from the model's state.
    fn compare(&self, state: &State) -> Result<(), String> {
        fn same<T: PartialEq + std::fmt::Debug>(what: &str, real: &T, model: &T) -> Result<(), String> {
            if real == model {
                Ok(())
            } else {
                Err(format!("{what} is {real:?}, and {model:?} in the model"))
            }
        }
        if let Some((etcd, model)) = self.etcd.as_ref().zip(state.etcd) {
            // A flag, the validator's key, and the watermarks as little-endian numbers.
            let row = |row: &ReplicatedRow| Row {
                armed: row.value[0] == 1,
                source: row.value[49],
                target: row.value[57],
            };
            same("etcd's row", &etcd.read().1.first().map(row), &model.row)?;
        }
        for (process, machine) in self.processes.iter().zip(&state.machines) {
            let (vault, share) = (process.vault.as_ref().unwrap(), machine.share);
            if machine.stage == Stage::Gone {
                continue;
            }
            same("the failure", &vault.database_failure().is_some(), &share.has_failed)?;
            same("being ready", &(vault.ready_share_count() == 1), &share.is_ready())?;
            same("being stopped", &!vault.disabled_shares().is_empty(), &(share.key == Key::Stopped))?;
            let open = [FloorStatus::OpenTime, FloorStatus::OpenSource]
                .into_iter()
                .find(|kind| vault.count_temporary_floors(*kind) > 0);
            same("the open floor", &open, &share.open.map(Open::status))?;
            // Only a recovery or a restart shows whether a failed commit has landed.
            if share.has_failed {
                continue;
            }
            let row = interchange::share_reports(vault.slashing_db()).unwrap().pop();
            let row = row.map(|row| Row {
                armed: row.armed,
                source: number(row.source),
                target: number(row.target),
            });
            same("the row", &row, &share.disk)?;
            let source = vault.watermarks(&[self.signer.share]).unwrap()[0]
                .map(|watermarks| number(watermarks.source));
            let open_source = share.open.map_or(0, |open| open.source);
            same("the source in force", &source, &share.disk.map(|row| row.source.max(open_source)))?;
            let is_below = vault.has_target_watermark_below(epoch(state.epoch)).unwrap();
            same("being below the present", &is_below, &share.is_below(state.epoch))?;
        }
        Ok(())
    }
}

/// Returns the number of permits. Panics at the first step after which the vaults differ from the model.
pub fn replay(model: &Floors, trace: &Trace<Floors>) -> usize {
    let (mut group, mut old, mut permits) = (Group::new(), &trace.start, 0);
    for (index, (step, state)) in trace.steps.iter().enumerate() {
        let is_permitted = group.take(old, *step);
        let same_answer = if is_permitted == (old.signed != state.signed) {
            Ok(())
        } else {
            Err(format!("the vault's permit: {is_permitted}"))
        };
        if let Err(difference) = same_answer.and_then(|()| group.compare(state)) {
            let steps = Trace { start: trace.start, steps: trace.steps[..=index].to_vec() };
            panic!("{difference}, after\n{}", readable(model, &steps));
        }
        (old, permits) = (state, permits + usize::from(is_permitted));
    }
    permits
}
