//! Requests that a withdrawal address can make without any operator: exits, partial withdrawals and
//! consolidations.

mod fit;
mod runway;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use alloy_primitives::{Address, U256};
use api_client::Stake;
use common::words::plural;
use contracts_abi::Call;
use schemars::JsonSchema;
use serde::Serialize;
use types::PublicKeyBytes;

use self::fit::{BeaconState, Fit};
pub(crate) use self::fit::{exit_obstacle, withdrawal_address};
use crate::chain::system::Queue;
use crate::chain::{Action, Asset, Caller, ChainError, Money, Outcome, Registry, Runway};
use crate::{Error, Result, Signing, Staking};

const WEI_PER_GWEI: u64 = 1_000_000_000;
/// Minimum fee offered, in wei: far less than the gas, and enough even if the queue grows by hundreds
/// meanwhile.
const LEAST_OFFER: u64 = WEI_PER_GWEI;
/// Requests in one transaction of a Safe. Under Amsterdam each may take half a million gas.
const PER_SAFE_FILE: usize = 25;

/// An execution layer request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(tag = "request", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Request {
    /// A full exit: the whole balance goes to the withdrawal address (EIP-7002).
    Exit,
    /// A part of the balance of a validator with 0x02 credentials goes to the withdrawal address (EIP-7002).
    Withdrawal {
        /// Amount.
        gwei: u64,
    },
    /// Its 0x01 credentials become 0x02, for good (EIP-7251).
    Compounding,
    /// The validator exits and its stake goes to another (EIP-7251).
    Consolidation {
        /// The recipient; needs 0x02 credentials.
        target: PublicKeyBytes,
    },
}

impl Request {
    const fn queue(self) -> Queue {
        match self {
            Self::Exit | Self::Withdrawal { .. } => Queue::Withdrawals,
            Self::Compounding | Self::Consolidation { .. } => Queue::Consolidations,
        }
    }

    fn calldata(self, validator: PublicKeyBytes) -> Vec<u8> {
        let second = match self {
            Self::Exit => vec![0; 8],
            Self::Withdrawal { gwei } => gwei.to_be_bytes().to_vec(),
            Self::Compounding => validator.0.to_vec(),
            Self::Consolidation { target } => target.0.to_vec(),
        };
        [&validator.0[..], &second].concat()
    }

    fn from_calldata(queue: Queue, calldata: &[u8]) -> Option<(PublicKeyBytes, Self)> {
        let (validator, rest) = calldata.split_first_chunk::<48>()?;
        let request = match queue {
            Queue::Withdrawals => match u64::from_be_bytes(*rest.first_chunk()?) {
                0 => Self::Exit,
                gwei => Self::Withdrawal { gwei },
            },
            Queue::Consolidations => match rest.first_chunk::<48>()? {
                target if target == validator => Self::Compounding,
                target => Self::Consolidation { target: PublicKeyBytes(*target) },
            },
        };
        Some((PublicKeyBytes(*validator), request))
    }

    /// The warning if the request is irreversible.
    fn warning(self, count: usize) -> Option<String> {
        let validators = plural(count, "validator");
        match self {
            Self::Exit => Some(format!(
                "an exit cannot be undone: {validators} will never validate again. Duties go on until the exit epoch"
            )),
            Self::Withdrawal { .. } => None,
            Self::Compounding => Some(format!(
                "the switch to 0x02 cannot be undone: the rewards of {validators} are staked instead of paid out, and a cluster's fees grow with its stake"
            )),
            Self::Consolidation { target } => Some(format!(
                "a consolidation cannot be undone: {validators} will never validate again, and the stake goes to {target}, with its operators and its withdrawal address"
            )),
        }
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exit => f.write_str("exit"),
            Self::Withdrawal { gwei } => write!(f, "withdrawal of {}", ether(*gwei)),
            Self::Compounding => f.write_str("switch to 0x02"),
            Self::Consolidation { target } => write!(f, "consolidation into {target}"),
        }
    }
}

