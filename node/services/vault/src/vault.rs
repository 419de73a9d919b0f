//! Grants permits, and records the start of consensus. [`crate::arming`] loads the key shares, and
//! [`crate::sign`] signs.
//!
//! Calls block on disk writes or BLS signing, so callers must run them outside the async executor.

use std::collections::HashMap;
use std::sync::Arc;

use crypto::bls::FastArithmetic;
use parking_lot::RwLock;
use store::{FileId, Generation, HistoryDb, HistoryTable};
use types::rules::ChainRules;
use types::{CommitteeId, PublicKeyBytes, Root, RunnerRole, Signable, Slot};

use crate::brake::SlashingPauses;
use crate::error::{HistoryError, Result, SignRefusal};
use crate::group::{FencedWriter, ReplicatedRow};
use crate::history::{
    self, AttestationRecord, ChainClock, SlashingDbTxn, Watermarks, WatermarksRow, consensus_key,
    decode_last_slot, read_rows, stored_slot,
};
use crate::keys::KeyRing;
use crate::permit::{AttestationRequest, BlockRequest, Permit, SignerId};
use crate::remote::RemoteSigning;
use crate::request::{Request, SigningRootCache};
use crate::rules::{RuleViolation, Safe};
use crate::sign::{self, ShareSignature};
use crate::stopwatch::{SigningIo, SigningIoTimer};
use crate::watch::Watches;

/// Number of shares at which it becomes faster to scan the whole watermarks table than to read each share's
/// row. A single slot usually has fewer attesters than this.
pub(crate) const FULL_SCAN_MIN_SHARES: usize = 256;

/// The result of recording the start of a consensus instance, which decides whether this node may take part
/// in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConsensusStart {
    /// The start of the consensus instance is recorded on disk, so the node may take part in it.
    Started,
    /// The node must not send messages: it has already started consensus for this slot or a later one.
    AlreadyStarted {
        /// The last slot for which this node started consensus.
        last: Slot,
    },
}

/// The version of the slashing protection database: its file identifier and last commit number. The node also
/// stores both in its database of SSV contract state, and compares them to detect that the slashing
/// protection database was replaced or rolled back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HistoryVersion {
    /// Identifier of the database file.
    pub id: FileId,
    /// Sequence number of the database's last commit.
    pub generation: Generation,
}

/// Holds the key shares and the slashing protection database, and signs with the shares. The crate's
/// documentation lists the safety rules that the vault enforces.
pub struct Vault {
    pub(crate) history: Arc<HistoryDb>,
    pub(crate) keys: Arc<KeyRing>,
    pub(crate) brakes: SlashingPauses,
    pub(crate) watches: Watches,
    pub(crate) chain: Arc<ChainRules>,
    pub(crate) fence: Option<Arc<dyn FencedWriter>>,
    pub(crate) remote: Option<Arc<dyn RemoteSigning>>,
    pub(crate) fast: Option<FastArithmetic>,
    pub(crate) stopwatch: RwLock<Option<Arc<dyn SigningIoTimer>>>,
}

impl Vault {
    /// Opens the vault on a slashing protection database. A new database stores the chain's genesis
    /// validators root. No key share is loaded yet.
    ///
    /// # Errors
    /// [`HistoryError::OtherChain`] if the database belongs to another beacon chain,
    /// [`HistoryError::InGroup`] if it belongs to a standby group, or a database failure.
    pub fn open(history: HistoryDb, chain: Arc<ChainRules>) -> Result<Self> {
        Self::open_replicated(history, chain, None)
    }

    /// Opens the vault like [`Vault::open`], optionally replicated to a group of active and standby nodes.
    /// `fence` writes to the group's shared database, and only succeeds for the active node. Each
    /// attestation, block and start of consensus must be recorded there before it is allowed.
    ///
    /// # Errors
    /// As [`Vault::open`].
    pub fn open_replicated(
        history: HistoryDb,
        chain: Arc<ChainRules>,
        fence: Option<Arc<dyn FencedWriter>>,
    ) -> Result<Self> {
        let root = chain.beacon.genesis.genesis_validators_root;
        SlashingDbTxn::transact(&history, |tables| {
            tables.store_or_check_genesis(root)?;
            if fence.is_none() && tables.replication_position()?.is_some() {
                return Err(HistoryError::InGroup);
            }
            tables.set_chain_clock(ChainClock::from_rules(&chain))
        })?;
        Ok(Self {
            brakes: SlashingPauses::load(&history)?,
            watches: Watches::load(&history)?,
            history: Arc::new(history),
            keys: Arc::default(),
            chain,
            fence,
            remote: None,
            fast: None,
            stopwatch: RwLock::default(),
        })
    }

