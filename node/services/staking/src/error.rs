//! The crate's error type.

use alloy_primitives::Address;
use api_client::ErrorCode;
use common::files::FileError;
use common::words::{by_count, plural};
use keyshares::nonce;
use types::PublicKeyBytes;

use crate::Risk;
use crate::chain::beacon::BeaconFailure;
use crate::chain::{ChainError, Money};

/// Why an operation failed. Nothing was sent, unless the error names a transaction or is [`Error::Stopped`]
/// or [`Error::PartlyWithdrawn`]. A [`ChainError::Layout`] can also end a registration between two batches.
///
/// Messages are for people, and name the remedy as the program `capstan` offers it. Programs use
/// [`Error::code`].
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the messages say what the variants and fields are")]
pub enum Error {
    #[error(transparent)]
    Chain(#[from] ChainError),
    #[error(transparent)]
    File(#[from] FileError),
    #[error(transparent)]
    Beacon(#[from] BeaconFailure),
    #[error("no beacon node was given")]
    NoBeacon,
    /// A check could not be made, and was not waived. `cause` tells a missing beacon node from a failing one.
    #[error("{}", .risk.unchecked(.why))]
    Unchecked { risk: Risk, why: String, cause: ErrorCode },
    /// An argument cannot be used.
    #[error("{0}")]
    Argument(String),
    /// The [`crate::Reporter`] declined.
    #[error("nothing was sent")]
    Declined,
    #[error("the owner is {owner}, but {} {account}", if *.is_signer { "the signer key belongs to" } else { "--from is" })]
    WrongAccount { owner: Address, account: Address, is_signer: bool },
    #[error("insufficient funds: {account} holds {held} but needs {needed}")]
    InsufficientFunds { account: Address, held: Money, needed: Money },
    /// The contract would revert; the message has its error names.
    #[error("{0}")]
    WouldRevert(String),
    #[error("SSV token approval failed")]
    Approval(#[source] ChainError),
    /// The batches before this one are done.
    #[error("stopped at batch {batch} of {batches}; run the same command again to resume")]
    Stopped { batch: usize, batches: usize, source: Box<Error> },
    /// The withdrawals of the validators before `next` are requested, and the same call would repeat them.
    #[error(
        "stopped after {}: do not run the same command again, but name only the validators from {next} on",
        plural(*.done, "withdrawal")
    )]
    PartlyWithdrawn { done: usize, next: PublicKeyBytes, source: Box<Error> },
    /// The key shares conflict with each other or with the chain.
    #[error("{0}")]
    Keyshares(String),
    #[error("the key shares of validator {validator} are signed for nonce {signed}, but the owner's next nonce is {next}: {}", nonce_remedy(*.next, *.signed))]
    WrongNonce { validator: PublicKeyBytes, signed: u64, next: u64 },
    #[error("--first-nonce {first} is already used: the owner's next nonce is {next}")]
    UsedNonce { first: u64, next: u64 },
    /// A validator's key cannot be read or split.
    #[error("{name}")]
    Key { name: String, source: Box<dyn std::error::Error + Send + Sync> },
    #[error("duplicate key in {first} and {second}: remove one of them")]
    DuplicateKey { first: String, second: String },
    #[error(
        "validator {validator} is already registered by {owner}: omit its keystore, or pass --moving and use `capstan validator move`"
    )]
    AlreadyRegistered { validator: PublicKeyBytes, owner: Address },
    #[error(
        "validator {validator} is not registered by {owner}: omit it, or use the account that registered it"
    )]
    NotRegistered { validator: PublicKeyBytes, owner: Address },
    #[error("{0} has never registered any of these validators on this network: check the file and --network")]
    NeverRegistered(Address),
    #[error(
        "validator {validator} is registered by another owner, {holder}, so nodes would ignore this registration: use `capstan validator move`"
    )]
    OtherOwner { validator: PublicKeyBytes, holder: Address },
    #[error(
        "nodes ignore the registration of validator {validator} ({why}), so its operators would sign no exit: omit it and use `capstan \
         validator request exit`, or pass --allow-ignored"
    )]
    Ignored { validator: PublicKeyBytes, why: String },
    /// The operators of a move are silent, or not known to run. `cause` tells that from a client that failed.
    #[error(
        "new {quorum}. Choose others from `capstan operators --running`, or if you know that they run, pass --trust-operators"
    )]
    NoQuorum { quorum: crate::Quorum, cause: ErrorCode },
    /// Validators are or may be live; the message describes the risk.
    #[error("{0}")]
    Live(String),
}

fn nonce_remedy(next: u64, signed: u64) -> String {
    match nonce::registrations_before(next, signed) {
        Some(before) => format!(
            "nodes would reject the shares now. First register the {} with the preceding {}, or split the keys again",
            plural(before, "validator"),
            by_count(before, "nonce", "nonces")
        ),
        None => "nodes would reject the shares. Split the keys again".to_owned(),
    }
}

/// The result of an operation.
pub type Result<T, E = Error> = std::result::Result<T, E>;
