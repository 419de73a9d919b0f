//! An etcd of one member, and a line to it that loses and delays requests.

use std::net::TcpListener;
use std::process::{Command, Stdio};
use std::sync::{Mutex, Once};

use axum::body::Bytes;
use axum::http::{StatusCode, Uri};
use test_support::Process;

use super::*;

const ETCD: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../scripts/etcd");

pub(super) struct Server {
    pub url: Url,
    _child: Process,
    _dir: TempDir,
}

impl Server {
    pub(super) async fn start() -> Self {
        Self::start_with(&[]).await
    }

    pub(super) async fn start_with(options: &[&str]) -> Self {
        static UNPACKED: Once = Once::new();
        UNPACKED.call_once(|| {
            let _already = rustls::crypto::aws_lc_rs::default_provider().install_default();
            assert!(
                Command::new(ETCD).arg("--version").output().unwrap().status.success(),
                "no etcd: run scripts/setup"
            );
        });
        let free = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let (dir, url) = (temp_dir(), format!("http://{free}"));
        let child = Command::new(ETCD)
            .args([
                "--listen-client-urls",
                &url,
                "--advertise-client-urls",
                &url,
                "--listen-peer-urls",
                "http://127.0.0.1:0",
            ])
            .args(options)
            .current_dir(dir.path())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let server = Self { url: url.parse().unwrap(), _child: Process(child), _dir: dir };
        let group = server.group();
        until("etcd answers", async || group.state().await.is_ok()).await;
        server
    }

    pub(super) fn group(&self) -> Group {
        group(&[&self.url])
    }

    pub(super) fn node(&self, dir: TempDir) -> Node {
        Node::start(self.group(), dir, LONG)
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    None,
    LosesRequests,
    LosesAnswers,
    LosesAnswersToWrites,
    LosesReads,
}

pub(super) struct Line {
    pub url: Url,
    to: Url,
    client: reqwest::Client,
    fault: Mutex<Fault>,
    /// Every transaction that was sent, lost or not.
    sent: Mutex<Vec<Bytes>>,
}

impl Line {
    pub(super) async fn to(server: &Server) -> Arc<Self> {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let line = Arc::new(Self {
            url: format!("http://{}", listener.local_addr().unwrap()).parse().unwrap(),
            to: server.url.clone(),
            client: reqwest::Client::builder().no_proxy().build().unwrap(),
            fault: Mutex::new(Fault::None),
            sent: Mutex::default(),
        });
        let served = Arc::clone(&line);
        let pass = move |uri: Uri, body: Bytes| async move {
            served.pass(uri.path(), body).await.ok_or(StatusCode::BAD_GATEWAY)
        };
        tokio::spawn(axum::serve(listener, axum::Router::new().fallback(pass)).into_future());
        line
    }

    pub(super) fn set(&self, fault: Fault) {
        *self.fault.lock().unwrap() = fault;
    }

    /// Delivers all transactions since the last call again, the oldest last.
    pub(super) async fn replay(&self) {
        let sent = std::mem::take(&mut *self.sent.lock().unwrap());
        for body in sent.into_iter().rev() {
            self.forward("/v3/kv/txn", body).await.unwrap();
        }
    }

    async fn pass(&self, path: &str, body: Bytes) -> Option<Bytes> {
        self.sent.lock().unwrap().extend(path.ends_with("txn").then(|| body.clone()));
        let fault = *self.fault.lock().unwrap();
        if fault == Fault::LosesRequests || (fault == Fault::LosesReads && path.ends_with("range")) {
            return None;
        }
        let is_lost =
            fault == Fault::LosesAnswers || (fault == Fault::LosesAnswersToWrites && path.ends_with("txn"));
        self.forward(path, body).await.filter(|_| !is_lost)
    }

    async fn forward(&self, path: &str, body: Bytes) -> Option<Bytes> {
        self.client
            .post(self.to.join(path).unwrap())
            .body(body)
            .send()
            .await
            .ok()?
            .error_for_status()
            .ok()?
            .bytes()
            .await
            .ok()
    }
}
