//! Checks that the beacon chain would act on a request: the conditions of `process_withdrawal_request` and
//! `process_consolidation_request` in the consensus specification, plus a few against valid but surely
//! unintended requests.
//!
//! A reason completes the sentence "validator KEY ...".

use std::collections::BTreeMap;

use alloy_primitives::Address;
use api_client::{COMPOUNDING, GWEI_PER_ETHER, MIN_ETHER, Stake, StakedValidator};
use types::PublicKeyBytes;

use super::{Request, RequestLimits, Stakes, ether};

const FAR_FUTURE_EPOCH: u64 = u64::MAX;
const MIN_ACTIVATION_BALANCE: u64 = MIN_ETHER * GWEI_PER_ETHER;
/// The first byte of withdrawal credentials that name an address and do not compound.
const PLAIN: u8 = 1;

/// Whether a valid request still has to be made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fit {
    Wanted,
    /// It is done or under way.
    Already,
}

/// State for checking requests.
pub(super) struct BeaconState {
    /// The sender.
    pub account: Address,
    pub epoch: u64,
    /// Minimum epochs that a validator must be active before it exits or withdraws.
    pub least_age: u64,
    pub stakes: Stakes,
    /// The sender's requests that still wait in the system contracts.
    pub queued: BTreeMap<PublicKeyBytes, Vec<Request>>,
    pub limits: RequestLimits,
}

impl BeaconState {
    pub fn judge(&self, key: PublicKeyBytes, request: Request) -> Result<Fit, String> {
        let (stake, validator) = self.validator(key)?;
        let address = withdrawal_address(stake)?;
        if address != self.account {
            return Err(format!(
                "withdraws to {address}, so the request must come from that account, not from {}",
                self.account
            ));
        }
        if self.is_under_way(key, request, stake, validator) {
            return Ok(Fit::Already);
        }
        let is_repeat =
            |other| matches!((request, other), (Request::Withdrawal { .. }, Request::Withdrawal { .. }));
        if let Some(other) = self.queued_for(key).find(|other| !is_repeat(*other)) {
            return Err(format!(
                "has another pending request ({other}): wait until the beacon chain has processed it"
            ));
        }
        match request {
            Request::Exit => exit_obstacle(stake, self.epoch, self.least_age).map_or(Ok(()), Err),
            Request::Withdrawal { gwei } => self.check_withdrawal(key, gwei),
            Request::Compounding => check_active(stake, validator, self.epoch),
            Request::Consolidation { target } if target == key => {
                Err("is also the target: remove it from the sources".to_owned())
            }
            Request::Consolidation { target } => match exit_obstacle(stake, self.epoch, self.least_age) {
                Some(why) => Err(why),
                None => self.check_target(target).map_err(|why| format!("has a target that {why}")),
            },
        }
        .map(|()| Fit::Wanted)
    }

    pub fn validator(&self, key: PublicKeyBytes) -> Result<(&Stake, &StakedValidator), String> {
        let found = self.stakes.get(&key).and_then(|stake| Some((stake, stake.validator.as_ref()?)));
        found.ok_or_else(not_on_chain)
    }

    fn queued_for(&self, key: PublicKeyBytes) -> impl Iterator<Item = Request> {
        self.queued.get(&key).into_iter().flatten().copied()
    }

    fn is_under_way(
        &self,
        key: PublicKeyBytes,
        request: Request,
        stake: &Stake,
        validator: &StakedValidator,
    ) -> bool {
        let is_queued = self.queued_for(key).any(|queued| queued == request);
        match request {
            Request::Exit => {
                is_queued || (validator.exit_epoch != FAR_FUTURE_EPOCH && stake.consolidating_into.is_none())
            }
            Request::Withdrawal { gwei } => {
                !self.limits.allow_repeat && (is_queued || stake.pending_withdrawals == gwei)
            }
            Request::Compounding => is_queued || credentials_prefix(validator) == COMPOUNDING,
            Request::Consolidation { target } => {
                is_queued
                    || self
                        .validator(target)
                        .is_ok_and(|(_, target)| stake.consolidating_into == Some(target.index))
            }
        }
    }

