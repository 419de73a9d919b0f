//! An HTTP connection pool that is replaced after a timeout. The library sends no HTTP/2 pings and keeps a
//! connection whose request timed out, so one that a load balancer dropped would be used forever.

use jsonrpsee::core::client::Error as RpcError;
use jsonrpsee::http_client::HttpClient;

pub(crate) struct Pool(common::http::Pool<HttpClient>);

impl Pool {
    pub(crate) fn new(
        build: impl Fn() -> Result<HttpClient, RpcError> + Send + Sync + 'static,
    ) -> Result<Self, RpcError> {
        common::http::Pool::new(build).map(Self)
    }

    /// Sends a request. Pending ones keep their connections.
    pub(crate) async fn send<R, F>(&self, request: impl FnOnce(HttpClient) -> F) -> Result<R, RpcError>
    where
        F: Future<Output = Result<R, RpcError>>,
    {
        let answer = request(self.0.client()).await;
        if matches!(answer, Err(RpcError::RequestTimeout)) {
            self.0.redial();
        }
        answer
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
    use std::time::Duration;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};

    use crate::{CallError, Client};

    /// Answers the first request, once two connections are open. The first two connections are silent after
    /// that.
    async fn serve(mut stream: TcpStream, accepted: Arc<AtomicUsize>) {
        let (mut text, mut chunk) = (String::new(), [0; 1024]);
        while !text.ends_with('}') {
            let read = stream.read(&mut chunk).await.unwrap();
            text.push_str(str::from_utf8(&chunk[..read]).unwrap());
        }
        while accepted.load(Relaxed) < 2 {
            tokio::task::yield_now().await;
        }
        let asked: serde_json::Value = serde_json::from_str(&text[text.find('{').unwrap()..]).unwrap();
        let body = format!(r#"{{"jsonrpc":"2.0","id":{},"result":"0x1"}}"#, asked["id"]);
        let answer = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        stream.write_all(answer.as_bytes()).await.unwrap();
        std::future::pending::<()>().await;
    }

    #[tokio::test]
    async fn after_a_timeout_no_older_connection_is_used() {
        let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", server.local_addr().unwrap()).parse().unwrap();
        tokio::spawn(async move {
            let accepted = Arc::new(AtomicUsize::new(0));
            while let Ok((stream, _)) = server.accept().await {
                accepted.fetch_add(1, Relaxed);
                tokio::spawn(serve(stream, Arc::clone(&accepted)));
            }
        });
        let timeout = Duration::from_secs(5);
        let client =
            Client::connect(&url, "".into(), Arc::default(), Default::default(), timeout).await.unwrap();
        tokio::try_join!(client.chain_id(), client.chain_id()).unwrap();
        assert!(matches!(client.chain_id().await, Err(CallError::Timeout)));
        assert_eq!(client.chain_id().await.unwrap(), 1);
    }
}
