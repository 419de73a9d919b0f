//! The vault itself: permit, sign, begin consensus. Arming is in [`crate::arming`].
//!
//! All calls block for the time of a disk write or of BLS signing: callers run them off the I/O reactor.

use std::collections::HashMap;
use std::sync::{Arc, RwLock};

use crypto::bls::FastArithmetic;
use store::{FileId, Generation, HistoryDb, HistoryTable};
use types::rules::ChainRules;
use types::{CommitteeId, PublicKeyBytes, Root, RunnerRole, Slot};

use crate::brake::Brakes;
use crate::error::{HistoryError, Refused};
use crate::group::{Fence, SharedRow};
use crate::history::{
    self, AttestationRecord, ChainClock, Tables, Watermarks, WatermarksRow, started_key, started_slot,
    stored_slot,
};
use crate::keys::KeyRing;
use crate::object::{Object, ObjectRequest};
use crate::permit::{AttestationRequest, BlockRequest, Permit, Signer};
use crate::remote::Remote;
use crate::request::{Message, Request, SigningRoots};
use crate::rules::{RuleViolation, Safe};
use crate::sign::{self, Job, Signed};
use crate::stopwatch::{Awaited, Stopwatch};

/// From this number of shares on, one pass over all watermarks is quicker than a read for each. Those that vote in one slot are fewer.
pub(crate) const MANY_SHARES: usize = 256;

/// May consensus of a slot begin?
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConsensusStart {
    /// Yes, and it is recorded.
    Started,
    /// No: this node has already begun consensus for that slot, or for a later one.
    AlreadyStarted {
        /// The last slot for which it began consensus.
        last: Slot,
    },
}

/// Which state of which history: lets the registry notice that the history is older than the one it armed its shares in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HistoryVersion {
    /// Identity of the file.
    pub id: FileId,
    /// Number of its last commit.
    pub generation: Generation,
}

/// Shares, and the history of what they signed. See the crate's page for the rules.
pub struct Vault {
    pub(crate) history: Arc<HistoryDb>,
    pub(crate) keys: Arc<KeyRing>,
    pub(crate) brakes: Brakes,
    pub(crate) chain: Arc<ChainRules>,
    pub(crate) fence: Option<Arc<dyn Fence>>,
    pub(crate) remote: Option<Arc<dyn Remote>>,
    pub(crate) fast: Option<FastArithmetic>,
    pub(crate) stopwatch: RwLock<Option<Arc<dyn Stopwatch>>>,
}

impl Vault {
    /// Opens the vault over a signing history. A new history is bound to the chain; no share is armed yet.
    ///
    /// # Errors
    /// [`HistoryError::OtherChain`] when the history belongs to another beacon chain, [`HistoryError::InGroup`] when to a standby group; a failure of the database.
    pub fn open(history: HistoryDb, chain: Arc<ChainRules>) -> Result<Self, HistoryError> {
        Self::open_fenced(history, chain, None)
    }

    /// As [`Vault::open`]. With a fence, nothing is permitted and no consensus begins unless the fence has recorded it.
    ///
    /// # Errors
    /// As [`Vault::open`].
    pub fn open_fenced(
        history: HistoryDb,
        chain: Arc<ChainRules>,
        fence: Option<Arc<dyn Fence>>,
    ) -> Result<Self, HistoryError> {
        let root = chain.beacon.genesis.genesis_validators_root;
        history.transact(|transaction| {
            let mut tables = Tables(transaction);
            tables.bind(root)?;
            if fence.is_none() && tables.position()?.is_some() {
                return Err(HistoryError::InGroup);
            }
            tables.set_clock(ChainClock::of(&chain))
        })?;
        Ok(Self {
            brakes: Brakes::of(&history)?,
            history: Arc::new(history),
            keys: Arc::default(),
            chain,
            fence,
            remote: None,
            fast: None,
            stopwatch: RwLock::default(),
        })
    }

    /// With `Some`, shares that sign one root together pass through our faster, unaudited arithmetic. Otherwise `blst` makes every signature.
    #[must_use]
    pub fn with_fast_arithmetic(self, fast: Option<FastArithmetic>) -> Self {
        Self { fast, ..self }
    }

