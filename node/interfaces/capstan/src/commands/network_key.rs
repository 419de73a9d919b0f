//! `capstan network key`: the secp256k1 key that is the node's p2p identity.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use common::networks::by_name_or_file;
use daemon::keys::network_key::{create, read};
use network::{Place, RecordContent, SubnetBits, TrustedPeer};
use schemars::JsonSchema;
use serde::Serialize;
use types::Epoch;

use crate::output::Output;

/// `capstan network key ...`
#[derive(Debug, Subcommand)]
pub enum NetworkKeyCommand {
    /// Create a new network key
    New(NewArgs),
    /// Show the peer id and the node record (ENR) for a key and address
    Show(ShowArgs),
}

/// `capstan network key new`
#[derive(Debug, Args)]
#[command(after_long_help = "\
`capstan run` creates the key at p2p.key_file if it is missing. Create one in advance to know the
peer id before the first start, for example to share the node's ENR as a bootnode.

Example:
  capstan network key new --out network.key")]
pub struct NewArgs {
    /// Where to write the key: 32 bytes in hex, mode 0600
    #[arg(long, value_name = "FILE")]
    pub out: PathBuf,
}

/// `capstan network key show`
#[derive(Debug, Args)]
#[command(after_long_help = "\
The record has the lowest sequence number, so the running node's own record supersedes it.

Example:
  capstan network key show --key network.key --network local.toml \\
      --address 127.0.0.1 --tcp-port 13001 --udp-port 12001")]
pub struct ShowArgs {
    /// The key file
    #[arg(long, value_name = "FILE")]
    pub key: PathBuf,
    /// Address at which others reach the node
    #[arg(long, value_name = "IP")]
    pub address: IpAddr,
    /// TCP port for p2p connections
    #[arg(long, value_name = "N")]
    pub tcp_port: u16,
    /// UDP port for discovery
    #[arg(long, value_name = "N")]
    pub udp_port: u16,
    /// Name of a built-in network, or a network file
    #[arg(long, value_name = "NAME|FILE")]
    pub network: String,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct CreatedKey<'a> {
    file: &'a Path,
    peer_id: String,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Shown {
    peer_id: String,
    enr: String,
    /// Entry for peers' `p2p.trusted_peers`.
    address: String,
}

/// Runs the command.
///
/// # Errors
/// A file cannot be read or written, or the network is unknown.
pub fn run(command: NetworkKeyCommand, out: Output) -> anyhow::Result<()> {
    match command {
        NetworkKeyCommand::New(args) => {
            let key = create(&args.out)?;
            let made = CreatedKey { file: &args.out, peer_id: key.peer_id()?.to_base58() };
            out.result(&made, format_args!("file     {}\npeer id  {}", args.out.display(), made.peer_id))
        }
        NetworkKeyCommand::Show(args) => show(&args, out),
    }
}

fn show(args: &ShowArgs, out: Output) -> anyhow::Result<()> {
    let rules = by_name_or_file(&args.network)?;
    let key = read(&args.key, out)?;
    let content = RecordContent {
        address: Some(args.address),
        tcp_port: args.tcp_port,
        udp_port: args.udp_port,
        domains: rules.forks.domain_of_current(Epoch(0)).into(),
        subnets: SubnetBits::default(),
        sequence: 1,
    };
    let (peer, place) =
        (key.peer_id()?, Place { host: args.address.into(), family: None, port: args.tcp_port });
    let address = TrustedPeer { peer, place: Some(place) }.to_string();
    let shown = Shown { peer_id: peer.to_base58(), enr: content.sign(&key)?, address };
    out.result(
        &shown,
        format_args!("peer id  {}\nrecord   {}\naddress  {}", shown.peer_id, shown.enr, shown.address),
    )
}
