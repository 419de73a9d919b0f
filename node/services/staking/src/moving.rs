//! Moves running validators: into SSV, to other operators, to another owner, and out.
//!
//! The order is always the same: check that the new registration will work, let known proposals pass, remove
//! the old registration, wait until the beacon chain shows that the old signer has stopped, register. Each
//! step is read from the chains and nothing is stored, so a move that was interrupted is simply run again.

mod cost;
mod duties;
mod fork;
mod hold;
mod quorum;
mod rehearsal;
mod silence;
mod wait;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use alloy_primitives::{Address, U256};
use keyshares::{Item, Keyshares};
use schemars::JsonSchema;
use serde::Serialize;
use types::PublicKeyBytes;

pub use self::cost::{MoveCost, Proposal, SyncMember};
use self::hold::{HoldOutcome, ProposalHold};
use self::rehearsal::removal_gas;
use self::wait::{HANDOVER_EPOCHS, Wait};
use crate::chain::beacon::Beacon;
use crate::chain::bulk::Work;
use crate::chain::history::History;
use crate::chain::{Caller, ChainError, Registry};
use crate::leave::{Departure, Leaving};
use crate::{
    Error, Funding, Quorum, Register, Result, Selected, Signing, Staking, ValidatorsLeft,
    ValidatorsRegistered, Wallet, register,
};

/// Registration attempts. Even a stranger's deposit between two batches fails one, and the validators are
/// offline meanwhile.
const ATTEMPTS: u32 = 3;
const EXECUTE: &str = "execute the calls, then run the same command again";
/// Later, a beacon node may have pruned the epoch that shows how the old operators ended.
const AFTER_REMOVAL: &str = "execute the calls, then run the same command again at once";
/// Epochs that validators are offline after a removal, including the new operators' wait.
const EPOCHS_OFF_DUTY: u64 = 4;

/// How to move.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Move {
    /// Registration options, for a move into SSV.
    pub register: Register,
    /// How many epochs to wait for another owner's removal and for silence.
    pub max_epochs: u32,
    /// Maximum epochs to delay the move while one of the validators has a known upcoming block proposal.
    pub proposal_epochs: u32,
    /// Allow validators that are not active yet. No other validator client may have their keys: that cannot
    /// be detected.
    pub allow_pending: bool,
    /// Finish a move out of SSV even if the chain is not finalizing.
    pub allow_unfinalized: bool,
    /// Go on although the old operators may follow another branch of the chain. If they do, and still run,
    /// the validators get slashed.
    pub trust_removal: bool,
    /// Go on although the new operators are silent, or not known to run. If no quorum of them does, the
    /// validators stay offline.
    pub trust_operators: bool,
}

impl Move {
    /// With every check, waiting for up to four epochs for proposals and ten for silence.
    pub const fn new(funding: Funding) -> Self {
        Self {
            register: Register::new(funding),
            max_epochs: 10,
            proposal_epochs: 4,
            allow_pending: false,
            allow_unfinalized: false,
            trust_removal: false,
            trust_operators: false,
        }
    }
}

/// The progress of a move.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Moved {
    /// What is left to do; `None` if the move is complete.
    pub next: Option<String>,
    /// The removal, if this run made one.
    pub removed: Option<ValidatorsLeft>,
    /// The registration, if this run reached it.
    pub registered: Option<ValidatorsRegistered>,
    /// The last estimate of this run; `None` if no validator was left to move.
    pub cost: Option<MoveCost>,
    /// Whether each new committee has a quorum; empty if no validator was left to move to one.
    pub quorums: Vec<Quorum>,
}

impl Moved {
    fn unfinished(self, next: impl Into<String>) -> Self {
        Self { next: Some(next.into()), ..self }
    }

    /// Asks the user to send the removal calls.
    fn awaiting_removal(self) -> Self {
        let is_unknown = self.cost.as_ref().is_some_and(|cost| cost.proposals_known_until.is_none());
        match self.cost.as_ref().and_then(|cost| cost.proposals.last()).map(|last| last.slot) {
            Some(slot) => self.unfinished(format!(
                "execute the calls after the proposal of slot {slot}, then run the same command again at once"
            )),
            None if is_unknown => self.unfinished(format!(
                "the proposers are not known, so a block may be lost: look again with --calldata, or accept that and {AFTER_REMOVAL}"
            )),
            None => self.unfinished(AFTER_REMOVAL),
        }
    }
}

impl fmt::Display for Moved {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.removed.iter().try_for_each(|removed| writeln!(f, "{}", removed.to_string().trim_end()))?;
        self.registered.iter().try_for_each(|registered| writeln!(f, "{registered}"))?;
        match (&self.next, &self.registered) {
            (Some(next), _) => write!(f, "not moved yet: {next}"),
            (None, Some(_)) => {
                f.write_str("moved: make sure that no old validator client can start with these keys again")
            }
            (None, None) => f.write_str(
                "moved out of SSV: you can now start the keys in exactly one other validator client",
            ),
        }
    }
}

