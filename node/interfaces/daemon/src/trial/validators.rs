//! The operator's validators as the trial has read them, against those that the running node's API lists.

use std::collections::BTreeSet;

use api::Validator;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::OperatorId;
use types::status::ValidatorCondition;
use types::text::printable;

use super::{Client, RunningNode};

/// Anchor 1.5 lists the committees of the whole network.
const MAX_RESPONSE_BYTES: usize = 64 << 20;
/// Maximum differences listed per side.
const MAX_LISTED: usize = 10;
/// Chars per entry.
const MAX_NAME: usize = 200;

/// Two lists of validators, each with its operators and whether it is liquidated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Comparison {
    /// The trial's validators.
    pub here: usize,
    /// The running node's validators.
    pub there: usize,
    /// Validators equal in both.
    pub equal: usize,
    /// The first few entries that only the trial has.
    pub only_here: Vec<String>,
    /// The first few entries that only the running node has.
    pub only_there: Vec<String>,
}

impl Comparison {
    fn of(here: &BTreeSet<String>, there: &BTreeSet<String>) -> Self {
        let only = |one: &BTreeSet<String>, other| {
            one.difference(other).take(MAX_LISTED).map(|name| printable(name, "", MAX_NAME)).collect()
        };
        Self {
            here: here.len(),
            there: there.len(),
            equal: here.intersection(there).count(),
            only_here: only(here, there),
            only_there: only(there, here),
        }
    }

    /// Whether both lists match.
    #[must_use]
    pub const fn is_equal(&self) -> bool {
        self.equal == self.here && self.equal == self.there
    }
}

#[derive(Deserialize)]
struct Listed<T> {
    data: Vec<T>,
}

/// Capstan answers in this form too.
#[derive(Deserialize)]
struct GoValidator {
    public_key: String,
    committee: Vec<u64>,
    liquidated: bool,
}

#[derive(Deserialize)]
struct AnchorCommittee {
    committee_members: Vec<u64>,
    validator_indices: Vec<u64>,
}

/// # Errors
/// Its list is unavailable.
pub(super) async fn compare(
    node: &RunningNode,
    operator: OperatorId,
    ours: &[Validator],
) -> Result<Comparison, String> {
    let url = node.api.clone().ok_or("the API is not enabled in its configuration")?;
    let client = api_client::Client::new(url, MAX_RESPONSE_BYTES).map_err(|error| error.to_string())?;
    let unanswered = |error: api_client::Error| {
        if let api_client::Error::Unreadable { node, .. } = &error {
            return format!("{node} did not return a list of validators");
        }
        error.to_string()
    };
    Ok(if node.client == Client::Anchor {
        let listed: Listed<_> = client.get("/anchor/committees").await.map_err(unanswered)?;
        compare_by_index(ours, &listed.data, operator)
    } else {
        let path = format!("/v1/validators?operators={operator}");
        let listed: Listed<_> = client.get(&path).await.map_err(unanswered)?;
        compare_by_key(ours, &listed.data)
    })
}

fn format_entry(validator: &str, operators: &[u64], is_liquidated: bool) -> String {
    let operators: BTreeSet<_> = operators.iter().collect();
    let operators: Vec<_> = operators.into_iter().map(u64::to_string).collect();
    format!(
        "{validator} of operators {}{}",
        operators.join(","),
        if is_liquidated { ", liquidated" } else { "" }
    )
}

fn registered(ours: &[Validator]) -> impl Iterator<Item = &Validator> {
    ours.iter().filter(|one| one.state != ValidatorCondition::Removed)
}

fn compare_by_key(ours: &[Validator], theirs: &[GoValidator]) -> Comparison {
    let key = |text: &str| format!("0x{}", text.trim_start_matches("0x").to_ascii_lowercase());
    let here =
        registered(ours).map(|one| format_entry(&key(&one.public_key), &one.operators, one.liquidated));
    let there = theirs.iter().map(|one| format_entry(&key(&one.public_key), &one.committee, one.liquidated));
    Comparison::of(&here.collect(), &there.collect())
}

/// Anchor 1.5 reports neither liquidations nor validators without an index, so those are left out.
fn compare_by_index(ours: &[Validator], theirs: &[AnchorCommittee], operator: OperatorId) -> Comparison {
    let liquidated: BTreeSet<_> =
        ours.iter().filter(|one| one.liquidated).filter_map(|one| one.index).collect();
    let named = |index: u64, operators: &[u64]| {
        (!liquidated.contains(&index)).then(|| format_entry(&format!("validator {index}"), operators, false))
    };
    let here = registered(ours).filter_map(|one| named(one.index?, &one.operators));
    let mut there = BTreeSet::new();
    for one in theirs.iter().filter(|one| one.committee_members.contains(&operator.get())) {
        there.extend(one.validator_indices.iter().filter_map(|index| named(*index, &one.committee_members)));
    }
    Comparison::of(&here.collect(), &there)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ours() -> Vec<Validator> {
        let one = |key: &str, index, state: &str| Validator {
            public_key: key.to_owned(),
            index,
            state: state.into(),
            operators: vec![1, 2, 3, 4],
            liquidated: state == "liquidated",
            ..Validator::default()
        };
        vec![
            one("0xaa", Some(1), "ready"),
            one("0xbb", Some(2), "liquidated"),
            one("0xcc", Some(3), "removed"),
        ]
    }

    #[test]
    fn the_go_nodes_list_is_compared_by_key_committee_and_liquidation() {
        let compare = |liquidated| {
            let text = format!(
                r#"[{{"public_key":"AA","committee":[4,3,2,1],"liquidated":false}},{{"public_key":"bb","committee":[1,2,3,4],"liquidated":{liquidated}}}]"#
            );
            compare_by_key(&ours(), &serde_json::from_str::<Vec<_>>(&text).unwrap())
        };
        assert!(compare(true).is_equal());
        let other = compare(false);
        assert!(!other.is_equal() && other.equal == 1);
        assert_eq!(other.only_here, ["0xbb of operators 1,2,3,4, liquidated"]);
        assert!(!compare_by_key(&ours(), &[]).is_equal());
    }

    #[test]
    fn anchors_committees_are_compared_by_index() {
        let compare = |indices: &[u64]| {
            let own =
                AnchorCommittee { committee_members: vec![1, 2, 3, 4], validator_indices: indices.to_vec() };
            let other = AnchorCommittee { committee_members: vec![5, 6, 7, 8], validator_indices: vec![9] };
            compare_by_index(&ours(), &[own, other], OperatorId(2))
        };
        assert!(compare(&[1]).is_equal() && compare(&[1, 2]).is_equal());
        assert_eq!(compare(&[1, 3]).only_there, ["validator 3 of operators 1,2,3,4"]);
    }
}
