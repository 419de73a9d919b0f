//! The backup file: a tar archive whose last member lists the SHA-256 of all others.
//!
//! Users unpack and repack it. So its members may be in a subdirectory, in any order, and next to metadata
//! files of their OS.
//!
//! A member whose name ends in `.lz4` is a file in LZ4's frame format, and its checksum is of the compressed
//! bytes. Format 1 had none of these.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, BufReader, Read, Seek, Write};
use std::os::unix::ffi::OsStrExt;
use std::path::{Component, Path, PathBuf};

use anyhow::{Context, bail, ensure};
use common::time::unix_seconds;
use digest_io::IoWrapper;
use lz4_flex::frame::{BlockSize, FrameDecoder, FrameEncoder, FrameInfo};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use tar::EntryType;
use zeroize::Zeroizing;

use crate::exit::usage;
use crate::ledger::progress::LateProgress;
use crate::output::Output;

const MANIFEST: &str = "manifest.json";
const FORMAT: u32 = 2;
const COMPRESSED: &str = "lz4";
/// Max bytes read into memory; databases are streamed.
const MAX_MEMBER: u64 = 256 * 1024 * 1024;
const MAX_MEMBERS: usize = 100_000;
/// Max bytes of a GNU long name or a PAX header in the tar file.
const MAX_EXTENSION: u64 = 64 * 1024;
/// Bytes of a database that are written at once.
const CHUNK: usize = 256 * 1024;

#[derive(Serialize, Deserialize)]
struct Manifest {
    format: u32,
    sha256: BTreeMap<PathBuf, String>,
}

fn sha256(content: &mut impl Read) -> io::Result<String> {
    let mut hash = IoWrapper(Sha256::new());
    io::copy(content, &mut hash)?;
    Ok(hex::encode(hash.0.finalize()))
}

/// Writes an archive.
pub(super) struct Writer<W: Write> {
    tar: tar::Builder<W>,
    sha256: BTreeMap<PathBuf, String>,
}

impl<W: Write> Writer<W> {
    pub(super) fn new(to: W) -> Self {
        Self { tar: tar::Builder::new(to), sha256: BTreeMap::new() }
    }

    pub(super) fn add(&mut self, name: impl AsRef<Path>, mut content: impl Read + Seek) -> io::Result<()> {
        self.sha256.insert(name.as_ref().to_owned(), sha256(&mut content)?);
        let (mut header, size) = (tar::Header::new_gnu(), content.stream_position()?);
        header.set_size(size);
        header.set_mode(0o600);
        header.set_mtime(unix_seconds());
        content.rewind()?;
        self.tar.append_data(&mut header, name, content.take(size))
    }

    /// Adds a file as `name.lz4`. Only its compressed bytes are held, and none are written twice.
    pub(super) fn add_compressed(&mut self, name: &Path, mut content: impl Read) -> io::Result<()> {
        let frame = FrameInfo::new().block_size(BlockSize::Max256KB);
        let mut encoder = FrameEncoder::with_frame_info(frame, Vec::new());
        io::copy(&mut content, &mut encoder)?;
        self.add(name.with_added_extension(COMPRESSED), io::Cursor::new(encoder.finish()?))
    }

    /// Adds the files below `base/name`, without following links.
    pub(super) fn add_dir(&mut self, base: &Path, name: &Path) -> io::Result<()> {
        for entry in fs::read_dir(base.join(name))? {
            let entry = entry?;
            let name = name.join(entry.file_name());
            let kind = entry.file_type()?;
            if kind.is_dir() {
                self.add_dir(base, &name)?;
            } else if kind.is_file() {
                self.add(name, File::open(entry.path())?)?;
            }
        }
        Ok(())
    }

    pub(super) fn finish(mut self) -> io::Result<W> {
        let manifest = Manifest { format: FORMAT, sha256: self.sha256.clone() };
        self.add(MANIFEST, io::Cursor::new(serde_json::to_vec_pretty(&manifest)?))?;
        self.tar.into_inner()
    }
}

/// A checksum-verified backup.
pub(super) struct Archive {
    file: File,
    /// The directory that has the manifest.
    root: PathBuf,
    /// The members that the manifest lists.
    names: Vec<PathBuf>,
}

/// Whether this is macOS or Windows metadata.
fn is_os_metadata(name: &Path) -> bool {
    let name = name.file_name().unwrap_or_default().as_bytes();
    name.starts_with(b"._") || [&b".DS_Store"[..], b"Thumbs.db", b"desktop.ini"].contains(&name)
}

/// Reads the next member's name from a GNU or PAX header.
fn long_name(entry: &mut tar::Entry<'_, impl Read>) -> anyhow::Result<Option<PathBuf>> {
    ensure!(entry.size() <= MAX_EXTENSION, "an entry name is too long");
    let path = |bytes: &[u8]| PathBuf::from(OsStr::from_bytes(bytes.strip_suffix(b"\0").unwrap_or(bytes)));
    if let Some(attributes) = entry.pax_extensions()? {
        return Ok(attributes
            .flatten()
            .find(|one| one.key_bytes() == b"path")
            .map(|one| path(one.value_bytes())));
    }
    let mut bytes = Vec::new();
    entry.read_to_end(&mut bytes)?;
    Ok(Some(path(&bytes)))
}

