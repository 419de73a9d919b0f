//! The backup file: a tar archive whose last member lists the SHA-256 of all others.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read, Seek, Write};
use std::path::{Component, Path, PathBuf};

use anyhow::{Context, ensure};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use crate::exit::usage;

const MANIFEST: &str = "manifest.json";
const FORMAT: u32 = 1;
/// Bounds what is read into memory; databases never are.
const MAX_MEMBER: u64 = 256 * 1024 * 1024;
const MAX_MEMBERS: usize = 100_000;

#[derive(Serialize, Deserialize)]
struct Manifest {
    format: u32,
    sha256: BTreeMap<PathBuf, String>,
}

fn sha256(content: &mut impl Read) -> io::Result<String> {
    let mut hash = Sha256::new();
    io::copy(content, &mut hash)?;
    Ok(hex::encode(hash.finalize()))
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
        header.set_mtime(operator::unix_millis() / 1_000);
        content.rewind()?;
        self.tar.append_data(&mut header, name, content.take(size))
    }

    /// Adds the files below `base/name`.
    pub(super) fn add_folder(&mut self, base: &Path, name: &Path) -> io::Result<()> {
        for entry in fs::read_dir(base.join(name))? {
            let name = name.join(entry?.file_name());
            match base.join(&name) {
                path if path.is_dir() => self.add_folder(base, &name)?,
                path => self.add(name, File::open(path)?)?,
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

/// An archive whose checksums hold.
pub(super) struct Archive(File);

impl Archive {
    pub(super) fn open(path: &Path) -> anyhow::Result<Self> {
        let shown = path.display();
        let archive = Self(File::open(path).map_err(|error| usage(format!("cannot read {shown}: {error}")))?);
        archive.verify().map_err(|error| {
            // The tar library quotes the bytes that it cannot read.
            let why = if error.is::<io::Error>() {
                "it is no whole, uncompressed tar file".to_owned()
            } else {
                error.to_string()
            };
            usage(format!("{shown} is not a usable file of `capstan backup`: {why}"))
        })?;
        Ok(archive)
    }

    fn verify(&self) -> anyhow::Result<()> {
        let mut found = BTreeMap::new();
        self.each(|name, mut content| {
            ensure!(found.len() < MAX_MEMBERS, "it has too many files");
            ensure!(found.insert(name.to_owned(), sha256(&mut content)?).is_none(), "it has {name:?} twice");
            Ok(())
        })?;
        let manifest: Manifest =
            serde_json::from_slice(&self.read(MANIFEST)?.context("its manifest is missing")?)?;
        ensure!(manifest.format == FORMAT, "it has format {}, which needs a newer Capstan", manifest.format);
        found.remove(Path::new(MANIFEST));
        ensure!(found == manifest.sha256, "it is damaged, a checksum does not match");
        Ok(())
    }

    fn each(&self, mut visit: impl FnMut(&Path, &mut dyn Read) -> anyhow::Result<()>) -> anyhow::Result<()> {
        (&self.0).rewind()?;
        for entry in tar::Archive::new(&self.0).entries_with_seek()?.raw(true) {
            let mut entry = entry?;
            let name = entry.path()?.into_owned();
            let stays_inside = name.components().all(|part| matches!(part, Component::Normal(_)));
            ensure!(stays_inside && entry.header().entry_type().is_file(), "{name:?} does not belong in it");
            visit(&name, &mut entry)?;
        }
        Ok(())
    }

    pub(super) fn read(&self, member: &str) -> anyhow::Result<Option<Zeroizing<Vec<u8>>>> {
        let mut found: Option<Zeroizing<Vec<u8>>> = None;
        self.each(|name, content| {
            if name == Path::new(member) {
                // Room for any key: a vector that grows leaves copies behind.
                content
                    .take(MAX_MEMBER)
                    .read_to_end(found.insert(Zeroizing::new(Vec::with_capacity(64 * 1024))))?;
            }
            Ok(())
        })?;
        Ok(found)
    }

    /// Writes the files below `folder` into `base`, durably. False if there are none.
    pub(super) fn unpack(&self, folder: &str, base: &Path) -> anyhow::Result<bool> {
        self.each(|name, content| {
            if let Some(parent) = name.parent().filter(|parent| parent.starts_with(folder)) {
                fs::create_dir_all(base.join(parent))?;
                let mut file = File::create_new(base.join(name))?;
                io::copy(content, &mut file)?;
                file.sync_all()?;
            }
            Ok(())
        })
        .with_context(|| format!("cannot unpack into {}", base.display()))?;
        Ok(base.join(folder).is_dir())
    }
}
