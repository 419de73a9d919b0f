//! A WebSocket that is opened again when it has ended, as HTTP connections are: clients restart, and proxies close what is idle.

use std::sync::Arc;

use common::Secrets;
use jsonrpsee::ws_client::{WsClient, WsClientBuilder};
use tokio::sync::Mutex;
use url::Url;

use crate::CallError;

pub(crate) struct Socket {
    builder: WsClientBuilder,
    url: Url,
    /// Those of its address and its login.
    secrets: Secrets,
    client: Mutex<Arc<WsClient>>,
}

impl Socket {
    pub(crate) async fn open(
        builder: WsClientBuilder,
        url: Url,
        secrets: Secrets,
    ) -> Result<Self, CallError> {
        let client = Mutex::new(connect(&builder, &url, &secrets).await?);
        Ok(Self { builder, url, secrets, client })
    }

    /// The open connection. Calls that were under way on an earlier one have failed.
    pub(crate) async fn client(&self) -> Result<Arc<WsClient>, CallError> {
        let mut client = self.client.lock().await;
        if !client.is_connected() {
            *client = connect(&self.builder, &self.url, &self.secrets).await?;
        }
        Ok(Arc::clone(&client))
    }
}

async fn connect(
    builder: &WsClientBuilder,
    url: &Url,
    secrets: &Secrets,
) -> Result<Arc<WsClient>, CallError> {
    let client = Box::pin(builder.clone().build(url.as_str())).await;
    client.map(Arc::new).map_err(|error| CallError::from(error).without(secrets))
}
