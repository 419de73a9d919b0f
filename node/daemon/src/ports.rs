//! The HTTP ports. They answer before any key or database is opened, so that a supervisor does not take a slow start for a dead node.

use std::net::SocketAddr;
use std::sync::Arc;

use api::{Opener, Server, ServerError};

use crate::config::NodeConfig;
use crate::lifecycle::Tasks;
use crate::view::View;

/// The servers that wait for the node.
#[derive(Default)]
pub(crate) struct Ports {
    api: Option<(Opener, SocketAddr)>,
    metrics: Option<Opener>,
}

impl Ports {
    /// Serves those ports that are not served yet.
    pub(crate) async fn listen(&mut self, config: &NodeConfig, tasks: &mut Tasks) -> Result<(), ServerError> {
        if self.api.is_none() {
            let server = Server::bind((config.api.listen, config.api.port).into()).await?;
            let (address, hosts) = (server.address(), config.api.allowed_hosts.clone());
            self.api = Some((run("api", server.with_allowed_hosts(hosts), tasks), address));
        }
        if let Some(address) = config.metrics.address().filter(|_| self.metrics.is_none()) {
            self.metrics = Some(run("metrics", Server::bind_for_metrics(address).await?, tasks));
        }
        Ok(())
    }

    /// From now on they answer from `view`.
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

fn run(name: &'static str, server: Server, tasks: &mut Tasks) -> Opener {
    let opener = server.opener();
    tasks.start(name, |stop| async move { Ok(server.run(stop.cancelled_owned()).await?) });
    opener
}
