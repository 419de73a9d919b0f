//! The codes by which programs tell errors apart: those of commands, of the HTTP API and of `staking`.

use schemars::JsonSchema;
use serde::Serialize;

macro_rules! error_codes {
    (@retries retry) => { true };
    (@retries stop) => { false };
    ($($advice:ident $name:literal $variant:ident $meaning:literal)+) => {
        /// Why a command or a request failed. A code keeps its name; later releases add others.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
        #[non_exhaustive]
        pub enum ErrorCode {
            $(#[doc = $meaning] #[serde(rename = $name)] $variant,)+
        }

        impl ErrorCode {
            /// Every code, in the order of the manual.
            pub const ALL: &[Self] = &[$(Self::$variant),+];

            /// The name in JSON.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)+
                }
            }

            /// What happened, for people.
            #[must_use]
            pub const fn meaning(self) -> &'static str {
                match self {
                    $(Self::$variant => $meaning,)+
                }
            }

            /// Whether the same call may succeed later, and repeating it does nothing twice.
            #[must_use]
            pub const fn is_retryable(self) -> bool {
                match self {
                    $(Self::$variant => error_codes!(@retries $advice),)+
                }
            }
        }
    };
}

error_codes! {
    retry "execution_client_unavailable" ExecutionClientUnavailable "The execution client does not respond, is overloaded, or limits the rate."
    retry "execution_client_behind" ExecutionClientBehind "The execution client is syncing, lags, or has contradicted itself."
    retry "beacon_node_unavailable" BeaconNodeUnavailable "The beacon node does not respond, is syncing, or lags."
    retry "signer_unavailable" SignerUnavailable "The remote signer does not respond."
    retry "etcd_unavailable" EtcdUnavailable "The standby group's etcd does not respond, or changed meanwhile."
    retry "checkpoint_unavailable" CheckpointUnavailable "Too few sources give a registry checkpoint now."
    retry "operator_unavailable" OperatorUnavailable "An operator of a key ceremony does not respond, or is too slow."
    retry "node_unreachable" NodeUnreachable "The Capstan node is stopped, or does not respond."
    retry "node_starting" NodeStarting "The node is still opening its keys and databases."
    retry "node_stopping" NodeStopping "The node is stopping."
    retry "not_synced" NotSynced "The node has not read enough of the contract yet."
    retry "busy" Busy "The node has too many requests of this kind."
    retry "no_time_to_stop" NoTimeToStop "`drain` found no gap between proposals in time, and the node keeps running."
    retry "address_in_use" AddressInUse "A port is taken, or its address is not up yet."
    retry "fee_too_high" FeeTooHigh "Gas, or the fee of a request, costs more than your limit."
    retry "account_in_use" AccountInUse "Something else has sent from the account meanwhile. Nothing was sent."

    stop "invalid_argument" InvalidArgument "An argument or parameter, or a file or setting that it names, is missing or wrong."
    stop "invalid_configuration" InvalidConfiguration "The configuration has mistakes."
    stop "wrong_password" WrongPassword "The password does not open the key, or is missing."
    stop "wrong_network" WrongNetwork "A client, a contract or a file belongs to another network."
    stop "execution_client_unusable" ExecutionClientUnusable "The URL is not that of an execution client, or the client denies access or gives wrong responses."
    stop "execution_client_refused" ExecutionClientRefused "The execution client has refused a request."
    stop "history_pruned" HistoryPruned "The execution client no longer has logs that are needed."
    stop "beacon_node_required" BeaconNodeRequired "A check needs a beacon node, and none was given."
    stop "beacon_node_unusable" BeaconNodeUnusable "The beacon node refuses a request that is needed."
    stop "signer_failed" SignerFailed "The signer has refused, or cannot be used."
    stop "checkpoint_unusable" CheckpointUnusable "The registry checkpoint is too old, damaged or false, or its sources disagree."

    stop "wrong_account" WrongAccount "The calling or signing account is not the owner."
    stop "insufficient_funds" InsufficientFunds "The account cannot pay, or the cluster holds less than the amount."
    stop "nothing_to_withdraw" NothingToWithdraw "There is no balance or earnings to withdraw."
    stop "contract_refuses" ContractRefuses "The contract would refuse the call, or does not have it. Nothing was sent."
    stop "cluster_liquidated" ClusterLiquidated "The cluster is liquidated."
    stop "short_runway" ShortRunway "The cluster would be left too near to its liquidation."
    stop "invalid_keyshares" InvalidKeyshares "The keys or shares are faulty, or conflict with each other or with the chain."
    stop "wrong_owner_nonce" WrongOwnerNonce "The shares are not for the owner's next nonce."
    stop "wrong_side_of_fork" WrongSideOfFork "Nodes would skip these shares, or have, because of the fork Glamsterdam."
    stop "fork_date_unknown" ForkDateUnknown "No beacon node confirms when the fork Glamsterdam begins."
    stop "out_of_date" OutOfDate "SSV has changed since this release, or may have, so nodes may skip a registration."
    stop "already_registered" AlreadyRegistered "The owner has registered the validator already."
    stop "not_registered" NotRegistered "The owner has not registered the validator."
    stop "other_owner" OtherOwner "Another owner has registered the validator."
    stop "registration_ignored" RegistrationIgnored "The contract has the registration, but nodes ignore it."
    stop "validator_live" ValidatorLive "A validator has not exited, or may still have a doppelganger."
    stop "unfit_request" UnfitRequest "The beacon chain would ignore the request, or do something else than you meant."
    stop "unusable_operator" UnusableOperator "An operator does not exist, was removed, or is ignored by nodes."
    stop "operators_not_running" OperatorsNotRunning "Too few of the new operators of a move are known to run."
    stop "operator_in_use" OperatorInUse "The operator still has validators."
    stop "ceremony_failed" CeremonyFailed "An operator has refused the key ceremony, or broken its rules."
    stop "declined" Declined "The question before sending was answered with no."

    stop "transaction_rejected" TransactionRejected "The execution client did not accept the transaction."
    stop "transaction_reverted" TransactionReverted "The transaction was mined, and reverted."
    stop "transaction_cancelled" TransactionCancelled "Another transaction took its nonce, and the call was not made."
    stop "transaction_unconfirmed" TransactionUnconfirmed "The transaction was sent, and may be mined or not. Look it up before you repeat the call."
    stop "maybe_done" MaybeDone "Another transaction of the account may have made the same call. Look it up before you repeat the call."
    stop "earlier_transaction_pending" EarlierTransactionPending "The account has a pending transaction, which may be the same call. Nothing was sent."

    stop "unauthorized" Unauthorized "The API token is missing or wrong."
    stop "tls_failed" TlsFailed "Only one side speaks TLS, or the node's certificate is not trusted."
    stop "foreign_host" ForeignHost "The node does not accept this host name."
    stop "unknown_route" UnknownRoute "The API has no such route."
    stop "method_not_allowed" MethodNotAllowed "The route does not have this method."
    stop "route_disabled" RouteDisabled "The node's configuration has this route switched off."
    stop "not_found" NotFound "There is no such duty, subscriber, registry checkpoint or brake."
    stop "foreign_cursor" ForeignCursor "The cursor is of another node's event log, or of a replaced one."
    stop "unexpected_answer" UnexpectedAnswer "The response is not that of a Capstan node of this version."

    stop "node_running" NodeRunning "A node is running on the data directory."
    stop "duplicate_instance" DuplicateInstance "Another node runs with this operator's key."
    stop "data_unusable" DataUnusable "A database is missing, damaged, too old, too new, or another operator's."
    stop "storage_failed" StorageFailed "A file or database cannot be read or written. Check the disk and the permissions."
    stop "needs_decision" NeedsDecision "Any other error that a person must decide about, with exit code 3."
    stop "failed" Failed "Any other error."
}

impl ErrorCode {
    /// The code of this name; `None` for one that only another release has.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|code| code.name() == name)
    }
}
