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
use types::rules::{Deployment, ShareLayout};
use types::{OperatorId, PublicKeyBytes};

/// The version that is written for shares without proofs.
pub const PLAIN_VERSION: &str = "v1.2.0";
/// The version that is written for shares with proofs.
pub const PROVEN_VERSION: &str = "v2.0.0";
/// The largest file that is read: some 25,000 validators of 13 operators.
const MAX_FILE_BYTES: u64 = 512 * 1024 * 1024;
/// The longest value. The shares of 13 operators take 11 KiB.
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

/// Both forms: early v1.1 tools wrote a single [`Item`] instead of a list.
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
#[serde(try_from = "WrittenData", into = "WrittenData")]
pub struct Data {
    /// The nonce that the registration is signed for.
    pub owner_nonce: u64,
    /// The account that must register it.
    pub owner_address: Address,
    /// The validator's key.
    pub public_key: PublicKeyBytes,
    /// The committee, ascending by id.
    pub operators: Vec<OperatorEntry>,
    /// Whether the shares have proofs, and for which chain and contract.
    pub layout: ShareLayout,
}

/// [`Data`] with the file's members, in the order of the existing tools.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct WrittenData {
    owner_nonce: u64,
    owner_address: Checksummed,
    public_key: PublicKeyBytes,
    operators: Vec<OperatorEntry>,
    #[serde(skip_serializing_if = "Option::is_none")]
    chain_id: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    contract_address: Option<Checksummed>,
}

/// An address that is written in EIP-55 form, which ssv-dkg 4 requires.
#[derive(Serialize, Deserialize)]
#[serde(transparent)]
struct Checksummed(#[serde(serialize_with = "checksummed")] Address);

impl TryFrom<WrittenData> for Data {
    type Error = serde_json::Error;

    fn try_from(written: WrittenData) -> Result<Self, Self::Error> {
        let layout = match (written.chain_id, written.contract_address) {
            (None, None) => ShareLayout::Plain,
            (Some(chain_id), Some(Checksummed(contract))) => {
                ShareLayout::Proven(Deployment { chain_id, contract })
            }
            (None, Some(_)) => return Err(Self::Error::missing_field("chainId")),
            (Some(_), None) => return Err(Self::Error::missing_field("contractAddress")),
        };
        let WrittenData { owner_nonce, owner_address, public_key, operators, .. } = written;
        Ok(Self { owner_nonce, owner_address: owner_address.0, public_key, operators, layout })
    }
}

impl From<Data> for WrittenData {
    fn from(Data { owner_nonce, owner_address, public_key, operators, layout }: Data) -> Self {
        let deployment = match layout {
            ShareLayout::Plain => None,
            ShareLayout::Proven(deployment) => Some(deployment),
        };
        Self {
            owner_nonce,
            owner_address: Checksummed(owner_address),
            public_key,
            operators,
            chain_id: deployment.map(|one| one.chain_id),
            contract_address: deployment.map(|one| Checksummed(one.contract)),
        }
    }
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
    /// Owner-nonce signature, share public keys, encrypted shares, and proofs if the layout has them.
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
    #[error("{} is not a valid keyshares file: {why}", path.display())]
    Json {
        /// Which file.
        path: PathBuf,
        /// The parse error, and what to do.
        why: String,
    },
    /// The version is unsupported, or is not that of the entries.
    #[error("{} {why}", path.display())]
    Version {
        /// Which file.
        path: PathBuf,
        /// What is wrong with it.
        why: VersionError,
    },
}

/// Why a file's version is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum VersionError {
    /// Later than all that this program knows.
    #[error("has version {0}, which is newer than this binary: upgrade Capstan")]
    Newer(String),
    /// Too old, or no version at all.
    #[error("has unsupported version {0}: expected v1.1, v1.2 or v2.0; split the keys again")]
    Unsupported(String),
    /// The version has proofs, and an entry does not say for which contract.
    #[error("has version {0}, but an entry lacks chainId and contractAddress: split the keys again")]
    WithoutContract(String),
    /// The version has no proofs, and an entry names a contract.
    #[error(
        "has version {0}, but an entry has the chainId and contractAddress of v2.0.0: split the keys again"
    )]
    WithContract(String),
}

