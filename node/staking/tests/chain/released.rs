//! The crate's public items as they were released: this file compiles only while programs written for them
//! do. Lines are added, and never changed or removed.

#![allow(dead_code, reason = "these functions are only compiled")]
#![allow(
    clippy::wildcard_enum_match_arm,
    clippy::init_numbered_fields,
    reason = "one macro takes every enum"
)]

use std::collections::BTreeMap;
use std::fmt::{Arguments, Debug, Display};
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use alloy_primitives::{B256, Bytes};
use api_client::checkpoints::Found;
use checkpoint::Head;
use common::files::FileError;
use common::{SafeUrl, Unusable};
use contracts_abi::{Revert, SignError, SignedTransaction, Transaction};
use crypto::bls::{BlsError, PublicKey};
use crypto::keystore::KeystoreError;
use execution::CallError;
use keyshares::file::{Data, OperatorEntry, Payload};
use keyshares::verify::VerifyError;
use serde::Serialize;
use serde::de::DeserializeOwned;
use staking::*;
use types::RulesError;

/// A struct has these fields. Without `..` it has no others, as programs may build it.
macro_rules! fields {
    ($name:ident { $($field:ident: $type:ty),* $(,)? } $($others:tt)?) => {
        const _: fn(&$name) = |$name { $($field,)* $($others)? }| { $(let _: &$type = $field;)* };
    };
}

/// An enum has these variants, with exactly these fields. Without `_` it has no others, as programs may match
/// it.
macro_rules! variants {
    ($name:ident { $($variant:ident { $($field:tt: $type:ty),* }),* $(,)? } $($others:pat)?) => {
        $(const _: fn() -> $name = || $name::$variant { $($field: any::<$type>()),* };)*
        const _: fn(&$name) = |it| match it { $($name::$variant { .. } => (),)* $($others => (),)? };
    };
}

/// A function takes and returns these types.
macro_rules! function {
    ($([$const:tt])? $owner:ident::$name:ident($($argument:ident: $type:ty),*) -> $result:ty) => {
        const _: () = {
            $($const)? fn call($($argument: $type),*) -> $result { $owner::$name($($argument),*) }
        };
    };
}

/// Types have these traits, and can be shared between threads.
macro_rules! traits {
    ($($name:ident),*: $($bounds:tt)*) => {
        const _: () = {
            const fn has<T: Send + Sync + $($bounds)*>() {}
            $(has::<$name>();)*
        };
    };
}

fn any<T>() -> T {
    panic!("only compiled")
}

