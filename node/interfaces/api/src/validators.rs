//! The validators of this operator one by one: `GET /v1/validators`, page by page, and the same as metrics.

use std::collections::BTreeSet;

use api_client::{Validator, Validators};
use prometheus_client::registry::Registry;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::status::ValidatorCondition;
use types::{Open, PublicKeyBytes};

use crate::go_validators::{GoValidator, RegisteredValidator};
use crate::http::answer::Result;
use crate::http::node::Node;
use crate::http::params::{Params, limit_problem};
use crate::http::stream::{ListSource, Streamed};
use crate::http::values::{AnyOf, Value, names_validator};
use crate::series::{by, count, gauges};
use crate::view::{NodeView, ViewError};

/// Default page size, in validators.
const DEFAULT_PAGE: usize = 100;
/// Maximum validators per response.
pub const MAX_VALIDATORS: usize = 1_000;
/// Registered validators scanned per batch.
const BATCH: usize = 256;
/// Most validators named in the metrics.
const MAX_NAMED: usize = 100;

/// Query parameters. Without filters, all validators match.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ValidatorsQuery {
    /// Only validators in this state.
    #[schemars(with = "Option<String>", extend("enum" = ValidatorCondition::ALL.map(ValidatorCondition::name)))]
    state: Option<Open<ValidatorCondition>>,
    /// Only this validator, by index or public key.
    validator: Option<String>,
    /// Only validators whose public key sorts after this key.
    after: Option<String>,
    /// The maximum number of validators.
    #[schemars(range(min = 1, max = MAX_VALIDATORS))]
    limit: Option<usize>,
    /// Only validators of these owners.
    owners: AnyOf<[u8; 20]>,
    /// Only validators that one of these operators runs.
    operators: AnyOf<u64>,
    /// Only validators whose committee is one of these, as in `1,2,3,4 5,6,7,8`.
    clusters: AnyOf<BTreeSet<u64>>,
    /// Only validators whose committee includes all operators of one of these groups.
    subclusters: AnyOf<BTreeSet<u64>>,
    /// Only validators with these public keys.
    pubkeys: AnyOf<[u8; 48]>,
    /// Only validators with these indices.
    indices: AnyOf<u64>,
}

impl Params for ValidatorsQuery {
    const HINT: &'static str = "parameters: state, validator, after, limit, owners, operators, clusters, subclusters, pubkeys and indices, each given \
                                once; lists are comma-separated";

    fn problem(&self) -> Option<String> {
        if let Some(Open::Other(state)) = &self.state {
            let states = ValidatorCondition::ALL.map(ValidatorCondition::name);
            return Some(format!("unknown state {state}; expected one of {}", states.join(", ")));
        }
        limit_problem(self.limit, MAX_VALIDATORS)
    }
}

impl ValidatorsQuery {
    /// Whether only Go node filters are set.
    const fn has_only_go_filters(&self) -> bool {
        self.state.is_none() && self.validator.is_none() && self.after.is_none() && self.limit.is_none()
    }

    fn matches_committee(&self, operators: &[u64]) -> bool {
        let is_within = |group: &BTreeSet<u64>| group.iter().all(|one| operators.contains(one));
        self.operators.admits_any(operators)
            && self.clusters.admits_with(|| Some(operators.iter().copied().collect()))
            && (self.subclusters.0.is_empty() || self.subclusters.0.iter().any(is_within))
    }

    fn matches_registered(&self, validator: &RegisteredValidator) -> bool {
        self.owners.admits(&validator.owner.into_array())
            && self.pubkeys.admits(&validator.public_key.0)
            && self.indices.admits_with(|| Some(validator.on_chain?.index))
            && self.matches_committee(&validator.operators)
    }

    fn matches(&self, validator: &Validator) -> bool {
        let is_named = |name: &String| names_validator(name, validator.index, &validator.public_key);
        self.state.as_ref().is_none_or(|state| *state == validator.state)
            && self.validator.as_ref().is_none_or(is_named)
            && self.owners.admits_with(|| Value::read(validator.owner.as_ref()?).ok())
            && self.pubkeys.admits_with(|| Value::read(&validator.public_key).ok())
            && self.indices.admits_with(|| validator.index)
            && self.matches_committee(&validator.operators)
    }

