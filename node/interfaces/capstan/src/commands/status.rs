//! `capstan status`: whether a running node can do its duties, and its sync progress.

mod results;
mod score;

use std::fmt;
use std::path::PathBuf;

use api::{
    Cluster, ClusterCondition, Clusters, Completeness, RegistryStatus, Relay, Status, ValidatorsStatus,
};
use clap::Args;
use common::time::unix_seconds;
use common::words::{by_count, listed, plural};
use daemon::config::{Layers, load_partial};
use types::status::Finding;

use super::causes;
use super::node_args::if_exists;
use crate::exit::{Exit, reported};
use crate::ledger::source::{PlaceArgs, Source};
use crate::output::Output;

/// `capstan status`
#[derive(Debug, Args)]
#[command(after_long_help = "\
Queries the running node. With --json, prints the response of /v1/status.

Examples:
  capstan status
  capstan status --config capstan.toml --json

Exit codes:
  0 done, ready or not   1 no node responds, or with --ready it is not ready
  2 command line or configuration   3 the data directory is locked by an unresponsive node")]
pub struct StatusArgs {
    /// Exit with code 1 unless the node is ready, for health checks
    #[arg(long)]
    pub ready: bool,
    /// As --config, but without that file the variables are enough; for images
    #[arg(long, value_name = "FILE", conflicts_with_all = ["config", "api_url", "token_file", "data_dir"])]
    pub config_if_exists: Option<PathBuf>,
    /// Which node
    #[command(flatten)]
    pub place: PlaceArgs,
}

/// Runs `capstan status`.
///
/// # Errors
/// No node can be asked.
pub async fn run(args: &StatusArgs, out: Output) -> anyhow::Result<()> {
    let source = match &args.config_if_exists {
        Some(file) => {
            Source::configured(&load_partial(&Layers::of_process(if_exists(file), Vec::new()))?.config)?
        }
        None => Source::answering(&args.place).await?,
    };
    let status = source.status().await?;
    let clusters = match source.ask::<Clusters>("/v1/clusters").await {
        Ok(all) => format!("{}{}", ClustersText(&all.clusters), OwnersText(&all.owners)),
        Err(error) => format!("\nclusters    not known: {error:#}"),
    };
    out.result(&status, format!("{}{clusters}", StatusText(&status)))?;
    if args.ready && !status.ready { Err(reported(Exit::Failed, "the node is not ready")) } else { Ok(()) }
}

/// How many clusters are listed; `/v1/clusters` has all.
const MAX_LISTED: usize = 10;

/// The clusters that need attention.
struct ClustersText<'a>(&'a [Cluster]);

impl fmt::Display for ClustersText<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return Ok(());
        }
        let count = |condition| self.0.iter().filter(|one| one.condition == condition).count();
        let open = count(ClusterCondition::NeedsAttention);
        write!(f, "\nclusters    {}, {open} in need of attention", self.0.len())?;
        let others =
            [(ClusterCondition::Acknowledged, "acknowledged"), (ClusterCondition::NotKnown, "not known yet")];
        for (condition, words) in others.into_iter().filter(|(condition, _)| count(*condition) > 0) {
            write!(f, ", {} {words}", count(condition))?;
        }
        let mut troubled: Vec<_> = self.0.iter().filter(|one| !one.problems.is_empty()).collect();
        let is_excused = |one: &Cluster| one.condition == ClusterCondition::Acknowledged;
        troubled.sort_by_key(|one| (is_excused(one), one.is_behind(), std::cmp::Reverse(one.validators)));
        for Cluster { owner, operators, problems, .. } in troubled.into_iter().take(MAX_LISTED) {
            write!(f, "\n            {owner} with {}: {}", listed(operators), problems.join("; "))?;
        }
        Ok(())
    }
}

/// How many owners are listed.
const MAX_OWNERS: usize = 5;

/// Prints the costliest owners, if there are several.
struct OwnersText<'a>(&'a [api::Owner]);

impl fmt::Display for OwnersText<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.len() < 2 {
            return Ok(());
        }
        f.write_str("\nowners      the costliest of the last 64 slots")?;
        for one in self.0.iter().take(MAX_OWNERS) {
            write!(
                f,
                "\n            {}{}: {} in {} ({} established)\n              {} ms for {}",
                one.owner,
                if one.is_served_last { " (served last)" } else { "" },
                plural(one.validators, "validator"),
                plural(one.clusters, "cluster"),
                one.established_clusters,
                one.message_ms,
                plural(one.messages_sent.saturating_add(one.messages_received), "message"),
            )?;
            let counts = [
                (one.failed_attestations, "failed attestation"),
                (one.unusable_shares, "unusable share"),
                (one.contract_events, "contract event"),
            ];
            for (count, noun) in counts.into_iter().filter(|(count, _)| *count > 0) {
                write!(f, ", {}", plural(count, noun))?;
            }
        }
        Ok(())
    }
}