    /// Selects the BLS implementation. With `Some`, this project's own faster but unaudited implementation
    /// signs each signing root with all its key shares in one batch. With `None`, `blst` makes every
    /// signature.
    #[must_use]
    pub fn with_fast_arithmetic(self, fast: Option<FastArithmetic>) -> Self {
        Self { fast, ..self }
    }

    /// Checks attestations against the slashing rules, and returns an approval to sign (permit) or a refusal
    /// for each, in order. The approved ones are recorded in one transaction, which is on disk when this
    /// returns. `now` is the current slot; later slots are refused.
    pub fn permit_attestations(
        &self,
        now: Slot,
        requests: &[AttestationRequest],
    ) -> Vec<Result<Permit, SignRefusal>> {
        let mut roots = SigningRootCache::new(&self.chain);
        let checked = requests.iter().map(|request| {
            let data = &request.data;
            self.keys.check_can_sign(&request.signer)?;
            if data.slot > now {
                return Err(SignRefusal::Future { slot: data.slot, now });
            }
            if data.target.epoch != self.chain.network.epoch_of(data.slot) {
                return Err(SignRefusal::TargetNotOfSlot { target: data.target.epoch, slot: data.slot });
            }
            let source = data.source.epoch;
            let target = data.target.epoch;
            self.keys.floors.check_min_source(&request.signer.share, source)?;
            let root = roots.root_for(data.slot, &Signable::Attestation(*data));
            let message = AttestationRecord { source, target, root };
            Ok(PrecheckedRequest { signer: request.signer, message })
        });
        let checked: Vec<_> = checked.collect();
        let record = || {
            self.grant_permits(&checked, |tables, asked| {
                let verdict = tables.check_and_record_attestation(&asked.signer.share, asked.message)?;
                Ok((verdict, asked.message.root))
            })
        };
        let typed = requests.iter().map(|one| Request {
            signer: one.signer,
            slot: one.data.slot,
            object: Signable::Attestation(one.data),
        });
        self.check_and_sign_remotely(typed, checked.iter().all(Result::is_ok), record)
    }

    /// Checks blocks against the slashing rules, records the safe ones, and returns an approval to sign
    /// (permit) or a refusal for each. Works like [`Vault::permit_attestations`].
    pub fn permit_blocks(&self, now: Slot, requests: &[BlockRequest]) -> Vec<Result<Permit, SignRefusal>> {
        let checked = requests.iter().map(|request| {
            self.keys.check_can_sign(&request.signer)?;
            let slot = request.header.slot;
            if slot > now {
                return Err(SignRefusal::Future { slot, now });
            }
            Ok(PrecheckedRequest { signer: request.signer, message: request.header })
        });
        let checked: Vec<_> = checked.collect();
        let record = || {
            self.grant_permits(&checked, |tables, asked| {
                let root = Signable::Block(asked.message).signing_root(asked.message.slot, &self.chain);
                let verdict =
                    tables.check_and_record_block(&asked.signer.share, asked.message.slot, &root)?;
                Ok((verdict, root))
            })
        };
        let typed = requests.iter().map(|one| Request {
            signer: one.signer,
            slot: one.header.slot,
            object: Signable::Block(one.header),
        });
        self.check_and_sign_remotely(typed, checked.iter().all(Result::is_ok), record)
    }

    /// Signs the attestations and blocks that slashing protection has approved, consuming their permits. The
    /// results are in the same order. A share does not sign if it has since been unloaded, or disabled by a
    /// database failure.
    pub fn sign_permitted(&self, permits: Vec<Permit>) -> Vec<Result<ShareSignature, SignRefusal>> {
        if self.remote.is_some() {
            let signed = |permit: Permit| {
                self.keys.check_can_sign(&permit.signer())?;
                let signature = permit.remote_signature().ok_or(SignRefusal::NotArmed)?;
                Ok(ShareSignature { signer: permit.signer(), root: permit.signing_root(), signature })
            };
            return permits.into_iter().map(signed).collect();
        }
        let job = |permit: Permit| self.signing_job(permit.signer(), permit.signing_root());
        sign::sign_jobs(&permits.into_iter().map(job).collect::<Vec<_>>(), self.fast)
    }

    /// Records, in one transaction, that this node starts consensus at `slot` for each committee and role.
    /// Call it before sending any consensus message. The results are in the order of `committees`; on
    /// [`ConsensusStart::AlreadyStarted`] the node may follow the instance but must not send messages.
    ///
    /// # Errors
    /// The database failed. The node must not send consensus messages then.
    pub fn begin_consensus(
        &self,
        committees: &[(CommitteeId, RunnerRole)],
        slot: Slot,
    ) -> Result<Vec<ConsensusStart>> {
        self.begin_consensus_bounded(committees, slot, Slot(u64::MAX))
    }

