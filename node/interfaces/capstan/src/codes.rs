//! Which [`ErrorCode`] an error has. Its type decides, never its message.

use std::error::Error;
use std::io;

use alloy_primitives::B256;
use api_client::ErrorCode;
use api_client::checkpoints::FetchError;
use common::text::{NotText, Unopened};
use daemon::errors::{Coded, Decision, Problems};
use dkg::fault::{Failure, Fault};
use events::EventsError;
use journal::LogError;
use registry::{LogsError, ProbeError, RegistryError, SnapshotError};
use signer::SignerError;
use staking::{BeaconFailure, ChainError, LayoutError};
use standby::StandbyError;
use store::StoreError;
use types::RulesError;
use vault::HistoryError;
use vault::interchange::ImportError;

use crate::exit::Exit;

/// Returns the code of the outermost cause that has one, or else the code that stands for its exit code.
#[must_use]
pub fn code_of(error: &anyhow::Error) -> ErrorCode {
    // The chain does not show the type of a context.
    let given = error.downcast_ref().map(|error: &Coded| error.code);
    given.or_else(|| error.chain().find_map(code_for)).unwrap_or_else(|| match Exit::of(error) {
        Exit::Usage => ErrorCode::InvalidArgument,
        Exit::Decide => ErrorCode::NeedsDecision,
        Exit::Ok | Exit::Failed => ErrorCode::Failed,
    })
}

/// The transaction that an error is about.
pub(crate) fn transaction_of(error: &anyhow::Error) -> Option<B256> {
    let of_library = error.downcast_ref().and_then(staking::Error::transaction);
    of_library.or_else(|| error.downcast_ref().and_then(ChainError::transaction))
}

