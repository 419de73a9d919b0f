//! Predicts the startup of a stopped node: checks its databases, the source of its registry, and its shares.
//!
//! Checkpoint sources and history clients are queried only if startup
//! would.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;

use anyhow::Context;
use daemon::config::NodeConfig;
use daemon::inspection::{self, Inspected, Keys, Stored};
use daemon::rehearsal::{NotTaken, Operator, rehearse};
use daemon::retired;
use futures::future::join_all;
use health::Reason;
use registry::{Probe, Timing};
use store::StoreError;
use types::NetworkRules;
use url::Url;

use super::report::{Finding, Grade, Topic};
use super::{habits, registration, shares};
use crate::commands::CLIENT_TIMEOUT;
use crate::exit::Exit;
use crate::output::Output;

/// Startup forecast.
#[derive(Default)]
pub(crate) struct StartupForecast {
    /// The databases' check; `None` if they are fine but there is no registry.
    pub databases: Option<Finding>,
    /// Why the required logs are unavailable, unless a checkpoint replaces them.
    pub history: Option<Finding>,
    /// Findings on checkpoint, shares, audit.
    pub findings: Vec<Finding>,
    /// The registration check.
    pub registration: Option<Finding>,
}

/// Whether the logs from some block on can be read.
pub(crate) enum Logs {
    /// Available; `head` is the latest block.
    Kept { head: u64 },
    /// Every client has pruned the logs.
    Pruned(Finding),
    /// A client that may have the logs is down or syncing.
    NotKnown(String),
}

/// `keys` is `None` for an observer.
pub(crate) async fn check(
    config: &NodeConfig,
    rules: &NetworkRules,
    keys: Option<&Keys>,
    out: Output,
) -> StartupForecast {
    let inspected = match inspect(config, rules, keys).await {
        Ok(inspected) => inspected,
        Err(refusal) => {
            let findings = keys.iter().map(|_| shares::not_known("see `databases`")).collect();
            return StartupForecast { databases: Some(*refusal), findings, ..StartupForecast::default() };
        }
    };
    let of_contract = retired_contract(config, &inspected, keys.is_some());
    let mut forecast = Box::pin(forecast(config, rules, keys, inspected.stored, out)).await;
    forecast.findings.extend(of_contract);
    forecast
}

/// What is left to do for a data directory that comes from a retired contract.
fn retired_contract(config: &NodeConfig, inspected: &Inspected, signs: bool) -> Vec<Finding> {
    const WHAT: &str = "contract";
    let advice = "see HOODI.md in the manual";
    let mut findings = Vec::new();
    if inspected.leaves_contract {
        let detail = "the registry is of a contract that SSV has replaced: the next start begins a new one, and keeps slashing \
                      protection, duty records, events and rewards";
        findings.push(Grade::Ok.of(WHAT, detail, ""));
    } else if !retired::has_left_one(&config.data_dir) {
        return findings;
    }
    let has_shares = |stored: &Stored| !stored.signing.is_empty() || !stored.not_signing.is_empty();
    if signs && !inspected.stored.as_ref().is_some_and(has_shares) {
        findings.push(
            Grade::Warning.of(WHAT, Reason::ContractReplaced, advice).because(Reason::ContractReplaced),
        );
    }
    findings.extend(retired::doubtful_settings(config).map(|detail| Grade::Warning.of(WHAT, detail, advice)));
    findings
}

async fn forecast(
    config: &NodeConfig,
    rules: &NetworkRules,
    keys: Option<&Keys>,
    stored: Option<Stored>,
    out: Output,
) -> StartupForecast {
    let databases = stored.as_ref().map(|stored| {
        Grade::Ok.of("databases", format!("usable; the registry is at block {}", stored.block), "")
    });
    let next = stored.as_ref().map_or(rules.deploy_block, |stored| stored.block.saturating_add(1));
    let has_sources = !config.checkpoint.sources.is_empty();
    let start = StartupCheck { config, rules, keys, stored: stored.as_ref(), out };
    if has_sources && stored.is_none() {
        return start.by_checkpoint().await;
    }
    let outlook = match logs_from(next, config, rules).await {
        Logs::Pruned(_) if has_sources => start.by_checkpoint().await,
        Logs::Kept { head } => start.by_logs(head).await,
        Logs::Pruned(found) => start.without_logs(found),
        Logs::NotKnown(why) => {
            let unknown =
                Grade::Skipped.of(Topic::ExecutionHistory.name(), why, "fix the execution client first");
            start.without_logs(unknown.with_exit(Exit::Failed))
        }
    };
    StartupForecast { databases, ..outlook }
}

