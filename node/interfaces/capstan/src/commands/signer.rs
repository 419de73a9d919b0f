//! `capstan signer`: a remote signer with operator key, shares and signing history.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context, anyhow};
use clap::{ArgGroup, Args};
use common::files;
use common::networks;
use daemon::arithmetic;
use daemon::config::{LogFormat, LogSection};
use daemon::databases;
use daemon::keys::operator_key;
use daemon::lifecycle::stop_on_signals;
use daemon::logging;
use daemon::tasks::remote_signer;
use signer::{Listener, Service};
use vault::{MAX_SERVED_SHARES, SignerVault};

use crate::exit::usage;
use crate::output::Output;

/// `capstan signer`
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("place").required(true).args(["listen", "socket"])), after_long_help = "\
Signs for the nodes of one operator, which configure it under [signer] and hold no keys themselves.
The signer checks every attestation and block against its own slashing protection database, and
makes no outbound connections.

Examples:
  capstan signer --network hoodi --data-dir signer-data --key operator.json \\
    --listen 10.0.0.5:16100 --tls-ca ca.pem --tls-cert signer.pem --tls-key signer.key
  capstan signer --network hoodi --data-dir signer-data --key operator.json --socket signer.sock

Exit codes:
  0 stopped as asked   1 failed   2 command line, or a file that it names
  3 manual action required: corrupt or mismatched slashing protection database")]
pub struct SignerArgs {
    /// Name of a built-in network, or a network file
    #[arg(long, value_name = "NAME|FILE")]
    pub network: String,
    /// Directory for the signer's slashing protection database; created if missing
    #[arg(long, value_name = "DIR", value_parser = super::node_args::data_dir_parser())]
    pub data_dir: PathBuf,
    /// The operator key file
    #[arg(long, value_name = "FILE")]
    pub key: PathBuf,
    /// File with the key's password; prompted for if omitted
    #[arg(long, value_name = "FILE")]
    pub password_file: Option<PathBuf>,
    /// Listen here for mutual TLS
    #[arg(long, value_name = "IP:PORT", value_parser = listen_address, requires_all = ["tls_ca", "tls_cert", "tls_key"])]
    pub listen: Option<SocketAddr>,
    /// CA certificate for the nodes' client certificates, PEM; any certificate from this CA is accepted
    #[arg(long, value_name = "FILE")]
    pub tls_ca: Option<PathBuf>,
    /// The signer's certificate (chain), PEM
    #[arg(long, value_name = "FILE")]
    pub tls_cert: Option<PathBuf>,
    /// The certificate's private key, PEM
    #[arg(long, value_name = "FILE")]
    pub tls_key: Option<PathBuf>,
    /// Listen on this unix socket instead; the signer's user and group have access
    #[arg(long, value_name = "PATH", conflicts_with_all = ["tls_ca", "tls_cert", "tls_key"])]
    pub socket: Option<PathBuf>,
    /// Refuse to sign voluntary exits, even if the validator's owner requested one
    #[arg(long)]
    pub refuse_exits: bool,
    /// Sign with Capstan's faster, unaudited arithmetic, if it passes a self-test at the start
    #[arg(long)]
    pub fast_arithmetic: bool,
    /// Log filter: a level, or crate=level pairs
    #[arg(long, value_name = "FILTER", default_value = "info")]
    pub log_level: String,
    /// Log format
    #[arg(long, value_name = "FORMAT", default_value = "text", value_parser = ["text", "json"])]
    pub log_format: String,
}

impl SignerArgs {
    async fn listener(&self) -> anyhow::Result<Listener> {
        if let (Some(address), Some(authority), Some(certificate), Some(key)) =
            (self.listen, &self.tls_ca, &self.tls_cert, &self.tls_key)
        {
            let tls = remote_signer::tls(
                [("--tls-ca", authority), ("--tls-cert", certificate), ("--tls-key", key)],
                |tls| tls.server(),
            )?;
            return Listener::tls(address, tls)
                .await
                .with_context(|| format!("cannot listen on {address} (--listen)"));
        }
        let path = self.socket.as_ref().context("--listen or --socket is required")?;
        Listener::unix(path).await.with_context(|| format!("cannot listen on {} (--socket)", path.display()))
    }
}

/// Parses `IP:PORT`, or Go's `:16100` and `localhost:16100`.
fn listen_address(text: &str) -> Result<SocketAddr, &'static str> {
    let text = match text.trim().rsplit_once(':') {
        Some(("", port)) => format!("0.0.0.0:{port}"),
        Some(("localhost", port)) => format!("127.0.0.1:{port}"),
        Some(_) | None => text.trim().to_owned(),
    };
    text.parse()
        .map_err(|_| "invalid socket address syntax: expected IP:PORT, such as 10.0.0.5:16100 or [::]:16100")
}

/// Runs the signer until it is stopped.
///
/// # Errors
/// A file cannot be used, or the address is taken.
pub async fn run(args: &SignerArgs, out: Output) -> anyhow::Result<()> {
    let format = if args.log_format == "json" { LogFormat::Json } else { LogFormat::Text };
    logging::start(&LogSection { level: args.log_level.clone(), format })?;
    let network = Arc::new(networks::by_name_or_file(&args.network)?);
    if args.data_dir.join(store::DatabaseFile::Journal.name()).exists() {
        return Err(usage(format!(
            "{} is a node's data directory: use a separate directory for the signer",
            args.data_dir.display()
        )));
    }
    let fast = arithmetic::choose(args.fast_arithmetic);
    let key = operator_key::open_or_ask(&args.key, args.password_file.as_deref(), "--password-file", out)?;
    files::create_folder(&args.data_dir)?;
    databases::refuse_lost_history(
        &args.data_dir,
        "make sure that no other signer for this operator is running, and start with an empty data directory (see SIGNER.md in the manual)",
    )?;
    let vault = SignerVault::open(databases::open_history(&args.data_dir)?, MAX_SERVED_SHARES)?
        .with_fast_arithmetic(fast);
    let (listener, stop) = (args.listener().await?, stop_on_signals()?);
    let operator = types::Root::from(key.public_key().fingerprint());
    tracing::info!(address = listener.address(), network = network.name, %operator, "ready to sign");
    let service = Service::new(key, vault, network);
    let served =
        listener.serve(if args.refuse_exits { service.without_exits() } else { service }, stop).await;
    // Always exit code 1: the next startup finds out if manual action is needed.
    served.map_err(|error| anyhow!("cannot recover the slashing protection database: {error}"))
}
