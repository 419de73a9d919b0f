//! Builder registrations, fee recipients (proposer preparations) and voluntary exits.
//!
//! All of it goes to every node: fee recipients because any of them may build the block, the rest because it costs nothing. Nodes forget
//! preparations after about two epochs and expire registrations, so both are sent anew once an epoch, in batches of
//! [`ITEMS_PER_CALL`]. Source: ssv `operator/fee_recipient/controller.go`, `operator/duties/validator_registration.go`.

use crate::api::submissions::warn_of_refused;
use crate::ask::parts::Batch;
use crate::http::Request;
use crate::http::call::Call;
use crate::http::error::{BeaconError, CallError, ItemFailure};
use crate::http::json::encode;
use crate::http::quoted::Quoted;
use crate::nodes::BeaconNodes;
use serde::Serialize;
use types::beacon::{SignedValidatorRegistration, SignedVoluntaryExit};
use types::{Address, ValidatorIndex};

/// Registrations or preparations in one call, as in the reference node.
pub const ITEMS_PER_CALL: usize = 500;

const PATH_REGISTER: &str = "/eth/v1/validator/register_validator";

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
    ) -> Result<Vec<ItemFailure>, BeaconError> {
        let call = Call::RegisterValidators;
        self.submit_each(call, batches(call, PATH_REGISTER, registrations)?).await
    }

    /// Whether a node says that it has no relay, when it is given an empty list of registrations. Not every client that has none says so.
    pub async fn lacks_relay(&self) -> bool {
        let request = Request::post(PATH_REGISTER.into(), "[]".into());
        let answer = self.read(Call::RegisterValidators, request, |_| Ok(())).await;
        answer.is_err_and(|error| error.failures().any(CallError::says_no_relay))
    }

    /// Submits a signed voluntary exit to every node.
    ///
    /// # Errors
    /// See [`BeaconError`]; a validator that has left already, or is too young to, is refused with 400.
    pub async fn submit_exit(&self, exit: &SignedVoluntaryExit) -> Result<(), BeaconError> {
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
    pub async fn prepare_proposers(
        &self,
        recipients: &[(ValidatorIndex, Address)],
    ) -> Result<(), BeaconError> {
        let items: Vec<PreparationJson> = recipients
            .iter()
            .map(|(index, address)| PreparationJson {
                validator_index: Quoted(index.0),
                fee_recipient: *address,
            })
            .collect();
        let call = Call::PrepareProposers;
        let batches = batches(call, "/eth/v1/validator/prepare_beacon_proposer", &items)?;
        self.supervision().remember(batches.iter().map(Batch::whole).collect());
        match self.submit_each(call, batches).await.map(|refused| warn_of_refused(call, &refused)) {
            Err(error) if error.is_unknown_call() && self.fork_now(call)?.is_gloas() => Ok(()),
            answer => answer,
        }
    }

    /// The items that no node took, by their place among all.
    async fn submit_each(&self, call: Call, batches: Vec<Batch>) -> Result<Vec<ItemFailure>, BeaconError> {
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

fn batches<T: Serialize>(call: Call, path: &str, items: &[T]) -> Result<Vec<Batch>, BeaconError> {
    items.chunks(ITEMS_PER_CALL).map(|batch| Batch::new(call, path, None, batch)).collect()
}