/// One run of a move.
struct Mover<'a> {
    staking: &'a Staking,
    registry: &'a Registry,
    beacon: &'a Beacon,
    signing: Signing,
    /// The signing account.
    account: Address,
    /// The new owner; for a move out of SSV, the current one.
    owner: Address,
    keys: Vec<PublicKeyBytes>,
    how: Move,
}

/// What is left of a move.
struct RemainingMove<'a> {
    keys: &'a [PublicKeyBytes],
    /// Validators whose signer this run or the user will stop.
    stopping: Vec<PublicKeyBytes>,
    /// Epochs of downtime.
    epochs: u64,
    gas: U256,
}

impl Staking {
    /// Moves validators to the owner and the operators of these shares, from wherever they run. Needs
    /// [`Self::with_beacon_node`].
    ///
    /// The caller must stop a validator client outside SSV after the note `step: waiting`; the move waits for
    /// that. To change the owner, call this with the old owner's `signing`, which removes, then with the new
    /// owner's, which waits and registers. Repeat until [`Moved::next`] is `None`.
    ///
    /// # Errors
    /// As [`Self::register`] and [`Self::remove`]. Nothing is removed if the registration is seen to fail, if
    /// the fork Glamsterdam may begin before it, or with [`Error::NoQuorum`].
    pub async fn move_to(&self, keyshares: &Keyshares, how: Move, signing: Signing) -> Result<Moved> {
        let (all, owner) = (&keyshares.shares, register::check(&self.registry, &keyshares.shares)?);
        let mover = Mover::open(
            self,
            all.iter().map(|item| item.data.public_key).collect(),
            Some(owner),
            how,
            signing,
        )
        .await?;
        Box::pin(mover.move_to(keyshares)).await
    }

    /// Removes validators, and waits until their operators have stopped. Only once [`Moved::next`] is `None`
    /// may the keys start elsewhere.
    ///
    /// # Errors
    /// As [`Self::remove`]; another owner has registered one of them.
    pub async fn move_out(&self, validators: &[Selected], how: Move, signing: Signing) -> Result<Moved> {
        let owner = validators.iter().find_map(|one| one.owner);
        let mover =
            Mover::open(self, validators.iter().map(|one| one.key).collect(), owner, how, signing).await?;
        Box::pin(mover.move_out(validators)).await
    }
}

impl<'a> Mover<'a> {
    async fn open(
        staking: &'a Staking,
        keys: Vec<PublicKeyBytes>,
        owner: Option<Address>,
        how: Move,
        signing: Signing,
    ) -> Result<Self> {
        let registry = &staking.registry;
        let unnamed = || Error::Argument("a move needs a beacon node: give --beacon-url".to_owned());
        let beacon = registry.beacon().ok_or_else(unnamed)?;
        registry.out.note(format_args!("step: checking"));
        // Waits for an interrupted run's transactions.
        let account = Caller::open(registry, signing.clone(), owner).await?.account;
        Ok(Self { staking, registry, beacon, signing, account, owner: owner.unwrap_or(account), keys, how })
    }