fn write_signer(f: &mut fmt::Formatter<'_>, signer: &api::Signer) -> fmt::Result {
    let api::Signer { kind, address, shares_loaded, shares_missing, signed, refused, unanswered, .. } =
        signer;
    let state = if signer.is_up { "up" } else { "down" };
    writeln!(
        f,
        "signer      {kind} at {address}, {state}; {} loaded, {shares_missing} missing",
        plural(*shares_loaded, "share")
    )?;
    writeln!(f, "            {signed} signed, {refused} refused, {unanswered} without a response")?;
    signer.warning.iter().try_for_each(|warning| writeln!(f, "            {warning}"))
}

fn write_standby(f: &mut fmt::Formatter<'_>, standby: &api::Standby) -> fmt::Result {
    let role = |is_active| if is_active { "active" } else { "standing by" };
    let number = standby.fencing_number.map_or_else(|| "unknown".to_owned(), |number| number.to_string());
    writeln!(
        f,
        "standby     this is {}, {}; fencing number {number}",
        standby.name,
        role(standby.is_active)
    )?;
    for one in &standby.machines {
        let fit = one
            .not_eligible_because
            .first()
            .map_or_else(|| "eligible".to_owned(), |why| format!("NOT ELIGIBLE: {why}"));
        writeln!(f, "            {} ({}): {}, {fit}", one.name, one.version, role(one.is_active))?;
    }
    Ok(())
}

fn write_beacon_node(f: &mut fmt::Formatter<'_>, node: &api::BeaconNode, is_observer: bool) -> fmt::Result {
    let state = if node.not_ready_because.is_none() { "ready" } else { "NOT READY" };
    let relay = match node.relay {
        // No relay is needed.
        _ if is_observer => "",
        Relay::Working => ", relay working",
        Relay::None => ", no relay",
        Relay::Failing => ", relay FAILING",
        Relay::Unknown => ", relay unknown",
    };
    let refused = if node.fee_recipients_refused.is_some() { ", fee recipients REFUSED" } else { "" };
    write!(f, "beacon      {}: {state}{relay}{refused}", node.name)?;
    if !node.unanswered.is_empty() {
        write!(f, ", NO RESPONSE to {}", node.unanswered.join(", "))?;
    }
    writeln!(f)
}

fn write_forks(f: &mut fmt::Formatter<'_>, forks: Option<&api::NextForks>) -> fmt::Result {
    let Some(forks) = forks else { return writeln!(f, "forks       not known until a beacon node responds") };
    for (lead, (line, lacking)) in ["forks", ""].into_iter().zip(forks.describe(unix_seconds())) {
        writeln!(f, "{lead:12}{line}")?;
        lacking.iter().try_for_each(|lack| writeln!(f, "              lacking: {}", lack.sentence))?;
    }
    Ok(())
}

fn write_causes(f: &mut fmt::Formatter<'_>, status: &Status) -> fmt::Result {
    let all = &status.causes;
    causes::roots(all).try_for_each(|root| {
        let lead = if causes::is_obstructing(root, all) { "  because" } else { "  note:" };
        causes::write(f, lead, root, all)?;
        if root.operators.iter().any(|id| status.operator_names.by_id.contains_key(id)) {
            writeln!(f, "    operators: {}", status.operator_names.labels(&root.operators))?;
        }
        Ok(())
    })
}

pub(super) struct StatusText<'a>(pub &'a Status);