    fn check_withdrawal(&self, key: PublicKeyBytes, gwei: u64) -> Result<(), String> {
        let (stake, validator) = self.validator(key)?;
        check_active(stake, validator, self.epoch)?;
        check_age(validator, self.epoch, self.least_age)?;
        if credentials_prefix(validator) != COMPOUNDING {
            return Err(
                "has 0x01 credentials: any balance above 32 ETH is withdrawn automatically".to_owned()
            );
        }
        let amount = |request| if let Request::Withdrawal { gwei } = request { gwei } else { 0 };
        let waiting = self.queued_for(key).map(amount).fold(stake.pending_withdrawals, u64::saturating_add);
        if waiting > 0 && !self.limits.allow_repeat {
            return Err(format!(
                "has a pending withdrawal of {}: omit the validator, or withdraw more with --allow-repeat",
                ether(waiting)
            ));
        }
        let spare = match validator.effective_balance {
            MIN_ACTIVATION_BALANCE.. => {
                validator.balance.saturating_sub(MIN_ACTIVATION_BALANCE).saturating_sub(waiting)
            }
            _ => 0,
        };
        if gwei > spare {
            return Err(format!(
                "can withdraw at most {}, not {}: 32 ETH stay until it exits",
                ether(spare),
                ether(gwei)
            ));
        }
        Ok(())
    }

    fn check_target(&self, key: PublicKeyBytes) -> Result<(), String> {
        let (stake, validator) = self.validator(key)?;
        check_active(stake, validator, self.epoch)?;
        if let Some(request) =
            self.queued_for(key).find(|request| !matches!(request, Request::Withdrawal { .. }))
        {
            return Err(format!(
                "has a pending request ({request}): wait until the beacon chain has processed it"
            ));
        }
        if credentials_prefix(validator) != COMPOUNDING {
            return Err(
                "has no 0x02 credentials: switch with `capstan validator request compounding`".to_owned()
            );
        }
        let address = withdrawal_address(stake)?;
        if address != self.account && !self.limits.allow_other_address {
            return Err(format!(
                "withdraws to {address}, which would own the stake: check --target, or confirm with --allow-other-address"
            ));
        }
        Ok(())
    }
}

/// The account that may make requests for a validator.
pub(crate) fn withdrawal_address(stake: &Stake) -> Result<Address, String> {
    let validator = stake.validator.as_ref().ok_or_else(not_on_chain)?;
    match credentials_prefix(validator) {
        PLAIN | COMPOUNDING => Ok(Address::from_word(validator.withdrawal_credentials)),
        _ => {
            Err("has no withdrawal address: change its BLS (0x00) credentials to an execution address first"
                .to_owned())
        }
    }
}

/// Why the beacon chain would reject any exit of this validator now, if so.
pub(crate) fn exit_obstacle(stake: &Stake, epoch: u64, least_age: u64) -> Option<String> {
    let Some(validator) = &stake.validator else { return Some(not_on_chain()) };
    check_active(stake, validator, epoch).and_then(|()| check_age(validator, epoch, least_age)).err().or_else(
        || {
            (stake.pending_withdrawals > 0).then(|| {
                format!(
                    "has a pending withdrawal of {}: wait until it is paid",
                    ether(stake.pending_withdrawals)
                )
            })
        },
    )
}

fn not_on_chain() -> String {
    "is not on the beacon chain: check the key, or wait until its deposit is processed".to_owned()
}

fn credentials_prefix(validator: &StakedValidator) -> u8 {
    validator.withdrawal_credentials[0]
}

/// Fails unless active and not exiting.
fn check_active(stake: &Stake, validator: &StakedValidator, epoch: u64) -> Result<(), String> {
    if let Some(target) = stake.consolidating_into {
        return Err(format!("is being consolidated into the validator with index {target}"));
    }
    if validator.exit_epoch != FAR_FUTURE_EPOCH {
        return Err(format!("already has exit epoch {}", validator.exit_epoch));
    }
    if epoch < validator.activation_epoch {
        return Err("is not active yet: wait for its activation".to_owned());
    }
    Ok(())
}