    /// Records the start of consensus like [`Vault::begin_consensus`], but only earlier records up to
    /// `max_slot` can forbid it. A record beyond `max_slot` is assumed to come from a wrong system clock. If
    /// it counted, it would keep this node out of consensus until that far-off slot.
    ///
    /// # Errors
    /// As [`Vault::begin_consensus`].
    pub fn begin_consensus_bounded(
        &self,
        committees: &[(CommitteeId, RunnerRole)],
        slot: Slot,
        max_slot: Slot,
    ) -> Result<Vec<ConsensusStart>> {
        let _timing = self.start_timing(SigningIo::History);
        SlashingDbTxn::transact(&self.history, |tables| {
            self.record_consensus_starts(tables, committees, slot, max_slot)
        })
    }

    /// Records that this node starts consensus at `slot` for each committee and role. Writes in this
    /// transaction, and to the standby group's shared database if there is one.
    pub(crate) fn record_consensus_starts(
        &self,
        tables: &mut SlashingDbTxn<'_, '_>,
        committees: &[(CommitteeId, RunnerRole)],
        slot: Slot,
        max_slot: Slot,
    ) -> Result<Vec<ConsensusStart>> {
        let mut begin = |(committee, role): &(CommitteeId, RunnerRole)| {
            let last = tables.record_consensus_start(committee, *role, slot, max_slot)?;
            Ok(last.map_or(ConsensusStart::Started, |last| ConsensusStart::AlreadyStarted { last }))
        };
        let answers = committees.iter().map(&mut begin).collect::<Result<Vec<_>>>()?;
        if let Some(fence) = &self.fence {
            let started =
                committees.iter().zip(&answers).filter(|(_, answer)| **answer == ConsensusStart::Started);
            let rows = started.map(|((committee, role), _)| {
                ReplicatedRow::from_consensus_start(&consensus_key(committee, *role), slot)
            });
            let _timing = self.start_timing(SigningIo::Fence);
            tables.replicate(&**fence, rows.collect())?;
        }
        Ok(answers)
    }

    /// Returns the latest slot for which the start of a consensus instance is recorded, by this or an earlier
    /// process.
    ///
    /// # Errors
    /// The database failed.
    pub fn last_consensus_slot(&self) -> Result<Option<Slot>> {
        self.last_consensus_slot_up_to(Slot(u64::MAX))
    }

    /// Returns the latest slot, up to `max_slot`, for which the start of a consensus instance is recorded.
    ///
    /// # Errors
    /// The database failed.
    pub fn last_consensus_slot_up_to(&self, max_slot: Slot) -> Result<Option<Slot>> {
        let slots = read_rows(&self.history, HistoryTable::Started, &[], |_, value| decode_last_slot(value))?;
        Ok(slots.into_iter().filter(|slot| *slot <= max_slot).max())
    }

    /// Returns the latest slot for which the start of consensus is recorded for one committee and role.
    ///
    /// # Errors
    /// The database failed.
    pub fn last_consensus_slot_of(&self, committee: CommitteeId, role: RunnerRole) -> Result<Option<Slot>> {
        stored_slot(&self.history, HistoryTable::Started, &consensus_key(&committee, role))
    }

    /// Returns each key share's slashing protection watermarks, or `None` for an unknown share. QBFT value
    /// checks use them. A share that was loaded before the justified epoch was known has a temporary minimum
    /// source epoch in memory, and the returned source watermark is raised to that.
    ///
    /// # Errors
    /// The database failed.
    pub fn watermarks(&self, shares: &[PublicKeyBytes]) -> Result<Vec<Option<Watermarks>>> {
        let with_floors = |share, row: WatermarksRow| self.keys.floors.with_min_source(share, row.watermarks);
        if shares.len() < FULL_SCAN_MIN_SHARES {
            return shares
                .iter()
                .map(|share| Ok(self.watermarks_row(share)?.map(|row| with_floors(share, row))))
                .collect();
        }
        let rows: HashMap<_, _> = history::read_shares(&self.history)?.into_iter().collect();
        Ok(shares.iter().map(|share| rows.get(share).map(|row| with_floors(share, *row))).collect())
    }

    /// Reads a share's row from the slashing protection database.
    pub(crate) fn watermarks_row(&self, share: &PublicKeyBytes) -> Result<Option<WatermarksRow>> {
        let stored = self.history.get(HistoryTable::Marks, &share.0)?;
        stored.map(|bytes| WatermarksRow::decode(&bytes)).transpose()
    }