impl fmt::Display for StatusText<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Status { version, network, ready, operator, registry, .. } = self.0;
        writeln!(
            f,
            "{}, capstan {version} on network {network}",
            if *ready { "ready" } else { "NOT READY" }
        )?;
        write_causes(f, self.0)?;
        let number =
            |number: Option<u64>| number.map_or_else(|| "none yet".to_owned(), |some| some.to_string());
        let Status { beacon, peers, validators, duties, slot, .. } = self.0;
        let who = if self.0.is_observer { "none: an observer".to_owned() } else { number(operator.id) };
        writeln!(f, "operator    {who}")?;
        self.0.signer.iter().try_for_each(|signer| write_signer(f, signer))?;
        self.0.standby.iter().try_for_each(|standby| write_standby(f, standby))?;
        writeln!(f, "slot        {slot}, beacon head {}", number(beacon.head_slot))?;
        write_forks(f, self.0.next_forks.as_ref())?;
        beacon.nodes.iter().try_for_each(|node| write_beacon_node(f, node, self.0.is_observer))?;
        write!(f, "peers       {}", peers.connected)?;
        if !peers.trusted.is_empty() {
            let there = peers.trusted.iter().filter(|peer| peer.is_connected).count();
            write!(f, ", {there} of {} trusted", peers.trusted.len())?;
        }
        writeln!(f)?;
        peers.addresses.iter().try_for_each(|address| writeln!(f, "address     {address}"))?;
        if self.0.is_observer {
            let slashed = (validators.slashed > 0).then(|| format!(", {} SLASHED", validators.slashed));
            writeln!(f, "validators  {} observed{}", validators.mine, slashed.unwrap_or_default())?;
        } else {
            writeln!(f, "validators  {}", ValidatorsText(validators, self.0.safety.held()))?;
        }
        writeln!(
            f,
            "duties      {} submitted, {} failed, {} running",
            duties.submitted, duties.failed, duties.running
        )?;
        let api::Results { judged, failed_here, failed_elsewhere, .. } = &self.0.results;
        if *failed_here > 0 || *failed_elsewhere > 0 {
            writeln!(
                f,
                "            of the last {judged} attestation and sync duties, {failed_here} failed locally, \
                 {failed_elsewhere} due to other operators"
            )?;
        }
        if self.0.failed_proposals > 0 {
            writeln!(f, "            {} FAILED", plural(self.0.failed_proposals, "proposal"))?;
        }
        for api::WrongBlocks { leader, flaw, count } in &self.0.safety.wrong_blocks {
            writeln!(f, "            operator {leader} proposed {} ({flaw})", plural(*count, "WRONG block"))?;
        }
        for (place, rules) in self.0.owner_rules.iter().enumerate() {
            writeln!(f, "{:12}for {rules}", if place == 0 { "proposals" } else { "" })?;
        }
        self.0.score.iter().try_for_each(|score| score::write(f, score))?;
        results::write(f, self.0)?;
        write!(f, "registry    {}", RegistryText(registry))
    }
}

/// With the number of those that are held.
struct ValidatorsText<'a>(&'a ValidatorsStatus, usize);

impl fmt::Display for ValidatorsText<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ValidatorsStatus { mine, ready, waiting_shares, blocked_shares, unknown, slashed, .. } = *self.0;
        write!(
            f,
            "{mine}, {} can sign",
            plural(ready.saturating_sub(blocked_shares).saturating_sub(self.1), "share")
        )?;
        let troubles = [
            (waiting_shares, "not activated yet"),
            (self.1, "held in case they sign elsewhere"),
            (self.0.awaiting_proof, "more waiting for a proof"),
            (blocked_shares, "with watermarks ahead of the chain"),
            (unknown, "with no status from a beacon node"),
            (slashed, "SLASHED"),
        ];
        troubles
            .iter()
            .filter(|(count, _)| *count > 0)
            .try_for_each(|(count, what)| write!(f, ", {count} {what}"))
    }
}

/// Prints the registry's sync progress, and whether it is verified complete.
struct RegistryText<'a>(&'a RegistryStatus);

