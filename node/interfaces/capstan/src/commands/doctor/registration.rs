//! The operator's registration in the contract.

use crypto::rsa::OperatorPublicKey;
use daemon::config::NodeConfig;
use health::Reason;
use staking::chain::{ChainError, OperatorTerms, Registry};
use types::{NetworkRules, OperatorId};

use super::report::{Finding, Grade, Topic};
use crate::output::Output;

const WHAT: &str = Topic::Registration.name();

/// The operator's state in the contract.
pub(super) enum Lookup {
    Found(OperatorTerms),
    Unregistered,
    /// The error of each client tried.
    NotKnown(Vec<ChainError>),
}

/// Looks the operator up by `id`, or else by key in the logs, with history clients as a fallback.
pub(super) async fn look_up(
    config: &NodeConfig,
    rules: &NetworkRules,
    key: &OperatorPublicKey,
    id: Option<OperatorId>,
    out: Output,
) -> Lookup {
    let mut problems = Vec::new();
    let history = config.execution.history_urls.iter().filter(|_| id.is_none());
    for url in config.execution.urls.iter().chain(history) {
        let lookup = async {
            let registry = Registry::open(url, rules).await?.with_reporter(std::sync::Arc::new(out));
            match id {
                Some(id) => registry.operator_terms(id).await.map(Some),
                None => registry.operator_with_key(&key.to_base64()).await,
            }
        };
        match Box::pin(lookup).await {
            Ok(terms) => return terms.map_or(Lookup::Unregistered, Lookup::Found),
            Err(error) => problems.push(error),
        }
    }
    Lookup::NotKnown(problems)
}

impl Lookup {
    pub(super) const fn is_removed(&self) -> bool {
        matches!(self, Self::Found(terms) if terms.is_removed)
    }

    pub(super) fn finding(&self) -> Finding {
        match self {
            Self::Found(terms) => Grade::Failed
                .when(terms.is_removed)
                .of(
                    WHAT,
                    format!("operator {}, owned by {}", terms.id, terms.owner),
                    "the operator was removed from the contract: register a new key",
                )
                .because(Reason::OperatorRemoved),
            Self::Unregistered => Grade::Warning
                .of(
                    WHAT,
                    "this key is not registered",
                    "run `capstan operator register`, or check operator.key_file",
                )
                .because(Reason::OperatorUnregistered),
            Self::NotKnown(problems) => failed_lookup_finding(problems),
        }
    }
}

/// The finding if the registration's logs are pruned.
pub(super) fn pruned_finding() -> Finding {
    Grade::Skipped.of(
        WHAT,
        "the execution client has pruned the contract's events",
        "set checkpoint.sources or execution.history_urls, or run this again while the node is running",
    )
}

/// Reports a failed lookup, preferring the error of a client that responded: it says more.
fn failed_lookup_finding(problems: &[ChainError]) -> Finding {
    let has_answered = |error: &&ChainError| {
        !matches!(
            error,
            ChainError::Url { .. } | ChainError::Unreachable { .. } | ChainError::NotServed { .. }
        )
    };
    match problems.iter().find(has_answered) {
        Some(ChainError::Pruned { .. }) => pruned_finding(),
        Some(error) => {
            let advice = "the execution client responds, but not with what this check needs: fix what is named here, or \
                          run this again while the node is running";
            Grade::Skipped.of(WHAT, with_setting_names(error), advice)
        }
        None => {
            let problem = problems.last().map(with_setting_names).unwrap_or_default();
            Grade::Skipped.of(WHAT, problem, "fix the execution client connection first")
        }
    }
}

/// Formats `error` with settings in place of flags that `doctor` lacks.
fn with_setting_names(error: &ChainError) -> String {
    let text = error.to_string().replace("--execution-url; ", "");
    text.replace("--execution-url", "execution.urls").replace("--network", "network.name")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn down() -> ChainError {
        ChainError::NotServed { url: "a".into(), why: "502".into() }
    }

    #[test]
    fn the_connection_is_blamed_only_if_no_client_has_answered() {
        let pruned = ChainError::Refused { method: "eth_getLogs", code: 4444, message: "pruned".into() };
        let blames_connection = |found: &Finding| found.advice.as_deref().unwrap().contains("connection");
        assert!(blames_connection(&failed_lookup_finding(&[down()])));
        let found = failed_lookup_finding(&[pruned, down()]);
        assert!(!blames_connection(&found) && found.detail.contains("pruned"), "{found:?}");
    }

    #[test]
    fn no_flag_is_advised() {
        for error in [down(), ChainError::Pruned { block: 7 }] {
            assert!(error.to_string().contains("--"));
            let found = failed_lookup_finding(&[error]);
            assert!(!format!("{found:?}").contains("--"), "{found:?}");
        }
    }
}
