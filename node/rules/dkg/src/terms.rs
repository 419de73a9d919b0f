//! A validator's terms: its owner, withdrawal credentials and deposit amount. Its deposit data is derived
//! from them.

use crypto::share_proof::ProofSubject;
use serde::{Deserialize, Serialize};
use tree_hash_derive::TreeHash;
use types::rules::ShareLayout;
use types::signing::{BeaconDomainType, compute_domain, signing_root};
use types::{Address, ByteList, ForkVersion, PublicKeyBytes, Root, SignatureBytes, TreeHash};

use crate::protocol::Protocol;

/// The least that the deposit contract takes, in gwei: 1 ether.
pub const LEAST_DEPOSIT: u64 = 1_000_000_000;
/// What a validator needs to become active, in gwei: 32 ether.
pub const LEAST_STAKE: u64 = 32_000_000_000;
/// Allowed deposits, in gwei: up to 2048 ether, the most that earns rewards.
const AMOUNTS: std::ops::RangeInclusive<u64> = LEAST_DEPOSIT..=2_048_000_000_000;
/// The `deposit_cli_version` of a deposit file; launchpads check it.
const DEPOSIT_TOOL: &str = "2.7.0";
/// The public chains and their genesis fork versions.
const CHAINS: [(&str, ForkVersion); 5] = [
    ("mainnet", ForkVersion([0, 0, 0, 0])),
    ("holesky", ForkVersion([0x01, 0x01, 0x70, 0x00])),
    ("sepolia", ForkVersion([0x90, 0x00, 0x00, 0x69])),
    ("hoodi", ForkVersion([0x10, 0x00, 0x09, 0x10])),
    ("prater", ForkVersion([0x00, 0x00, 0x10, 0x20])),
];

/// The genesis fork version of a public chain.
#[must_use]
pub fn chain_of(name: &str) -> Option<ForkVersion> {
    CHAINS.iter().find(|(known, _)| *known == name).map(|(_, fork)| *fork)
}

/// The genesis fork versions of all public chains.
pub fn public_forks() -> impl Iterator<Item = ForkVersion> {
    CHAINS.into_iter().map(|(_, fork)| fork)
}

/// A validator's agreed terms.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Terms {
    /// The genesis fork version of the chain.
    pub fork: ForkVersion,
    /// Where the validator withdraws to.
    pub withdrawal_credentials: Root,
    /// The account that registers it.
    pub owner: Address,
    /// The owner's nonce for this validator's registration.
    pub nonce: u64,
    /// Gwei to deposit.
    pub amount: u64,
}

/// What a ceremony is held for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Agreement {
    /// The validator's terms.
    pub terms: Terms,
    /// The layout of its registration, which decides the protocol.
    pub layout: ShareLayout,
}

impl Agreement {
    pub(crate) const fn protocol(&self) -> Protocol {
        Protocol::of_layout(self.layout)
    }

    /// What the shares' proofs of possession name; `None` if the layout has none.
    pub(crate) const fn proof_subject(&self, validator: PublicKeyBytes) -> Option<ProofSubject> {
        let ShareLayout::Proven(deployment) = self.layout else { return None };
        Some(ProofSubject { deployment, owner: self.terms.owner, nonce: self.terms.nonce, validator })
    }
}

/// Why terms are invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TermsError {
    /// Outside 1 to 2048 ether.
    #[error("invalid amount of {0} gwei: it must be between 1 and 2048 ether")]
    Amount(u64),
    /// Not `01` or `02`, eleven zeros, address.
    #[error("withdrawal credentials must be 01 or 02, eleven zero bytes, and an address")]
    Credentials,
    /// The zero address, which burns withdrawals. A script gets it from any contract field that is not set
    /// yet.
    #[error("the withdrawal address is the zero address: the stake would be lost")]
    Withdrawal,
    /// Zeroed.
    #[error("the zero address cannot own a validator")]
    Owner,
}

impl Terms {
    /// Reads and checks the fields of a request.
    ///
    /// # Errors
    /// [`TermsError`].
    pub fn read(
        fork: ForkVersion,
        withdrawal_credentials: &ByteList<32>,
        owner: Address,
        nonce: u64,
        amount: u64,
    ) -> Result<Self, TermsError> {
        let credentials = Root::try_from(withdrawal_credentials.as_slice());
        let withdrawal_credentials = credentials.map_err(|_| TermsError::Credentials)?;
        let terms = Self { fork, withdrawal_credentials, owner, nonce, amount };
        terms.check()?;
        Ok(terms)
    }

