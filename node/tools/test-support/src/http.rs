//! Servers on free ports of this machine. They end with the runtime that started them.

use std::sync::{Arc, LazyLock, Mutex};

use axum::Router;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::runtime::Runtime;

use crate::certificate;

/// Runs this on a runtime that lasts as long as the process, for tests that have none or that block theirs.
pub fn background<T: Send>(work: impl Future<Output = T> + Send) -> T {
    static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().unwrap());
    std::thread::scope(|scope| scope.spawn(|| RUNTIME.block_on(work)).join().unwrap())
}

/// Serves these routes; returns their URL.
pub async fn serve(routes: Router) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(axum::serve(listener, routes).into_future());
    url
}

/// A port that nobody listens at, and its address. It is the test's for as long as the socket is.
pub fn silent_port() -> (TcpSocket, String) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let url = format!("http://{}", socket.local_addr().unwrap());
    (socket, url)
}

/// Puts TLS with the [`certificate`] `server` before this URL; returns the new one.
pub async fn secured(url: &str) -> String {
    let chain = vec![CertificateDer::from_pem_file(certificate("server.pem")).unwrap()];
    let key = PrivateKeyDer::from_pem_file(certificate("server.key")).unwrap();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = rustls::ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let config = config.unwrap().with_no_client_auth().with_single_cert(chain, key).unwrap();
    let tls = tokio_rustls::TlsAcceptor::from(Arc::new(config));
    let (listener, behind) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), url.replace("http://", ""));
    let url = format!("https://localhost:{}", listener.local_addr().unwrap().port());
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            let (client, mut server) = (tls.accept(client), TcpStream::connect(&behind).await.unwrap());
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut client.await?, &mut server).await });
        }
    });
    url
}

/// An address that acts as a host name does: new connections go where it points, and open ones stay.
pub struct Name {
    /// The address, with the scheme of the first server.
    pub url: String,
    target: Arc<Mutex<String>>,
}

impl Name {
    /// A name for the server at `url`.
    pub async fn of(url: &str) -> Self {
        let (scheme, address) = url.split_once("://").unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("{scheme}://{}", listener.local_addr().unwrap());
        let target = Arc::new(Mutex::new(address.to_owned()));
        let name = Self { url, target: Arc::clone(&target) };
        tokio::spawn(async move {
            while let Ok((mut client, _)) = listener.accept().await {
                let address = target.lock().unwrap().clone();
                tokio::spawn(async move {
                    tokio::io::copy_bidirectional(&mut client, &mut TcpStream::connect(address).await?).await
                });
            }
        });
        name
    }

    /// Points the name at the server at `url`.
    pub fn point_at(&self, url: &str) {
        url.split_once("://").unwrap().1.clone_into(&mut self.target.lock().unwrap());
    }
}

/// Serves this status to every request; returns the URL.
pub async fn answering(status: u16) -> String {
    let status = axum::http::StatusCode::from_u16(status).unwrap();
    serve(Router::new().fallback(async move |_: axum::body::Bytes| (status, "{}"))).await
}