    async fn move_to(&self, keyshares: &Keyshares) -> Result<Moved> {
        let (mut hold, mut moved) = (None, Moved::default());
        let (history, left, held, removal) = loop {
            let (history, gas) = self.dry_run(&keyshares.shares).await?;
            let left = &self.keys[count_done(&keyshares.shares, &history)..];
            let held = holders(left, &history);
            let is_party = self.account == self.owner || held.contains_key(&self.account);
            if let Some(holder) = held.keys().next().filter(|_| !is_party) {
                return Err(Error::WrongAccount {
                    owner: *holder,
                    account: self.account,
                    is_signer: self.sends(),
                });
            }
            let items = &keyshares.shares[self.keys.len() - left.len()..];
            moved.quorums = Box::pin(self.must_have_quorum(items, &history)).await?;
            let own = held.get(&self.account).map_or(&[][..], Vec::as_slice);
            let named: Vec<_> =
                own.iter().map(|key| Selected { key: *key, owner: Some(self.account), item: None }).collect();
            let removal = self.prepare_removal(&named).await?;
            let rest = self.remaining_move(left, &held, &history, gas);
            match Box::pin(self.report_cost_and_wait(rest, &mut hold, &mut moved)).await? {
                HoldOutcome::No => break (history, left, held, removal),
                HoldOutcome::Waited => {}
                HoldOutcome::Stopped(why) => return Ok(moved.unfinished(why)),
            }
        };
        if let Some(mut removal) = removal {
            // A warning must not fail the move.
            let _untold = Box::pin(self.registry.warn_of_empty_slots(self.beacon, history.last_block)).await;
            // Reading the logs may have taken long.
            let items = &keyshares.shares[self.keys.len() - left.len()..];
            Box::pin(self.must_end_before_fork(items, &history)).await?;
            if !self.sends() {
                removal.deadline = Box::pin(self.tell_removal_deadline(items)).await?;
            }
            let note = "until the move is complete, the new owner must not register other validators: that would use up the nonces of these shares";
            self.registry.out.note(format_args!("{note}"));
            if !self.remove(removal, &mut moved).await? {
                return Ok(moved.awaiting_removal());
            }
        } else if !left.is_empty() {
            // Before the user is told to stop the old client.
            self.registry.recently_live(self.beacon, left).await?;
        }
        if self.account != self.owner {
            return Ok(moved.unfinished(format!(
                "run the same command with the signer of the new owner, {}",
                self.owner
            )));
        }
        if !left.is_empty() {
            self.registry.out.note(format_args!(
                "block rewards of these validators will go to {}",
                history.fee_recipient()
            ));
            if let Some(why) = Wait::new(self, left, &held, &moved, false).run().await? {
                return Ok(moved.unfinished(why));
            }
        }
        let registered = self.register(keyshares).await?;
        let is_done = self.sends() || registered.bulk.batches == 0;
        moved.registered = Some(registered);
        Ok(if is_done { moved } else { moved.unfinished(EXECUTE) })
    }

    async fn move_out(&self, named: &[Selected]) -> Result<Moved> {
        let (history, mut moved) = (self.history().await?, Moved::default());
        let (own, removed) = (self.registered_by(self.owner, &self.keys).await?, history.removed());
        let registered: BTreeSet<_> = own.iter().copied().collect();
        for validator in self.keys.iter().copied() {
            if let Some(holder) = history.claim(&validator).holder.filter(|holder| *holder != self.owner) {
                return Err(Error::WrongAccount {
                    owner: holder,
                    account: self.owner,
                    is_signer: self.sends(),
                });
            }
            if !registered.contains(&validator) && !removed.contains(&validator) {
                return Err(Error::NotRegistered { validator, owner: self.owner });
            }
        }
        let mut hold = None;
        let removal = loop {
            let removal = self.prepare_removal(if own.is_empty() { &[] } else { named }).await?;
            let (stopping, gas) =
                (if self.sends() { own.clone() } else { Vec::new() }, removal_gas(&own, &history));
            let rest = RemainingMove { keys: &self.keys, stopping, epochs: EPOCHS_OFF_DUTY, gas };
            match Box::pin(self.report_cost_and_wait(rest, &mut hold, &mut moved)).await? {
                HoldOutcome::No => break removal,
                HoldOutcome::Waited => {}
                HoldOutcome::Stopped(why) => return Ok(moved.unfinished(why)),
            }
        };
        if let Some(removal) = removal
            && !self.remove(removal, &mut moved).await?
        {
            return Ok(moved.awaiting_removal());
        }
        let held = Holders::from([(self.owner, self.keys.clone())]);
        let next = Wait::new(self, &self.keys, &held, &moved, true).run().await?;
        Ok(Moved { next, ..moved })
    }

