//! One connection, with TLS or without.
//!
//! **Bound**: a handshake counts as a connection, is evicted like an idle one, and runs on the port's own
//! thread.

use std::sync::Arc;
use std::time::Duration;

use api_client::ErrorCode;
use axum::http::StatusCode;
use axum::response::IntoResponse;
use common::connections::Connection;
use rustls::ServerConfig;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

use super::requests::Requests;
use crate::http::answer::Refusal;

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) async fn run(
    stream: TcpStream,
    connection: Connection,
    tls: Option<Arc<ServerConfig>>,
    requests: Arc<Requests>,
) {
    // Otherwise the end of a streamed answer waits 40 ms for the client's ACK of its beginning.
    let _slower = stream.set_nodelay(true);
    let from = connection.from.ip();
    let answer = move |request, place| Arc::clone(&requests).answer(request, place, from);
    let Some(tls) = tls else { return connection.serve(stream, answer).await };
    let (began, mut first) = (Instant::now(), [0_u8]);
    let Ok(Ok(1)) = timeout(HANDSHAKE_TIMEOUT, stream.peek(&mut first)).await else { return };
    // Plain HTTP: the sender would not understand a TLS alert.
    if first[0].is_ascii_uppercase() {
        let why = "this port speaks HTTPS only: use https://, or give a command the node's --config";
        let refuse = move |_, _| async move {
            Refusal::new(StatusCode::BAD_REQUEST, ErrorCode::TlsFailed, why).into_response()
        };
        return connection.serve(stream, refuse).await;
    }
    let left = HANDSHAKE_TIMEOUT.saturating_sub(began.elapsed());
    let Some(stream) = connection.handshake(tls, stream, left).await else { return };
    connection.serve(Box::new(stream), answer).await;
}
