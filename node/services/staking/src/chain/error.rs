//! Errors of commands that use the registry contract. Each message gives the cause and the remedy.

use alloy_primitives::{Address, B256};
use contracts_abi::Revert;
use execution::CallError;
use types::{OperatorId, PublicKeyBytes};

use super::amount::Money;
use super::layout::LayoutError;

/// Why a contract command failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ChainError {
    /// The execution client URL is invalid.
    #[error(
        "{url} is not a valid execution client URL: it must start with http://, https://, ws:// or wss://"
    )]
    Url {
        /// The given URL, without its path.
        url: String,
    },
    /// No usable response was received.
    #[error(
        "{method} request to the execution client at {url} failed: {cause}. {} (--execution-url; execution.urls in the configuration)",
        advice(.cause)
    )]
    Unreachable {
        /// The URL, without its path (may hold a key).
        url: String,
        /// The RPC method.
        method: &'static str,
        /// The failure. Not the error's source, which would be printed again after the advice.
        cause: CallError,
    },
    /// The URL is no execution client, or denies access.
    #[error(
        "{url} cannot be used as an execution client: {why} (--execution-url; execution.urls in the configuration)"
    )]
    NotServed {
        /// The URL, without its path (may hold a key).
        url: String,
        /// The response, its meaning, and the remedy.
        why: String,
    },
    /// The client returned an RPC error.
    #[error("the execution client refused {method}: {message} (code {code})")]
    Refused {
        /// The RPC method.
        method: &'static str,
        /// JSON-RPC code.
        code: i32,
        /// Its text.
        message: String,
    },
    /// The execution client's response does not match the JSON-RPC API.
    #[error("unexpected response from the execution client to {method}: {what}")]
    Answer {
        /// The RPC method.
        method: &'static str,
        /// The defect in the response.
        what: &'static str,
    },
    /// The client is on another chain than the network.
    #[error(
        "the execution client is on chain {found}, but network {network} is on chain {expected}: fix --execution-url or --network"
    )]
    OtherChain {
        /// The network's name.
        network: String,
        /// Its chain.
        expected: u64,
        /// The client's chain.
        found: u64,
    },
    /// The execution client is still syncing.
    #[error(
        "the execution client is {0}: wait, or use another client (--execution-url; execution.urls in the configuration)"
    )]
    Syncing(execution::Syncing),
    /// The client lacks blocks that the beacon node has.
    #[error(
        "the execution client is {minutes} minutes behind the beacon node, so it may lack recent requests and registrations: wait, \
         use another client, or pass {flag}"
    )]
    Behind {
        /// The head's lag.
        minutes: u64,
        /// The option that skips this check.
        flag: &'static str,
    },
    /// Nothing is deployed where the registry should be.
    #[error(
        "no contract at {address} on chain {chain_id}: check `contract` in the network file (is the registry deployed? is the client synced?)"
    )]
    NoContract {
        /// The address from the network file.
        address: Address,
        /// The chain.
        chain_id: u64,
    },
    /// Not a supported contract.
    #[error(
        "the contract at {address} is not a supported SSV registry (reported version {version:?}): upgrade Capstan if SSV has \
         upgraded it, or else check `contract` in the network file"
    )]
    OtherContract {
        /// The address from the network file.
        address: Address,
        /// The answer to `getVersion`, if there is one.
        version: String,
    },
    /// SSV has changed since this version, so nodes may skip what it would register.
    #[error("{}. Nothing was registered", health::Outdated::sentence(.0))]
    OutOfDate(Vec<health::Outdated>),
    /// Several owners register in a format that is not known, and their stake cannot be looked up.
    #[error(
        "Capstan may be out of date: several owners' recent registrations are of a kind that it cannot read, and their stake \
         cannot be looked up ({why}). Give a working beacon node with --beacon-url"
    )]
    MaybeOutOfDate {
        /// Why not.
        why: String,
        /// Tells a missing beacon node from a failing one.
        cause: crate::ErrorCode,
    },
    /// The contract would refuse, or has refused, the call.
    #[error("the registry contract rejects the call: {0}")]
    Reverted(Revert),
    /// The execution client rejected the submitted transaction.
    #[error("the execution client did not accept transaction {hash}")]
    NotTaken {
        /// The transaction.
        hash: B256,
        /// The error.
        source: Box<ChainError>,
    },
    /// Rejected, but the nonce may have been used.
    #[error(
        "transaction {hash} was rejected, but an earlier attempt may have been accepted: check the account's transaction with \
         nonce {nonce}, or run the command again with --if-nonce {nonce}"
    )]
    MaybeTaken {
        /// The transaction.
        hash: B256,
        /// Its nonce.
        nonce: u64,
        /// The client's answer.
        source: Box<ChainError>,
    },
    /// The call reverted when mined: chain state has changed since it was simulated.
    #[error("transaction {hash} was mined but reverted: {reason}")]
    Failed {
        /// The transaction.
        hash: B256,
        /// Why.
        reason: Revert,
    },
    /// A sent transaction was not mined in time.
    #[error(
        "transaction {hash} was not mined within {seconds} s. It may still be mined: check before you run the command again. \
         --wait-seconds waits longer, and --replace-pending outbids it"
    )]
    NotMined {
        /// The transaction.
        hash: B256,
        /// The time waited.
        seconds: u64,
        /// The error of the last request, if it failed.
        #[source]
        last: Option<Box<ChainError>>,
    },
    /// The client has lost a transaction, and nothing has used its nonce.
    #[error(
        "transaction {hash} was dropped by the execution client, but another node may still have it. Run the command again \
         with --if-nonce {nonce}, so that only one of the two transactions can be mined"
    )]
    Dropped {
        /// The transaction.
        hash: B256,
        /// Its nonce.
        nonce: u64,
    },
    /// The account has an unexpected next nonce.
    #[error(
        "the next nonce of {account} is {next}, not {expected}, so nothing was sent: check the account's transaction with \
         nonce {expected}, which may have made the same call"
    )]
    OtherNonce {
        /// The signing account.
        account: Address,
        /// The given nonce.
        expected: u64,
        /// Next nonce.
        next: u64,
    },
    /// Another contract call of the account was mined with the nonce.
    #[error("transaction {hash} was replaced by {by}, {}", if *.is_same_call {
        "which made the same call and was mined: running the command again may repeat the call"
    } else {
        "a different call that may have had the same effect: check it before you run the command again"
    })]
    Replaced {
        /// The transaction.
        hash: B256,
        /// The one that was mined.
        by: B256,
        /// Contract, value and calldata are the same.
        is_same_call: bool,
    },
    /// A plain transfer, or a call that reverted, was mined with the nonce.
    #[error(
        "transaction {hash} was replaced by {by}, so the contract call was not executed: run the command again to retry it"
    )]
    Cancelled {
        /// The transaction.
        hash: B256,
        /// The one that was mined.
        by: B256,
    },
    /// The nonce is used by a transaction that is pending, or that cannot be found.
    #[error(
        "transaction {hash} was replaced by a transaction that may have the same effect: check the account's transaction with \
         nonce {nonce} before you run the command again"
    )]
    NonceTaken {
        /// The transaction.
        hash: B256,
        /// Its nonce.
        nonce: u64,
    },
    /// A transaction is in a block, but too few blocks have followed.
    #[error(
        "transaction {hash} is in block {block}, but has not reached --confirmations yet: check it later. Running the command \
         again may repeat the call"
    )]
    Unconfirmed {
        /// The transaction.
        hash: B256,
        /// Its block.
        block: u64,
    },
    /// The transaction that was to be replaced may have been mined, and may have been the same payment.
    #[error(
        "{0} has no pending transaction to replace, so nothing was sent. The transaction may have been mined and already \
         transferred this amount. Check the account: without --replace-pending the command sends a new transfer"
    )]
    NothingToReplace(Address),
    /// Replacing the first pending transaction would let the others through.
    #[error(
        "{account} has {count} pending transactions, and replacing the first would allow the others to be mined: cancel them in the wallet that sent them"
    )]
    SeveralPending {
        /// The signing account.
        account: Address,
        /// Their number.
        count: u64,
    },
    /// The gas price limits are too low for a replacement.
    #[error(
        "cannot outbid the pending transaction from {account} (nonce {nonce}): raise --max-gas-price and --max-tip"
    )]
    NotOutbid {
        /// The signing account.
        account: Address,
        /// The pending nonce.
        nonce: u64,
    },
    /// The cluster is liquidated.
    #[error(
        "the cluster is liquidated, so nothing was paid: a deposit does not restart its validators; use `capstan cluster \
         reactivate`, or pass --allow-liquidated to pay anyway"
    )]
    Liquidated,
    /// A call would leave a cluster too little for its effective balance.
    #[error("the runway would be too short: {0}. Pass --allow-short-runway to continue anyway")]
    ShortRunway(String),
    /// The beacon chain would ignore a withdrawal address's request, or its effect would be unintended.
    #[error(
        "no request was made: validator {validator} {why} (--skip-unfit continues with the other validators)"
    )]
    UnfitRequest {
        /// The first ineligible validator.
        validator: PublicKeyBytes,
        /// Why, and what to do.
        why: String,
    },
    /// A request costs more than the user allows.
    #[error(
        "the request fee is {fee}, above the limit of {ceiling}: wait until fewer requests are queued, or raise --max-fee"
    )]
    RequestFee {
        /// The system contract's fee.
        fee: Money,
        /// The ceiling.
        ceiling: Money,
    },
    /// A system contract reverted, which happens only if the fee is too low.
    #[error("the request fee rose above the offered {0}, so no request was made: run the command again")]
    RequestFeeRose(Money),
    /// The chain has not activated Prague, or the client is not synced.
    #[error(
        "no system contract for withdrawal or consolidation requests at {0}: the chain has not activated Prague, or the execution client is not synced"
    )]
    NoSystemContract(Address),
    /// The account has an earlier, pending transaction.
    #[error(
        "{account} has a pending transaction (nonce {nonce}) that may affect this command: wait longer with --wait-seconds, or \
         cancel it with --replace-pending"
    )]
    Pending {
        /// The signing account.
        account: Address,
        /// The first pending nonce.
        nonce: u64,
    },
    /// Something else sends from the account at the same time.
    #[error(
        "{0} has sent another transaction in the meantime, which may affect this command: run the command again"
    )]
    AccountInUse(Address),
    /// The transaction that the command waited for may have been the same payment.
    #[error(
        "a pending transaction from {0} was just mined and may have already transferred this amount, so nothing was sent. Check \
         the account: running the command again sends a new transfer"
    )]
    MaybeRepeated(Address),
    /// Gas costs more than the user allows.
    #[error(
        "the execution client suggests a {what} of {asked} gwei, above the limit of {ceiling} gwei: wait, use another client, or raise {flag}"
    )]
    TooExpensive {
        /// Gas price or tip.
        what: &'static str,
        /// The option that sets the ceiling.
        flag: &'static str,
        /// In gwei.
        asked: String,
        /// In gwei.
        ceiling: String,
    },
    /// The events that were read end before the account's latest transaction, or before the head.
    #[error(
        "the contract history of {account} up to block {block} is out of date: the execution client lags, or the account has a newer or pending transaction. Run the command again, or use another client"
    )]
    Outdated {
        /// The calling account.
        account: Address,
        /// The last block that was read.
        block: u64,
    },
    /// The contract has a registration that is missing from the logs.
    #[error("the execution client's logs are missing the registration of validator {0}: use another client")]
    MissingRegistration(PublicKeyBytes),
    /// Logs and contract state disagree.
    #[error(
        "inconsistent execution client data: logs and state disagree on whether validator {0} is registered. Run the command again, or use another client"
    )]
    Contradiction(PublicKeyBytes),
    /// A reorg removed one of our transactions.
    #[error(
        "transaction {hash} is no longer in its block, probably after a reorg. It may be mined again: check before you run the command again"
    )]
    Reorganised {
        /// The transaction.
        hash: B256,
        /// The error of the last request, if it failed.
        #[source]
        last: Option<Box<ChainError>>,
    },
    /// The signer did not sign.
    #[error("the signer failed: {0}")]
    Signer(String),
    /// The remote signer does not answer.
    #[error("the signer failed: {0}")]
    SignerUnavailable(String),
    /// The registry has no token.
    #[error("this network's registry has no SSV token")]
    NoToken,
    /// The registry's logs cannot be read completely.
    #[error(
        "cannot read all registry events: {0}. Run the command again, or use another client with --execution-url"
    )]
    Logs(#[from] execution::LogsError),
    /// The client has dropped events that are needed.
    #[error(
        "the execution client has pruned the registry events of block {block}: start from a registry checkpoint with --node-url (your \
         own node) or --checkpoint (files or URLs), point --execution-url at a client that keeps all receipts, or add one \
         to execution.history_urls in the configuration"
    )]
    Pruned {
        /// One of the pruned blocks.
        block: u64,
    },
    /// No source has a trustworthy checkpoint.
    #[error(transparent)]
    NoCheckpoint(#[from] api_client::checkpoints::FetchError),
    /// The client lacks events that came after the checkpoint.
    #[error(
        "the registry checkpoint is too old: the execution client has pruned the events after block {block}. Use a newer checkpoint; a \
         node that serves this one is behind"
    )]
    OldCheckpoint {
        /// The checkpoint's block.
        block: u64,
    },
    /// The client does not have the checkpoint's block.
    #[error(
        "the registry checkpoint's block {block} is not in the execution client's chain: wait if the client is syncing, or give another checkpoint"
    )]
    CheckpointNotInChain {
        /// Its number.
        block: u64,
    },
    /// The checkpoint plus later events does not match the contract's state.
    #[error(
        "the registry checkpoint does not match the contract: {what}. If the account has just sent a transaction, run the command again; \
         otherwise use other checkpoint sources"
    )]
    FalseCheckpoint {
        /// Details.
        what: String,
    },
    /// The contract does not confirm an operator's key from a checkpoint.
    #[error(
        "unverified operator key: the contract does not have the checkpoint's key for operator {id}. Use other checkpoint \
         sources, or no checkpoint and an --execution-url that has all of the contract's logs"
    )]
    UnverifiedKey {
        /// Its id.
        id: OperatorId,
    },
    /// Because of the fork Glamsterdam, nodes would or might skip the registration.
    #[error(transparent)]
    Layout(#[from] LayoutError),
    /// The chain knows no such operator.
    #[error("operator {id} is not registered on this network: check the ids")]
    UnknownOperator {
        /// Its id.
        id: OperatorId,
    },
    /// Neither the checkpoint nor the events since have the operator.
    #[error(
        "operator {id} is not registered, by the checkpoint: it was removed, nodes ignore it, or it never existed. Check the ids, or choose another"
    )]
    UnlistedOperator {
        /// Its id.
        id: OperatorId,
    },
    /// The operator was removed.
    #[error("operator {id} was removed from the registry: choose another")]
    RemovedOperator {
        /// Its id.
        id: OperatorId,
    },
    /// SSV nodes ignore this registered operator.
    #[error("nodes ignore operator {id} and any validator assigned to it ({why}): choose another")]
    IgnoredOperator {
        /// Its id.
        id: OperatorId,
        /// The rule that its registration breaks.
        why: keyshares::acceptance::Malformed,
    },
    /// The registered text is not an RSA key.
    #[error("the registered key of operator {id} is not an RSA-2048 public key: choose another")]
    OperatorKey {
        /// Its id.
        id: OperatorId,
    },
}