impl Keyshares {
    /// Creates a file's content, timestamped `unix_millis`, in the version that the shares' layout has.
    #[must_use]
    pub fn new(shares: Vec<Item>, unix_millis: u64) -> Self {
        let layout = shares.first().map_or(ShareLayout::Plain, |item| item.data.layout);
        Self { version: version_of(layout).to_owned(), created_at: time::iso8601(unix_millis), shares }
    }

    /// The format version.
    #[must_use]
    pub fn version(&self) -> &str {
        &self.version
    }

    /// Checks that the version is supported, and that every entry has its members.
    ///
    /// # Errors
    /// [`VersionError`]
    pub fn check_version(&self) -> Result<(), VersionError> {
        let is_proven = has_proofs(&self.version)?;
        if self.shares.iter().all(|item| (item.data.layout != ShareLayout::Plain) == is_proven) {
            Ok(())
        } else if is_proven {
            Err(VersionError::WithoutContract(shortened(&self.version)))
        } else {
            Err(VersionError::WithContract(shortened(&self.version)))
        }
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
        let other_version = |why| FileError::Version { path: path.to_owned(), why };
        let mut rest = text::stream(path, MAX_FILE_BYTES + 1).map_err(io)?;
        let mut start = Vec::new();
        rest.by_ref().take(KEPT_BYTES).read_to_end(&mut start).map_err(io)?;
        let text = BufReader::new(Limited { text: start.as_slice().chain(rest), length: 0, run: 0 });
        let error = match serde_json::from_reader(text).and_then(Written::into_keyshares) {
            Ok(file) => return file.check_version().map(|()| file).map_err(other_version),
            Err(error) => error,
        };
        match error.io_error_kind() {
            Some(io::ErrorKind::InvalidData) => return Err(invalid(io::Error::from(error).to_string())),
            Some(_) => return Err(io(error.into())),
            None => {}
        }
        let start = String::from_utf8_lossy(&start);
        // Version first: another format would be reported as a missing field.
        if let Some(version) = version_in(&start) {
            has_proofs(&version).map_err(other_version)?;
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

/// The version that is written for a layout.
#[must_use]
pub const fn version_of(layout: ShareLayout) -> &'static str {
    match layout {
        ShareLayout::Plain => PLAIN_VERSION,
        ShareLayout::Proven(_) => PROVEN_VERSION,
    }
}

/// Whether the shares in files of this version have proofs.
///
/// # Errors
/// The version is not supported.
pub fn has_proofs(version: &str) -> Result<bool, VersionError> {
    match major_and_minor(version) {
        Some((1, 1 | 2)) => Ok(false),
        Some((2, 0)) => Ok(true),
        Some(numbers) if numbers > (1, 2) => Err(VersionError::Newer(shortened(version))),
        _ => Err(VersionError::Unsupported(shortened(version))),
    }
}

fn major_and_minor(version: &str) -> Option<(u64, u64)> {
    let (major, rest) = version.strip_prefix('v')?.split_once('.')?;
    let (minor, _patch) = rest.split_once('.')?;
    major.parse().ok().zip(minor.parse().ok())
}

fn shortened(version: &str) -> String {
    version.chars().take(100).collect()
}

/// Finds the version in the start of a file, which need not be whole JSON.
fn version_in(start: &str) -> Option<String> {
    let (_, rest) = start.trim_start().strip_prefix('{')?.split_once(r#""version""#)?;
    let value = rest.trim_start().strip_prefix(':')?;
    serde_json::Deserializer::from_str(value).into_iter().next()?.ok()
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