    /// What is left of a move to SSV; `gas` is to register.
    fn remaining_move<'k>(
        &self,
        keys: &'k [PublicKeyBytes],
        held: &Holders,
        history: &History,
        gas: U256,
    ) -> RemainingMove<'k> {
        let since =
            history.last_block.saturating_sub(HANDOVER_EPOCHS * self.registry.rules.slots_per_epoch());
        let is_outside = |key: &&PublicKeyBytes| {
            let claim = history.claim(key);
            claim.holder.is_none() && claim.released.is_none_or(|block| block < since)
        };
        let outside: BTreeSet<_> = keys.iter().filter(is_outside).copied().collect();
        // A client outside SSV may stop early in an epoch, which then does not count as silent.
        let epochs = EPOCHS_OFF_DUTY + u64::from(!outside.is_empty());
        let mut stopping = if self.account == self.owner { outside } else { BTreeSet::new() };
        match held.get(&self.account) {
            Some(own) if self.sends() => stopping.extend(own),
            // This run only prepares the removal calls.
            Some(_) => stopping.clear(),
            None => {}
        }
        let gas = held.values().map(|keys| removal_gas(keys, history)).fold(gas, U256::saturating_add);
        RemainingMove { keys, stopping: stopping.into_iter().collect(), epochs, gas }
    }

    /// Reports the cost, and waits for known proposals to pass.
    async fn report_cost_and_wait(
        &self,
        rest: RemainingMove<'_>,
        hold: &mut Option<ProposalHold>,
        moved: &mut Moved,
    ) -> Result<HoldOutcome> {
        if rest.keys.is_empty() {
            return Ok(HoldOutcome::No);
        }
        let (cost, schedule) = self.cost(rest.keys, rest.epochs, rest.gas).await;
        for line in cost.lines() {
            match line {
                cost::Line::Note(text) => self.registry.out.note(format_args!("{text}")),
                cost::Line::Warning(text) => self.registry.out.warn(text),
            }
        }
        moved.cost = Some(cost);
        if rest.stopping.is_empty() {
            return Ok(HoldOutcome::No);
        }
        let slots_per_epoch = self.registry.rules.slots_per_epoch();
        let hold = hold.get_or_insert_with(|| ProposalHold::new(schedule.from, slots_per_epoch, &self.how));
        hold.wait(self, &rest.stopping, schedule).await
    }

    const fn sends(&self) -> bool {
        matches!(self.signing.wallet, Wallet::Key(_) | Wallet::Remote(_))
    }

    async fn history(&self) -> Result<History> {
        Ok(History::about(self.registry, self.owner, &self.keys, self.how.register.proof()).await?)
    }

    async fn registered_by(&self, owner: Address, keys: &[PublicKeyBytes]) -> Result<Vec<PublicKeyBytes>> {
        let known = self.registry.has_validators(owner, keys).await?;
        Ok(keys.iter().zip(known).filter(|(_, is_known)| *is_known).map(|(key, _)| *key).collect())
    }

    /// Reads the logs, which is slow, so call this before fetching proposers. `None` if `named` is empty.
    async fn prepare_removal(&self, named: &[Selected]) -> Result<Option<Departure<'a>>> {
        if named.is_empty() {
            return Ok(None);
        }
        let leaving = Leaving { work: Work::Remove, operators: None, allow_live: true, allow_ignored: false };
        Box::pin(self.staking.prepare_departure(leaving, named, self.signing.clone())).await.map(Some)
    }

    /// Returns whether the removal was mined.
    async fn remove(&self, removal: Departure<'_>, moved: &mut Moved) -> Result<bool> {
        // Check that the beacon node can report liveness while the validators still run.
        self.registry.recently_live(self.beacon, &self.keys).await?;
        self.registry.out.note(format_args!("step: removing"));
        moved.removed = Some(Box::pin(self.staking.depart(removal, Some(self.how))).await?);
        self.registry.out.note(format_args!(
            "an empty cluster keeps its balance until you run `capstan cluster withdraw --all`"
        ));
        if !self.sends() {
            self.registry.out.warn("nothing holds these calls back for a proposal: just before they are executed, run this command with --calldata to \
                 see the duties known by then");
        }
        Ok(self.sends())
    }

    async fn register(&self, keyshares: &Keyshares) -> Result<ValidatorsRegistered> {
        self.registry.out.note(format_args!("step: registering"));
        let mut attempts = 1..ATTEMPTS;
        loop {
            let error = match self
                .staking
                .register_with(keyshares, self.how.register, self.signing.clone(), true)
                .await
            {
                Ok(registered) => return Ok(registered),
                Err(error) => error,
            };
            if matches!(error, Error::Chain(ChainError::Layout(_))) {
                self.registry.out.warn(fork::STRANDED);
                return Err(error);
            }
            let may_pass = matches!(error, Error::Unchecked { .. } | Error::Stopped { .. })
                || matches!(&error, Error::Chain(error) if !error.needs_decision());
            if !may_pass || attempts.next().is_none() {
                self.registry.out.warn(
                    "the validators are offline until the move is complete: run the same command again",
                );
                return Err(error);
            }
            self.registry.out.note(format_args!("trying again: {error}"));
            tokio::time::sleep(self.registry.rules.times().move_retry_pause()).await;
        }
    }
}

type Holders = BTreeMap<Address, Vec<PublicKeyBytes>>;

/// Counts the leading items already registered with their new shares.
fn count_done(all: &[Item], history: &History) -> usize {
    let own = history.registrations();
    all.iter()
        .take_while(|item| {
            own.get(&item.data.public_key).is_some_and(|registration| registration.is_of(item))
        })
        .count()
}

/// Groups keys by the owners who must remove them first. Even an ignored registration of the new owner must
/// go.
fn holders(keys: &[PublicKeyBytes], history: &History) -> Holders {
    let (own, mut held) = (history.registrations(), Holders::new());
    for key in keys {
        let owners =
            history.claim(key).holder.into_iter().chain(own.contains_key(key).then_some(history.owner));
        BTreeSet::from_iter(owners).into_iter().for_each(|owner| held.entry(owner).or_default().push(*key));
    }
    held
}
