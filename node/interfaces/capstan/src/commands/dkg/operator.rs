//! `capstan dkg operator`: an operator's side of ceremonies, by itself.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;

use ::dkg::envelope::Signer;
use ::dkg::network::Network;
use ::dkg::operator::Operator;
use ::dkg::terms::chain_of;
use ceremony::handler::Handler;
use ceremony::server::{Server, tls};
use ceremony::{VERSION, version};
use clap::Args;
use common::networks;
use daemon::config::{LogFormat, LogSection};
use daemon::keys::operator_key;
use daemon::lifecycle::stop_on_signals;
use daemon::logging;
use staking::chain::accounts::Accounts;
use types::{NetworkRules, OperatorId};

use crate::exit::usage;
use crate::output::Output;

/// `capstan dkg operator`
#[derive(Debug, Args)]
pub struct OperatorArgs {
    /// The operator's id on the registry
    #[arg(long, value_name = "ID")]
    pub id: OperatorId,
    /// The operator key file
    #[arg(long, value_name = "FILE")]
    pub key: PathBuf,
    /// File with the key's password; prompted for if omitted
    #[arg(long, value_name = "FILE")]
    pub password_file: Option<PathBuf>,
    /// Certificate (chain) for HTTPS, PEM
    #[arg(long, value_name = "FILE")]
    pub tls_cert: PathBuf,
    /// The certificate's private key, PEM
    #[arg(long, value_name = "FILE")]
    pub tls_key: PathBuf,
    /// Address to listen on
    #[arg(long, value_name = "IP", default_value = "0.0.0.0")]
    pub listen: IpAddr,
    /// Port to listen on
    #[arg(long, value_name = "N", default_value_t = 3030)]
    pub port: u16,
    /// Execution client, to verify owners' signatures and new operators' keys; repeat for several. Without
    /// one, resign and reshare are refused
    #[arg(long, value_name = "URL")]
    pub execution_url: Vec<String>,
    /// Refuse requests for any other chain or contract: name of a built-in network, or a network file
    #[arg(long, value_name = "NAME|FILE")]
    pub network: Option<String>,
    /// Directory for the files of finished ceremonies
    #[arg(long, value_name = "DIR", default_value = "ceremonies")]
    pub out: PathBuf,
    /// Protocol version to announce in place of v3.1.1 before the fork Glamsterdam, or of v4.0.0-hoodi.0 from
    /// it on
    #[arg(long, value_name = "TEXT")]
    pub protocol_version: Option<String>,
}

/// Runs the command until it is stopped.
///
/// # Errors
/// A file cannot be used, or the port is taken.
pub async fn run(args: &OperatorArgs, out: Output) -> anyhow::Result<()> {
    logging::start(&LogSection { level: "info".to_owned(), format: LogFormat::Text })?;
    let key = operator_key::open_or_ask(&args.key, args.password_file.as_deref(), "--password-file", out)?;
    let tls = tls(&args.tls_cert, &args.tls_key)?;
    let network = args.network.as_deref().map(networks::by_name_or_file).transpose()?;
    let fork = network.as_ref().and_then(|rules| chain_of(&rules.name));
    let layouts = network.as_ref().map(NetworkRules::layouts).transpose();
    let layouts = layouts.map_err(|error| usage(error.to_string()))?;
    let signer = Signer::new(key, version(args.protocol_version.as_deref().unwrap_or(VERSION))?);
    let operator = Operator::new(args.id, signer, Network { fork, layouts });
    let given = args.execution_url.join(",");
    let urls = common::urls::split(&given).map_err(|why| usage(format!("--execution-url: {why}")))?;
    let accounts = Accounts::new(urls.into_iter().map(str::to_owned).collect(), network);
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let handler = Arc::new(Handler::new(operator, accounts, args.out.clone(), cores));
    let stop = stop_on_signals()?;
    let server = Server::bind(SocketAddr::new(args.listen, args.port), tls).await?;
    tracing::info!(address = %server.address(), operator = %args.id, "ready for key ceremonies");
    server.serve(handler, stop.cancelled_owned()).await;
    Ok(())
}
