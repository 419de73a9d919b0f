//! The operators. Each follows the contract with the node's own registry, which opens its shares. What their
//! APIs say is made from that.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use axum::extract::{Path, RawQuery};
use axum::routing::get;
use crypto::rsa::OperatorPrivateKey;
use registry::{Nobody, Registry, RegistryConfig, Timing, ValidatorSet};
use serde_json::{Value, json};
use staking::chain::beacon::Beacon;
use staking::chain::history::RegisteredOperator;
use test_support::beacon_chain::BeaconChain;
use types::{NetworkRules, OperatorId, PublicKeyBytes};
use url::Url;

use crate::staking::Chain;

/// They come after those of [`Chain`], whose private keys nobody has.
pub static OPERATORS: LazyLock<Vec<(Arc<OperatorPrivateKey>, RegisteredOperator)>> = LazyLock::new(|| {
    let operator = |id| {
        let private = Arc::new(OperatorPrivateKey::generate().unwrap());
        let key = private.public_key().clone();
        (private, RegisteredOperator { id: OperatorId(id), text: key.to_base64(), key })
    };
    (6..=10).map(operator).collect()
});

pub const COMMITTEES: [[u64; 4]; 2] = [[6, 7, 8, 9], [6, 7, 8, 10]];

pub struct Nodes {
    registries: BTreeMap<u64, Registry>,
    url: String,
}

impl Nodes {
    pub async fn start(chain: &Chain, beacon: &BeaconChain, rules: &NetworkRules) -> Self {
        let mut registries = BTreeMap::new();
        for (key, RegisteredOperator { id, text, .. }) in OPERATORS.iter() {
            let dir = chain.place.path(&format!("operator-{id}"));
            std::fs::create_dir(&dir).unwrap();
            let config = RegistryConfig {
                folder: dir,
                rules: Arc::new(rules.clone()),
                urls: vec![chain.url.replace("http", "ws").parse().unwrap()],
                operator_key_text: text.clone(),
                timing: Timing { poll_with_subscription: Duration::from_secs(1), ..Timing::of(rules) },
            };
            let (registry, follower) =
                Registry::open(config, Arc::<OperatorPrivateKey>::clone(key), Arc::new(Nobody)).unwrap();
            tokio::spawn(follower.run());
            registries.insert(id.get(), registry);
        }
        let (all, known) = (registries.clone(), beacon.clone());
        let answer = move |Path((id, route)): Path<(u64, String)>, RawQuery(query): RawQuery| {
            let answer = match route.as_str() {
                "status" => status(id, &all[&id]),
                "operators" => operators(),
                "validators" => validators(&all[&id].set(), &known, &query.unwrap()),
                other => panic!("the model has no route {other}"),
            };
            ready(answer.to_string())
        };
        let (url, rules) = (beacon.url().to_owned(), rules.clone());
        let stakes = move |RawQuery(query): RawQuery| stakes(url.clone(), rules.clone(), query.unwrap());
        let routes = axum::Router::new().route("/{id}/v1/{route}", get(answer));
        Self {
            registries,
            url: test_support::http::serve(routes.route("/{id}/v1/stakes", get(stakes))).await,
        }
    }

    pub fn api(&self, operator: u64) -> Url {
        format!("{}/{operator}", self.url).parse().unwrap()
    }

    pub fn set(&self, operator: u64) -> Arc<ValidatorSet> {
        self.registries[&operator].set()
    }

    /// Waits until all have read this block.
    pub async fn reach(&self, block: u64) {
        let has_read = |registry: &Registry| registry.status().block.is_some_and(|read| read.number == block);
        test_support::until("the operators read the head", async || self.registries.values().all(has_read))
            .await;
    }
}

fn status(id: u64, registry: &Registry) -> Value {
    let mut status = api::Status { network: "local".to_owned(), ready: true, ..Default::default() };
    status.registry.block = registry.status().block.map(|block| block.number);
    (status.operator.id, status.peers.connected) = (Some(id), 4);
    json!(status)
}

/// All were heard just now.
fn operators() -> Value {
    let heard = |id| api::Operator { id, last_heard_slot: Some(100), ..Default::default() };
    let operators: Vec<_> = OPERATORS.iter().map(|(_, one)| heard(one.id.get())).collect();
    json!({ "slot": 100, "slots_per_epoch": 8, "operators": operators })
}

/// Those of the named validators that a node has a share of.
fn validators(set: &ValidatorSet, beacon: &BeaconChain, query: &str) -> Value {
    let shown = |key: PublicKeyBytes| {
        let (row, share, staked) = (set.validator(&key)?, set.own_share(&key)?, beacon.validator(key));
        let state = match staked.as_ref().map(|one| one.status) {
            _ if !share.usable => "share_unusable",
            _ if row.liquidated => "liquidated",
            Some("active_ongoing" | "active_exiting") => "ready",
            Some("withdrawal_done") => "exited",
            _ => "not_yet_active",
        };
        Some(api::Validator {
            public_key: key.to_string(),
            owner: Some(format!("{:#x}", row.owner)),
            state: serde_json::from_value(state.into()).unwrap(),
            on_beacon_chain: Some(staked.is_some()),
            index: staked.map(|_| beacon.state().index(key)),
            ..Default::default()
        })
    };
    let validators: Vec<_> = named(query).into_iter().filter_map(shown).collect();
    json!({ "total": validators.len(), "validators": validators })
}

async fn stakes(beacon: String, rules: NetworkRules, query: String) -> String {
    let beacon = Beacon::connect(&beacon, &rules).await.unwrap();
    json!({ "stakes": beacon.stakes(&named(&query)).await.unwrap() }).to_string()
}

fn named(query: &str) -> Vec<PublicKeyBytes> {
    let (_, keys) =
        url::form_urlencoded::parse(query.as_bytes()).find(|(name, _)| name == "pubkeys").unwrap();
    keys.split(',').map(|key| key.parse().unwrap()).collect()
}
