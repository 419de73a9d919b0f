//! Builder registrations, fee recipients (proposer preparations) and voluntary exits.
//!
//! All of it goes to every node: fee recipients because any of them may build the block, the rest because it costs nothing. Nodes forget
//! preparations after about two epochs and expire registrations, so both are sent anew once an epoch, in batches of
//! [`ITEMS_PER_CALL`]. Source: ssv `operator/fee_recipient/controller.go`, `operator/duties/validator_registration.go`.

use crate::api::submissions::warn_of_refused;
use crate::ask::parts::Batch;
use crate::http::Request;
use crate::http::call::Call;
use crate::http::error::{BeaconError, CallError, ItemFailure, Result};
use crate::http::json::encode;
use crate::http::quoted::Quoted;
use crate::node::Node;
use crate::node::relay::PATH_REGISTER;
use crate::nodes::BeaconNodes;
use futures::future::join_all;
use serde::Serialize;
use tokio::time::Instant;
use types::beacon::{SignedValidatorRegistration, SignedVoluntaryExit};
use types::{Address, ValidatorIndex};

/// Registrations or preparations in one call, as in the reference node.
pub const ITEMS_PER_CALL: usize = 500;

#[derive(Serialize)]
struct PreparationJson {
    validator_index: Quoted,
    fee_recipient: Address,
}

impl BeaconNodes {
    /// Submits signed builder registrations to every node, and returns those that none took. No registrations, no call.
    ///
    /// # Errors
    /// Of the first batch that no node took; later batches are sent all the same. [`BeaconError::is_without_relay`] is a state and no fault.
    pub async fn register_validators(
        &self,
        registrations: &[SignedValidatorRegistration],
    ) -> Result<Vec<ItemFailure>> {
        let call = Call::RegisterValidators;
        self.submit_each(call, batches(call, PATH_REGISTER, registrations)?).await
    }

    /// Asks every usable node now whether its relay answers; [`crate::NodeStatus::relay`] has the result.
    pub async fn check_relays(&self) {
        join_all(self.all().iter().map(|node| self.supervision().check_relay(node))).await;
    }

    /// Submits a signed voluntary exit to every node.
    ///
    /// # Errors
    /// See [`BeaconError`]; a validator that has left already, or is too young to, is refused with 400.
    pub async fn submit_exit(&self, exit: &SignedVoluntaryExit) -> Result<()> {
        let call = Call::SubmitExit;
        let request = Request::post("/eth/v1/beacon/pool/voluntary_exits".into(), encode(call, exit)?);
        self.submit(call, request).await.map(|_| ())
    }

    /// Tells every node who receives the fees of whose blocks: of all own validators, since a node that comes back later is told what
    /// was told last. No validators, no call.
    ///
    /// # Errors
    /// Of the first batch that no node took; later ones are sent all the same. From Gloas on signed preferences say the same, so that nodes may not know this call any more: that
    /// is no error then.
    pub async fn prepare_proposers(&self, recipients: &[(ValidatorIndex, Address)]) -> Result<()> {
        let (call, batches) = (Call::PrepareProposers, preparations(recipients)?);
        self.supervision().remember(batches.iter().map(Batch::whole).collect());
        self.unless_obsolete(
            self.submit_each(call, batches).await.map(|refused| warn_of_refused(call, &refused)),
        )
    }

    /// Tells every node a few of the fee recipients once more, and waits until all have answered or the budget is over. What is remembered for
    /// all stays, and [`Self::uninformed`] does not count up; a node that does not take these is told all of them again.
    ///
    /// # Errors
    /// As [`Self::prepare_proposers`].
    pub async fn remind_proposers(&self, recipients: &[(ValidatorIndex, Address)]) -> Result<()> {
        let (call, supervision) = (Call::PrepareProposers, self.supervision());
        let (batches, budget) = (preparations(recipients)?, self.budget(call).total);
        let (deadline, round) = (Instant::now() + budget, supervision.remembered().round);
        let tell = async |node: &Node| {
            for batch in batches.iter().map(Batch::whole) {
                let send = || node.ask(call, &batch, deadline, |_| Ok(()));
                match send().await {
                    // A connection that lay open to a node which is gone.
                    Err(CallError::Broken(_)) => send().await?,
                    outcome => outcome?,
                }
            }
            Ok(())
        };
        let nodes = self.usable(call)?;
        let outcomes = join_all(nodes.iter().map(|node| async {
            let outcome = tell(node).await;
            if supervision.note_recipients(node, round, &outcome) {
                node.forgot.notify_one();
            }
            Some((node.name.clone(), outcome.err()?))
        }));
        let failures: Option<Vec<_>> = outcomes.await.into_iter().collect();
        self.unless_obsolete(
            failures.map_or(Ok(()), |attempts| Err(BeaconError::AllFailed { call, budget, attempts })),
        )
    }

    fn unless_obsolete(&self, told: Result<()>) -> Result<()> {
        told.or_else(|error| {
            if error.is_unknown_call() && self.supervision().is_gloas() { Ok(()) } else { Err(error) }
        })
    }

    /// The items that no node took, by their place among all.
    async fn submit_each(&self, call: Call, batches: Vec<Batch>) -> Result<Vec<ItemFailure>> {
        let (mut refused, mut failure) = (Vec::new(), None);
        for (batch, start) in batches.into_iter().zip((0_usize..).step_by(ITEMS_PER_CALL)) {
            let moved = |item: ItemFailure| ItemFailure { index: start.saturating_add(item.index), ..item };
            match self.submit(call, batch).await {
                Ok(done) => refused.extend(done.refused.into_iter().map(moved)),
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        failure.map_or(Ok(refused), Err)
    }
}

fn preparations(recipients: &[(ValidatorIndex, Address)]) -> Result<Vec<Batch>> {
    let item = |&(index, fee_recipient): &(ValidatorIndex, Address)| PreparationJson {
        validator_index: Quoted(index.0),
        fee_recipient,
    };
    let items: Vec<_> = recipients.iter().map(item).collect();
    batches(Call::PrepareProposers, "/eth/v1/validator/prepare_beacon_proposer", &items)
}

fn batches<T: Serialize>(call: Call, path: &str, items: &[T]) -> Result<Vec<Batch>> {
    items.chunks(ITEMS_PER_CALL).map(|batch| Batch::new(call, path, None, batch)).collect()
}