    fn has_filter(&self) -> bool {
        let Self { state, validator, owners, operators, clusters, subclusters, pubkeys, indices, .. } = self;
        let lists = [
            owners.0.len(),
            operators.0.len(),
            clusters.0.len(),
            subclusters.0.len(),
            pubkeys.0.len(),
            indices.0.len(),
        ];
        state.is_some() || validator.is_some() || lists.iter().any(|values| *values > 0)
    }

    /// The requested page, from a view that describes only its validators. `None` if a filter needs them all.
    fn unfiltered_page(&self, view: &impl NodeView) -> Option<Validators> {
        if self.has_filter() {
            return None;
        }
        let after = self.after.as_deref().map(str::parse::<PublicKeyBytes>).transpose().ok()?;
        // One more shows whether there is a next page.
        let (first, total) =
            view.validators_after(after, self.limit.unwrap_or(DEFAULT_PAGE).saturating_add(1))?;
        Some(Validators { total, ..self.page(first) })
    }

    /// Selects the requested page.
    fn page(&self, mut all: Vec<Validator>) -> Validators {
        all.retain(|validator| self.matches(validator));
        all.sort_unstable_by(|one, other| one.public_key.cmp(&other.public_key));
        let total = all.len();
        let after = self.after.as_deref().unwrap_or_default().to_ascii_lowercase();
        all.retain(|validator| validator.public_key > after);
        let limit = self.limit.unwrap_or(DEFAULT_PAGE);
        let is_last = all.len() <= limit;
        all.truncate(limit);
        let next = all.last().filter(|_| !is_last).map(|last| last.public_key.clone());
        Validators { validators: all, total, next }
    }
}

/// This node's validators, and all validators on the contract in the Go node's format.
#[derive(Serialize, JsonSchema)]
pub(crate) struct ValidatorLists {
    #[serde(flatten)]
    own: Validators,
    /// Every matching validator on the contract. Omitted when `state`, `validator`, `after` or `limit` is
    /// given.
    #[serde(skip_serializing_if = "Option::is_none")]
    data: Option<Vec<GoValidator>>,
}

pub(crate) async fn answer<V: NodeView>(
    node: Node<V>,
    params: ValidatorsQuery,
) -> Result<Streamed<ValidatorLists>> {
    let read = move |view: &V| {
        let page = params.unfiltered_page(view).unwrap_or_else(|| params.page(view.validators()));
        Ok((page, params))
    };
    let (own, params) = node.read(read).await?;
    if !params.has_only_go_filters() {
        return Streamed::whole(&ValidatorLists { own, data: None });
    }
    let all = node.view.registered();
    Streamed::of(node, Search { params, all, own }).await
}

struct Search {
    params: ValidatorsQuery,
    all: Box<dyn Iterator<Item = RegisteredValidator> + Send>,
    own: Validators,
}

impl<V> ListSource<V> for Search {
    type Answer = ValidatorLists;
    type Item = GoValidator;
    const FIELD: &'static str = "data";

    fn batch(&mut self, _: &V) -> Result<Option<Vec<GoValidator>>, ViewError> {
        let mut batch = self.all.by_ref().take(BATCH).peekable();
        let has_any = batch.peek().is_some();
        Ok(has_any.then(|| batch.filter(|one| self.params.matches_registered(one)).map(Into::into).collect()))
    }

    fn rest(self) -> ValidatorLists {
        ValidatorLists { own: self.own, data: None }
    }
}

/// Registers counts by state, and unready and slashed validators.
pub(crate) fn register(registry: &mut Registry, all: &[Validator]) {
    let in_state = |state: ValidatorCondition| {
        (vec![("state", state.to_string())], count(all.iter().filter(|one| one.state == state).count()))
    };
    gauges(
        registry,
        "validators",
        "Validators of this operator, by state",
        ValidatorCondition::ALL.map(in_state),
    );
    let not_ready = all.iter().filter(|one| one.state != ValidatorCondition::Ready).take(MAX_NAMED);
    let rows = not_ready
        .map(|one| (vec![("validator", one.public_key.clone()), ("state", one.state.to_string())], 1));
    let help = "Validators of this operator that are not ready (first 100)";
    gauges(registry, "validator_not_ready", help, rows);
    let slashed = all.iter().filter(|one| one.is_slashed_here()).take(MAX_NAMED);
    let help = "Validators of this operator that are slashed (first 100)";
    gauges(registry, "validator_slashed", help, by("validator", slashed.map(|one| (&one.public_key, 1))));
}
