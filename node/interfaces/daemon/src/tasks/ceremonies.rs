//! The endpoint for key ceremonies as a task of the node.

use std::sync::Arc;
use std::time::Duration;

use ceremony::handler::Handler;
use ceremony::server::{Server, tls};
use ceremony::{VERSION, version};
use crypto::rsa::OperatorPrivateKey;
use dkg::envelope::Signer;
use dkg::network::Network;
use dkg::operator::Operator;
use registry::Registry;
use rustls::ServerConfig;
use staking::chain::accounts::Accounts;
use tokio_util::sync::CancellationToken;
use types::{ChainRules, NetworkRules};

use crate::config::{DkgSection, NodeConfig};
use crate::errors::usage;
use crate::tasks::operator_task::wait_for_registration;

/// Anyone who reaches the port can request ceremonies, and duties need the other cores.
const CORES: usize = 1;
/// Retry interval if the port is in use.
const BIND_RETRY: Duration = Duration::from_secs(30);

/// The certificate for the server, or `None` when there are no ceremonies.
///
/// # Errors
/// The files cannot be used.
pub fn certificate(section: &DkgSection) -> anyhow::Result<Option<Arc<ServerConfig>>> {
    match (section.enabled, &section.tls_cert_file, &section.tls_key_file) {
        (false, ..) => Ok(None),
        (true, Some(certificates), Some(key)) => tls(certificates, key).map(Some),
        (true, ..) => Err(usage("dkg.tls_cert_file and dkg.tls_key_file are needed for key ceremonies")),
    }
}

/// Takes part in ceremonies from this operator's registration until the node stops.
///
/// A port in use is retried forever: the node has duties to do, with or without ceremonies.
///
/// # Errors
/// The configured protocol version is invalid.
pub async fn run(
    config: NodeConfig,
    tls: Arc<ServerConfig>,
    key: Arc<OperatorPrivateKey>,
    chain: Arc<ChainRules>,
    registry: Registry,
    stop: CancellationToken,
) -> anyhow::Result<()> {
    let section = config.dkg;
    let address = (section.listen, section.port).into();
    let Some(server) = stop.run_until_cancelled(Server::bind_when_free(address, tls, BIND_RETRY)).await
    else {
        return Ok(());
    };
    let mut sets = registry.sets();
    let Some(Some(id)) = stop.run_until_cancelled(wait_for_registration(&mut sets)).await else {
        // When the registry ended, its task says why.
        stop.cancelled().await;
        return Ok(());
    };
    let signer = Signer::new(key, version(section.protocol_version.as_deref().unwrap_or(VERSION))?);
    let fork = chain.beacon.genesis.genesis_fork_version;
    let network = Network { fork: Some(fork), layouts: Some(chain.network.layouts()?) };
    let operator = Operator::new(id, signer, network);
    let accounts = Accounts::new(config.execution.urls, Some(NetworkRules::clone(&chain.network)));
    tracing::info!(address = %server.address(), operator = %id, "ready for key ceremonies");
    let handler = Arc::new(Handler::new(operator, accounts, section.results_dir, CORES));
    server.serve(handler, stop.cancelled_owned()).await;
    Ok(())
}