    /// Checks them.
    ///
    /// # Errors
    /// [`TermsError`].
    pub fn check(&self) -> Result<(), TermsError> {
        let [kind, rest @ ..] = self.withdrawal_credentials.0;
        if !matches!(kind, 1 | 2) || rest.iter().take(11).any(|byte| *byte != 0) {
            return Err(TermsError::Credentials);
        }
        if rest == [0; 31] {
            return Err(TermsError::Withdrawal);
        }
        if !AMOUNTS.contains(&self.amount) {
            return Err(TermsError::Amount(self.amount));
        }
        if self.owner == Address::ZERO {
            return Err(TermsError::Owner);
        }
        Ok(())
    }

    /// Whether the deposit is too small to activate a validator by itself. `ssv-dkg` 3.1 refuses to sign
    /// those.
    #[must_use]
    pub const fn is_partial(&self) -> bool {
        self.amount < LEAST_STAKE
    }

    /// Credentials of an address; `is_compounding` for a validator whose balance may grow beyond 32 ether.
    #[must_use]
    pub fn credentials(address: Address, is_compounding: bool) -> Root {
        let mut credentials = [0; 32];
        credentials[0] = if is_compounding { 2 } else { 1 };
        credentials[12..].copy_from_slice(address.as_slice());
        Root::from(credentials)
    }

    /// The credentials in their wire format.
    pub(crate) fn credential_bytes(&self) -> ByteList<32> {
        ByteList::try_from(self.withdrawal_credentials.as_slice()).unwrap_or_default()
    }

    /// The root of a validator's deposit without its signature.
    #[must_use]
    pub fn deposit_message_root(&self, validator: PublicKeyBytes) -> Root {
        let (withdrawal_credentials, amount) = (self.withdrawal_credentials, self.amount);
        DepositMessage { pubkey: validator, withdrawal_credentials, amount }.tree_hash_root()
    }

    /// The root of a validator's deposit with its signature, which the deposit contract checks.
    #[must_use]
    pub fn deposit_data_root(&self, validator: PublicKeyBytes, signature: SignatureBytes) -> Root {
        let (withdrawal_credentials, amount) = (self.withdrawal_credentials, self.amount);
        DepositData { pubkey: validator, withdrawal_credentials, amount, signature }.tree_hash_root()
    }

    /// What the validator signs for its deposit.
    #[must_use]
    pub fn deposit_signing_root(&self, validator: PublicKeyBytes) -> Root {
        let domain = compute_domain(BeaconDomainType::Deposit, self.fork, Root::ZERO);
        signing_root(self.deposit_message_root(validator), domain)
    }

    /// The signed deposit, in the form of its file.
    #[must_use]
    pub fn deposit(&self, validator: PublicKeyBytes, signature: SignatureBytes, network: &str) -> Deposit {
        Deposit {
            pubkey: hex::encode(validator.0),
            withdrawal_credentials: hex::encode(self.withdrawal_credentials),
            amount: self.amount,
            signature: hex::encode(signature.0),
            deposit_message_root: hex::encode(self.deposit_message_root(validator)),
            deposit_data_root: hex::encode(self.deposit_data_root(validator, signature)),
            fork_version: hex::encode(self.fork.0),
            network_name: network.to_owned(),
            deposit_cli_version: DEPOSIT_TOOL.to_owned(),
        }
    }
}

#[derive(TreeHash)]
struct DepositMessage {
    pubkey: PublicKeyBytes,
    withdrawal_credentials: Root,
    amount: u64,
}

#[derive(TreeHash)]
struct DepositData {
    pubkey: PublicKeyBytes,
    withdrawal_credentials: Root,
    amount: u64,
    signature: SignatureBytes,
}

