//! How the process ends: four codes, the same for every command.
//!
//! | Code | Meaning | What to do |
//! |---|---|---|
//! | 0 | done | |
//! | 1 | failed: something outside did not work | try again, or mend what the message names |
//! | 2 | unusable command line, configuration, or file or password named there | fix what the message names |
//! | 3 | wrong network or key, damaged or foreign history, duplicate instance | act manually; do not retry |

use std::error::Error;
use std::io;

use common::text::{NotText, Unopened};
use common::{Unusable, files};
use crypto::keystore::KeystoreError;
use daemon::errors::{Decision, Problems};
pub use daemon::errors::{coded, decide, decide_as, usage};
use journal::LogError;
use keyshares::file::FileError;
use registry::{RegistryError, SnapshotError};
use staking::ChainError;
use store::StoreError;
use types::RulesError;
use vault::interchange::ImportError;
use vault::{HistoryError, LoadError};

/// The code a process ends with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exit {
    /// Done.
    Ok,
    /// Something did not work.
    Failed,
    /// The command line or the configuration cannot be used.
    Usage,
    /// An operator must decide.
    Decide,
}

impl Exit {
    /// As a `u8`.
    #[must_use]
    pub const fn code(self) -> u8 {
        match self {
            Self::Ok => 0,
            Self::Failed => 1,
            Self::Usage => 2,
            Self::Decide => 3,
        }
    }

    /// Returns the exit code of the outermost cause that has one, or else [`Self::Failed`].
    #[must_use]
    pub fn of(error: &anyhow::Error) -> Self {
        error.chain().find_map(exit_code_for).unwrap_or(Self::Failed)
    }
}

/// The exit code for one error of a chain; `None` defers to its source.
fn exit_code_for(cause: &(dyn Error + 'static)) -> Option<Exit> {
    fn by<E: Error + 'static>(cause: &(dyn Error + 'static), exit: fn(&E) -> Option<Exit>) -> Option<Exit> {
        cause.downcast_ref().and_then(exit)
    }
    let classes = [
        by(cause, |error: &ExitError| Some(error.exit)),
        by(cause, |_: &Unusable| Some(Exit::Usage)),
        by(cause, |_: &Problems| Some(Exit::Usage)),
        by(cause, |_: &beacon::SettingsError| Some(Exit::Usage)),
        by(cause, |_: &KeystoreError| Some(Exit::Usage)),
        by(cause, |_: &Decision| Some(Exit::Decide)),
        by(cause, |_: &beacon::ChainError| Some(Exit::Decide)),
        by(cause, |error: &StoreError| decide_if(error.operator_must_decide())),
        by(cause, |error: &HistoryError| decide_if(error.needs_manual_action())),
        by(cause, |error: &ChainError| decide_if(error.needs_decision())),
        by(cause, |error: &files::FileError| {
            matches!(error, files::FileError::Unusable(_)).then_some(Exit::Usage)
        }),
        by(cause, |error: &FileError| (!matches!(error, FileError::Io { .. })).then_some(Exit::Usage)),
        by(cause, |error: &io::Error| {
            error.get_ref().filter(|why| why.is::<NotText>() || why.is::<Unopened>()).map(|_| Exit::Usage)
        }),
        by(
            cause,
            |error: &LogError| if let LogError::Store(error) = error { exit_code_for(error) } else { None },
        ),
        by(cause, |error: &RulesError| {
            decide_if(matches!(error, RulesError::SpecMismatch { .. })).or(Some(Exit::Usage))
        }),
        by(cause, |error: &api::ServerError| {
            config_error_code(error).filter(|_| matches!(error, api::ServerError::Listen { .. }))
        }),
        by(cause, |error: &network::StartError| {
            config_error_code(error).filter(|_| !matches!(error, network::StartError::Thread(_)))
        }),
        by(cause, of_import),
        by(cause, of_registry),
        by(cause, of_snapshot),
        by(cause, of_staking),
    ];
    classes.into_iter().flatten().next()
}

/// Code 3 if manual action is needed.
fn decide_if(is_needed: bool) -> Option<Exit> {
    is_needed.then_some(Exit::Decide)
}