async fn inspect(
    config: &NodeConfig,
    rules: &NetworkRules,
    keys: Option<&Keys>,
) -> Result<Inspected, Box<Finding>> {
    let dir = &config.data_dir;
    let names = ["history.redb", "registry", "journal"];
    if names.iter().all(|name| matches!(dir.join(name).try_exists(), Ok(false))) {
        return Ok(Inspected::default());
    }
    let refusal = |error: &anyhow::Error, text: String| match Exit::of(error) {
        Exit::Ok | Exit::Failed if !is_content_error(error) => {
            let advice = "run this as the node's user, with room for a copy of the databases in TMPDIR";
            Box::new(Grade::Skipped.of("databases", text, advice).with_exit(Exit::Failed))
        }
        exit @ (Exit::Ok | Exit::Failed | Exit::Usage | Exit::Decide) => {
            Box::new(Grade::Failed.of("databases", text, "the node will not start").with_exit(exit))
        }
    };
    let private = Permissions::from_mode(0o700);
    let scratch = tempfile::Builder::new().prefix("capstan-check-").permissions(private).tempdir();
    let scratch = scratch
        .context("cannot copy the databases")
        .map_err(|error| refusal(&error, format!("{error:#}")))?;
    let inspected = Box::pin(inspection::inspect(config, rules, keys, scratch.path(), CLIENT_TIMEOUT)).await;
    inspected.map_err(|error| {
        let text = format!("{error:#}");
        // Name the original path, unless the copy failed.
        let [copy, original] = [scratch.path(), dir].map(|path| path.display().to_string());
        refusal(&error, if Exit::of(&error) == Exit::Failed { text } else { text.replace(&copy, &original) })
    })
}

/// Whether the database's content is at fault, and not just the copying.
fn is_content_error(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref(), Some(error @ StoreError::Engine { .. }) if !error.may_pass())
}

/// Checks whether an execution client, or else a history client, has logs from `next` on.
pub(crate) async fn logs_from(next: u64, config: &NodeConfig, rules: &NetworkRules) -> Logs {
    let parsed = |urls: &[String]| urls.iter().filter_map(|url| url.parse().ok()).collect::<Vec<Url>>();
    let ask = async |url: Url| {
        let client = Probe::connect(&url, rules, CLIENT_TIMEOUT).await.map_err(|error| error.to_string())?;
        if client.lags {
            return Err(format!("{} is still syncing", client.name));
        }
        let oldest = client.oldest_block(rules).await.map_err(|error| error.to_string())?;
        Ok((client, oldest))
    };
    let answers = join_all(parsed(&config.execution.urls).into_iter().map(|url| Box::pin(ask(url)))).await;
    let silent = answers.iter().find_map(|answer| answer.as_ref().err());
    let Some((client, oldest)) = answers.iter().flatten().min_by_key(|(_, oldest)| *oldest) else {
        return Logs::NotKnown(silent.cloned().unwrap_or_default());
    };
    if *oldest <= next.max(rules.deploy_block) {
        return Logs::Kept { head: client.head };
    }
    let mut detail =
        format!("{}: has logs only from block {oldest} on, but a start needs block {next}", client.name);
    for url in parsed(&config.execution.history_urls) {
        match Probe::history(&url, rules, CLIENT_TIMEOUT).await {
            Ok(_) => return Logs::Kept { head: client.head },
            Err(error) => detail = format!("{detail}; history client {error}"),
        }
    }
    match silent {
        Some(why) => Logs::NotKnown(format!("{detail}; {why}")),
        None => Logs::Pruned(Grade::Failed.of(
            Topic::ExecutionHistory.name(),
            detail,
            client.advice_on_history().await,
        )),
    }
}

struct StartupCheck<'a> {
    config: &'a NodeConfig,
    rules: &'a NetworkRules,
    keys: Option<&'a Keys>,
    stored: Option<&'a Stored>,
    out: Output,
}