/// An entry of `deposit_data.json`, as deposit tools and launchpads read it: hex without `0x`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deposit {
    /// The validator.
    pub pubkey: String,
    /// Where it withdraws to.
    pub withdrawal_credentials: String,
    /// Gwei.
    pub amount: u64,
    /// The validator's signature.
    pub signature: String,
    /// The root of the three fields above it.
    pub deposit_message_root: String,
    /// The root of all four.
    pub deposit_data_root: String,
    /// The genesis fork version of the chain.
    pub fork_version: String,
    /// The chain's name.
    pub network_name: String,
    /// The tool's version.
    pub deposit_cli_version: String,
}

/// Why a deposit is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DepositError {
    /// Not hex of the right length.
    #[error("{0} is not valid hex of the expected length")]
    Field(&'static str),
    /// A public chain's name with another fork version.
    #[error("the genesis fork version does not match network {0}")]
    Chain(String),
    /// Invalid public key.
    #[error("the validator key is not a valid BLS public key")]
    Key,
    /// Malformed signature.
    #[error("the signature is not a valid BLS signature")]
    NotASignature,
    /// Roots that do not follow from the fields.
    #[error("{0} does not match the other fields")]
    Root(&'static str),
    /// Signed by somebody else, or for something else.
    #[error("the deposit signature is invalid for this validator and deposit")]
    Signature,
    /// Invalid terms.
    #[error(transparent)]
    Terms(#[from] TermsError),
}

impl Deposit {
    /// Verifies the deposit; returns its key and terms, with the given owner and nonce.
    ///
    /// # Errors
    /// [`DepositError`].
    pub fn verify(&self, owner: Address, nonce: u64) -> Result<(PublicKeyBytes, Terms), DepositError> {
        let fork = self.fork_version.parse().map_err(|_| DepositError::Field("fork_version"))?;
        if chain_of(&self.network_name).is_some_and(|known| known != fork) {
            return Err(DepositError::Chain(self.network_name.clone()));
        }
        let credentials = self.withdrawal_credentials.parse();
        let withdrawal_credentials =
            credentials.map_err(|_| DepositError::Field("withdrawal_credentials"))?;
        let validator: PublicKeyBytes = self.pubkey.parse().map_err(|_| DepositError::Field("pubkey"))?;
        let signature: SignatureBytes =
            self.signature.parse().map_err(|_| DepositError::Field("signature"))?;
        let terms = Terms { fork, withdrawal_credentials, owner, nonce, amount: self.amount };
        terms.check()?;
        let key = crypto::bls::PublicKey::from_bytes(&validator).map_err(|_| DepositError::Key)?;
        let point =
            crypto::bls::Signature::from_bytes(&signature).map_err(|_| DepositError::NotASignature)?;
        let expected = terms.deposit(validator, signature, &self.network_name);
        if expected.deposit_message_root != self.deposit_message_root {
            return Err(DepositError::Root("deposit_message_root"));
        }
        if !crypto::bls::verify(&key, terms.deposit_signing_root(validator), &point) {
            return Err(DepositError::Signature);
        }
        if expected.deposit_data_root != self.deposit_data_root {
            return Err(DepositError::Root("deposit_data_root"));
        }
        Ok((validator, terms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `dkg-spec` has the first two.
    #[test]
    fn published_signing_roots() {
        let address = Address::from_slice(&[&[0; 12][..], &[1, 2, 3, 4, 5, 6, 7, 8]].concat());
        let mut credentials = [0; 32];
        (credentials[0], credentials[12]) = (1, 1);
        credentials[24..].copy_from_slice(&address[12..]);
        for (fork, expected) in [
            ([0; 4], "41fba203d57e5beb938ff09e31492be0c573cbd3d8a470c0012258a89bb93b9c"),
            ([1, 1, 0x70, 0], "4500f62e5eaaf6402261fbb5d2fabb402bdce5c4485ca4d57baa630716435737"),
            ([0x10, 0, 9, 0x10], "e3e47cc62fb32ecf745f65f6414945cb1d8570584804fe22e8e6ba9eddff4d97"),
        ] {
            let terms = Terms {
                fork: ForkVersion(fork),
                withdrawal_credentials: Root::from(credentials),
                owner: address,
                nonce: 0,
                amount: 32_000_000_000,
            };
            let validator = PublicKeyBytes([1; 48]);
            assert_eq!(hex::encode(terms.deposit_signing_root(validator)), expected);
        }
    }
}
