//! The HTTP ports. They answer before any key or database is opened, so that a supervisor does not take a
//! slow start for a dead node.

use std::net::SocketAddr;
use std::sync::Arc;

use api::{Opener, Server, SharedToken};

use crate::api_access::{self, ApiAccess};
use crate::config::NodeConfig;
use crate::lifecycle::Tasks;
use crate::view::View;

/// Servers awaiting the node's state.
#[derive(Default)]
pub(crate) struct Ports {
    access: Option<ApiAccess>,
    pub token: SharedToken,
    api: Option<(Opener, SocketAddr)>,
    metrics: Option<Opener>,
}

impl Ports {
    /// Starts the servers that are not running yet; none while the token or certificate is unusable.
    pub(crate) async fn listen(&mut self, config: &NodeConfig, tasks: &mut Tasks) -> anyhow::Result<()> {
        let access = self.access.take().map_or_else(|| ApiAccess::read(&config.api), Ok)?;
        let ApiAccess { token, tls } = self.access.insert(access);
        self.token.replace(*token);
        if self.api.is_none() {
            let server = Server::bind((config.api.listen, config.api.port).into())
                .await?
                .with_token(self.token.clone(), api_access::api_token_for(&config.api))
                .with_hosts(api_access::api_hosts(config))
                .with_tls(tls.clone());
            let address = server.address();
            self.api = Some((start_server("api", server, tasks), address));
            api_access::warnings(config).iter().for_each(|warning| tracing::warn!("{warning}"));
        }
        if let Some(address) = config.metrics.address().filter(|_| self.metrics.is_none()) {
            let server = Server::bind_for_metrics(address)
                .await?
                .with_token(self.token.clone(), api_access::token_for(&config.api, address.ip()))
                .with_hosts(api_access::metrics_hosts(config));
            self.metrics = Some(start_server("metrics", server, tasks));
        }
        Ok(())
    }

    /// Makes the servers use `view`.
    pub(crate) fn open(self, view: &Arc<View>) {
        if let Some(metrics) = self.metrics {
            metrics.open(Arc::clone(view));
        }
        if let Some((api, address)) = self.api {
            api.open(Arc::clone(view));
            tracing::info!(%address, "answering");
        }
    }
}

fn start_server(name: &'static str, server: Server, tasks: &mut Tasks) -> Opener {
    let opener = server.opener();
    tasks.start(name, |stop| async move { Ok(server.run(stop.cancelled_owned()).await?) });
    opener
}