    /// Asks for permits to sign votes, in the order of the requests. Those that are granted are recorded, all in one transaction,
    /// durable when this returns. `now` is the current slot.
    pub fn permit_attestations(
        &self,
        now: Slot,
        requests: &[AttestationRequest],
    ) -> Vec<Result<Permit, Refused>> {
        let mut roots = SigningRoots::new(&self.chain);
        let checked = requests.iter().map(|request| {
            let data = &request.data;
            self.keys.check(&request.signer)?;
            if data.slot > now {
                return Err(Refused::Future { slot: data.slot, now });
            }
            if data.target.epoch != self.chain.network.epoch_of(data.slot) {
                return Err(Refused::TargetNotOfSlot { target: data.target.epoch, slot: data.slot });
            }
            let (source, target) = (data.source.epoch, data.target.epoch);
            self.keys.floors.check_source(&request.signer.share, source)?;
            let root = roots.of(&Message::Attestation(*data));
            Ok(Checked { signer: request.signer, what: AttestationRecord { source, target, root } })
        });
        let checked: Vec<_> = checked.collect();
        let record = || {
            self.permit(&checked, |tables, asked| {
                let verdict = tables.check_and_record_attestation(&asked.signer.share, asked.what)?;
                Ok((verdict, asked.what.root))
            })
        };
        let typed = requests
            .iter()
            .map(|one| Request { signer: one.signer, message: Message::Attestation(one.data) });
        self.permit_and_sign_remotely(typed, checked.iter().all(Result::is_ok), record)
    }

    /// As [`Vault::permit_attestations`], for blocks.
    pub fn permit_blocks(&self, now: Slot, requests: &[BlockRequest]) -> Vec<Result<Permit, Refused>> {
        let checked = requests.iter().map(|request| {
            self.keys.check(&request.signer)?;
            let slot = request.header.slot;
            if slot > now {
                return Err(Refused::Future { slot, now });
            }
            Ok(Checked { signer: request.signer, what: request.header })
        });
        let checked: Vec<_> = checked.collect();
        let record = || {
            self.permit(&checked, |tables, asked| {
                let root = Message::Block(asked.what).signing_root(&self.chain);
                let verdict = tables.check_and_record_block(&asked.signer.share, asked.what.slot, &root)?;
                Ok((verdict, root))
            })
        };
        let typed =
            requests.iter().map(|one| Request { signer: one.signer, message: Message::Block(one.header) });
        self.permit_and_sign_remotely(typed, checked.iter().all(Result::is_ok), record)
    }

    /// Signs what was permitted, in the order of the permits. A share
    /// that was disarmed or stopped in between does not sign.
    pub fn sign_many(&self, permits: Vec<Permit>) -> Vec<Result<Signed, Refused>> {
        if self.remote.is_some() {
            let signed = |permit: Permit| {
                self.keys.check(&permit.signer())?;
                let signature = permit.remote_signature().ok_or(Refused::NotArmed)?;
                Ok(Signed { signer: permit.signer(), root: permit.root(), signature })
            };
            return permits.into_iter().map(signed).collect();
        }
        let job = |permit: Permit| self.job(permit.signer(), permit.root());
        sign::sign(&permits.into_iter().map(job).collect::<Vec<_>>(), self.fast)
    }

    /// Signs the sync committee messages of one slot and head block, in the order of the signers. They cannot be slashed
    /// for, so they need no permit; a stopped share does not sign them either.
    pub fn sign_sync_messages(
        &self,
        slot: Slot,
        beacon_block_root: Root,
        signers: &[Signer],
    ) -> Vec<Result<Signed, Refused>> {
        let message = Message::Sync(slot, beacon_block_root);
        if let Some(remote) = self.remote.as_deref() {
            let typed = signers.iter().map(|&signer| Request { signer, message: message.clone() });
            return self.sign_remotely(remote, &typed.collect::<Vec<_>>());
        }
        let root = message.signing_root(&self.chain);
        let jobs: Vec<Job> = signers.iter().map(|signer| self.job(*signer, root)).collect();
        sign::sign(&jobs, self.fast)
    }

    /// Signs objects that cannot be slashed for, in the order of the requests.
    /// A stopped share signs none of them, and an exit is signed only if it was requested ([`Vault::put_exit`]).
    pub fn sign_objects(&self, requests: &[ObjectRequest]) -> Vec<Result<Signed, Refused>> {
        if let Some(remote) = self.remote.as_deref() {
            let typed = |one: &ObjectRequest| Request {
                signer: one.signer,
                message: Message::Object(one.slot, one.object.clone()),
            };
            return self.sign_remotely(remote, &requests.iter().map(typed).collect::<Vec<_>>());
        }
        let job = |request: &ObjectRequest| {
            let mut job = self.job(request.signer, request.object.signing_root(request.slot, &self.chain));
            if let Object::Exit(exit) = &request.object
                && job.secret.is_ok()
                && let Err(refused) = self.check_exit(&request.signer, exit)
            {
                job.secret = Err(refused);
            }
            job
        };
        sign::sign(&requests.iter().map(job).collect::<Vec<_>>(), self.fast)
    }