impl ChainError {
    /// Whether the client rejected the request, as opposed to the response being lost.
    pub(super) const fn is_refusal(&self) -> bool {
        matches!(
            self,
            Self::Refused { .. } | Self::Reverted(_) | Self::Unreachable { cause: CallError::Throttled, .. }
        )
    }

    /// Whether a person must decide something (wrong network, wrong contract, a second payment, a
    /// liquidation) before the command can work: exit code 3 instead of 1.
    #[must_use]
    pub const fn needs_decision(&self) -> bool {
        matches!(
            self,
            Self::OtherChain { .. }
                | Self::NoContract { .. }
                | Self::OtherContract { .. }
                | Self::OutOfDate(_)
                | Self::MaybeRepeated(_)
                | Self::MaybeTaken { .. }
                | Self::NothingToReplace(_)
                | Self::SeveralPending { .. }
                | Self::Dropped { .. }
                | Self::OtherNonce { .. }
                | Self::Replaced { .. }
                | Self::NonceTaken { .. }
                | Self::Unconfirmed { .. }
                | Self::Layout(_)
                | Self::Liquidated
                | Self::ShortRunway(_)
        )
    }
}

const fn advice(cause: &CallError) -> &'static str {
    match cause {
        CallError::Unreadable(_) => "Check that this is the JSON-RPC URL of an execution client",
        CallError::Status(_)
        | CallError::Throttled
        | CallError::Refused { .. }
        | CallError::Contradiction(_) => "Try again later, or use another client",
        CallError::Timeout | CallError::NotServed(_) | CallError::Lost(_) => {
            "Check that the client is running, or use another client"
        }
    }
}
