//! `GET /v1/stakes`: beacon chain data on any keys, fetched on request.
//!
//! **Bound**: [`MAX_BEACON_REQUESTS`](crate::http::node::MAX_BEACON_REQUESTS) beacon node queries at a time,
//! each for [`QUERY_TIMEOUT`], however many clients call or hang up.

use std::sync::Arc;
use std::time::Duration;

use api_client::{ErrorCode, Stakes};
use axum::Json;
use schemars::JsonSchema;
use serde::Deserialize;
use tokio::time::timeout;
use types::PublicKeyBytes;

use crate::http::answer::{Refusal, Result};
use crate::http::node::Node;
use crate::http::params::Params;
use crate::http::values::Value;
use crate::view::NodeView;

/// Maximum keys per request.
const MAX_KEYS: usize = 64;
/// Max wait of a request: below our own client's timeout.
const MAX_WAIT: Duration = Duration::from_secs(8);
/// The beacon node query outlives its request, so a slow deposit queue read serves the next one.
const QUERY_TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct StakesQuery {
    /// Up to 64 validator keys, separated by commas. They need not be registered.
    #[schemars(extend("pattern" = format!("^{0}(,{0}){{0,{1}}}$", <[u8; 48]>::pattern(), MAX_KEYS - 1)))]
    pubkeys: String,
}

impl Params for StakesQuery {
    const HINT: &'static str = "parameter: pubkeys, as comma-separated validator public keys";
}

impl StakesQuery {
    fn keys(&self) -> Result<Vec<PublicKeyBytes>, String> {
        if self.pubkeys.split(',').count() > MAX_KEYS {
            return Err(format!("at most {MAX_KEYS} keys per request: split the list"));
        }
        self.pubkeys.split(',').map(|text| Value::read(text).map(PublicKeyBytes)).collect()
    }
}

pub(crate) async fn answer<V: NodeView>(node: Node<V>, params: StakesQuery) -> Result<Json<Stakes>> {
    let keys = params.keys().map_err(Refusal::bad_request)?;
    let ask = async move {
        let turn = Arc::clone(&node.beacon_turns).acquire_owned().await.ok()?;
        let question = tokio::spawn(async move {
            let _turn = turn;
            timeout(QUERY_TIMEOUT, node.view.stakes(&keys)).await
        });
        question.await.ok()?.ok()
    };
    let answer = timeout(MAX_WAIT, ask).await.ok().flatten();
    match answer.unwrap_or_else(|| Err("the beacon node has not responded yet: try again".to_owned())) {
        Ok(stakes) => Ok(Json(Stakes { stakes })),
        Err(why) => Err(Refusal::unavailable(
            ErrorCode::BeaconNodeUnavailable,
            format!("beacon node query failed: {why}"),
        )),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use api_client::{Stake, Status, Validator};

    use super::*;
    use crate::http::node::MAX_BEACON_REQUESTS;
    use crate::view::ViewError;

    /// Its beacon node never answers. It counts the questions.
    #[derive(Default)]
    struct Hanging(AtomicUsize);

    impl NodeView for Hanging {
        async fn status(&self) -> Status {
            Status::default()
        }

        fn validators(&self) -> Vec<Validator> {
            Vec::new()
        }

        fn duties(&self, _: types::Slot) -> Result<Vec<journal::DutyRecord>, ViewError> {
            Ok(Vec::new())
        }

        async fn stakes(&self, _: &[PublicKeyBytes]) -> Result<Vec<Stake>, String> {
            self.0.fetch_add(1, Ordering::SeqCst);
            std::future::pending().await
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_beacon_node_that_hangs_gets_few_questions_and_holds_no_request() {
        let node = Node::new(Arc::new(Hanging::default()));
        let ask = || answer(node.clone(), StakesQuery { pubkeys: "01".repeat(48) });
        for _ in 0..MAX_BEACON_REQUESTS + 3 {
            assert!(ask().await.unwrap_err().to_string().contains("try again"));
        }
        assert_eq!(node.view.0.load(Ordering::SeqCst), MAX_BEACON_REQUESTS);
        tokio::time::sleep(QUERY_TIMEOUT).await;
        ask().await.unwrap_err();
        assert_eq!(node.view.0.load(Ordering::SeqCst), MAX_BEACON_REQUESTS + 1);
    }
}
