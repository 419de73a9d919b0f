//! One connection of a node to `capstan signer`. It blocks, like the vault that uses it.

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
use crate::wire::{self, About, Answer, Chain, PROTOCOL, Question};

/// Where a signer is.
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
                // Without a timeout, connecting to a frozen signer blocks for good once its backlog is full.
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
    /// Where it is.
    pub endpoint: Endpoint,
    /// Whose key it must have.
    pub operator: OperatorPublicKey,
    /// The network that it must serve.
    pub network: Arc<NetworkRules>,
    /// How long it may stay silent.
    pub timeout: Duration,
}

impl Target {
    /// Connects once and changes nothing. Returns the signer's version and the time of a round trip.
    ///
    /// # Errors
    /// It is not there, or not the expected one, or not fit.
    pub fn probe(&self) -> Result<(String, Duration)> {
        let mut connection = self.endpoint.connect(self.timeout)?;
        // The first answer includes the handshake.
        self.check(&mut connection)?;
        self.check(&mut connection).map(|(about, round_trip)| (about.version.read(), round_trip))
    }

    /// A connection that is ready for every question.
    pub(crate) fn open(&self, chain: &ChainRules) -> Result<Connection> {
        let mut connection = self.endpoint.connect(self.timeout)?;
        self.check(&mut connection)?;
        if connection.ask(&Question::Chain(Chain::of(&chain.beacon))).map_err(unfit)?
            != Answer::Accepted(true)
        {
            return Err(SignerError::Mismatch(
                "the signer serves a chain with a different genesis: check beacon.urls, and the signer's --network and --data-dir".to_owned(),
            ));
        }
        Ok(connection)
    }

    /// Asks for the signer's status and checks it. Also returns the time of the round trip.
    pub(crate) fn check(&self, connection: &mut Connection) -> Result<(About, Duration)> {
        let (begun, sent) = (Instant::now(), unix_millis());
        let Answer::Status(about) = connection.ask(&Question::Status(PROTOCOL)).map_err(unfit)? else {
            return Err(SignerError::Malformed);
        };
        let round_trip = begun.elapsed();
        let skew =
            sent.saturating_sub(about.unix_millis).max(about.unix_millis.saturating_sub(unix_millis()));
        let (network, key) = (about.network.read(), about.operator);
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
        } else if about.has_failed_history {
            SignerError::Unfit(
                "the signer cannot write its slashing protection database: check its disk; signing resumes when writes succeed".to_owned(),
            )
        } else {
            return Ok((about, round_trip));
        })
    }
}

/// A signer that refuses the greeting is of no use at all.
fn unfit(error: SignerError) -> SignerError {
    if matches!(error, SignerError::Refused(_)) { SignerError::Unfit(error.to_string()) } else { error }
}

trait Stream: Read + Write + Send {}

impl<T: Read + Write + Send> Stream for T {}

/// Must not be used after an error other than a refusal: a late answer would be taken for the next one.
pub(crate) struct Connection(BufReader<Box<dyn Stream>>);

impl Connection {
    pub(crate) fn ask(&mut self, question: &Question) -> Result<Answer> {
        self.send(&wire::frame(question))?;
        self.receive()
    }

    pub(crate) fn send(&mut self, frame: &[u8]) -> Result<()> {
        self.0.get_mut().write_all(frame)?;
        Ok(self.0.get_mut().flush()?)
    }

    pub(crate) fn receive(&mut self) -> Result<Answer> {
        let content = wire::read_frame(&mut self.0)?.ok_or(SignerError::Malformed)?;
        let answer = Answer::from_ssz_bytes(&content).map_err(|_| SignerError::Malformed)?;
        if let Answer::Refused(why) = answer { Err(SignerError::Refused(why.read())) } else { Ok(answer) }
    }
}
