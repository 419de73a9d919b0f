//! The format of `keyshares.json`.

use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};

use alloy_primitives::{Address, Bytes};
use common::files::{self, write_new_secret};
use common::parse_errors;
use common::text::{self, NotText};
use common::time;
use serde::de::Error as _;
use serde::{Deserialize, Serialize, Serializer};
use types::{OperatorId, PublicKeyBytes};

/// The format version that is written by default.
pub const VERSION: &str = "v1.2.0";
/// Supported version prefixes; their layout is the same.
const SUPPORTED_VERSIONS: [&str; 2] = ["v1.1.", "v1.2."];
/// The largest file that is read: some 30,000 validators of 13 operators.
const MAX_FILE_BYTES: u64 = 512 * 1024 * 1024;
/// The longest value. The shares of 13 operators take 8 KiB.
const MAX_VALUE_BYTES: usize = 1024 * 1024;
/// So much of the text is kept, to explain an error.
const KEPT_BYTES: u64 = 4 * 1024 * 1024;

/// A whole file: one item per validator, in the order in which they must be registered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Keyshares {
    version: String,
    created_at: String,
    /// One per validator.
    pub shares: Vec<Item>,
}

/// What all versions have.
#[derive(Deserialize)]
struct Head {
    version: String,
}

/// Both layouts: early v1.1 tools wrote a single [`Item`] instead of a list.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Written {
    version: String,
    #[serde(default)]
    created_at: String,
    shares: Option<Vec<Item>>,
    data: Option<Data>,
    payload: Option<Payload>,
}

impl Written {
    fn into_keyshares(self) -> serde_json::Result<Keyshares> {
        let shares = match (self.shares, self.data, self.payload) {
            (Some(shares), ..) => shares,
            (None, Some(data), Some(payload)) => vec![Item { data, payload }],
            (None, None, Some(_)) => return Err(serde_json::Error::missing_field("data")),
            (None, _, None) => return Err(serde_json::Error::missing_field("shares")),
        };
        Ok(Keyshares { version: self.version, created_at: self.created_at, shares })
    }
}

/// Fails at the limits of a file, before the parser holds much of what is past them.
struct Limited<R> {
    text: R,
    length: u64,
    /// Bytes since the last quotation mark.
    run: usize,
}

impl<R: Read> Read for Limited<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.text.read(buffer)?;
        self.length += count as u64;
        self.run = match buffer[..count].iter().rposition(|byte| *byte == b'"') {
            Some(quote) => count - quote,
            None => self.run + count,
        };
        if self.length > MAX_FILE_BYTES {
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, NotText::Long(MAX_FILE_BYTES)));
        }
        if self.run > MAX_VALUE_BYTES {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "it has a value of over 1 MiB: check the path",
            ));
        }
        Ok(count)
    }
}

/// One validator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Item {
    /// Descriptive metadata.
    pub data: Data,
    /// The registration call's arguments.
    pub payload: Payload,
}

/// Metadata of one validator's entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Data {
    /// The nonce that the registration is signed for.
    pub owner_nonce: u64,
    /// The account that must register it.
    #[serde(serialize_with = "checksummed")]
    pub owner_address: Address,
    /// The validator's key.
    pub public_key: PublicKeyBytes,
    /// The committee, ascending by id.
    pub operators: Vec<OperatorEntry>,
}

/// One operator of the committee.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct OperatorEntry {
    /// Its id.
    pub id: OperatorId,
    /// Its public key as it was registered: base64 of PEM.
    pub operator_key: String,
}

/// The arguments of the registration call.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Payload {
    /// The validator's key.
    pub public_key: PublicKeyBytes,
    /// The committee, ascending.
    pub operator_ids: Vec<OperatorId>,
    /// Owner-nonce signature, share public keys, encrypted shares.
    pub shares_data: Bytes,
}

