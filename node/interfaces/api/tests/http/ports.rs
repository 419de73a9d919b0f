//! What clients can take of the node by its ports, and what not.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, mpsc};

use api::{NodeView, OwnHosts, Server, ServerError, Status, Validator, ViewError};
use journal::DutyRecord;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use types::Slot;

use crate::Node;

/// More than a port has room for.
const MANY: usize = 300;
/// Held by a test that opens so many: a process may often have only 1,024 files.
static FILES: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

struct Running {
    address: SocketAddr,
    stop: CancellationToken,
    task: JoinHandle<Result<(), ServerError>>,
}

impl Running {
    async fn start(node: Arc<impl NodeView>, allowed_hosts: &[&str]) -> Self {
        let server = Server::bind(([127, 0, 0, 1], 0).into()).await.unwrap();
        let names = allowed_hosts.iter().map(ToString::to_string).collect();
        let server = server.with_hosts(OwnHosts { names, ..OwnHosts::default() });
        let (address, stop) = (server.address(), CancellationToken::new());
        Self { address, task: tokio::spawn(server.serve(node, stop.clone().cancelled_owned())), stop }
    }

    async fn send(&self, text: &str) -> TcpStream {
        let mut stream = TcpStream::connect(self.address).await.unwrap();
        stream.write_all(text.as_bytes()).await.unwrap();
        stream
    }

    async fn send_many(&self, text: &str) -> Vec<TcpStream> {
        let mut streams = Vec::new();
        for _ in 0..MANY {
            streams.push(self.send(text).await);
        }
        streams
    }

    async fn code(&self, path: &str, host: &str) -> String {
        let mut stream = self.send(&format!("GET {path} HTTP/1.0\r\nHost: {host}\r\n\r\n")).await;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.unwrap();
        answer.split(' ').nth(1).unwrap_or_default().to_owned()
    }

    async fn stop(self) {
        self.stop.cancel();
        self.task.await.unwrap().unwrap();
    }
}

#[tokio::test]
async fn unfinished_requests_are_bounded_and_keep_out_neither_probes_nor_a_stop() {
    let _files = FILES.lock().await;
    let no_body =
        "POST /v1/exporter/decideds HTTP/1.1\r\nContent-Type: application/json\r\nContent-Length: 9\r\n\r\n{";
    let no_filter = "GET /v1/validators HTTP/1.1\r\nContent-Length: 9\r\n\r\n{";
    for unfinished in ["", "GET /metrics HTTP/1.1\r\nX: ", no_body, no_filter] {
        let server = Running::start(Arc::new(Node), &[]).await;
        let streams = server.send_many(unfinished).await;
        assert_eq!(server.code("/livez", "localhost").await, "200");
        assert_eq!(server.code("/metrics", "localhost").await, "200");
        let streams: Vec<_> = streams.into_iter().map(|stream| stream.into_std().unwrap()).collect();
        let waits = |stream: &&std::net::TcpStream| {
            stream.peek(&mut [0]).is_err_and(|error| error.kind() == std::io::ErrorKind::WouldBlock)
        };
        assert!(streams.iter().filter(waits).count() <= 256, "{unfinished}");
        server.stop().await;
    }
}

/// A node whose status occupies its thread until the test lets go.
struct Heavy {
    entered: Notify,
    gate: Mutex<mpsc::Receiver<()>>,
}

impl NodeView for Heavy {
    async fn status(&self) -> Status {
        self.entered.notify_one();
        self.gate.lock().unwrap().recv().unwrap_err();
        Status::default()
    }

    fn validators(&self) -> Vec<Validator> {
        Node.validators()
    }

    fn duties(&self, slot: Slot) -> Result<Vec<DutyRecord>, ViewError> {
        Node.duties(slot)
    }
}

/// The test's one thread stands for those of the duties.
#[tokio::test]
async fn heavy_requests_hold_up_neither_the_callers_thread_nor_livez_nor_a_stop() {
    let _files = FILES.lock().await;
    let (_shut, gate) = mpsc::sync_channel(0);
    let node = Arc::new(Heavy { entered: Notify::new(), gate: Mutex::new(gate) });
    let server = Running::start(Arc::clone(&node), &[]).await;
    let _heavy = server.send_many("GET /v1/status HTTP/1.1\r\n\r\n").await;
    node.entered.notified().await;
    assert_eq!(server.code("/livez", "localhost").await, "200");
    server.stop().await;
}

#[tokio::test]
async fn foreign_host_names_are_refused_with_and_without_a_list() {
    let unlisted = Running::start(Arc::new(Node), &[]).await;
    let guarded = Running::start(Arc::new(Node), &["node.example"]).await;
    for host in ["127.0.0.1:16000", "[::1]:16000", "LOCALHOST", "localhost:8080", "Node.example.:443"] {
        assert_eq!(guarded.code("/v1/status", host).await, "200", "{host}");
    }
    for host in
        ["other.example", "localhost.other.example", "127.0.0.1.other.example:16000", "node.example x"]
    {
        assert_eq!(guarded.code("/v1/status", host).await, "403", "{host}");
        assert_eq!(unlisted.code("/v1/status", host).await, "403", "{host}");
    }
}