fn check_age(validator: &StakedValidator, epoch: u64, least_age: u64) -> Result<(), String> {
    let from = validator.activation_epoch.saturating_add(least_age);
    if epoch < from {
        return Err(format!("has been active for less than {least_age} epochs: wait for epoch {from}"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const ETHER: u64 = 1_000_000_000;
    const ACCOUNT: Address = Address::repeat_byte(0xaa);
    const SOURCE: PublicKeyBytes = PublicKeyBytes([1; 48]);
    const TARGET: PublicKeyBytes = PublicKeyBytes([2; 48]);
    const WITHDRAWAL: Request = Request::Withdrawal { gwei: 8 * ETHER };
    const CONSOLIDATION: Request = Request::Consolidation { target: TARGET };

    /// Two compounding validators of 40 ETH that are just old enough.
    fn state() -> BeaconState {
        let stake = |public_key: PublicKeyBytes| {
            let mut withdrawal_credentials = ACCOUNT.into_word();
            withdrawal_credentials[0] = COMPOUNDING;
            let validator = StakedValidator {
                index: public_key.0[0].into(),
                status: "active_ongoing".into(),
                withdrawal_credentials,
                effective_balance: 40 * ETHER,
                balance: 40 * ETHER,
                activation_epoch: 44,
                exit_epoch: FAR_FUTURE_EPOCH,
            };
            (public_key, Stake { validator: Some(validator), ..Stake::none(public_key) })
        };
        let (stakes, limits) = ([SOURCE, TARGET].map(stake).into(), RequestLimits::default());
        BeaconState { account: ACCOUNT, epoch: 300, least_age: 256, stakes, queued: BTreeMap::new(), limits }
    }

    fn stake(state: &mut BeaconState, key: PublicKeyBytes) -> &mut Stake {
        state.stakes.get_mut(&key).unwrap()
    }

    fn of(state: &mut BeaconState, key: PublicKeyBytes) -> &mut StakedValidator {
        stake(state, key).validator.as_mut().unwrap()
    }

    #[test]
    fn each_condition_of_the_beacon_chain_is_checked() {
        type Change = fn(&mut BeaconState);
        let (yes, done) = ("Wanted", "Already");
        // What becomes of an exit, a withdrawal, a switch and a consolidation.
        let cases: [(Change, [&str; 4]); 22] = [
            (|_| {}, [yes, yes, done, yes]),
            (|s| of(s, SOURCE).withdrawal_credentials[0] = PLAIN, [yes, "0x01", yes, yes]),
            (|s| of(s, SOURCE).withdrawal_credentials[0] = 0, ["BLS"; 4]),
            (|s| s.account = Address::ZERO, ["must come from that account"; 4]),
            (|s| stake(s, SOURCE).validator = None, ["not on the beacon chain"; 4]),
            (|s| s.epoch = 299, ["epoch 300", "epoch 300", done, "epoch 300"]),
            (|s| (s.epoch, of(s, SOURCE).withdrawal_credentials[0]) = (43, PLAIN), ["not active"; 4]),
            (|s| of(s, SOURCE).exit_epoch = 310, [done, "epoch 310", done, "epoch 310"]),
            (
                |s| (of(s, SOURCE).exit_epoch, stake(s, SOURCE).consolidating_into) = (310, Some(2)),
                ["index 2", "index 2", done, done],
            ),
            (|s| stake(s, SOURCE).consolidating_into = Some(9), ["index 9", "index 9", done, "index 9"]),
            (|s| stake(s, SOURCE).pending_withdrawals = 1, ["is paid", "--allow-repeat", done, "is paid"]),
            (
                |s| (stake(s, SOURCE).pending_withdrawals, s.limits.allow_repeat) = (ETHER, true),
                ["is paid", "at most 7 ETH", done, "is paid"],
            ),
            (|s| of(s, SOURCE).balance -= 1, [yes, "at most 7.999999999 ETH", done, yes]),
            (|s| of(s, SOURCE).effective_balance = 31 * ETHER, [yes, "at most 0 ETH", done, yes]),
            (|s| s.queued.entry(SOURCE).or_default().push(Request::Exit), [done, "(exit)", done, "(exit)"]),
            (
                |s| s.queued.entry(SOURCE).or_default().push(WITHDRAWAL),
                ["pending request", done, done, "pending request"],
            ),
            (
                |s| s.queued.entry(TARGET).or_default().push(Request::Exit),
                [yes, yes, done, "target that has a pending request"],
            ),
            (|s| stake(s, TARGET).validator = None, [yes, yes, done, "target that is not on"]),
            (|s| of(s, TARGET).withdrawal_credentials[0] = PLAIN, [yes, yes, done, "no 0x02"]),
            (|s| of(s, TARGET).withdrawal_credentials[31] = 0, [yes, yes, done, "would own the stake"]),
            (|s| of(s, TARGET).exit_epoch = 310, [yes, yes, done, "target that already has exit epoch"]),
            (|s| of(s, TARGET).activation_epoch = 301, [yes, yes, done, "target that is not active"]),
        ];
        for (number, (change, expected)) in cases.into_iter().enumerate() {
            let mut state = state();
            change(&mut state);
            for (request, expected) in
                [Request::Exit, WITHDRAWAL, Request::Compounding, CONSOLIDATION].into_iter().zip(expected)
            {
                let judged = format!("{:?}", state.judge(SOURCE, request));
                assert!(judged.contains(expected), "case {number}, {request}: {judged}");
            }
        }
    }

    /// The system contract would take it for a switch to 0x02.
    #[test]
    fn a_validator_is_not_consolidated_into_itself() {
        assert!(state().judge(TARGET, CONSOLIDATION).unwrap_err().contains("is also the target"));
    }
}
