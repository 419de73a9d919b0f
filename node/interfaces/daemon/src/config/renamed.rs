//! Settings that had other names in a release. A start refuses those names, and says what to write instead.

use config::Value;

use super::keys::Key;
use super::spelling::{uncommented, unquoted, word};

/// A setting that took `true` or `false` under its former name.
pub(super) struct Renamed {
    former_path: &'static str,
    /// The setting's path today.
    pub path: &'static str,
    /// The TOML value that means what `true` meant.
    for_true: &'static str,
    /// The same for `false`.
    for_false: &'static str,
}

const RENAMED: &[Renamed] = &[
    Renamed {
        former_path: "safety.second_copy",
        path: "safety.detect_duplicate_instance",
        for_true: "true",
        for_false: "false",
    },
    Renamed {
        former_path: "safety.slashing_brake",
        path: "safety.slashing_brake_release",
        for_true: "\"manual\"",
        for_false: "\"automatic\"",
    },
];

impl Renamed {
    pub(super) fn find(former_path: &str) -> Option<&'static Self> {
        RENAMED.iter().find(|renamed| renamed.former_path == former_path)
    }

    /// What to write in a file, so that the node does what `former` made it do.
    pub(super) fn advice_for_file(&self, former: &Value) -> Option<String> {
        let (section, name) = self.path.split_once('.')?;
        Some(format!("write `{name} = {}` in [{section}] instead", self.value_for(former)?))
    }

    /// The same for a variable.
    pub(super) fn advice_for_variable(&self, former: &Value) -> Option<String> {
        let variable = Key::find(self.path)?.variable();
        Some(format!("set `{variable}={}` instead", unquoted(self.value_for(former)?)))
    }

    /// `None` if `former` had no meaning.
    fn value_for(&self, former: &Value) -> Option<&'static str> {
        let text = former.clone().into_string().ok()?;
        let was_on = word(unquoted(uncommented(&text))).parse().ok()?;
        Some(if was_on { self.for_true } else { self.for_false })
    }
}
