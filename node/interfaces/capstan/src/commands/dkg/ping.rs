//! `capstan dkg ping`: who is ready for a ceremony.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;

use ::dkg::initiator::read_pong;
use ::dkg::message::limits;
use ::dkg::protocol::Protocol;
use ceremony::client::{self, Operators, Trust};
use ceremony::versions::{Versions, check_given, most_spoken};
use clap::Args;
use common::networks;
use common::words::by_count;
use futures::future::join_all;
use schemars::JsonSchema;
use serde::Serialize;
use types::OperatorId;

use super::args::layout_by_the_clock;
use crate::exit::{Exit, reported, usage};
use crate::output::Output;

/// `capstan dkg ping`
#[derive(Debug, Args)]
pub struct PingArgs {
    /// Operators with their keys and URLs: the operators_info.json of ssv-dkg
    #[arg(long, value_name = "FILE")]
    pub operators_file: PathBuf,
    /// Ping only these operators
    #[arg(long, value_name = "ID,ID,..", value_delimiter = ',')]
    pub operators: Vec<OperatorId>,
    /// Name of a built-in network, or a network file; operators of a protocol version that does not fit it
    /// now are not ready
    #[arg(long, value_name = "NAME|FILE")]
    pub network: Option<String>,
    /// PEM file with additional trusted certificates: CAs, or the operators' self-signed certificates
    #[arg(long, value_name = "FILE")]
    pub ca_file: Option<PathBuf>,
    /// Accept any TLS certificate
    #[arg(long)]
    pub insecure: bool,
    /// Protocol version that the ceremony will announce; operators that would refuse it are not ready. By
    /// default the one that the operators report
    #[arg(long, value_name = "TEXT")]
    pub protocol_version: Option<String>,
}

/// Ping results.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Pinged {
    /// Responses, sorted by operator id.
    pub operators: Vec<Pong>,
}

/// Ping result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Pong {
    /// Its id.
    pub id: OperatorId,
    /// Its URL.
    pub url: String,
    /// Its protocol version; `None` without a valid response.
    pub version: Option<String>,
    /// Whether its execution client responds, as resign and reshare require.
    pub is_chain_connected: bool,
    /// Why not ready.
    pub problem: Option<String>,
}

/// The protocol that the network needs, or else that of the given version; `None` if neither is given.
fn needed_protocol(args: &PingArgs, out: Output) -> anyhow::Result<Option<Protocol>> {
    let given = args.protocol_version.as_deref();
    let Some(network) = &args.network else {
        return Ok(given.map(|given| Protocol::of_version(given.as_bytes())));
    };
    let needed = Protocol::of_layout(layout_by_the_clock(&networks::by_name_or_file(network)?, out)?);
    check_given(given, needed)?;
    Ok(Some(needed))
}

/// Runs the command.
///
/// # Errors
/// An operator is not ready.
pub async fn run(args: &PingArgs, out: Output) -> anyhow::Result<()> {
    let needed = needed_protocol(args, out)?;
    let mut entries = client::read(&args.operators_file)?;
    entries.retain(|entry| args.operators.is_empty() || args.operators.contains(&entry.id));
    if let Some(missing) = args.operators.iter().find(|id| entries.iter().all(|entry| entry.id != **id)) {
        return Err(usage(format!("operator {missing} is not in {}", args.operators_file.display())));
    }
    if entries.is_empty() {
        return Err(usage(format!("no operators found in {}", args.operators_file.display())));
    }
    let unready =
        |id, url, problem| Pong { id, url, version: None, is_chain_connected: false, problem: Some(problem) };
    let mut pongs = Vec::new();
    entries.retain(|entry| {
        let Err(why) = entry.check() else { return true };
        let url = entry.ip.clone().unwrap_or_default();
        pongs.push(unready(entry.id, url, format!("cannot be contacted: {why}")));
        false
    });
    let exit = if pongs.is_empty() { Exit::Failed } else { Exit::Usage };
    let trust = Trust { ca_file: args.ca_file.as_deref(), insecure: args.insecure };
    let operators = Operators::new(&entries, trust)?;
    let ping = async |(member, url): (&::dkg::committee::Member, &url::Url)| {
        let (id, url) = (member.id, url.to_string());
        match read_pong(operators.ping(id, limits::ANSWER).await, member) {
            Ok((pong, version)) => Pong {
                id,
                url,
                version: Some(version),
                is_chain_connected: pong.is_chain_connected,
                problem: None,
            },
            Err(fault) => unready(id, url, fault.to_string()),
        }
    };
    pongs.extend(join_all(operators.all().map(ping)).await);
    pongs.sort_by_key(|pong| pong.id);
    let told: BTreeMap<_, _> =
        pongs.iter().filter_map(|pong| Some((pong.id, pong.version.clone()?))).collect();
    let ids: Vec<_> = pongs.iter().map(|pong| pong.id).collect();
    let protocol = needed.unwrap_or_else(|| most_spoken(told.values().map(String::as_str)));
    let versions = Versions::agree(protocol, args.protocol_version.as_deref(), told, &ids);
    for pong in pongs.iter_mut().filter(|pong| pong.problem.is_none()) {
        pong.problem = versions.problem(pong.id).map(|problem| format!("{problem}; {}", versions.remedy()));
    }
    let pinged = Pinged { operators: pongs };
    out.result(&pinged, &pinged)?;
    let silent = pinged.operators.iter().filter(|pong| pong.problem.is_some()).count();
    if silent > 0 {
        return Err(reported(
            exit,
            format!("{silent} {} not ready for a ceremony", by_count(silent, "operator is", "operators are")),
        ));
    }
    if args.network.is_none() {
        out.note(format_args!(
            "note: these operators speak {protocol}, which makes shares for a network {}. Give --network to check that",
            protocol.period()
        ));
    }
    Ok(())
}

impl fmt::Display for Pinged {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for Pong { id, url, version, is_chain_connected, problem } in &self.operators {
            match (problem, version) {
                (Some(problem), _) => writeln!(f, "operator {id} at {url} {problem}")?,
                (None, version) => {
                    let version = version.as_deref().unwrap_or_default();
                    let chain =
                        if *is_chain_connected { "" } else { ", but its execution client is not responding" };
                    writeln!(f, "operator {id} at {url} is ready, version {version}{chain}")?;
                }
            }
        }
        Ok(())
    }
}
