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
use crypto::rsa::OperatorPrivateKey;
use daemon::config::{LogFormat, LogSection, NodeConfig};
use daemon::keys::operator_key;
use daemon::lifecycle::stop_on_signals;
use daemon::logging;
use staking::chain::accounts::Accounts;
use types::{NetworkRules, OperatorId};

use crate::chain::args::ChainArgs;
use crate::chain::own_operator::operator_with_key;
use crate::commands::node_args::{default_config, locate};
use crate::exit::usage;
use crate::output::Output;

/// `capstan dkg operator`
#[derive(Debug, Args)]
pub struct OperatorArgs {
    /// Configuration of the operator's node, for its key, network and execution clients; flags override it.
    /// Without --key, by default the file that `capstan init` wrote
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// The operator's id on the registry [default: the one that has registered the key]
    #[arg(long, value_name = "ID")]
    pub id: Option<OperatorId>,
    /// The operator key file
    #[arg(long, value_name = "FILE")]
    pub key: Option<PathBuf>,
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
    let file =
        args.config.clone().or_else(|| default_config().filter(|_| args.key.is_none()).map(PathBuf::from));
    let config = file.as_deref().map(locate).transpose()?;
    let key = open_key(args, config.as_ref(), out)?;
    let tls = tls(&args.tls_cert, &args.tls_key)?;
    let given = args.execution_url.join(",");
    let given = common::urls::split(&given).map_err(|why| usage(format!("--execution-url: {why}")))?;
    let chain = ChainArgs {
        config: file,
        network: args.network.clone(),
        execution_url: given.first().map(|url| (*url).to_owned()),
        ..ChainArgs::default()
    };
    let network = (args.network.is_some() || config.is_some()).then(|| chain.rules()).transpose()?;
    let urls: Vec<_> = match config {
        Some(config) if given.is_empty() => config.execution.urls,
        Some(_) | None => given.into_iter().map(str::to_owned).collect(),
    };
    let id = match args.id {
        Some(id) => id,
        None if network.is_none() || urls.is_empty() => {
            return Err(usage(
                "no operator specified: pass --id, --config, or --network and --execution-url",
            ));
        }
        None => operator_with_key(&chain.registry(out).await?, &key.public_key().to_base64()).await?,
    };
    let fork = network.as_ref().and_then(|rules| chain_of(&rules.name));
    let layouts = network.as_ref().map(NetworkRules::layouts).transpose();
    let layouts = layouts.map_err(|error| usage(error.to_string()))?;
    let signer = Signer::new(key, version(args.protocol_version.as_deref().unwrap_or(VERSION))?);
    let operator = Operator::new(id, signer, Network { fork, layouts });
    let accounts = Accounts::new(urls, network);
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let handler = Arc::new(Handler::new(operator, accounts, args.out.clone(), cores));
    let stop = stop_on_signals()?;
    let server = Server::bind(SocketAddr::new(args.listen, args.port), tls).await?;
    tracing::info!(address = %server.address(), operator = %id, "ready for key ceremonies");
    server.serve(handler, stop.cancelled_owned()).await;
    Ok(())
}

/// The key that `--key` names, or else that of the configuration.
fn open_key(
    args: &OperatorArgs,
    config: Option<&NodeConfig>,
    out: Output,
) -> anyhow::Result<OperatorPrivateKey> {
    let configured = config.map(|config| &config.operator).filter(|_| args.key.is_none());
    let file = args.key.as_deref().or_else(|| configured?.key_file.as_deref());
    let file = file.ok_or_else(|| usage("no operator key specified: pass --key or --config"))?;
    let password_file = args.password_file.as_deref().or_else(|| configured?.password_file.as_deref());
    operator_key::open_or_ask(file, password_file, "--password-file", out)
}