/// Limits and overrides for requests.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct RequestLimits {
    /// The most to pay the system contract for one request, in wei. It refunds nothing.
    pub max_fee: U256,
    /// Skip ineligible validators, and list them in [`Requested::unfit`].
    pub skip_unfit: bool,
    /// Withdraw even if an earlier withdrawal is still pending.
    pub allow_repeat: bool,
    /// Consolidate into a validator with another withdrawal address, which then owns the stake.
    pub allow_other_address: bool,
    /// Consolidate although the target's cluster is left with a runway of less than 30 days.
    pub allow_short_runway: bool,
    /// Find the cluster of a consolidation's target from unverified logs. If the execution client is behind
    /// or omits the target's registration, no runway is checked, and the oracles' report may liquidate that
    /// cluster.
    pub trust_logs: bool,
}

impl Default for RequestLimits {
    /// All checks on, and up to 0.0001 ETH per request.
    fn default() -> Self {
        Self {
            max_fee: U256::from(100_000 * WEI_PER_GWEI),
            skip_unfit: false,
            allow_repeat: false,
            allow_other_address: false,
            allow_short_runway: false,
            trust_logs: false,
        }
    }
}

/// The result of the request for one validator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct RequestOutcome {
    /// The validator.
    pub validator: PublicKeyBytes,
    /// What the call pays the system contract.
    pub fee: Money,
    /// The result of the call.
    #[serde(flatten)]
    pub outcome: Outcome,
}

/// The results of the requests.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Requested {
    /// The request.
    #[serde(flatten)]
    pub request: Request,
    /// The withdrawal address.
    #[schemars(with = "api_client::schema::Address")]
    pub from: Address,
    /// One for each validator that needed it, in order.
    pub transactions: Vec<RequestOutcome>,
    /// Validators whose request is already done or pending.
    pub already_requested: Vec<PublicKeyBytes>,
    /// Ineligible validators that were skipped, each with the reason.
    pub unfit: BTreeMap<PublicKeyBytes, String>,
    /// The runway of the cluster of a consolidation's target, once the oracles have reported it.
    pub runway: Option<Runway>,
}

impl fmt::Display for Requested {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for RequestOutcome { validator, outcome, .. } in &self.transactions {
            writeln!(f, "validator {validator}: {}: {outcome}", self.request)?;
        }
        if !self.already_requested.is_empty() {
            writeln!(
                f,
                "{} skipped: already done or in progress",
                plural(self.already_requested.len(), "validator")
            )?;
        }
        self.unfit
            .iter()
            .try_for_each(|(validator, why)| writeln!(f, "skipped: validator {validator} {why}"))?;
        f.write_str("`capstan validator status` shows whether the beacon chain has accepted a request")
    }
}

