//! What only a running node can tell: the answers of its API.

use std::fs::File;
use std::path::Path;
use std::time::Duration;

use api_client::Method;
use futures::future::join_all;
use serde::Deserialize;
use serde_json::Value;
use store::JournalDb;

use super::configuration::Configuration;
use super::contents::{Contents, Part};
use crate::commands::status::StatusText;
use crate::ledger::endpoint::{Endpoint, USUAL};
use crate::ledger::source::Source;

/// File, route and what it holds; the status first. Answers are copied as they come, so that a node of another version loses nothing.
const ROUTES: [(&str, &str, &str); 7] = [
    ("status.json", "/v1/status", "readiness, its causes, and each part of the node"),
    ("committees.json", "/v1/committees", "each committee, and who takes part"),
    ("clusters.json", "/v1/clusters", "clusters and owners"),
    ("validators.json", "/v1/validators", "validators and their states"),
    ("peers.json", "/v1/peers", "connected and recent peers"),
    ("identity.json", "/v1/node/identity", "the node's p2p identity"),
    ("subscribers.json", "/v1/events/subscribers", "delivery to webhooks and NATS"),
];
const STATUS_TEXT: &str = "status.txt";
const MAX_ANSWER: usize = 64 * 1024 * 1024;

/// Where the node answers, or why it is not asked.
pub(super) fn address(configuration: &Configuration, folder: Option<&Path>) -> Result<Endpoint, String> {
    // Whoever answers at a stopped node's port is another node.
    let is_stopped =
        |folder: &&Path| File::open(folder.join("journal.lock")).is_ok() && !JournalDb::is_in_use(folder);
    if let Some(folder) = folder.filter(is_stopped) {
        return Err(format!("no node is running on {}", folder.display()));
    }
    let is_unnamed = folder.is_none() && !configuration.has_file();
    let address = configuration.api().or(is_unnamed.then_some(USUAL));
    let address =
        address.ok_or("no node has told the address of its API: if one runs, pass --config or --api-url")?;
    let endpoint =
        Endpoint::local(address, configuration.file("api.tls_cert_file"), configuration.token_file());
    endpoint.map_err(|error| error.to_string())
}

/// Adds the answers, and returns the node if it has told its status. All routes are asked at once: a node may hang in some only.
pub(super) async fn collect(
    api: Result<Endpoint, String>,
    token: Option<&str>,
    timeout: Duration,
    contents: &mut Contents,
) -> Result<(Source, api::Status), String> {
    let client = api.and_then(|api| api.client(token, MAX_ANSWER).map_err(|error| error.to_string()));
    let client = client.inspect_err(|why| {
        contents.lack(&[STATUS_TEXT], why);
        contents.lack(&ROUTES.map(|(name, ..)| name), why);
    })?;
    let ask =
        |(_, route, _)| client.send::<Value>(Method::GET, route, move |request| request.timeout(timeout));
    let answers = join_all(ROUTES.map(ask)).await;
    let status = match answers.first() {
        Some(Ok(answer)) => {
            api::Status::deserialize(answer).map_err(|error| format!("unexpected status: {error}"))
        }
        Some(Err(error)) => Err(error.to_string()),
        None => Err(String::new()),
    };
    match &status {
        Ok(status) => contents.add(STATUS_TEXT, Ok(Part::text("the status in words", &StatusText(status)))),
        Err(why) => contents.lack(&[STATUS_TEXT], why),
    }
    for ((name, _, holds), answer) in ROUTES.into_iter().zip(answers) {
        contents.add(name, answer.map_err(Into::into).and_then(|answer| Part::json(holds, &answer)));
    }
    Ok((Source::Node { client }, status?))
}