impl fmt::Display for RegistryText<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(block) = self.0.block else { return f.write_str("not synced yet") };
        let Completeness { is_proven, proven_block, holes, repaired, snapshot, checkpoint, audit } =
            &self.0.completeness;
        write!(f, "synced to block {block}")?;
        match (is_proven, proven_block) {
            _ if checkpoint.as_ref().is_some_and(api::Basis::is_in_use) => {}
            (true, _) => write!(f, ", verified complete")?,
            (false, Some(proven)) => write!(f, ", verified complete up to block {proven} so far")?,
            (false, None) => write!(f, ", not verified complete yet")?,
        }
        if let Some(audit) = audit {
            write!(f, "\n            the audit {audit}")?;
        }
        if *holes > 0 {
            write!(
                f,
                "\n            {holes} {} missing from an execution client's logs, and recovered from the chain",
                by_count(*holes, "block was", "blocks were")
            )?;
        }
        if *repaired > 0 {
            write!(
                f,
                "\n            stored registry repaired {}: events were missing",
                plural(*repaired, "time")
            )?;
        }
        if let Some(api::Snapshot { block, finding, .. }) = snapshot {
            let words = match finding.known() {
                Some(Finding::Unread) => {
                    "is not verified against the chain yet: nothing is signed until then"
                }
                Some(Finding::Same) => "matches the chain",
                Some(Finding::OtherBlock) => "was WRONG and is not used: its block is not in the chain",
                Some(Finding::OtherState) => "was WRONG and is not used: the state at its block differs",
                None => "has a result that this version does not know",
            };
            write!(f, "\n            the initial snapshot at block {block} {words}")?;
        }
        checkpoint.iter().try_for_each(|basis| write!(f, "\n            {basis}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(completeness: Completeness) -> String {
        RegistryText(&RegistryStatus { block: Some(90), completeness, ..RegistryStatus::default() })
            .to_string()
    }

    #[test]
    fn clusters_are_counted_and_named_as_the_node_judges_them() {
        let cluster = |condition, problems: &[&str]| Cluster {
            owner: "0xa1".into(),
            operators: vec![1, 2],
            condition,
            problems: problems.iter().map(ToString::to_string).collect(),
            ..Cluster::default()
        };
        let clusters = [
            cluster(ClusterCondition::Well, &[]),
            cluster(ClusterCondition::NotKnown, &[]),
            cluster(ClusterCondition::Acknowledged, &["no quorum (acknowledged)"]),
            cluster(ClusterCondition::NeedsAttention, &["29 days of runway", "no operator to spare"]),
        ];
        let expected = "
clusters    4, 1 in need of attention, 1 acknowledged, 1 not known yet
            0xa1 with 1,2: 29 days of runway; no operator to spare
            0xa1 with 1,2: no quorum (acknowledged)";
        assert_eq!(ClustersText(&clusters).to_string(), expected);
    }

    #[test]
    fn the_costliest_owners_are_named_where_there_are_several() {
        let owner = api::Owner {
            owner: "0xb2".into(),
            is_served_last: true,
            validators: 400,
            clusters: 400,
            message_ms: 900,
            messages_sent: 1_500,
            failed_attestations: 1,
            ..api::Owner::default()
        };
        assert_eq!(OwnersText(std::slice::from_ref(&owner)).to_string(), "");
        let text = OwnersText(&vec![owner; 100]).to_string();
        let line = "0xb2 (served last): 400 validators in 400 clusters (0 established)\n              900 ms for 1500 messages, 1 failed attestation";
        assert!(!text.contains("unusable") && text.lines().all(|line| line.len() + 38 <= 120), "{text}");
        assert_eq!(text.matches(line).count(), MAX_OWNERS, "{text}");
    }

    #[test]
    fn shares_that_cannot_sign_and_failures_are_counted_apart() {
        let well = ValidatorsStatus { mine: 5, ready: 5, ..ValidatorsStatus::default() };
        assert_eq!(ValidatorsText(&well, 0).to_string(), "5, 5 shares can sign");
        let unproven = ValidatorsStatus { awaiting_proof: 96, ..ValidatorsStatus::default() };
        assert_eq!(
            ValidatorsText(&unproven, 0).to_string(),
            "0, 0 shares can sign, 96 more waiting for a proof"
        );
        let status = Status {
            validators: ValidatorsStatus { blocked_shares: 2, slashed: 1, ..well },
            results: api::Results { judged: 9, failed_here: 4, ..api::Results::default() },
            failed_proposals: 1,
            ..Status::default()
        };
        let text = StatusText(&status).to_string();
        for words in [
            "5, 3 shares can sign, 2 with watermarks ahead of the chain, 1 SLASHED",
            "of the last 9 attestation and sync duties, 4 failed locally, 0 due to other operators",
            "1 proposal FAILED",
        ] {
            assert!(text.contains(words), "{text}");
        }
    }

    #[test]
    fn each_beacon_node_has_the_state_of_its_relay_and_wrong_blocks_their_leader() {
        let mut status = Status::default();
        status.beacon.nodes = Vec::from(Relay::ALL.map(|relay| api::BeaconNode {
            name: "a".into(),
            relay,
            ..api::BeaconNode::default()
        }));
        status.beacon.nodes[1].unanswered = vec!["attestation_data".into(), "events".into()];
        status.beacon.nodes[3].fee_recipients_refused = Some("403".into());
        status.safety.wrong_blocks = vec![api::WrongBlocks { leader: 3, flaw: "unpaid".into(), count: 2 }];
        let text = StatusText(&status).to_string();
        let nodes = "\
beacon      a: ready, relay working
beacon      a: ready, no relay, NO RESPONSE to attestation_data, events
beacon      a: ready, relay FAILING
beacon      a: ready, relay unknown, fee recipients REFUSED
";
        assert!(
            text.contains(nodes) && text.contains("operator 3 proposed 2 WRONG blocks (unpaid)"),
            "{text}"
        );
        assert!(!StatusText(&Status { is_observer: true, ..status }).to_string().contains("relay"));
    }

    #[test]
    fn the_first_cause_has_its_code_and_remedy_and_its_consequences_blame_nobody_else() {
        let status = causes::tests::status_with(
            [causes::tests::full_disk(), vec![health::Reason::NoValidators]].concat(),
        );
        let text = StatusText(&status).to_string();
        let expected = "
  because the disk is full: data has 0 MiB of 1024 MiB free [disk_full]
    -> Free up space or enlarge the disk; the node recovers without a restart. Never delete history.redb.
    and so: the slashing protection database could not be written (No space left on device): fix the disk, and signing resumes automatically [history_failed]
    and so: The registry is too old to sign by. [registry_too_old]
  note: no validator is assigned to this operator: there is nothing to do yet [no_validators]
operator ";
        assert!(text.contains(expected), "{text}");
    }

    #[test]
    fn the_operators_of_a_cause_have_their_names() {
        let cause = api::Cause { operators: vec![2, 3], ..api::Cause::default() };
        let mut status = Status { causes: vec![cause], ..Status::default() };
        assert!(!StatusText(&status).to_string().contains("operators:"));
        status.operator_names.by_id.insert(2, "Bob".to_owned());
        assert!(StatusText(&status).to_string().contains("\n    operators: 2 (Bob), 3\n"));
    }

    #[test]
    fn the_score_is_called_an_estimate_and_the_worse_window_has_its_losses() {
        let lost = api::Percent(2.5);
        let day = api::ScoreWindow {
            percent: api::Percent(97.5),
            is_low: true,
            steps: vec![api::StepLoss { step: "absent".into(), lost }],
            committees: vec![api::CommitteeLoss { operators: vec![1, 2, 3, 4], lost }],
            periods: vec![api::PeriodLoss { time: 7_200, lost }],
            ..api::ScoreWindow::default()
        };
        let month =
            api::ScoreWindow { percent: api::Percent(99.9), last_epoch: 899, ..api::ScoreWindow::default() };
        let text =
            StatusText(&Status { score: Some(api::Score { day, month }), ..Status::default() }).to_string();
        let expected = "
score       estimate: 97.50 % (LOW) in 24 hours, 99.90 % in 30 days (900 epochs counted)
            points lost in 24 hours, by step: absent (2.50)
            points lost in 24 hours, by committee: 1,2,3,4 (2.50)
            points lost in 24 hours, by hour: 02:00 UTC (2.50)
";
        assert!(text.contains(expected), "{text}");
    }

    #[test]
    fn an_observer_is_not_said_to_lack_shares() {
        let validators = ValidatorsStatus { mine: 32, ..ValidatorsStatus::default() };
        let text = StatusText(&Status { is_observer: true, validators, ..Status::default() }).to_string();
        assert!(text.contains("validators  32 observed\n"), "{text}");
    }

    #[test]
    fn how_complete_the_registry_is_stands_in_words() {
        let proven =
            |block, is_proven| Completeness { proven_block: block, is_proven, ..Completeness::default() };
        assert_eq!(read(proven(Some(90), true)), "synced to block 90, verified complete");
        assert_eq!(
            read(proven(Some(40), false)),
            "synced to block 90, verified complete up to block 40 so far"
        );
        assert_eq!(read(proven(None, false)), "synced to block 90, not verified complete yet");
        let snapshot = |finding: &str| {
            let snapshot = api::Snapshot { block: 7, finding: finding.into(), ..api::Snapshot::default() };
            read(Completeness { holes: 2, repaired: 1, snapshot: Some(snapshot), ..proven(Some(90), true) })
        };
        let told = snapshot("same");
        assert!(told.contains("2 blocks were missing") && told.contains("repaired 1 time:"), "{told}");
        assert!(told.contains("the initial snapshot at block 7 matches the chain"), "{told}");
        for wrong in ["other_block", "other_state"] {
            assert!(snapshot(wrong).contains("WRONG"), "{wrong}");
        }
    }
}