/// The code for one error of a chain; `None` defers to its source.
fn code_for(cause: &(dyn Error + 'static)) -> Option<ErrorCode> {
    fn by<E: Error + 'static>(
        cause: &(dyn Error + 'static),
        code: fn(&E) -> Option<ErrorCode>,
    ) -> Option<ErrorCode> {
        cause.downcast_ref().and_then(code)
    }
    let codes = [
        by(cause, |error: &Decision| Some(error.code)),
        by(cause, |_: &Problems| Some(ErrorCode::InvalidConfiguration)),
        by(cause, |error: &staking::Error| Some(error.code())),
        by(cause, |error: &ChainError| Some(error.code())),
        by(cause, |error: &LayoutError| Some(error.code())),
        by(cause, |error: &BeaconFailure| Some(error.code())),
        by(cause, |error: &FetchError| Some(error.code())),
        by(cause, |error: &api_client::Error| Some(error.code())),
        by(cause, |error| Some(staking::codes::of_keystore(error))),
        by(cause, |error: &beacon::BeaconError| Some(BeaconFailure::from(error.clone()).code())),
        by(cause, |_: &beacon::ChainError| Some(ErrorCode::WrongNetwork)),
        by(cause, |error: &beacon::ConnectError| {
            matches!(error, beacon::ConnectError::Chain(_)).then_some(ErrorCode::WrongNetwork)
        }),
        by(cause, |error: &beacon::ReplaceError| {
            matches!(error, beacon::ReplaceError::NotReady(_)).then_some(ErrorCode::BeaconNodeUnavailable)
        }),
        by(cause, |error: &RulesError| {
            matches!(error, RulesError::SpecMismatch { .. }).then_some(ErrorCode::WrongNetwork)
        }),
        by(cause, |error: &HistoryError| {
            Some(if error.needs_manual_action() { ErrorCode::DataUnusable } else { ErrorCode::StorageFailed })
        }),
        by(cause, |error: &LogError| match error {
            LogError::Store(error) => code_for(error),
            LogError::Encode(_) | LogError::Decode { .. } => Some(ErrorCode::DataUnusable),
        }),
        by(cause, |error: &ProbeError| match error {
            ProbeError::Unfit(error) => code_for(error),
            ProbeError::Failed(_) => Some(ErrorCode::ExecutionClientUnavailable),
        }),
        by(cause, of_ceremony),
        by(cause, of_events),
        by(cause, of_import),
        by(cause, of_io),
        by(cause, of_logs),
        by(cause, of_registry),
        by(cause, of_signer),
        by(cause, of_snapshot),
        by(cause, of_standby),
        by(cause, of_store),
    ];
    codes.into_iter().flatten().next()
}

fn of_ceremony(failure: &Failure) -> Option<ErrorCode> {
    let is_late = |fault: &Fault| matches!(fault, Fault::Silent(_) | Fault::Slow(_) | Fault::Behind);
    let may_pass = !failure.faults.is_empty() && failure.faults.iter().all(|(_, fault)| is_late(fault));
    Some(if may_pass { ErrorCode::OperatorUnavailable } else { ErrorCode::CeremonyFailed })
}

fn of_events(error: &EventsError) -> Option<ErrorCode> {
    match error {
        EventsError::Store(error) => code_for(error),
        EventsError::Row(_) => Some(ErrorCode::DataUnusable),
        EventsError::ForeignCursor(_) => Some(ErrorCode::ForeignCursor),
        EventsError::UnknownSubscriber(_) => Some(ErrorCode::NotFound),
        EventsError::Stopping => Some(ErrorCode::NodeStopping),
    }
}

fn of_import(error: &ImportError) -> Option<ErrorCode> {
    match error {
        ImportError::OtherChain { .. } => Some(ErrorCode::WrongNetwork),
        ImportError::History(error) => code_for(error),
        ImportError::Version(_) | ImportError::Future { .. } | ImportError::Unbound => None,
    }
}

fn of_io(error: &io::Error) -> Option<ErrorCode> {
    use io::ErrorKind::{AddrInUse, AddrNotAvailable};
    let is_of_an_input = error.get_ref().is_some_and(|why| why.is::<NotText>() || why.is::<Unopened>());
    Some(if is_of_an_input {
        ErrorCode::InvalidArgument
    } else if matches!(error.kind(), AddrInUse | AddrNotAvailable) {
        ErrorCode::AddressInUse
    } else {
        ErrorCode::StorageFailed
    })
}

fn of_logs(error: &LogsError) -> Option<ErrorCode> {
    Some(match error {
        LogsError::Urls(_) => ErrorCode::InvalidArgument,
        LogsError::Pruned { .. } => ErrorCode::HistoryPruned,
        LogsError::Client { .. } => ErrorCode::ExecutionClientUnavailable,
    })
}

fn of_registry(error: &RegistryError) -> Option<ErrorCode> {
    match error {
        RegistryError::Store(error) => code_for(error),
        RegistryError::Layout { .. }
        | RegistryError::OtherOperator
        | RegistryError::HistoryMissing
        | RegistryError::HistoryOlder { .. } => Some(ErrorCode::DataUnusable),
        RegistryError::OtherRegistry { .. }
        | RegistryError::OtherChain { .. }
        | RegistryError::NoContract { .. } => Some(ErrorCode::WrongNetwork),
        RegistryError::UndatedFork(_) => Some(ErrorCode::ForkDateUnknown),
        RegistryError::Urls(_) => Some(ErrorCode::InvalidConfiguration),
        RegistryError::OperatorKey | RegistryError::Arm(_) | RegistryError::Worker => None,
    }
}

fn of_signer(error: &SignerError) -> Option<ErrorCode> {
    let may_pass = matches!(error, SignerError::Unreachable(_) | SignerError::Busy);
    Some(if may_pass { ErrorCode::SignerUnavailable } else { ErrorCode::SignerFailed })
}

fn of_snapshot(error: &SnapshotError) -> Option<ErrorCode> {
    match error {
        SnapshotError::Registry(error) => code_for(error),
        SnapshotError::Clients { .. } => Some(ErrorCode::ExecutionClientUnavailable),
        SnapshotError::Empty => Some(ErrorCode::NotSynced),
        SnapshotError::OtherRegistry { .. } => Some(ErrorCode::WrongNetwork),
        SnapshotError::Block { .. } => Some(ErrorCode::InvalidArgument),
        SnapshotError::Copy { .. }
        | SnapshotError::Io(_)
        | SnapshotError::File(_)
        | SnapshotError::Present { .. }
        | SnapshotError::Digest { .. } => None,
    }
}

fn of_standby(error: &StandbyError) -> Option<ErrorCode> {
    matches!(error, StandbyError::Etcd(_) | StandbyError::Changed).then_some(ErrorCode::EtcdUnavailable)
}

fn of_store(error: &StoreError) -> Option<ErrorCode> {
    Some(if matches!(error, StoreError::InUse { .. }) {
        ErrorCode::NodeRunning
    } else if error.operator_must_decide() {
        ErrorCode::DataUnusable
    } else {
        ErrorCode::StorageFailed
    })
}
