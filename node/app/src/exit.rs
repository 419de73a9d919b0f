//! How the process ends: four codes, the same for every command.
//!
//! | Code | Meaning | What to do |
//! |---|---|---|
//! | 0 | done | |
//! | 1 | failed: something outside did not work | try again, or mend what the message names |
//! | 2 | the command line, the configuration, or a file or password it names cannot be used | correct what the message names |
//! | 3 | an operator must decide: wrong network, wrong key, damaged or foreign history, a second live copy of this operator | choose; trying again does not help |

use std::error::Error;
use std::{fmt, io};

use common::text::NotText;
use common::{Unusable, files};
use daemon::errors::Decision;
pub use daemon::errors::{decide, usage};
use journal::LogError;
use keyshares::file::FileError;
use registry::{RegistryError, SnapshotError};
use store::StoreError;
use types::RulesError;
use vault::interchange::ImportError;
use vault::{ArmError, HistoryError};

use crate::chain;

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
    /// The number.
    #[must_use]
    pub const fn code(self) -> u8 {
        match self {
            Self::Ok => 0,
            Self::Failed => 1,
            Self::Usage => 2,
            Self::Decide => 3,
        }
    }

    /// The code for an error: what its chain of causes says, the outermost first; otherwise [`Self::Failed`].
    #[must_use]
    pub fn of(error: &anyhow::Error) -> Self {
        error.chain().find_map(class).unwrap_or(Self::Failed)
    }
}

/// An error that may know the code; `None` leaves it to what caused it.
trait ExitClass: Error + 'static {
    fn exit(&self) -> Option<Exit>;
}