impl Staking {
    /// Makes the same request for each validator, from their withdrawal address. Needs a beacon node: the
    /// beacon chain silently ignores invalid requests, so all are checked before any is sent. May be called
    /// again after a failure.
    ///
    /// # Errors
    /// A request is invalid; the fee is above the limit; a transaction is not mined.
    pub async fn request(
        &self,
        request: Request,
        validators: &[PublicKeyBytes],
        limits: RequestLimits,
        signing: Signing,
    ) -> Result<Requested> {
        let registry = &self.registry;
        let Some(first) = validators.first() else {
            return Err(Error::Argument("no validator specified".to_owned()));
        };
        // The system contract would read it as an exit.
        if request == (Request::Withdrawal { gwei: 0 }) {
            return Err(Error::Argument("the withdrawal amount must be at least 1gwei".to_owned()));
        }
        let beacon = registry.required_beacon()?;
        // The default sender is the first validator's withdrawal address. If it has none, a later check
        // reports that.
        let of_first = beacon.credentials_of(*first).await?.map_or(Address::ZERO, Address::from_word);
        let mut caller = Caller::open(registry, signing, Some(of_first)).await?;
        if matches!(request, Request::Withdrawal { .. }) {
            caller.must_not_repeat()?;
        }

        let mut seen = BTreeSet::new();
        let keys: Vec<_> = validators.iter().copied().filter(|key| seen.insert(*key)).collect();
        let from = caller.account;
        let mut state = read_beacon_state(registry, from, request, &keys, limits).await?;
        let mut payer = None;
        if let Request::Consolidation { target } = request
            && !Triage::of(&state, request, &keys)?.wanted.is_empty()
        {
            fee_to_offer(registry, request, limits).await?;
            payer = Some((target, Box::pin(runway::payer_history(registry, from, target, limits)).await?));
            // That may have taken hours.
            state = read_beacon_state(registry, from, request, &keys, limits).await?;
        }
        let Triage { wanted, already_requested, unfit } = Triage::of(&state, request, &keys)?;

        let mut transactions = Vec::with_capacity(wanted.len());
        let mut runway = None;
        if !wanted.is_empty() {
            fee_to_offer(registry, request, limits).await?;
            if let Some((target, history)) = &payer {
                runway = Box::pin(runway::check(registry, &state, &wanted, *target, history)).await?;
            }
            request.warning(wanted.len()).map_or(Ok(()), |warning| caller.confirm(&warning))?;
            caller.plan(if caller.sends() { wanted.len() } else { wanted.len().div_ceil(PER_SAFE_FILE) });
            let mut step = registry.out.steps("requests", wanted.len());
            for place in 0..wanted.len() {
                transactions.push(match make_request(registry, &mut caller, request, &wanted, place, limits)
                    .await
                {
                    Err(error) if place > 0 && caller.sends() => {
                        Err(stopped(request, limits, &wanted, place, error))
                    }
                    made => made,
                }?);
                step();
            }
            caller.finish()?;
        }
        Ok(Requested { request, from, transactions, already_requested, unfit, runway })
    }
}

/// The error of a run whose requests before `place` are made. A second run skips those, unless it may repeat
/// withdrawals.
fn stopped(
    request: Request,
    limits: RequestLimits,
    wanted: &[PublicKeyBytes],
    place: usize,
    error: Error,
) -> Error {
    let source = Box::new(error);
    match wanted.get(place) {
        Some(&next) if limits.allow_repeat && matches!(request, Request::Withdrawal { .. }) => {
            Error::PartlyWithdrawn { done: place, next, source }
        }
        Some(_) | None => Error::Stopped { batch: place + 1, batches: wanted.len(), source },
    }
}

/// Validators grouped by eligibility.
#[derive(Default)]
struct Triage {
    wanted: Vec<PublicKeyBytes>,
    already_requested: Vec<PublicKeyBytes>,
    unfit: BTreeMap<PublicKeyBytes, String>,
}

impl Triage {
    fn of(state: &BeaconState, request: Request, keys: &[PublicKeyBytes]) -> Result<Self> {
        let mut sorted = Self::default();
        for &validator in keys {
            match state.judge(validator, request) {
                Ok(Fit::Wanted) => sorted.wanted.push(validator),
                Ok(Fit::Already) => sorted.already_requested.push(validator),
                Err(why) if state.limits.skip_unfit => _ = sorted.unfit.insert(validator, why),
                Err(why) => return Err(ChainError::UnfitRequest { validator, why }.into()),
            }
        }
        Ok(sorted)
    }
}

