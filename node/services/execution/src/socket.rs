//! A WebSocket that reconnects once closed, as HTTP does: clients restart, and proxies close idle
//! connections.

use std::sync::Arc;

use common::Secrets;
use jsonrpsee::ws_client::{WsClient, WsClientBuilder};
use tokio::sync::Mutex;
use url::Url;

use crate::CallError;

pub(crate) struct Socket {
    builder: WsClientBuilder,
    url: Url,
    /// Secrets in the URL and the login.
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

    /// Returns the connection, reopened if it closed, which fails any pending calls.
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
    client.map(Arc::new).map_err(|error| CallError::from(error).without_secrets(secrets))
}
