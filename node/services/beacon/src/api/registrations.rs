//! Builder registrations, fee recipients (proposer preparations) and voluntary exits.
//!
//! All go to every beacon node: fee recipients because any node may build the block, the rest because it
//! costs nothing. Nodes forget preparations after about two epochs and expire registrations, so both are
//! resent every epoch, in batches of [`ITEMS_PER_CALL`]. Source: ssv `operator/fee_recipient/controller.go`,
//! `operator/duties/validator_registration.go`.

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

/// Registrations or preparations per request, as in ssv 2.5.
pub const ITEMS_PER_CALL: usize = 500;

#[derive(Serialize)]
struct PreparationJson {
    validator_index: Quoted,
    fee_recipient: Address,
}

impl BeaconNodes {
    /// Submits builder registrations, if any, to every beacon node; returns those that no node accepted.
    ///
    /// # Errors
    /// The first batch that no node accepted; later batches are still sent. [`BeaconError::is_without_relay`]
    /// is a state, not a fault.
    pub async fn register_validators(
        &self,
        registrations: &[SignedValidatorRegistration],
    ) -> Result<Vec<ItemFailure>> {
        let call = Call::RegisterValidators;
        self.submit_each(call, batches(call, PATH_REGISTER, registrations)?).await
    }

    /// Checks the relay of every usable beacon node now; [`crate::NodeStatus::relay`] has the result.
    pub async fn check_relays(&self) {
        join_all(self.all().iter().map(|node| self.supervision().check_relay(node))).await;
    }

    /// Submits a signed voluntary exit to every node.
    ///
    /// # Errors
    /// See [`BeaconError`]; a validator that has already exited, or is too new to exit, gets a 400.
    pub async fn submit_exit(&self, exit: &SignedVoluntaryExit) -> Result<()> {
        let call = Call::SubmitExit;
        let request = Request::post("/eth/v1/beacon/pool/voluntary_exits".into(), encode(call, exit)?);
        self.submit(call, request).await.map(|_| ())
    }

    /// Sends fee recipients to every beacon node. Pass all our validators: a node that reconnects later is
    /// sent only the latest list. An empty list makes no request.
    ///
    /// # Errors
    /// The first batch that no node accepted; later ones are still sent. From Gloas on, proposer preferences
    /// replace this endpoint, so it is no error if beacon nodes lack it.
    pub async fn prepare_proposers(&self, recipients: &[(ValidatorIndex, Address)]) -> Result<()> {
        let (call, batches) = (Call::PrepareProposers, preparations(recipients)?);
        self.supervision().store_recipients(batches.iter().map(Batch::whole).collect());
        self.ignore_if_obsolete(
            self.submit_each(call, batches).await.map(|refused| warn_of_refused(call, &refused)),
        )
    }

    /// Resends a few fee recipients to every beacon node, and waits for all responses or the timeout. The
    /// stored list and [`Self::uninformed`] are unchanged; a node that does not accept these is resent the
    /// whole list.
    ///
    /// # Errors
    /// As [`Self::prepare_proposers`].
    pub async fn remind_proposers(&self, recipients: &[(ValidatorIndex, Address)]) -> Result<()> {
        let (call, supervision) = (Call::PrepareProposers, self.supervision());
        let (batches, budget) = (preparations(recipients)?, self.budget(call).total);
        let (deadline, round) = (Instant::now() + budget, supervision.stored_recipients().round);
        let tell = async |node: &Node| {
            for batch in batches.iter().map(Batch::whole) {
                let send = || node.ask(call, &batch, deadline, |_| Ok(()));
                match send().await {
                    // The pooled connection was stale: retry once.
                    Err(CallError::Broken(_)) => send().await?,
                    outcome => outcome?,
                }
            }
            Ok(())
        };
        let nodes = self.usable(call)?;
        let outcomes = join_all(nodes.iter().map(|node| async {
            let outcome = tell(node).await;
            if supervision.record_recipients_failure(node, round, &outcome) {
                node.forgot.notify_one();
            }
            Some((node.name.clone(), outcome.err()?))
        }));
        let failures: Option<Vec<_>> = outcomes.await.into_iter().collect();
        self.ignore_if_obsolete(
            failures.map_or(Ok(()), |attempts| Err(BeaconError::AllFailed { call, budget, attempts })),
        )
    }

    fn ignore_if_obsolete(&self, told: Result<()>) -> Result<()> {
        told.or_else(|error| {
            if error.is_unknown_call() && self.supervision().is_gloas() { Ok(()) } else { Err(error) }
        })
    }

    /// Submits batches; returns the rejected items.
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