    /// Records that this node begins consensus of committees at `slot`, in one transaction, before it says anything. Answers
    /// in the order of the committees. On [`ConsensusStart::AlreadyStarted`] the node follows and does not speak.
    ///
    /// # Errors
    /// A failure of the history: the node must not speak.
    pub fn begin_consensus(
        &self,
        committees: &[(CommitteeId, RunnerRole)],
        slot: Slot,
    ) -> Result<Vec<ConsensusStart>, HistoryError> {
        self.begin_consensus_within(committees, slot, Slot(u64::MAX))
    }

    /// As [`Vault::begin_consensus`], but a record of a slot after `reach` does not count: a clock that was far off once must not silence a committee.
    ///
    /// # Errors
    /// As [`Vault::begin_consensus`].
    pub fn begin_consensus_within(
        &self,
        committees: &[(CommitteeId, RunnerRole)],
        slot: Slot,
        reach: Slot,
    ) -> Result<Vec<ConsensusStart>, HistoryError> {
        let _timing = self.timing(Awaited::History);
        self.history.transact(|transaction| {
            self.record_consensus_starts(&mut Tables(transaction), committees, slot, reach)
        })
    }

    /// Records the starts in this transaction, and in the shared history if there is one.
    pub(crate) fn record_consensus_starts(
        &self,
        tables: &mut Tables<'_, '_>,
        committees: &[(CommitteeId, RunnerRole)],
        slot: Slot,
        reach: Slot,
    ) -> Result<Vec<ConsensusStart>, HistoryError> {
        let mut begin = |(committee, role): &(CommitteeId, RunnerRole)| {
            let last = tables.record_consensus_start(committee, *role, slot, reach)?;
            Ok(last.map_or(ConsensusStart::Started, |last| ConsensusStart::AlreadyStarted { last }))
        };
        let answers = committees.iter().map(&mut begin).collect::<Result<Vec<_>, HistoryError>>()?;
        if let Some(fence) = &self.fence {
            let started =
                committees.iter().zip(&answers).filter(|(_, answer)| **answer == ConsensusStart::Started);
            let rows = started
                .map(|((committee, role), _)| SharedRow::started(&started_key(committee, *role), slot));
            let _timing = self.timing(Awaited::Fence);
            tables.replicate(&**fence, rows.collect())?;
        }
        Ok(answers)
    }

    /// The latest slot in whose consensus this operator has spoken, in this process or an earlier one.
    ///
    /// # Errors
    /// A failure of the history.
    pub fn last_consensus(&self) -> Result<Option<Slot>, HistoryError> {
        self.last_consensus_within(Slot(u64::MAX))
    }

    /// As [`Vault::last_consensus`], without the records of slots after `reach`.
    ///
    /// # Errors
    /// A failure of the history.
    pub fn last_consensus_within(&self, reach: Slot) -> Result<Option<Slot>, HistoryError> {
        let mut last = None;
        self.history.visit(HistoryTable::Started, &[], |_, value| {
            last = last.max(Some(started_slot(value)?).filter(|slot| *slot <= reach));
            Ok::<(), HistoryError>(())
        })?;
        Ok(last)
    }

    /// The latest slot in whose consensus this operator has spoken for a committee. Nothing is recorded.
    ///
    /// # Errors
    /// A failure of the history.
    pub fn last_consensus_of(
        &self,
        committee: CommitteeId,
        role: RunnerRole,
    ) -> Result<Option<Slot>, HistoryError> {
        stored_slot(&self.history, HistoryTable::Started, &started_key(&committee, role))
    }

    /// The watermarks of shares, their open floors included, for value checks; `None` where the history knows nothing.
    ///
    /// # Errors
    /// A failure of the history.
    pub fn watermarks(&self, shares: &[PublicKeyBytes]) -> Result<Vec<Option<Watermarks>>, HistoryError> {
        let with_floors = |share, row: WatermarksRow| self.keys.floors.apply_to(share, row.watermarks);
        if shares.len() < MANY_SHARES {
            return shares
                .iter()
                .map(|share| Ok(self.watermarks_row(share)?.map(|row| with_floors(share, row))))
                .collect();
        }
        let rows: HashMap<_, _> = history::shares(&self.history)?.into_iter().collect();
        Ok(shares.iter().map(|share| rows.get(share).map(|row| with_floors(share, *row))).collect())
    }

