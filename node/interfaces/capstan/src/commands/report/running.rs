//! Collects the API responses of a running node.

use std::fs::File;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use api_client::{Client, Method};
use futures::future::join_all;
use serde::Deserialize;
use serde_json::Value;
use store::JournalDb;

use super::configuration::Configuration;
use super::contents::{Contents, Part};
use super::personal;
use crate::commands::status::StatusText;
use crate::ledger::endpoint::{DEFAULT_API_ADDRESS, Endpoint};
use crate::ledger::source::Source;

/// File name, route and description; the status first. Responses are copied as is, so no field of another
/// version is lost.
const ROUTES: [(&str, &str, &str); 7] = [
    ("status.json", "/v1/status", "readiness, its causes, and each part of the node"),
    ("committees.json", "/v1/committees", "each committee, and who takes part"),
    ("clusters.json", "/v1/clusters", "clusters and owners"),
    ("validators.json", VALIDATORS, "the node's validators and their states"),
    ("peers.json", "/v1/peers", "connected and recent peers"),
    ("identity.json", "/v1/node/identity", "the node's p2p identity"),
    ("subscribers.json", "/v1/events/subscribers", "delivery to webhooks and NATS"),
];
const VALIDATORS: &str = "/v1/validators";
const STATUS_TEXT: &str = "status.txt";
const MAX_ANSWER: usize = 64 * 1024 * 1024;
/// Pages of [`api::MAX_VALIDATORS`]; several times what the contract has.
const MAX_PAGES: usize = 1_000;

/// The node's API endpoint, or why there is none.
pub(super) fn address(configuration: &Configuration, dir: Option<&Path>) -> Result<Endpoint, String> {
    // A server on a stopped node's port must be another node.
    let is_stopped = |dir: &&Path| File::open(dir.join("journal.lock")).is_ok() && !JournalDb::is_in_use(dir);
    if let Some(dir) = dir.filter(is_stopped) {
        return Err(format!("no node is running on {}", dir.display()));
    }
    let is_unnamed = dir.is_none() && !configuration.has_file();
    let address = configuration.api().or(is_unnamed.then_some(DEFAULT_API_ADDRESS));
    let address =
        address.ok_or("no node has told the URL of its API: if one runs, pass --config or --api-url")?;
    let endpoint =
        Endpoint::local(address, configuration.file("api.tls_cert_file"), configuration.token_file());
    endpoint.map_err(|error| error.to_string())
}

/// Adds the API responses, and returns the node if it sent its status. Routes are queried in parallel, as
/// only some may hang.
pub(super) async fn collect(
    api: Result<Endpoint, String>,
    token: Option<&str>,
    timeout: Duration,
    contents: &mut Contents,
) -> Result<(Source, api::Status), String> {
    let client = api.and_then(|api| api.client(token, MAX_ANSWER).map_err(|error| error.to_string()));
    let client = client.inspect_err(|why| {
        contents.add_missing(&[STATUS_TEXT], why);
        contents.add_missing(&ROUTES.map(|(name, ..)| name), why);
    })?;
    let mut answers = join_all(ROUTES.map(|(_, route, _)| ask(&client, route, timeout))).await;
    answers.iter_mut().flatten().for_each(|answer| personal::withhold_in_answer(contents.names(), answer));
    let status = match answers.first() {
        Some(Ok(answer)) => {
            api::Status::deserialize(answer).map_err(|error| format!("unexpected status: {error}"))
        }
        Some(Err(error)) => Err(error.to_string()),
        None => Err(String::new()),
    };
    match &status {
        Ok(status) => contents.add(STATUS_TEXT, Ok(Part::text("the status in words", &StatusText(status)))),
        Err(why) => contents.add_missing(&[STATUS_TEXT], why),
    }
    for ((name, _, holds), answer) in ROUTES.into_iter().zip(answers) {
        contents.add(name, answer.and_then(|answer| Part::json(holds, &answer)));
    }
    Ok((Source::Node { client }, status?))
}

async fn ask(client: &Client, route: &str, timeout: Duration) -> anyhow::Result<Value> {
    if route == VALIDATORS {
        return own_validators(client, timeout).await;
    }
    Ok(client.send(Method::GET, route, |request| request.timeout(timeout)).await?)
}

/// Joins all pages into one answer. With `limit`, the node leaves out the validators of other operators.
async fn own_validators(client: &Client, timeout: Duration) -> anyhow::Result<Value> {
    let mut all = Vec::new();
    let mut after = None;
    for _ in 0..MAX_PAGES {
        let query = [("limit", Some(api::MAX_VALIDATORS.to_string())), ("after", after.clone())];
        let mut page: Value =
            client.send(Method::GET, VALIDATORS, |request| request.query(&query).timeout(timeout)).await?;
        let next = page["next"].as_str().map(str::to_owned);
        let listed = page.get_mut("validators").and_then(Value::as_array_mut);
        let listed = listed.context("unexpected response: it has no list of validators")?;
        all.append(listed);
        if next.is_none() {
            *listed = all;
            return Ok(page);
        }
        ensure!(next > after, "unexpected response: the node repeats a page of validators");
        after = next;
    }
    anyhow::bail!("unexpected response: over {MAX_PAGES} pages of validators")
}