function!(Amount::of(it: Amount, asset: Asset) -> Result<Money>);
function!([const] Answer::name(it: Answer) -> &'static str);
function!([const] Asset::money(it: Asset, units: U256) -> Money);
function!([const] Asset::name(it: Asset) -> &'static str);
function!([const] ChainError::needs_decision(it: &ChainError) -> bool);
function!(Item::verify(it: &Item) -> Result<(), VerifyError>);
function!(Keyshares::new(shares: Vec<Item>, unix_millis: u64) -> Keyshares);
function!(Keyshares::read(path: &Path) -> Result<Keyshares, keyshares::file::FileError>);
function!(Keyshares::with_version(it: Keyshares, version: &str) -> Keyshares);
function!(Keyshares::write(it: &Keyshares, path: &Path) -> Result<(), FileError>);
function!([const] Move::new(funding: Funding) -> Move);
function!(NetworkRules::builtin(name: &str) -> Result<NetworkRules, RulesError>);
function!(NetworkRules::epoch_of(it: &NetworkRules, slot: Slot) -> Epoch);
function!([const] NetworkRules::first_slot(it: &NetworkRules, epoch: Epoch) -> Slot);
function!(NetworkRules::from_toml(text: &str) -> Result<NetworkRules, RulesError>);
function!([const] NetworkRules::last_slot(it: &NetworkRules, epoch: Epoch) -> Slot);
function!([const] NetworkRules::slot_millis(it: &NetworkRules) -> u64);
function!([const] NetworkRules::slots_per_epoch(it: &NetworkRules) -> u64);
function!([const] NetworkRules::warning(it: &NetworkRules) -> Option<&'static str>);
function!(Password::from_file_text(text: &str) -> Result<Password, KeystoreError>);
function!([const] Password::is_padded(it: &Password) -> bool);
function!(Password::new(text: &str) -> Result<Password, KeystoreError>);
function!([const] Register::new(funding: Funding) -> Register);
function!(SecretKey::from_be_bytes(bytes: &[u8; 32]) -> Result<SecretKey, BlsError>);
function!(SecretKey::public_key(it: &SecretKey) -> PublicKey);
function!(Selected::all(keyshares: &Keyshares) -> Vec<Selected>);
function!(Signer::address(it: &Signer) -> Address);
function!(Signer::from_key(key: &[u8; 32]) -> Result<Signer, SignError>);
function!(Signer::sign(it: &Signer, transaction: &Transaction) -> Result<SignedTransaction, SignError>);
function!(Signer::sign_text(it: &Signer, text: &str) -> Result<[u8; 65], SignError>);
function!([const] Signing::new(wallet: Wallet) -> Signing);
function!(Source::heads(it: &Source) -> impl Future<Output = Result<Vec<Head>, String>> + Send);
function!(Sources::fetch(it: &Sources, rules: &NetworkRules, newer_than: Option<u64>, to: &Path)
    -> impl Future<Output = Result<Found, FetchError>> + Send);
function!(Sources::find(it: &Sources, rules: &NetworkRules, newer_than: Option<u64>)
    -> impl Future<Output = Result<Found, FetchError>> + Send);
function!(Sources::new(all: Vec<Source>, digest: Option<Root>, agreement: usize)
    -> Result<Sources, SourcesError>);
function!(Sources::own_node(url: Url) -> Sources);
function!(Split::new(owner: Address, operators: impl Into<Vec<OperatorId>>) -> Split);
function!(Staking::check(it: &Staking, validators: &[Selected], check: &Check)
    -> impl Future<Output = Result<Report>> + Send);
function!(Staking::connect(execution_url: &str, network: &NetworkRules)
    -> impl Future<Output = Result<Staking>> + Send);
function!(Staking::exit(it: &Staking, validators: &[Selected], signing: Signing)
    -> impl Future<Output = Result<ValidatorsLeft>> + Send);
function!(Staking::move_out(it: &Staking, validators: &[Selected], how: Move, signing: Signing)
    -> impl Future<Output = Result<Moved>> + Send);
function!(Staking::move_to(it: &Staking, keyshares: &Keyshares, how: Move, signing: Signing)
    -> impl Future<Output = Result<Moved>> + Send);
function!(Staking::register(it: &Staking, keyshares: &Keyshares, how: Register, signing: Signing)
    -> impl Future<Output = Result<ValidatorsRegistered>> + Send);
function!(Staking::remove(it: &Staking, validators: &[Selected], signing: Signing)
    -> impl Future<Output = Result<ValidatorsLeft>> + Send);
function!(Staking::request(it: &Staking, request: Request, validators: &[PublicKeyBytes], limits: RequestLimits, signing: Signing)
    -> impl Future<Output = Result<Requested>> + Send);
function!(Staking::split(it: &Staking, split: &Split, keys: Vec<ValidatorKey>)
    -> impl Future<Output = Result<Shares>> + Send);
function!(Staking::status(it: &Staking, validators: &[Selected])
    -> impl Future<Output = Result<Vec<ValidatorStatus>>> + Send);
function!(Staking::top_up(it: &Staking, operators: &[OperatorId], how: TopUp, signing: Signing)
    -> impl Future<Output = Result<ToppedUp>> + Send);
function!(Staking::with_beacon_node(it: Staking, url: &str) -> impl Future<Output = Result<Staking>> + Send);
function!(Staking::with_checkpoint(it: Staking, sources: Sources) -> Staking);
function!(Staking::with_deposit_data(it: Staking, files: &[PathBuf]) -> Result<Staking>);
function!(Staking::with_effective_balance(it: Staking, ether: u32) -> Staking);
function!(Staking::with_reporter(it: Staking, reporter: Arc<dyn Reporter>) -> Staking);
function!([const] TopUp::new(funding: Funding) -> TopUp);
function!(staking::network(text: &str) -> Result<NetworkRules, Unusable>);
function!(staking::read_account_key(path: &Path) -> Result<Signer, FileError>);

fields!(Amount { asset: Option<Asset> } ..);
fields!(Batch { operators: Vec<OperatorId>, validators: Vec<PublicKeyBytes> });
fields!(BatchOutcome { batch: Batch, outcome: Outcome });
fields!(Bulk { transactions: Vec<BatchOutcome>, batches: usize, remaining: usize });
fields!(Candidate {
    public_key: PublicKeyBytes, owner: Option<Address>, operators: Vec<OperatorId>, block: Option<u64>,
    index: Option<u64>, ready: Answer, causes: Vec<Finding>,
} ..);
fields!(Check {
    days: u32, observer_api: Option<Url>, operator_apis: Vec<(OperatorId, Url)>,
    deposits: Option<DepositData>, trust_logs: bool, withdrawal: Option<Address>, compounding: Option<bool>,
    is_top_up: bool, fee_recipient: Option<Address>, waived: Vec<String>,
} ..);
fields!(Data {
    owner_nonce: u64, owner_address: Address, public_key: PublicKeyBytes, operators: Vec<OperatorEntry>,
});
fields!(DepositData { files: Vec<PathBuf>, withdrawal: Address, fork_version: Option<ForkVersion> });
fields!(ExitRequest { block: u64, owner: Address, waits_because: Option<String> } ..);
fields!(Finding { answer: Answer, check: &'static str, because: String } ..);
fields!(Item { data: Data, payload: Payload });
fields!(Keyshares { shares: Vec<Item> } ..);
fields!(Money { units: U256, asset: Asset });
fields!(Move { register: Register, max_epochs: u32, allow_pending: bool, allow_unfinalized: bool }..);
fields!(Moved {
    next: Option<String>, removed: Option<ValidatorsLeft>, registered: Option<ValidatorsRegistered>,
} ..);
fields!(NetworkRules {
    name: String, chain_id: u64, contract: Address, views: Option<Address>, deploy_block: u64,
    follow_distance: u64, seconds_per_slot: u64, total_ethereum_validators: u64,
    discovery_protocol_id: [u8; 6], bootnodes: Vec<String>,
} ..);
fields!(OperatorEntry { id: OperatorId, operator_key: String });
fields!(Payload { public_key: PublicKeyBytes, operator_ids: Vec<OperatorId>, shares_data: Bytes });
fields!(
    Register {
        funding: Funding,
        trust_logs: bool,
        trust_order: bool,
        allow_live: bool,
        ignore_other_owner: bool,
    }..
);
fields!(Report { ready: Answer, validators: Vec<Candidate> } ..);
fields!(
    RequestLimits {
        max_fee: U256,
        skip_unfit: bool,
        allow_repeat: bool,
        allow_other_address: bool,
        allow_short_runway: bool,
    }..
);
fields!(RequestOutcome { validator: PublicKeyBytes, fee: Money, outcome: Outcome }..);
fields!(Requested {
    request: Request, from: Address, transactions: Vec<RequestOutcome>,
    already_requested: Vec<PublicKeyBytes>, unfit: BTreeMap<PublicKeyBytes, String>,
} ..);
fields!(Selected { key: PublicKeyBytes, owner: Option<Address>, item: Option<Item> });
fields!(Shares { keyshares: Keyshares, registrations_before: u64, unchecked_blocks: u64 }..);
fields!(ShownCall {
    chain_id: u64, to: Address, value: String, calldata: String, refused_now: Option<String>,
    approval: Option<Box<ShownCall>>,
});
fields!(Signing {
    wallet: Wallet, from: Option<Address>, wait: Duration, max_gas_price: u128, max_tip: u128,
    confirmations: u64, replace_pending: bool, if_nonce: Option<u64>,
} ..);
fields!(Split {
    owner: Address, committees: Vec<Vec<OperatorId>>, first_nonce: Option<u16>, is_moving: bool,
} ..);
fields!(TopUp {
    funding: Funding, owner: Option<Address>, below_days: Option<u32>, allow_liquidated: bool,
} ..);
fields!(ToppedUp {
    action: Option<String>, from: Address, amount: Money, is_liquidated: bool, validators: u32,
    stake_problem: Option<String>, outcome: Option<Outcome>,
} ..);
fields!(ValidatorStatus {
    validator: PublicKeyBytes, index: Option<u64>, status: String, credentials: Option<u8>,
    withdrawal_address: Option<Address>, balance: Money, effective_balance: Money, pending_deposits: Money,
    pending_withdrawals: Money, consolidating_in: Money, consolidating_into: Option<u64>,
    exit_epoch: Option<u64>, exit_request: Option<ExitRequest>, queued_requests: Vec<Request>,
} ..);
fields!(ValidatorsLeft {
    validators: Vec<PublicKeyBytes>, not_registered: usize, outcome: Option<Outcome>, bulk: Bulk,
} ..);
fields!(ValidatorsRegistered { owner: Address, already_registered: usize, bulk: Bulk }..);

variants!(Answer { Yes {}, Unknown {}, No {} });
variants!(Asset { Eth {}, Ssv {} });
variants!(ChainError {
    Url { url: String }, Unreachable { url: String, method: &'static str, cause: CallError },
    NotServed { url: String, why: String }, Refused { method: &'static str, code: i32, message: String },
    Answer { method: &'static str, what: &'static str },
    OtherChain { network: String, expected: u64, found: u64 }, Syncing { 0: execution::Syncing },
    NoContract { address: Address, chain_id: u64 }, OtherContract { address: Address, version: String },
    Reverted { 0: Revert }, NotTaken { hash: B256, source: Box<ChainError> },
    MaybeTaken { hash: B256, nonce: u64, source: Box<ChainError> }, Failed { hash: B256, reason: Revert },
    NotMined { hash: B256, seconds: u64, last: Option<Box<ChainError>> }, Dropped { hash: B256, nonce: u64 },
    OtherNonce { account: Address, expected: u64, next: u64 },
    Replaced { hash: B256, by: B256, is_same_call: bool }, Cancelled { hash: B256, by: B256 },
    NonceTaken { hash: B256, nonce: u64 }, Unconfirmed { hash: B256, block: u64 },
    NothingToReplace { 0: Address }, SeveralPending { account: Address, count: u64 },
    NotOutbid { account: Address, nonce: u64 }, Liquidated {}, ShortRunway { 0: String },
    UnfitRequest { validator: PublicKeyBytes, why: String }, RequestFee { fee: Money, ceiling: Money },
    RequestFeeRose { 0: Money }, NoSystemContract { 0: Address }, Pending { account: Address, nonce: u64 },
    AccountInUse { 0: Address }, MaybeRepeated { 0: Address },
    TooExpensive { what: &'static str, flag: &'static str, asked: String, ceiling: String },
    Outdated { account: Address, block: u64 }, MissingRegistration { 0: PublicKeyBytes },
    Contradiction { 0: PublicKeyBytes }, Reorganised { hash: B256, last: Option<Box<ChainError>> },
    Signer { 0: String }, NoToken {}, Logs { 0: execution::LogsError }, Pruned { block: u64 },
    NoCheckpoint { 0: api_client::checkpoints::FetchError }, OldCheckpoint { block: u64 },
    CheckpointNotInChain { block: u64 }, FalseCheckpoint { what: String },
    UnknownOperator { id: OperatorId }, RemovedOperator { id: OperatorId },
    IgnoredOperator { id: OperatorId, why: keyshares::acceptance::Malformed },
    OperatorKey { id: OperatorId },
} _);
variants!(Error {
    Chain { 0: ChainError }, File { 0: FileError }, Beacon { 0: BeaconFailure }, Argument { 0: String },
    Declined {}, WrongAccount { owner: Address, account: Address, is_signer: bool },
    InsufficientFunds { account: Address, held: Money, needed: Money }, WouldRevert { 0: String },
    Approval { 0: ChainError }, Stopped { batch: usize, batches: usize, source: Box<Error> },
    Keyshares { 0: String }, WrongNonce { validator: PublicKeyBytes, signed: u64, next: u64 },
    UsedNonce { first: u64, next: u64 },
    Key { name: String, source: Box<dyn std::error::Error + Send + Sync> },
    DuplicateKey { first: String, second: String },
    AlreadyRegistered { validator: PublicKeyBytes, owner: Address },
    NotRegistered { validator: PublicKeyBytes, owner: Address }, NeverRegistered { 0: Address },
    OtherOwner { validator: PublicKeyBytes, holder: Address }, Live { 0: String },
} _);
variants!(FetchError {
    OtherDigest { said: String }, TooOld { needed: u64, said: String },
    TooFew { needed: usize, said: String }, OwnNode { said: String },
    Disagreement { block: u64, said: String }, Download { said: String }, Store { 0: std::io::Error },
} _);
variants!(Funding { Nothing {}, Amount { 0: Amount }, Days { 0: u32 } } _);
variants!(Outcome {
    Sent { transaction_hash: B256, block: u64 }, Shown { 0: ShownCall }, Written { safe_batch: PathBuf },
});
variants!(Request {
    Exit {}, Withdrawal { gwei: u64 }, Compounding {}, Consolidation { target: PublicKeyBytes },
} _);
variants!(Source { File { 0: PathBuf }, Download { 0: SafeUrl }, Node { 0: SafeUrl } });
variants!(SourcesError { Count {}, TooFew { needed: usize, different: usize } });
variants!(ValidatorKey { Secret { 0: SecretKey }, Keystore { 0: PathBuf, 1: Arc<Password> } } _);
variants!(Wallet { Key { 0: Signer }, Remote { 0: String }, Calldata {}, Safe { 0: PathBuf } } _);

fields!(Move { proposal_epochs: u32, trust_removal: bool }..);
fields!(MoveCost {
    slot: Slot, epochs: u64, total: Option<Money>, attestations: Option<Money>, proposals: Vec<Proposal>,
    proposals_known_until: Option<Slot>, sync_committee: Option<Vec<SyncMember>>, max_gas: Option<Money>,
    unknown: Vec<String>,
} ..);
fields!(Moved { cost: Option<MoveCost> } ..);
fields!(Proposal { public_key: PublicKeyBytes, index: ValidatorIndex, slot: Slot, loss: Option<Money> } ..);
fields!(RequestLimits { trust_logs: bool }..);
fields!(SyncMember {
    public_key: PublicKeyBytes, index: ValidatorIndex, seats: u64, first_epoch: Epoch, last_epoch: Epoch,
    missed_slots: u64, loss: Option<Money>, loss_per_epoch: Option<Money>,
} ..);
variants!(ChainError { Behind { minutes: u64, flag: &'static str }, UnlistedOperator { id: OperatorId } } _);
variants!(Error { Ignored { validator: PublicKeyBytes, why: String } } _);
const _: fn(staking::Epoch, staking::Slot, staking::ValidatorIndex) = |_, _, _| ();

traits!(MoveCost: Clone + Debug + Default + Display + Eq + Serialize);
traits!(Proposal: Clone + Debug + Eq + Serialize);
traits!(SyncMember: Clone + Debug + Display + Eq + Serialize);
traits!(Amount: Copy + Debug + Eq + From<U256> + FromStr);
traits!(Answer: Copy + Debug + Ord + Serialize);
traits!(Asset: Copy + Debug + Eq + FromStr + Serialize);
traits!(Batch, BatchOutcome, Bulk, RequestOutcome, ExitRequest: Clone + Debug + Eq + Serialize);
traits!(BeaconFailure: Clone + std::error::Error);
traits!(Candidate: Debug + Serialize);
traits!(ChainError, Error, FetchError: std::error::Error);
traits!(Check: Clone + Debug + Default);
traits!(DepositData, Split, Shares, Signer: Clone + Debug);
traits!(Finding: Clone + Debug + Ord + Serialize);
traits!(Funding, RequestLimits: Copy + Debug + Default);
traits!(Keyshares, Item: Clone + Debug + DeserializeOwned + Eq + Serialize);
traits!(Money, Request: Copy + Debug + Display + Eq + Serialize);
traits!(Move, Register, TopUp: Copy + Debug);
traits!(Moved: Clone + Debug + Default + Display + Eq + Serialize);
traits!(NetworkRules: Clone + Debug + Display + Eq);
traits!(Outcome, ShownCall, ValidatorsLeft, ValidatorsRegistered, Requested, ValidatorStatus, ToppedUp: Clone + Debug + Display + Eq + Serialize);
traits!(Report: Debug + Display + Serialize);
traits!(Selected: Clone + Debug + From<Item>);
traits!(Source: Clone + Debug + Display + Eq + FromStr);
traits!(Sources: Clone + Debug + Eq);
traits!(SourcesError: Copy + Eq + std::error::Error);
traits!(Staking, ValidatorKey, SecretKey, Password: Sized);
traits!(Wallet, Signing: Clone);
traits!(Error: From<ChainError> + From<FileError> + From<BeaconFailure>);

const _: (OperatorId, PublicKeyBytes, ForkVersion, Root) =
    (OperatorId(1), PublicKeyBytes([0; 48]), ForkVersion([0; 4]), B256::ZERO);

/// Has only the method that is required.
struct Least;

impl Reporter for Least {
    fn note(&self, _: Arguments<'_>) {}
}

function!(Least::begin(it: &Least, what: &'static str, total: u64) -> Box<dyn FnMut(u64) + Send>);
function!(Least::draws_progress(it: &Least) -> bool);
function!(Least::agrees(it: &Least, question: &str) -> bool);

#[test]
fn the_checks_keep_their_names() {
    for name in [
        "registered",
        "shares",
        "funded",
        "stake",
        "fee_recipient",
        "operator_heard",
        "operator_synced",
        "operator_share",
        "deposit",
        "deposit_queue",
        "withdrawal",
    ] {
        assert!(Finding::CHECKS.contains(&name), "{name}");
    }
}

#[tokio::test]
async fn a_source_tells_its_heads() {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    let (contract, block_hash) = (Address::repeat_byte(1), Root::repeat_byte(2));
    let head = Head { chain_id: 5, contract, block: 256, block_hash, length: 0, digest: Root::ZERO };
    let head = checkpoint::write(head, &[], &mut file).unwrap();
    assert_eq!(Source::File(file.path().to_owned()).heads().await, Ok(vec![head]));
}