/// Returns the exit code for a bad configuration, or `Failed` if a retry may help: the listen address is not
/// up yet (a tunnel after boot), or its port is taken.
fn config_error_code(cause: &(dyn Error + 'static)) -> Option<Exit> {
    let mut causes = std::iter::successors(Some(cause), |cause| (**cause).source());
    let is_address_not_free = causes.any(|cause| {
        let kind = cause.downcast_ref::<io::Error>().map(io::Error::kind);
        matches!(kind, Some(io::ErrorKind::AddrInUse | io::ErrorKind::AddrNotAvailable))
    });
    Some(if is_address_not_free { Exit::Failed } else { Exit::Usage })
}

/// Exit code of an import error: another chain needs a decision; a wrong version or future data is a usage
/// error.
fn of_import(error: &ImportError) -> Option<Exit> {
    match error {
        ImportError::Version(_) | ImportError::Future { .. } => Some(Exit::Usage),
        ImportError::OtherChain { .. } => Some(Exit::Decide),
        ImportError::Unbound => None,
        ImportError::History(error) => exit_code_for(error),
    }
}

fn of_registry(error: &RegistryError) -> Option<Exit> {
    if matches!(error, RegistryError::Urls(_)) {
        return Some(Exit::Usage);
    }
    // The vault's error is boxed, since the registry does not depend on the vault.
    if let RegistryError::Arm(failure) = error
        && let Some(LoadError::History(error)) = failure.downcast_ref()
    {
        return exit_code_for(error);
    }
    decide_if(error.operator_must_decide())
}

fn of_snapshot(error: &SnapshotError) -> Option<Exit> {
    if let SnapshotError::Registry(error) = error {
        let is_absent = matches!(error, RegistryError::Store(StoreError::Missing { .. }));
        return if is_absent { Some(Exit::Usage) } else { exit_code_for(error) };
    }
    if error.is_of_the_file() { Some(Exit::Usage) } else { decide_if(error.operator_must_decide()) }
}

#[expect(clippy::wildcard_enum_match_arm, reason = "the others are failures, or have a cause that knows")]
fn of_staking(error: &staking::Error) -> Option<Exit> {
    match error {
        staking::Error::Chain(error) => exit_code_for(error),
        staking::Error::File(error) => exit_code_for(error),
        staking::Error::Stopped { source, .. } => exit_code_for(&**source),
        staking::Error::PartlyWithdrawn { .. } => Some(Exit::Decide),
        staking::Error::Argument(_) | staking::Error::Declined => Some(Exit::Usage),
        _ => None,
    }
}

/// An error with an exit code, whose details are already on standard output.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
struct ExitError {
    exit: Exit,
    message: String,
}

/// Creates an error that the printed result explains: no second JSON document follows.
#[must_use]
pub fn reported(exit: Exit, message: impl Into<String>) -> anyhow::Error {
    anyhow::Error::new(ExitError { exit, message: message.into() })
}

/// Whether this error was made by [`reported`].
#[must_use]
pub fn is_reported(error: &anyhow::Error) -> bool {
    error.is::<ExitError>()
}

#[cfg(test)]
mod tests {
    use super::*;
    use anyhow::Context as _;

    #[test]
    fn the_code_is_found_under_any_context() {
        let error = Err::<(), _>(decide("wrong network")).context("starting").unwrap_err();
        assert_eq!(Exit::of(&error), Exit::Decide);
        assert_eq!(Exit::of(&usage("bad flag")).code(), 2);
        assert_eq!(Exit::of(&anyhow::anyhow!("no answer")), Exit::Failed);
    }

    #[test]
    fn a_failure_inside_another_one_keeps_its_class() {
        let damaged =
            || store::StoreError::Damaged { file: store::DatabaseFile::History, detail: "x".into() };
        let history = HistoryError::Store(damaged());
        let arm = RegistryError::Arm(Box::new(LoadError::History(history)));
        assert_eq!(Exit::of(&anyhow::Error::from(arm)), Exit::Decide);
        let log = operator::StartError::Log(LogError::Store(damaged()));
        assert_eq!(Exit::of(&anyhow::Error::from(log)), Exit::Decide);
        let import = ImportError::History(HistoryError::Store(damaged()));
        assert_eq!(Exit::of(&anyhow::Error::from(import)), Exit::Decide);
        let share = LoadError::KeyMismatch { share: types::PublicKeyBytes([0; 48]) };
        assert_eq!(Exit::of(&anyhow::Error::from(RegistryError::Arm(Box::new(share)))), Exit::Failed);
    }

    #[test]
    fn what_the_configuration_can_mend_is_no_decision() {
        assert_eq!(Exit::of(&anyhow::Error::from(RegistryError::Urls("none"))), Exit::Usage);
        let (address, source) = (([127, 0, 0, 1], 1).into(), std::io::Error::other("taken"));
        let taken = api::ServerError::Listen { address, section: "api", source };
        assert_eq!(Exit::of(&anyhow::Error::from(taken)), Exit::Usage);
    }

    #[test]
    fn a_shortage_of_threads_is_tried_again() {
        let error = network::StartError::Thread(io::ErrorKind::WouldBlock.into());
        assert_eq!(Exit::of(&anyhow::Error::from(error)), Exit::Failed);
    }

    /// A tunnel comes up after the node at boot: the unit must start the node again.
    #[test]
    fn an_address_that_is_not_up_yet_is_tried_again() {
        let unit = include_str!("../../../../deploy/capstan.service");
        let never = unit.lines().find_map(|line| line.strip_prefix("RestartPreventExitStatus=")).unwrap();
        for kind in [io::ErrorKind::AddrNotAvailable, io::ErrorKind::AddrInUse] {
            let listen = api::ServerError::Listen {
                address: ([10, 8, 0, 2], 1).into(),
                section: "api",
                source: kind.into(),
            };
            let code = Exit::of(&anyhow::Error::from(listen)).code().to_string();
            assert!(!never.split(' ').any(|status| status == code), "{kind}: {code}");
        }
    }

    #[test]
    fn a_file_that_is_missing_or_holds_something_else_must_be_mended() {
        let dir = tempfile::tempdir().unwrap();
        let read = |path: &std::path::Path| Exit::of(&files::read_secret(path).err().unwrap().into());
        assert_eq!(read(&dir.path().join("missing")), Exit::Usage);
        assert_eq!(read(dir.path()), Exit::Usage);
        std::fs::write(dir.path().join("latin"), b"K\xf6ln").unwrap();
        assert_eq!(read(&dir.path().join("latin")), Exit::Usage);
    }

    #[test]
    fn errors_of_other_crates_bring_their_own_class() {
        let bad = anyhow::Error::from(types::NetworkRules::from_toml("").unwrap_err());
        assert_eq!(Exit::of(&bad), Exit::Usage);
        let none = anyhow::Error::from(beacon::SettingsError::NoUrls);
        assert_eq!(Exit::of(&none), Exit::Usage);
    }
}