    /// Returns the key shares that have stopped signing because a database write for them has failed. They
    /// sign again once [`Vault::recover`] succeeds.
    #[must_use]
    pub fn disabled_shares(&self) -> Vec<PublicKeyBytes> {
        self.keys.disabled_shares()
    }

    /// Returns the number of loaded key shares that are ready to sign.
    #[must_use]
    pub fn ready_share_count(&self) -> usize {
        self.keys.ready_share_count()
    }

    /// Returns the version of the slashing protection database: its file identifier and last commit number.
    #[must_use]
    pub fn history_version(&self) -> HistoryVersion {
        HistoryVersion { id: self.history.id(), generation: self.history.generation() }
    }

    /// Returns the rules of the chain that it signs for.
    #[must_use]
    pub fn chain(&self) -> &ChainRules {
        &self.chain
    }

    /// Returns the slashing protection database (the signing "history"), for exports while the node runs.
    #[must_use]
    pub fn slashing_db(&self) -> &HistoryDb {
        &self.history
    }

    /// Grants an approval to sign (permit) for each request that passes the slashing check. The requests are
    /// checked and recorded in one transaction, and the permits are created only after it is committed.
    fn grant_permits<W>(
        &self,
        checked: &[Result<PrecheckedRequest<W>, SignRefusal>],
        check: impl Fn(
            &mut SlashingDbTxn<'_, '_>,
            &PrecheckedRequest<W>,
        ) -> Result<(Option<Result<Safe, RuleViolation>>, Root)>,
    ) -> Vec<Result<Permit, SignRefusal>> {
        // Skip the transaction if there are no requests: even an empty one would wait for any write in
        // progress.
        if checked.is_empty() {
            return Vec::new();
        }
        let _timing = self.start_timing(SigningIo::History);
        let recorded = SlashingDbTxn::transact(&self.history, |tables| {
            let mut decide = |asked: &Result<PrecheckedRequest<W>, SignRefusal>| match asked {
                Err(refused) => Ok(Err(*refused)),
                Ok(asked) => {
                    let (verdict, root) = check(tables, asked)?;
                    Ok(match verdict {
                        None => Err(SignRefusal::NoRecord),
                        Some(Ok(Safe::New | Safe::SameData)) => Ok((asked.signer, root)),
                        Some(Err(violation)) => Err(SignRefusal::Slashable(violation)),
                    })
                }
            };
            let answers = checked.iter().map(&mut decide).collect::<Result<Vec<_>>>()?;
            if let Some(fence) = &self.fence {
                let mut rows = Vec::new();
                for (SignerId { share, .. }, _) in answers.iter().flatten() {
                    rows.extend(
                        tables.watermarks(share)?.map(|row| ReplicatedRow::from_watermarks(share, &row)),
                    );
                }
                let _timing = self.start_timing(SigningIo::Fence);
                tables.replicate(&**fence, rows)?;
            }
            Ok(answers)
        });
        match recorded {
            // The attestations or blocks are now recorded on disk, so signing them may be approved.
            Ok(answers) => {
                let grant = |(signer, root)| Permit::grant(signer, root);
                answers.into_iter().map(|answer| answer.map(grant)).collect()
            }
            // The standby group's etcd did not confirm the write, so this node may no longer be the active
            // one. The local database is intact, so refuse the requests without disabling the key shares.
            Err(HistoryError::Fenced) => refuse_all(checked, SignRefusal::Fenced),
            Err(error) => self.disable_shares_and_refuse(checked, &error),
        }
    }

    /// Handles a database failure: disables the shares whose requests were being recorded, and refuses every
    /// request.
    fn disable_shares_and_refuse<W>(
        &self,
        checked: &[Result<PrecheckedRequest<W>, SignRefusal>],
        error: &HistoryError,
    ) -> Vec<Result<Permit, SignRefusal>> {
        let shares = checked.iter().flatten().map(|asked| asked.signer.share);
        self.keys.disable_shares(shares.clone());
        tracing::error!(%error, shares = shares.count(), "slashing protection database failure: these shares cannot sign until it is writable again");
        refuse_all(checked, SignRefusal::Stopped)
    }
}

/// Refuses every signing request with the reason `why`. A request that was already refused before the
/// database check (for a future slot, for example) keeps its own reason.
fn refuse_all<W>(
    checked: &[Result<PrecheckedRequest<W>, SignRefusal>],
    why: SignRefusal,
) -> Vec<Result<Permit, SignRefusal>> {
    checked.iter().map(|asked| Err(*asked.as_ref().err().unwrap_or(&why))).collect()
}

/// A signing request that has passed the checks that need no database access.
struct PrecheckedRequest<W> {
    signer: SignerId,
    message: W,
}
