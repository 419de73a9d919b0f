//! What Anchor needs of the scripted execution client beyond what Capstan does: new heads over a WebSocket,
//! and every field of a header. The added fields are made up, which Capstan would notice.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use axum::Router;
use axum::body::Bytes;
use axum::routing::post;
use serde_json::{Value, json};
use soketto::handshake::{Server, server::Response};
use test_support::execution::{self, JSON};
use test_support::rpc::RpcError;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Mutex;
use tokio_util::compat::{Compat, TokioAsyncReadCompatExt};
use types::{Address, Root};

use crate::commands::committee::node::HOST;
use crate::commands::registry::chain::Chain;
use crate::commands::registry::client;

/// The id of the only subscription on a connection.
const SUBSCRIPTION: &str = "0x1";
/// Between two looks for a new head.
const LOOK: Duration = Duration::from_secs(1);

type Sender = Mutex<soketto::Sender<Compat<TcpStream>>>;

/// Serves until the runtime ends; returns the URLs for HTTP and for the WebSocket.
pub async fn serve(chain: Arc<Chain>) -> Result<(String, String)> {
    let listener = TcpListener::bind((HOST, 0)).await?;
    let websocket = format!("ws://{}", listener.local_addr()?);
    tokio::spawn(accept(listener, Arc::clone(&chain)));
    let route = post(async move |body: Bytes| (JSON, answer(&chain, &body)));
    Ok((test_support::http::serve(Router::new().route("/", route)).await, websocket))
}

fn answer(chain: &Chain, request: &[u8]) -> String {
    let request = serde_json::from_slice(request).unwrap_or_default();
    execution::answer(&request, |method, parameters| one(chain, method, &parameters[0]))
}

fn one(chain: &Chain, method: &str, parameter: &Value) -> Result<String, RpcError> {
    match method {
        "eth_subscribe" => Ok(json!(SUBSCRIPTION).to_string()),
        "eth_getBlockByNumber" => Ok(whole(&client::one(chain, method, parameter)?).to_string()),
        _ => client::one(chain, method, parameter),
    }
}

fn whole(header: &str) -> Value {
    let mut header: Value = serde_json::from_str(header).unwrap_or_default();
    if let Some(fields) = header.as_object_mut() {
        let roots = ["sha3Uncles", "stateRoot", "transactionsRoot", "receiptsRoot", "mixHash"];
        let roots = roots.map(|name| (name, json!(Root::ZERO)));
        let numbers = ["difficulty", "gasLimit", "gasUsed"].map(|name| (name, json!("0x0")));
        let others = [
            ("miner", json!(Address::ZERO)),
            ("extraData", json!("0x")),
            ("nonce", json!("0x0000000000000000")),
        ];
        let all = roots.into_iter().chain(numbers).chain(others);
        fields.extend(all.map(|(name, value)| (name.to_owned(), value)));
    }
    header
}

async fn accept(listener: TcpListener, chain: Arc<Chain>) {
    while let Ok((socket, _)) = listener.accept().await {
        tokio::spawn(converse(socket, Arc::clone(&chain)));
    }
}

/// Ends when the other side hangs up.
async fn converse(socket: TcpStream, chain: Arc<Chain>) -> Result<()> {
    let mut server = Server::new(socket.compat());
    let key = server.receive_request().await?.key();
    server.send_response(&Response::Accept { key, protocol: None }).await?;
    let (sender, receiver) = server.into_builder().finish();
    let sender = Mutex::new(sender);
    tokio::select! {
        ended = answer_all(receiver, &sender, &chain) => ended,
        ended = tell_heads(&sender, &chain) => ended,
    }
}

async fn answer_all(
    mut receiver: soketto::Receiver<Compat<TcpStream>>,
    sender: &Sender,
    chain: &Chain,
) -> Result<()> {
    loop {
        let mut request = Vec::new();
        receiver.receive_data(&mut request).await?;
        send(sender, answer(chain, &request)).await?;
    }
}

/// A client that has not subscribed yet passes them over.
async fn tell_heads(sender: &Sender, chain: &Chain) -> Result<()> {
    let mut told = chain.head();
    loop {
        tokio::time::sleep(LOOK).await;
        if told < chain.head() {
            told += 1;
            let params = json!({"subscription": SUBSCRIPTION, "result": whole(&chain.header(told))});
            let notice = json!({"jsonrpc": "2.0", "method": "eth_subscription", "params": params});
            send(sender, notice.to_string()).await?;
        }
    }
}

async fn send(sender: &Sender, text: String) -> Result<()> {
    let mut sender = sender.lock().await;
    sender.send_text_owned(text).await?;
    Ok(sender.flush().await?)
}
