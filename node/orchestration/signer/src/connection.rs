//! A node's connection to `capstan signer`. Blocking, like the vault that uses it.

use std::fmt;
use std::io::{self, BufReader, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use common::time::unix_millis;
use crypto::rsa::OperatorPublicKey;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection, StreamOwned};
use socket2::{Domain, SockAddr, Socket, Type};
use ssz::Decode;
use types::{ChainRules, NetworkRules};

use crate::error::{Result, SignerError};
use crate::wire::{self, Chain, PROTOCOL, SignerInfo, WireRequest, WireResponse};

/// A signer address.
#[derive(Clone)]
pub enum Endpoint {
    /// Host and port, over mutual TLS.
    Tls(ServerName<'static>, u16, Arc<ClientConfig>),
    /// A unix socket.
    Unix(PathBuf),
}

impl Endpoint {
    /// `None` unless `address` is `HOST:PORT`.
    #[must_use]
    pub fn tls(address: &str, config: Arc<ClientConfig>) -> Option<Self> {
        let (host, port) = address.trim().rsplit_once(':')?;
        let host = ServerName::try_from(host.trim_matches(['[', ']']).to_owned()).ok()?;
        Some(Self::Tls(host, port.parse().ok()?, config))
    }

    pub(crate) fn connect(&self, timeout: Duration) -> io::Result<Connection> {
        let stream: Box<dyn Stream> = match self {
            Self::Unix(path) => {
                // Without a timeout, connecting to a frozen signer blocks forever once its backlog is full.
                let socket = Socket::new(Domain::UNIX, Type::STREAM, None)?;
                socket.set_read_timeout(Some(timeout))?;
                socket.set_write_timeout(Some(timeout))?;
                socket.connect(&SockAddr::unix(path)?)?;
                Box::new(UnixStream::from(socket))
            }
            Self::Tls(host, port, config) => {
                let mut socket = Err(io::Error::other("the host name does not resolve"));
                for address in (&*host.to_str(), *port).to_socket_addrs()? {
                    socket = socket.or_else(|_| TcpStream::connect_timeout(&address, timeout));
                }
                let socket = socket?;
                socket.set_nodelay(true)?;
                socket.set_read_timeout(Some(timeout))?;
                socket.set_write_timeout(Some(timeout))?;
                let tls =
                    ClientConnection::new(Arc::clone(config), host.clone()).map_err(io::Error::other)?;
                Box::new(StreamOwned::new(tls, socket))
            }
        };
        Ok(Connection(BufReader::new(stream)))
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tls(host, port, _) if host.to_str().contains(':') => {
                write!(f, "[{}]:{port}", host.to_str())
            }
            Self::Tls(host, port, _) => write!(f, "{}:{port}", host.to_str()),
            Self::Unix(path) => path.display().fmt(f),
        }
    }
}

/// The signer that a node expects.
#[derive(Clone)]
pub struct Target {
    /// Its address.
    pub endpoint: Endpoint,
    /// The expected key.
    pub operator: OperatorPublicKey,
    /// The expected network.
    pub network: Arc<NetworkRules>,
    /// Timeout of a request.
    pub timeout: Duration,
}

impl Target {
    /// Connects once and changes nothing. Returns the signer's version and the round-trip time.
    ///
    /// # Errors
    /// The signer is unreachable, the wrong one, or cannot sign.
    pub fn probe(&self) -> Result<(String, Duration)> {
        let mut connection = self.endpoint.connect(self.timeout)?;
        // The first check includes the handshake.
        self.check(&mut connection)?;
        self.check(&mut connection).map(|(info, round_trip)| (info.version.read(), round_trip))
    }

    /// Opens a connection, ready for any request.
    pub(crate) fn open(&self, chain: &ChainRules) -> Result<Connection> {
        let mut connection = self.endpoint.connect(self.timeout)?;
        self.check(&mut connection)?;
        if connection.call(&WireRequest::Chain(Chain::of(&chain.beacon))).map_err(refusal_as_unfit)?
            != WireResponse::Accepted(true)
        {
            return Err(SignerError::Mismatch(
                "the signer serves a chain with a different genesis: check beacon.urls, and the signer's --network and --data-dir".to_owned(),
            ));
        }
        Ok(connection)
    }

    /// Requests and validates the signer's status. Also returns the round-trip time.
    pub(crate) fn check(&self, connection: &mut Connection) -> Result<(SignerInfo, Duration)> {
        let (begun, sent) = (Instant::now(), unix_millis());
        let WireResponse::Status(info) =
            connection.call(&WireRequest::Status(PROTOCOL)).map_err(refusal_as_unfit)?
        else {
            return Err(SignerError::Malformed);
        };
        let round_trip = begun.elapsed();
        let skew = sent.saturating_sub(info.unix_millis).max(info.unix_millis.saturating_sub(unix_millis()));
        let (network, key) = (info.network.read(), info.operator);
        Err(if key != self.operator.fingerprint() {
            SignerError::Mismatch(format!(
                "the signer has another operator key ({key}): check operator.public_key and the signer's --key"
            ))
        } else if network != self.network.name {
            SignerError::Mismatch(format!(
                "the signer serves {network}, not {}: check its --network",
                self.network.name
            ))
        } else if skew > self.network.slot_millis() {
            SignerError::Unfit(format!(
                "the clocks of node and signer are {} s apart: synchronize both",
                skew / 1_000
            ))
        } else if info.has_failed_history {
            SignerError::Unfit(
                "the signer cannot write its slashing protection database: check its disk; signing resumes when writes succeed".to_owned(),
            )
        } else {
            return Ok((info, round_trip));
        })
    }
}

/// A refused handshake makes the signer unusable.
fn refusal_as_unfit(error: SignerError) -> SignerError {
    if matches!(error, SignerError::Refused(_)) { SignerError::Unfit(error.to_string()) } else { error }
}

trait Stream: Read + Write + Send {}

impl<T: Read + Write + Send> Stream for T {}

/// Must not be reused after any error but a refusal: a late response would be taken for the next one.
pub(crate) struct Connection(BufReader<Box<dyn Stream>>);

impl Connection {
    pub(crate) fn call(&mut self, request: &WireRequest) -> Result<WireResponse> {
        self.send(&wire::frame(request))?;
        self.receive()
    }

    pub(crate) fn send(&mut self, frame: &[u8]) -> Result<()> {
        self.0.get_mut().write_all(frame)?;
        Ok(self.0.get_mut().flush()?)
    }

    pub(crate) fn receive(&mut self) -> Result<WireResponse> {
        let content = wire::read_frame(&mut self.0)?.ok_or(SignerError::Malformed)?;
        let answer = WireResponse::from_ssz_bytes(&content).map_err(|_| SignerError::Malformed)?;
        if let WireResponse::Refused(why) = answer {
            Err(SignerError::Refused(why.read()))
        } else {
            Ok(answer)
        }
    }
}
