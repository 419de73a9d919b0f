//! What the node's operator calls the other operators.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::text::printable;

/// Names from `api.operator_names_file`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OperatorNames {
    /// The names of this operator and of those in its committees, by operator id.
    pub by_id: BTreeMap<u64, String>,
    /// What is wrong with the file; null if nothing is. Duties are not affected.
    pub problem: Option<String>,
}

impl OperatorNames {
    /// Maximum name length.
    pub const MAX_CHARS: usize = 64;

    /// `7 (Alice)`, or `7` without a name. Safe for a terminal, whichever server the names came from.
    #[must_use]
    pub fn label(&self, id: u64) -> String {
        match self.by_id.get(&id) {
            Some(name) => format!("{id} ({})", printable(name, " ", Self::MAX_CHARS)),
            None => id.to_string(),
        }
    }

    /// Several labels, separated by commas.
    #[must_use]
    pub fn labels(&self, ids: &[u64]) -> String {
        ids.iter().map(|id| self.label(*id)).collect::<Vec<_>>().join(", ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_label_has_the_id_and_nothing_that_drives_a_terminal() {
        let by_id = [(2, "Bob".to_owned()), (3, "a\u{1b}[2J\nb".to_owned())].into();
        assert_eq!(OperatorNames { by_id, problem: None }.labels(&[2, 3, 7]), "2 (Bob), 3 (a [2J b), 7");
    }
}