impl StartupCheck<'_> {
    fn without_logs(&self, history: Finding) -> StartupForecast {
        let found = |_| match history.grade {
            Grade::Failed => {
                Grade::Failed.of(Topic::Shares.name(), "no share would sign", "see `execution history`")
            }
            Grade::Ok | Grade::Skipped | Grade::Warning => shares::not_known("no execution client tells"),
        };
        StartupForecast {
            findings: self.keys.iter().map(found).collect(),
            registration: self
                .keys
                .filter(|_| history.grade == Grade::Failed)
                .map(|_| registration::pruned_finding()),
            history: Some(history),
            databases: None,
        }
    }

    async fn by_logs(&self, head: u64) -> StartupForecast {
        let Self { config, rules, stored, .. } = *self;
        let mut outlook = StartupForecast::default();
        if !config.checkpoint.sources.is_empty() {
            let detail = "not needed, so no source was asked: the registry goes on from the logs";
            outlook.findings.push(Grade::Ok.of("checkpoint", detail, ""));
        }
        if let Some(keys) = self.keys {
            let id = stored.and_then(|stored| stored.operator);
            let terms = registration::look_up(config, rules, &keys.public, id, self.out).await;
            outlook.findings.push(match stored {
                Some(stored) if id.is_some() && !terms.is_removed() => shares::of_registry(stored, config),
                Some(_) | None => shares::of_contract(&terms, config),
            });
            outlook.registration = Some(terms.finding());
        }
        if let (None, Some(Ok(url))) = (stored, config.execution.urls.first().map(|url| url.parse())) {
            outlook
                .findings
                .extend(habits::check_log_index(&url, head.saturating_sub(rules.deploy_block)).await);
        }
        let rests_on_checkpoint = stored.is_some_and(|stored| stored.checkpoint.is_some());
        let is_long = head.saturating_sub(rules.deploy_block) > Timing::of(rules).proven_first;
        if rests_on_checkpoint || (stored.is_none() && is_long) {
            outlook.findings.push(audit(config, rules, rests_on_checkpoint).await);
        }
        outlook
    }

    async fn by_checkpoint(&self) -> StartupForecast {
        let Self { config, rules, keys, stored, out } = *self;
        out.note("trying the registry checkpoint as a start would; on a public network this takes minutes");
        let operator = keys.map(|keys| Operator { key: keys.public.clone(), opener: keys.opener() });
        let mut rehearsal = match Box::pin(rehearse(config, rules, operator)).await {
            Some(Ok(rehearsal)) => rehearsal,
            Some(Err(why)) => {
                let (cause, advice) = ("no registry checkpoint was taken", "fix `checkpoint` first");
                let shares = keys.map(|_| shares::not_known(cause));
                return StartupForecast {
                    findings: std::iter::once(rejected_checkpoint_finding(&why)).chain(shares).collect(),
                    registration: keys.map(|_| Grade::Skipped.of(Topic::Registration.name(), cause, advice)),
                    ..StartupForecast::default()
                };
            }
            None => return StartupForecast::default(),
        };
        let mut outlook =
            StartupForecast { findings: vec![shares::checkpoint(&rehearsal)], ..StartupForecast::default() };
        if let Some(keys) = keys {
            if let Some(stored) = stored {
                shares::keep_proven(&mut rehearsal.taken, stored);
            }
            outlook.findings.push(shares::of_checkpoint(&rehearsal, config));
            let terms = match rehearsal.taken.operator {
                None => registration::Lookup::Unregistered,
                id => registration::look_up(config, rules, &keys.public, id, out).await,
            };
            outlook.registration = Some(terms.finding());
        }
        outlook.findings.push(audit(config, rules, true).await);
        outlook
    }
}

/// Reports a checkpoint that startup would reject. An unconfirmed one may be correct, but is unusable too.
pub(crate) fn rejected_checkpoint_finding(why: &NotTaken) -> Finding {
    let advice = match why {
        NotTaken::Unconfirmed(_) => "fix the execution client, or use a newer registry checkpoint",
        NotTaken::Unavailable(_) | NotTaken::Refused(_) => {
            "use another registry checkpoint, or correct its digest: see CHECKPOINTS.md in the manual"
        }
    };
    let reason = |detail: &str| Reason::CheckpointMissing { detail: detail.to_owned() };
    Grade::Failed.of("checkpoint", why, advice).failed_because(reason)
}

/// Reports the cost of the background audit of all logs. No duty waits for it, but only it detects a false
/// checkpoint.
pub(crate) async fn audit(config: &NodeConfig, rules: &NetworkRules, rests_on_checkpoint: bool) -> Finding {
    let advice = "no duty waits for it, but the registry rests on the checkpoint until the audit has run: see CHECKPOINTS.md in the manual";
    match Box::pin(daemon::audit::forecast(config, rules)).await {
        Ok(audit) => {
            Grade::Warning.when(rests_on_checkpoint && !audit.is_running()).of("audit", audit, advice)
        }
        Err(error) => {
            Grade::Warning.of("audit", format!("its cost is not known: {error:#}"), "no duty waits for it")
        }
    }
}
