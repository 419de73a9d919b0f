//! The Go node's settings: for `capstan import ssv`, and to recognise them where somebody gives them to
//! Capstan.

mod builders;
mod source;
mod translate;

pub use source::{GoSettings, Name};
pub(super) use translate::{
    ALWAYS_ON, NO_EQUIVALENT, NO_LEGACY_ROUNDS, VARIABLES_LEFT_OUT, advice, may_bear_on_duties,
    settings_with_its_defaults, value_for,
};
pub use translate::{instead, set, settings};

/// The beacon node URLs; always present.
pub const BEACON: Name = ("eth2.BeaconNodeAddr", "BEACON_NODE_ADDR");
/// A built-in network.
pub const NETWORK: Name = ("ssv.Network", "NETWORK");
/// The operator key's file.
pub const KEY_FILE: Name = ("KeyStore.PrivateKeyFile", "PRIVATE_KEY_FILE");
/// The file with its password.
pub const PASSWORD_FILE: Name = ("KeyStore.PasswordFile", "PASSWORD_FILE");
/// The operator key itself.
pub const OPERATOR_KEY: Name = ("OperatorPrivateKey", "OPERATOR_KEY");
/// The network key itself.
pub const NETWORK_KEY: Name = ("NetworkPrivateKey", "NETWORK_PRIVATE_KEY");
/// A second YAML file, which the Makefile in the Go node's image passes to it.
pub const SHARE_CONFIG: Name = ("", "SHARE_CONFIG");

/// Each imported Go node setting, with its Capstan key.
fn counterparts() -> impl Iterator<Item = (Name, &'static str)> {
    let others = [
        (NETWORK, "network.name"),
        (KEY_FILE, "operator.key_file"),
        (PASSWORD_FILE, "operator.password_file"),
        (OPERATOR_KEY, "operator.key_file"),
        (NETWORK_KEY, "p2p.key_file"),
    ];
    translate::SETTINGS.into_iter().map(|(name, key, _)| (name, key)).chain(others)
}

/// Our key for the Go node's setting with this path or variable.
pub(super) fn counterpart(name: &str) -> Option<&'static str> {
    let found =
        counterparts().find(|((path, variable), _)| !name.is_empty() && [*path, *variable].contains(&name));
    found.map(|(_, key)| key)
}

/// Our key for a Go node name that was used in one of our sections, or after our prefix.
pub(super) fn key_named(path: &str) -> Option<&'static str> {
    let last = |path: &str| path.rsplit('.').next().unwrap_or_default().to_lowercase();
    let name = Some(last(path)).filter(|name| !name.is_empty())?;
    counterparts()
        .find(|((path, variable), _)| name == last(path) || name == last(variable))
        .map(|(_, key)| key)
}

/// Whether `name` is a variable of the Go node's that is imported, or that bears on duties.
#[must_use]
pub fn is_its_variable(name: &str) -> bool {
    let imported = counterparts().map(|((_, variable), _)| variable).chain([SHARE_CONFIG.1]);
    !name.is_empty() && imported.chain(VARIABLES_LEFT_OUT).any(|variable| variable == name)
}

/// Whether `text` is the Go node's YAML or environment file.
#[must_use]
pub fn is_its_file(text: &str) -> bool {
    text.lines().any(|line| {
        let line = line.trim().trim_start_matches("export ");
        ["BeaconNodeAddr:", "eth2:", "eth1:", "BEACON_NODE_ADDR=", "ETH_1_ADDR="]
            .iter()
            .any(|start| line.starts_with(start))
    })
}