/// Reads the state to check against.
async fn read_beacon_state(
    registry: &Registry,
    account: Address,
    request: Request,
    keys: &[PublicKeyBytes],
    limits: RequestLimits,
) -> Result<BeaconState> {
    let beacon = registry.required_beacon()?;
    // An empty queue at an old block proves nothing. The beacon chain ignores a second exit or switch, but
    // pays a second withdrawal.
    let flag = match request {
        Request::Exit | Request::Compounding => None,
        Request::Withdrawal { .. } => (!limits.allow_repeat).then_some("--allow-repeat"),
        Request::Consolidation { .. } => (!limits.trust_logs).then_some("--trust-logs"),
    };
    if let Some(flag) = flag {
        registry.must_keep_up(beacon, flag).await?;
    }
    // In this order, a request that advances meanwhile is seen twice, not missed.
    let queued = registry.queued_requests(&[account].into()).await?;
    registry.await_requests(beacon).await?;
    let stakes = match request {
        // At worst these are ignored, and an exit may be the last resort.
        Request::Exit | Request::Compounding => {
            let (stakes, missing) = beacon.known_stakes(keys).await?;
            if let Some(why) = missing {
                registry.out.warn(format_args!("the beacon chain's pending queues were not checked: {why}"));
            }
            stakes
        }
        Request::Withdrawal { .. } => beacon.stakes(keys).await?,
        Request::Consolidation { target } => beacon.stakes(&[keys, &[target]].concat()).await?,
    };
    let mut by_validator = BTreeMap::<_, Vec<_>>::new();
    for one in queued {
        by_validator.entry(one.validator).or_default().push(one.request);
    }
    Ok(BeaconState {
        account,
        epoch: beacon.epoch(&registry.rules).get(),
        least_age: beacon.spec().await?.shard_committee_period,
        stakes: stakes.into_iter().map(|stake| (stake.public_key, stake)).collect(),
        queued: by_validator,
        limits,
    })
}

/// Makes the request for `validators[place]`.
async fn make_request(
    registry: &Registry,
    caller: &mut Caller<'_>,
    request: Request,
    validators: &[PublicKeyBytes],
    place: usize,
    limits: RequestLimits,
) -> Result<RequestOutcome> {
    let (validator, fee) = (validators[place], fee_to_offer(registry, request, limits).await?);
    let what =
        format!("{request} for {}", plural((validators.len() - place).min(PER_SAFE_FILE), "validator"));
    let action = Action {
        to: Some(request.queue().address()),
        joins_previous: !place.is_multiple_of(PER_SAFE_FILE),
        ..Action::new(what, Call { calldata: request.calldata(validator), value: fee.units })
    };
    match caller.make(action).await {
        Ok((outcome, _)) => Ok(RequestOutcome { validator, fee, outcome }),
        Err(Error::Chain(ChainError::Reverted(_) | ChainError::Failed { .. })) => {
            Err(ChainError::RequestFeeRose(fee).into())
        }
        Err(error) => Err(error),
    }
}

/// What to pay for a request. The fee changes with each block, and a call that pays less reverts.
async fn fee_to_offer(
    registry: &Registry,
    request: Request,
    limits: RequestLimits,
) -> Result<Money, ChainError> {
    let (fee, money) = (registry.request_fee(request.queue()).await?, |wei| Asset::Eth.money(wei));
    if fee > limits.max_fee {
        return Err(ChainError::RequestFee { fee: money(fee), ceiling: money(limits.max_fee) });
    }
    Ok(money(fee.saturating_add(fee).max(U256::from(LEAST_OFFER)).min(limits.max_fee)))
}

/// A request that waits in a system contract.
pub(crate) struct QueuedRequest {
    pub(crate) sender: Address,
    pub(crate) validator: PublicKeyBytes,
    pub(crate) request: Request,
}

impl Registry {
    /// The requests of these senders that have not reached the beacon chain.
    pub(crate) async fn queued_requests(
        &self,
        senders: &BTreeSet<Address>,
    ) -> Result<Vec<QueuedRequest>, ChainError> {
        let mut found = Vec::new();
        for queue in Queue::ALL {
            for (sender, calldata) in self.queued(queue, senders).await? {
                let read = Request::from_calldata(queue, &calldata);
                found.extend(read.map(|(validator, request)| QueuedRequest { sender, validator, request }));
            }
        }
        Ok(found)
    }

    pub(crate) fn required_beacon(&self) -> Result<&crate::chain::beacon::Beacon> {
        self.beacon()
            .ok_or_else(|| Error::Argument("this command needs a beacon node: give --beacon-url".to_owned()))
    }
}

/// Converts gwei to a displayable ETH amount.
pub(crate) fn ether(gwei: u64) -> Money {
    Asset::Eth.money(U256::from(gwei).saturating_mul(U256::from(WEI_PER_GWEI)))
}

/// The stakes of some validators, by key.
type Stakes = BTreeMap<PublicKeyBytes, Stake>;