impl Archive {
    pub(super) fn open(path: &Path) -> anyhow::Result<Self> {
        let shown = path.display();
        let file = File::open(path).map_err(|error| usage(format!("cannot read {shown}: {error}")))?;
        let mut archive = Self { file, root: PathBuf::new(), names: Vec::new() };
        archive.verify().map_err(|error| {
            // The tar library's errors quote the archive's bytes.
            let why = if error.is::<io::Error>() {
                "truncated, compressed or not a tar file: decompress it, or copy it again".to_owned()
            } else {
                error.to_string()
            };
            usage(format!("{shown} is not a valid Capstan backup: {why}"))
        })?;
        Ok(archive)
    }

    fn verify(&mut self) -> anyhow::Result<()> {
        const PACK: &str = "`tar -cf backup.tar -C DIR .`";
        ensure!(
            !self.file.metadata()?.is_dir(),
            "expected a tar file, found a directory: repack an extracted backup with {PACK}"
        );
        let mut found = BTreeMap::new();
        self.for_each_member(|name, mut content| {
            ensure!(found.len() < MAX_MEMBERS, "too many files");
            ensure!(
                found.insert(name.to_owned(), sha256(&mut content)?).is_none(),
                "duplicate entry {name:?}"
            );
            Ok(())
        })?;
        let manifest =
            found.keys().filter(|name| name.ends_with(MANIFEST)).min_by_key(|name| name.iter().count());
        self.root = manifest.and_then(|name| name.parent()).unwrap_or(Path::new("")).to_owned();
        let manifest =
            self.read(MANIFEST)?.context("the manifest is missing: copy the complete file again")?;
        let manifest: Manifest = serde_json::from_slice(&manifest)?;
        ensure!(
            (1..=FORMAT).contains(&manifest.format),
            "backup format {} needs a newer Capstan",
            manifest.format
        );
        found.remove(&self.root.join(MANIFEST));
        // OS metadata in database directories is saved too.
        for (name, sum) in manifest.sha256.iter().filter(|(name, _)| !is_os_metadata(name)) {
            let found = found.remove(&self.root.join(name));
            ensure!(found.is_some(), "corrupt archive, {name:?} is missing: use another copy");
            ensure!(
                found.as_ref() == Some(sum),
                "corrupt archive, checksum mismatch for {name:?}: use another copy"
            );
        }
        self.names = manifest.sha256.into_keys().collect();
        match found.keys().next() {
            Some(name) => bail!("unexpected entry {name:?}: repack the backup without it"),
            None => Ok(()),
        }
    }

    fn for_each_member(
        &self,
        mut visit: impl FnMut(&Path, &mut dyn Read) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        (&self.file).rewind()?;
        let mut next_name = None;
        // Raw mode: the library does not limit header sizes.
        for entry in tar::Archive::new(&self.file).entries_with_seek()?.raw(true) {
            let mut entry = entry?;
            let kind = entry.header().entry_type();
            if [EntryType::XHeader, EntryType::GNULongName].contains(&kind) {
                next_name = long_name(&mut entry)?;
                continue;
            }
            let name = next_name.take().map_or_else(|| entry.path().map(Into::into), Ok)?;
            let name: PathBuf = name.components().filter(|part| *part != Component::CurDir).collect();
            if kind.is_dir() || kind == EntryType::XGlobalHeader || is_os_metadata(&name) {
                continue;
            }
            let stays_inside = name.components().all(|part| matches!(part, Component::Normal(_)));
            ensure!(stays_inside && kind.is_file(), "unexpected entry {name:?}");
            visit(name.strip_prefix(&self.root).unwrap_or(&name), &mut entry)?;
        }
        Ok(())
    }

    pub(super) fn read(&self, member: &str) -> anyhow::Result<Option<Zeroizing<Vec<u8>>>> {
        let mut found: Option<Zeroizing<Vec<u8>>> = None;
        self.for_each_member(|name, content| {
            if name == Path::new(member) {
                // Preallocated: a growing vector would leave copies of keys.
                content
                    .take(MAX_MEMBER)
                    .read_to_end(found.insert(Zeroizing::new(Vec::with_capacity(64 * 1024))))?;
            }
            Ok(())
        })?;
        Ok(found)
    }

    /// Durably extracts the files below `dir` into `base`. Returns whether any exist.
    pub(super) fn unpack(&self, dir: &str, base: &Path, out: Output) -> anyhow::Result<bool> {
        let total = self.names.iter().filter(|name| name.starts_with(dir)).count();
        let mut progress = LateProgress::new(out, "files unpacked", u64::try_from(total)?);
        let mut done = 0_u64;
        self.for_each_member(|name, content| {
            if name.parent().is_some_and(|parent| parent.starts_with(dir)) {
                extract(content, &base.join(name))?;
                done = done.saturating_add(1);
                progress.reach(done);
            }
            Ok(())
        })
        .with_context(|| format!("cannot unpack into {}", base.display()))?;
        Ok(base.join(dir).is_dir())
    }
}

fn extract(content: &mut dyn Read, path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    let is_compressed = path.extension() == Some(OsStr::new(COMPRESSED));
    let mut file = File::create_new(if is_compressed { path.with_extension("") } else { path.to_owned() })?;
    if is_compressed {
        io::copy(&mut BufReader::with_capacity(CHUNK, FrameDecoder::new(content)), &mut file)?;
    } else {
        io::copy(&mut BufReader::with_capacity(CHUNK, content), &mut file)?;
    }
    file.sync_all()
}