/// Classifies a cause; the outer `None` if it is of another type.
type Classifier = fn(&(dyn Error + 'static)) -> Option<Option<Exit>>;

fn classify<E: ExitClass>(cause: &(dyn Error + 'static)) -> Option<Option<Exit>> {
    cause.downcast_ref::<E>().map(E::exit)
}

/// Every type that has a class.
const CLASSIFIERS: &[Classifier] = &[
    classify::<Unusable>,
    classify::<Decision>,
    classify::<files::FileError>,
    classify::<ExitError>,
    classify::<StoreError>,
    classify::<HistoryError>,
    classify::<ImportError>,
    classify::<RegistryError>,
    classify::<SnapshotError>,
    classify::<LogError>,
    classify::<RulesError>,
    classify::<FileError>,
    classify::<io::Error>,
    classify::<chain::ChainError>,
    classify::<staking::Error>,
    classify::<beacon::ChainError>,
    classify::<beacon::SettingsError>,
    classify::<api::ServerError>,
    classify::<network::StartError>,
    classify::<crypto::keystore::KeystoreError>,
];

/// What one cause says about the code.
fn class(cause: &(dyn Error + 'static)) -> Option<Exit> {
    CLASSIFIERS.iter().find_map(|classify| classify(cause)).flatten()
}

/// The code where trying again does not help.
fn decision(is_needed: bool) -> Option<Exit> {
    is_needed.then_some(Exit::Decide)
}

/// The code where the configuration is wrong, unless a listen address is not up yet, as tunnels are after a boot, or its port is still taken: then
/// trying again helps.
fn configuration(cause: &(dyn Error + 'static)) -> Option<Exit> {
    let mut causes = std::iter::successors(Some(cause), |cause| (**cause).source());
    let is_address_not_free = causes.any(|cause| {
        let kind = cause.downcast_ref::<io::Error>().map(io::Error::kind);
        matches!(kind, Some(io::ErrorKind::AddrInUse | io::ErrorKind::AddrNotAvailable))
    });
    Some(if is_address_not_free { Exit::Failed } else { Exit::Usage })
}

impl ExitClass for Unusable {
    fn exit(&self) -> Option<Exit> {
        Some(Exit::Usage)
    }
}

impl ExitClass for Decision {
    fn exit(&self) -> Option<Exit> {
        Some(Exit::Decide)
    }
}

impl ExitClass for files::FileError {
    fn exit(&self) -> Option<Exit> {
        matches!(self, Self::Unusable(_)).then_some(Exit::Usage)
    }
}

impl ExitClass for StoreError {
    fn exit(&self) -> Option<Exit> {
        decision(self.operator_must_decide())
    }
}

impl ExitClass for HistoryError {
    fn exit(&self) -> Option<Exit> {
        decision(self.operator_must_decide())
    }
}

impl ExitClass for ImportError {
    /// A document of another chain is a choice that someone made; one in another format or of the future is a wrong file.
    fn exit(&self) -> Option<Exit> {
        match self {
            Self::Version(_) | Self::Future { .. } => Some(Exit::Usage),
            Self::OtherChain { .. } => Some(Exit::Decide),
            Self::Unbound => None,
            Self::History(error) => error.exit(),
        }
    }
}

impl ExitClass for RegistryError {
    fn exit(&self) -> Option<Exit> {
        if matches!(self, Self::Urls(_)) {
            return Some(Exit::Usage);
        }
        // The vault's failure comes in a box, since the registry does not know the vault.
        if let Self::Arm(failure) = self
            && let Some(ArmError::History(error)) = failure.downcast_ref()
        {
            return error.exit();
        }
        decision(self.operator_must_decide())
    }
}

impl ExitClass for SnapshotError {
    fn exit(&self) -> Option<Exit> {
        if let Self::Registry(error) = self {
            let is_absent = matches!(error, RegistryError::Store(StoreError::Missing { .. }));
            return if is_absent { Some(Exit::Usage) } else { error.exit() };
        }
        if self.is_of_the_file() { Some(Exit::Usage) } else { decision(self.operator_must_decide()) }
    }
}

impl ExitClass for LogError {
    fn exit(&self) -> Option<Exit> {
        match self {
            Self::Store(error) => error.exit(),
            Self::Encode(_) | Self::Decode { .. } => None,
        }
    }
}

impl ExitClass for RulesError {
    fn exit(&self) -> Option<Exit> {
        let is_other_network = matches!(self, Self::SpecMismatch { .. });
        Some(if is_other_network { Exit::Decide } else { Exit::Usage })
    }
}

impl ExitClass for FileError {
    fn exit(&self) -> Option<Exit> {
        (!matches!(self, Self::Io { .. })).then_some(Exit::Usage)
    }
}

impl ExitClass for io::Error {
    /// A missing file may still come, as one on a disk that is mounted late does; another content does not come by itself.
    fn exit(&self) -> Option<Exit> {
        self.get_ref().is_some_and(|inner| inner.is::<NotText>()).then_some(Exit::Usage)
    }
}

impl ExitClass for chain::ChainError {
    fn exit(&self) -> Option<Exit> {
        decision(self.needs_decision())
    }
}

impl ExitClass for staking::Error {
    #[expect(clippy::wildcard_enum_match_arm, reason = "the others are failures, or have a cause that knows")]
    fn exit(&self) -> Option<Exit> {
        match self {
            Self::Chain(error) => error.exit(),
            Self::File(error) => error.exit(),
            Self::Stopped { source, .. } => source.exit(),
            Self::Argument(_) | Self::Declined => Some(Exit::Usage),
            _ => None,
        }
    }
}

impl ExitClass for beacon::ChainError {
    fn exit(&self) -> Option<Exit> {
        Some(Exit::Decide)
    }
}

impl ExitClass for beacon::SettingsError {
    fn exit(&self) -> Option<Exit> {
        Some(Exit::Usage)
    }
}

impl ExitClass for api::ServerError {
    fn exit(&self) -> Option<Exit> {
        matches!(self, Self::Listen { .. }).then(|| configuration(self)).flatten()
    }
}

impl ExitClass for network::StartError {
    fn exit(&self) -> Option<Exit> {
        configuration(self)
    }
}

impl ExitClass for crypto::keystore::KeystoreError {
    fn exit(&self) -> Option<Exit> {
        Some(Exit::Usage)
    }
}

/// A message with its code, which the result on standard output has reported already.
#[derive(Debug)]
struct ExitError {
    exit: Exit,
    message: String,
}

impl fmt::Display for ExitError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl Error for ExitError {}

impl ExitClass for ExitError {
    fn exit(&self) -> Option<Exit> {
        Some(self.exit)
    }
}

/// An error whose details stand in the command's result: no second document follows it.
#[must_use]
pub fn reported(exit: Exit, message: impl Into<String>) -> anyhow::Error {
    anyhow::Error::new(ExitError { exit, message: message.into() })
}

/// Whether the result has reported this error already.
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
        let arm = RegistryError::Arm(Box::new(ArmError::History(history)));
        assert_eq!(Exit::of(&anyhow::Error::from(arm)), Exit::Decide);
        let log = operator::StartError::Log(LogError::Store(damaged()));
        assert_eq!(Exit::of(&anyhow::Error::from(log)), Exit::Decide);
        let import = ImportError::History(HistoryError::Store(damaged()));
        assert_eq!(Exit::of(&anyhow::Error::from(import)), Exit::Decide);
        let share = ArmError::KeyMismatch { share: types::PublicKeyBytes([0; 48]) };
        assert_eq!(Exit::of(&anyhow::Error::from(RegistryError::Arm(Box::new(share)))), Exit::Failed);
    }

    #[test]
    fn what_the_configuration_can_mend_is_no_decision() {
        assert_eq!(Exit::of(&anyhow::Error::from(RegistryError::Urls("none"))), Exit::Usage);
        let (address, source) = (([127, 0, 0, 1], 1).into(), std::io::Error::other("taken"));
        let taken = api::ServerError::Listen { address, section: "api", source };
        assert_eq!(Exit::of(&anyhow::Error::from(taken)), Exit::Usage);
    }

    /// A tunnel comes up after the node at boot: the unit must start the node again.
    #[test]
    fn an_address_that_is_not_up_yet_is_tried_again() {
        let unit = include_str!("../../../deploy/capstan.service");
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
    fn a_file_that_holds_something_else_must_be_mended_and_a_missing_one_may_come() {
        let folder = tempfile::tempdir().unwrap();
        let read = |path: &std::path::Path| Exit::of(&files::read_secret(path).err().unwrap().into());
        assert_eq!(read(&folder.path().join("missing")), Exit::Failed);
        assert_eq!(read(folder.path()), Exit::Usage);
        std::fs::write(folder.path().join("latin"), b"K\xf6ln").unwrap();
        assert_eq!(read(&folder.path().join("latin")), Exit::Usage);
    }

    #[test]
    fn errors_of_other_crates_bring_their_own_class() {
        let bad = anyhow::Error::from(types::NetworkRules::from_toml("").unwrap_err());
        assert_eq!(Exit::of(&bad), Exit::Usage);
        let none = anyhow::Error::from(beacon::SettingsError::NoUrls);
        assert_eq!(Exit::of(&none), Exit::Usage);
    }
}