    /// What the history has of a share.
    pub(crate) fn watermarks_row(
        &self,
        share: &PublicKeyBytes,
    ) -> Result<Option<WatermarksRow>, HistoryError> {
        let stored = self.history.get(HistoryTable::Marks, &share.0)?;
        stored.map(|bytes| WatermarksRow::decode(&bytes)).transpose()
    }

    /// Shares whose record could not be written; they sign nothing until [`Vault::recover`] has succeeded.
    #[must_use]
    pub fn stopped(&self) -> Vec<PublicKeyBytes> {
        self.keys.stopped()
    }

    /// Number of shares that can sign.
    #[must_use]
    pub fn ready(&self) -> usize {
        self.keys.ready()
    }

    /// The state of the history.
    #[must_use]
    pub fn history_version(&self) -> HistoryVersion {
        HistoryVersion { id: self.history.id(), generation: self.history.generation() }
    }

    /// The history, for export while the node runs.
    #[must_use]
    pub fn history(&self) -> &HistoryDb {
        &self.history
    }

    pub(crate) fn chain(&self) -> &ChainRules {
        &self.chain
    }

    /// Judges and records the checked requests in one transaction, and hands out the permits after its commit.
    fn permit<W>(
        &self,
        checked: &[Result<Checked<W>, Refused>],
        check: impl Fn(
            &mut Tables<'_, '_>,
            &Checked<W>,
        ) -> Result<(Option<Result<Safe, RuleViolation>>, Root), HistoryError>,
    ) -> Vec<Result<Permit, Refused>> {
        // Even an empty transaction would wait for the one that is being written.
        if checked.is_empty() {
            return Vec::new();
        }
        let _timing = self.timing(Awaited::History);
        let recorded = self.history.transact(|transaction| {
            let mut tables = Tables(transaction);
            let mut decide = |asked: &Result<Checked<W>, Refused>| match asked {
                Err(refused) => Ok(Err(*refused)),
                Ok(asked) => {
                    let (verdict, root) = check(&mut tables, asked)?;
                    Ok(match verdict {
                        None => Err(Refused::NoRecord),
                        Some(Ok(Safe::New | Safe::SameData)) => Ok((asked.signer, root)),
                        Some(Err(violation)) => Err(Refused::Slashable(violation)),
                    })
                }
            };
            let answers = checked.iter().map(&mut decide).collect::<Result<Vec<_>, HistoryError>>()?;
            if let Some(fence) = &self.fence {
                let mut rows = Vec::new();
                for (Signer { share, .. }, _) in answers.iter().flatten() {
                    rows.extend(tables.watermarks(share)?.map(|row| SharedRow::watermarks(share, &row)));
                }
                let _timing = self.timing(Awaited::Fence);
                tables.replicate(&**fence, rows)?;
            }
            Ok(answers)
        });
        match recorded {
            // The transaction is on disk: now there may be permits.
            Ok(answers) => {
                let grant = |(signer, root)| Permit::granted(signer, root);
                answers.into_iter().map(|answer| answer.map(grant)).collect()
            }
            // The history is sound, and the shares sign again in a later term.
            Err(HistoryError::Fenced) => refuse(checked, Refused::Fenced),
            Err(error) => self.stop(checked, &error),
        }
    }

    /// The history failed: the shares that asked are stopped, and nobody gets a permit.
    fn stop<W>(
        &self,
        checked: &[Result<Checked<W>, Refused>],
        error: &HistoryError,
    ) -> Vec<Result<Permit, Refused>> {
        let shares = checked.iter().flatten().map(|asked| asked.signer.share);
        self.keys.stop(shares.clone());
        tracing::error!(%error, shares = shares.count(), "slashing protection database failure: these shares cannot sign until it is writable again");
        refuse(checked, Refused::Stopped)
    }

    fn job(&self, signer: Signer, root: Root) -> Job {
        Job { signer, root, secret: self.keys.secret(&signer) }
    }
}

/// Refuses every request; those that were refused already keep their reason.
fn refuse<W>(checked: &[Result<Checked<W>, Refused>], why: Refused) -> Vec<Result<Permit, Refused>> {
    checked.iter().map(|asked| Err(*asked.as_ref().err().unwrap_or(&why))).collect()
}

/// A request that has passed the checks which need no history.
struct Checked<W> {
    signer: Signer,
    what: W,
}
