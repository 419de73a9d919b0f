//! The client side of the control socket.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use api_client::ErrorCode;
use serde::de::DeserializeOwned;

use super::{Answer, Request, with_socket_path};
use crate::errors::{NEXT_PROBLEM, coded, decide_as, problems};

/// The watermarks of several hundred thousand shares fit.
const MAX_RESPONSE_BYTES: u64 = 256 * 1024 * 1024;
/// Response timeout, in addition to a drain's own timeout.
const RESPONSE_TIMEOUT_S: u64 = 60;

/// A connection for one request.
pub struct Control(UnixStream);

impl Control {
    /// Connects; `None` if no node listens in `dir`.
    pub fn find(dir: &Path) -> anyhow::Result<Option<Self>> {
        match with_socket_path(dir, |path| UnixStream::connect(path)) {
            Ok(stream) => Ok(Some(Self(stream))),
            Err(error)
                if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused) =>
            {
                Ok(None)
            }
            Err(error) => Err(error).with_context(|| {
                format!("cannot reach the node in {}: run this as the node's user", dir.display())
            }),
        }
    }

    /// As [`Self::find`], for commands that need a running node.
    pub fn connect(dir: &Path) -> anyhow::Result<Self> {
        Self::find(dir)?.with_context(|| {
            coded(ErrorCode::NodeUnreachable, format!("cannot reach a node in {}: the node is stopped, uses a different data directory, or is too old for this command", dir.display()))
        })
    }

    /// Sends the request and reads the response. Errors keep their exit code.
    pub fn ask<T: DeserializeOwned>(&mut self, request: &Request) -> anyhow::Result<T> {
        let wait = if let Request::Drain { timeout_s, .. } = request { *timeout_s } else { 0 };
        self.0.set_read_timeout(Some(Duration::from_secs(wait.saturating_add(RESPONSE_TIMEOUT_S))))?;
        writeln!(self.0, "{}", serde_json::to_string(request)?)?;
        let mut line = String::new();
        BufReader::new(&self.0)
            .take(MAX_RESPONSE_BYTES)
            .read_line(&mut line)
            .context(coded(ErrorCode::NodeUnreachable, "the node is not responding: see its log"))?;
        ensure!(
            !line.is_empty(),
            coded(ErrorCode::NodeUnreachable, "the node stopped before it responded: see its log")
        );
        let unreadable =
            coded(ErrorCode::UnexpectedAnswer, "cannot parse the node's response: version mismatch");
        // During an upgrade the node is older than this command.
        let named = |code: Option<String>| code.as_deref().and_then(ErrorCode::named);
        match serde_json::from_str(&line).context(unreadable)? {
            Answer::Done(value) => Ok(value),
            Answer::Refused { message, exit_code: 2, .. } => {
                Err(problems(message.split(NEXT_PROBLEM).map(str::to_owned)))
            }
            Answer::Refused { message, exit_code: 3, code } => {
                Err(decide_as(named(code).unwrap_or(ErrorCode::NeedsDecision), message))
            }
            Answer::Refused { message, code, .. } => {
                Err(coded(named(code).unwrap_or(ErrorCode::Failed), message).into())
            }
        }
    }

    /// Waits until a drained node's process has ended.
    pub fn until_closed(mut self) -> anyhow::Result<()> {
        io::copy(&mut self.0, &mut io::sink())
            .map(drop)
            .context(coded(ErrorCode::NodeStopping, "the node has not stopped yet: see its log"))
    }
}