/// Why a file cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    /// The file could not be read.
    #[error("keyshares file {}: {source}", path.display())]
    Io {
        /// Which file.
        path: PathBuf,
        /// Why.
        source: io::Error,
    },
    /// Over the file size limit.
    #[error("keyshares file {} is too large: the limit is 512 MiB", path.display())]
    TooLarge {
        /// Which file.
        path: PathBuf,
    },
    /// Invalid format.
    #[error("{} is not a valid v1.1 or v1.2 keyshares file: {why}", path.display())]
    Json {
        /// Which file.
        path: PathBuf,
        /// The parse error, and what to do.
        why: String,
    },
    /// An unsupported version.
    #[error("{} has unsupported version {version}: expected v1.1 or v1.2; split the keys again", path.display())]
    Version {
        /// Which file.
        path: PathBuf,
        /// Its version.
        version: String,
    },
}

impl Keyshares {
    /// Creates a file's content, timestamped `unix_millis`.
    #[must_use]
    pub fn new(shares: Vec<Item>, unix_millis: u64) -> Self {
        Self { version: VERSION.to_owned(), created_at: time::iso8601(unix_millis), shares }
    }

    /// Sets the format version to write.
    #[must_use]
    pub fn with_version(self, version: &str) -> Self {
        Self { version: version.to_owned(), ..self }
    }

    /// Reads a file and checks its version, nothing else.
    ///
    /// # Errors
    /// [`FileError`]
    pub fn read(path: &Path) -> Result<Self, FileError> {
        let io = |source: io::Error| {
            let path = path.to_owned();
            if source.kind() == io::ErrorKind::FileTooLarge {
                FileError::TooLarge { path }
            } else {
                FileError::Io { path, source }
            }
        };
        let invalid = |why| FileError::Json { path: path.to_owned(), why };
        let mut rest = text::stream(path, MAX_FILE_BYTES + 1).map_err(io)?;
        let mut start = Vec::new();
        rest.by_ref().take(KEPT_BYTES).read_to_end(&mut start).map_err(io)?;
        let text = BufReader::new(Limited { text: start.as_slice().chain(rest), length: 0, run: 0 });
        let error = match serde_json::from_reader(text).and_then(Written::into_keyshares) {
            Ok(file) => return check_version(path, &file.version).map(|()| file),
            Err(error) => error,
        };
        match error.io_error_kind() {
            Some(io::ErrorKind::InvalidData) => return Err(invalid(io::Error::from(error).to_string())),
            Some(_) => return Err(io(error.into())),
            None => {}
        }
        let start = String::from_utf8_lossy(&start);
        // Version first: another layout would be reported as a missing field.
        if let Ok(Head { version }) = serde_json::from_str(&start) {
            check_version(path, &version)?;
        }
        Err(invalid(explain(&start, &error)))
    }

    /// Writes a new file. Never overwrites one: its shares may already be registered.
    ///
    /// # Errors
    /// The file already exists, or cannot be written.
    pub fn write(&self, path: &Path) -> Result<(), files::FileError> {
        let mut text = serde_json::to_vec_pretty(self).map_err(|error| files::FileError::Io {
            what: format!("cannot write {}", path.display()),
            source: error.into(),
        })?;
        text.push(b'\n');
        write_new_secret(path, &text)
    }
}

fn check_version(path: &Path, version: &str) -> Result<(), FileError> {
    if SUPPORTED_VERSIONS.iter().any(|known| version.starts_with(known)) {
        return Ok(());
    }
    Err(FileError::Version { path: path.to_owned(), version: version.chars().take(100).collect() })
}

/// Explains a parse error, and what to do about it.
fn explain(text: &str, error: &serde_json::Error) -> String {
    let is_list = serde_json::from_str::<Vec<Payload>>(text).is_ok_and(|all| !all.is_empty());
    if is_list || serde_json::from_str::<Payload>(text).is_ok() {
        return "it has only payloads, as the SSV SDK's generateKeyShares returns them, without the owner, nonce and operator keys to check them \
                against: register them with the SDK, or make a whole file with `capstan validator split`".to_owned();
    }
    if text.trim_start().starts_with('[') {
        return "it is a list, as deposit data is: give the keyshares file".to_owned();
    }
    parse_errors::json(error)
}

fn checksummed<S: Serializer>(address: &Address, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&address.to_checksum(None))
}
