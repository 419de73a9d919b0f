//! Validators and queues, and what Electra's rules make of them.

use std::collections::BTreeMap;
use std::ops::Range;

use crypto::bls::{self, PublicKey, SecretKey, Signature};
use sha2::{Digest, Sha256};
use types::signing::{compute_domain, signing_root};
use types::{BeaconDomainType, PublicKeyBytes, Root, SignatureBytes};

use super::{ETHER, FAR_FUTURE, FORK_VERSION};

const ACTIVATION_BALANCE: u64 = 32 * ETHER;
const COMPOUNDING_BALANCE: u64 = 2048 * ETHER;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Validator {
    pub key: PublicKeyBytes,
    pub credentials: Root,
    /// It does not follow the clock: a test sets it together with the epochs.
    pub status: &'static str,
    pub balance: u64,
    pub effective_balance: u64,
    pub activation_epoch: u64,
    pub exit_epoch: u64,
    /// The epochs in which it is seen at work.
    pub live: Range<u64>,
}

impl Validator {
    /// One that is not activated yet.
    pub fn new(key: PublicKeyBytes, credentials: Root, balance: u64) -> Self {
        let mut new = Self {
            key,
            credentials,
            status: "pending_initialized",
            balance,
            effective_balance: 0,
            activation_epoch: FAR_FUTURE,
            exit_epoch: FAR_FUTURE,
            live: 0..0,
        };
        new.effective_balance = new.whole_ether();
        new
    }

    pub(super) fn activate(&mut self, epoch: u64) {
        (self.status, self.activation_epoch) = ("active_ongoing", epoch);
    }

    /// Its balance as far as it can count.
    fn whole_ether(&self) -> u64 {
        let most = if self.credentials[0] == 2 { COMPOUNDING_BALANCE } else { ACTIVATION_BALANCE };
        (self.balance / ETHER * ETHER).min(most)
    }

    fn follow_balance(&mut self) {
        let (balance, effective) = (self.balance, self.effective_balance);
        if balance + ETHER / 4 < effective || effective + 5 * ETHER / 4 < balance {
            self.effective_balance = self.whole_ether();
        }
    }
}

/// A deposit that waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Deposit {
    pub key: PublicKeyBytes,
    pub credentials: Root,
    pub amount: u64,
    pub signature: SignatureBytes,
}

impl Deposit {
    pub fn signed(secret: &SecretKey, credentials: Root, amount: u64) -> Self {
        let unsigned = Self::unsigned(secret.public_key().to_bytes(), credentials, amount);
        Self { signature: bls::sign(secret, unsigned.signing_root()), ..unsigned }
    }

    /// Anybody can make it. It is lost if it is the key's first, and tops the validator up otherwise.
    pub fn unsigned(key: PublicKeyBytes, credentials: Root, amount: u64) -> Self {
        Self { key, credentials, amount, signature: SignatureBytes([0; 96]) }
    }

    /// Hashed by hand, so that a fault in the product's own deposits shows.
    fn signing_root(&self) -> Root {
        let hash = |parts: &[&[u8]]| <[u8; 32]>::from(Sha256::digest(parts.concat()));
        let left = hash(&[&hash(&[&self.key.0, &[0; 16]]), self.credentials.as_slice()]);
        let right = hash(&[&self.amount.to_le_bytes(), &[0; 56]]);
        let domain = compute_domain(BeaconDomainType::Deposit, FORK_VERSION, Root::ZERO);
        signing_root(hash(&[&left, &right]).into(), domain)
    }

    fn is_signed(&self) -> bool {
        let (Ok(key), Ok(signature)) =
            (PublicKey::from_bytes(&self.key), Signature::from_bytes(&self.signature))
        else {
            return false;
        };
        bls::verify(&key, self.signing_root(), &signature)
    }
}

/// The state at the head. A copy lets a test see what would happen.
#[derive(Debug, Clone, Default)]
pub struct State {
    /// By index.
    pub validators: Vec<Validator>,
    pub deposits: Vec<Deposit>,
    /// The indices of source and target.
    pub consolidations: Vec<(u64, u64)>,
    /// Index and amount.
    pub withdrawals: Vec<(u64, u64)>,
    /// Indices by slot. The other slots are those of a validator that is not in the list.
    pub proposers: BTreeMap<u64, u64>,
    /// The index in each seat, by period.
    pub sync_committees: BTreeMap<u64, Vec<u64>>,
}

impl State {
    /// Of a validator that exists.
    pub fn index(&self, key: PublicKeyBytes) -> u64 {
        self.validators.iter().position(|one| one.key == key).expect("no such validator") as u64
    }

    pub(super) fn at(&mut self, index: u64) -> &mut Validator {
        &mut self.validators[usize::try_from(index).unwrap()]
    }

    /// See [`super::BeaconChain::process_queues`].
    pub fn process_queues(&mut self, epoch: u64) {
        for deposit in std::mem::take(&mut self.deposits) {
            if let Some(known) = self.validators.iter_mut().find(|one| one.key == deposit.key) {
                // For one that is exiting it waits until it can only be paid out again.
                known.balance += if known.exit_epoch == FAR_FUTURE { deposit.amount } else { 0 };
            } else if deposit.is_signed() {
                self.validators.push(Validator::new(deposit.key, deposit.credentials, deposit.amount));
            }
        }
        for (source, target) in std::mem::take(&mut self.consolidations) {
            let source = self.at(source);
            let moved = source.balance.min(source.effective_balance);
            (source.status, source.exit_epoch, source.balance) = ("withdrawal_done", epoch, 0);
            let target = self.at(target);
            target.balance += moved;
            // The next one may be epochs later, and have this target as its source.
            target.follow_balance();
        }
        for (index, amount) in std::mem::take(&mut self.withdrawals) {
            let from = self.at(index);
            from.balance -= amount.min(from.balance.saturating_sub(ACTIVATION_BALANCE));
        }
        for one in &mut self.validators {
            one.follow_balance();
            if one.activation_epoch == FAR_FUTURE && one.effective_balance >= ACTIVATION_BALANCE {
                one.activate(epoch);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use types::Address;

    use super::super::credentials;
    use super::*;

    #[test]
    fn the_first_signed_deposit_sets_the_credentials_and_a_consolidation_moves_the_stake() {
        let secrets = [1, 2].map(|n| SecretKey::from_be_bytes(&Root::with_last_byte(n).0).unwrap());
        let [forged, first, later] = [1, 2, 3].map(|n| credentials(2, Address::repeat_byte(n)));
        let key = secrets[0].public_key().to_bytes();
        let deposits = vec![
            Deposit::unsigned(key, forged, 5 * ETHER),
            Deposit::signed(&secrets[0], first, ETHER),
            Deposit::unsigned(key, later, 40 * ETHER),
            Deposit::signed(&secrets[1], credentials(1, Address::ZERO), 40 * ETHER),
        ];
        let mut state = State { deposits, ..State::default() };
        let summary = |state: &mut State| {
            state.process_queues(7);
            state.validators.iter().map(|one| (one.status, one.effective_balance / ETHER)).collect::<Vec<_>>()
        };
        assert_eq!(summary(&mut state), [("active_ongoing", 41), ("active_ongoing", 32)]);
        assert_eq!(state.validators[0].credentials, first);
        (state.consolidations, state.withdrawals) = (vec![(1, 0)], vec![(0, 3 * ETHER)]);
        assert_eq!(summary(&mut state), [("active_ongoing", 70), ("withdrawal_done", 0)]);
    }
}
