//! Chooses where to write the report and database copies: never in the data directory unless asked, nor in a
//! running node's last free space.

use std::fs::{self, Permissions};
use std::io::{self, IsTerminal, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use common::files;
use schemars::JsonSchema;
use serde::Serialize;
use store::JournalDb;
use tempfile::TempDir;

use super::contents::Summary;
use crate::exit::usage;
use crate::output::Output;

const MIB: u64 = 1024 * 1024;
/// Bytes kept free on a running node's disk.
const RESERVE: u64 = 256 * MIB;
/// A RAM disk, in case the only disk is full.
const SHARED_MEMORY: &str = "/dev/shm";
const ELSEWHERE: &str =
    "cannot write the report: give --out a file on another disk, or - for standard output";

pub(super) enum Destination {
    Stdout,
    File(PathBuf),
    /// A new file in the working or else the temporary directory.
    Anywhere,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Written<'a> {
    file: &'a Path,
    bytes: usize,
    #[serde(flatten)]
    summary: &'a Summary,
}

impl Destination {
    /// Validates `--out` before anything is collected.
    pub(super) fn new(path: Option<&Path>, out: Output) -> Result<Self> {
        match path {
            None => Ok(Self::Anywhere),
            Some(path) if path != Path::new("-") => {
                files::refuse_existing(path)?;
                Ok(Self::File(path.to_owned()))
            }
            Some(_) if out.is_json() => {
                Err(usage("--out - and --json both need standard output: leave one out"))
            }
            Some(_) if io::stdout().is_terminal() => {
                Err(usage("--out - writes a tar archive: redirect standard output to a file or a pipe"))
            }
            Some(_) => Ok(Self::Stdout),
        }
    }

    pub(super) fn write(&self, disks: &Disks, summary: &Summary, tar: &[u8], out: Output) -> Result<()> {
        let write = |path: PathBuf| {
            disks.require_room(&files::folder_of(&path), u64::try_from(tar.len())?)?;
            files::write_new_secret(&path, tar)?;
            anyhow::Ok(path)
        };
        let size = format!("{} KiB", tar.len().div_ceil(1024));
        let file = match self {
            Self::Stdout => {
                let mut stdout = io::stdout().lock();
                stdout
                    .write_all(tar)
                    .and_then(|()| stdout.flush())
                    .context("cannot write to standard output")?;
                out.note_lines(format_args!("wrote the report to standard output ({size})\n{summary}"));
                return Ok(());
            }
            Self::File(path) => write(path.clone()).context(ELSEWHERE)?,
            Self::Anywhere => {
                let time: String =
                    summary.created.chars().filter(|letter| !"-:.".contains(*letter)).collect();
                let name = format!("capstan-report-{time}.tar");
                let dirs = [PathBuf::new(), std::env::temp_dir(), SHARED_MEMORY.into()];
                disks.try_each_dir(&dirs, |dir| write(dir.join(&name))).context(ELSEWHERE)?
            }
        };
        let written = Written { file: &file, bytes: tar.len(), summary };
        out.result(&written, format_args!("wrote {} ({size})\n{summary}", file.display()))
    }
}

pub(super) struct Disks {
    data_dir: Option<PathBuf>,
    is_in_use: bool,
    /// Report directory.
    beside: PathBuf,
}

impl Disks {
    pub(super) fn new(data_dir: Option<&Path>, destination: &Destination) -> Self {
        let beside = match destination {
            Destination::File(path) => files::folder_of(path),
            Destination::Stdout | Destination::Anywhere => PathBuf::from("."),
        };
        let data_dir = data_dir.and_then(|dir| dir.canonicalize().ok());
        Self { is_in_use: data_dir.as_deref().is_some_and(JournalDb::is_in_use), data_dir, beside }
    }

    /// Whether a node has the data directory open.
    pub(super) const fn is_in_use(&self) -> bool {
        self.is_in_use
    }

    /// Creates a private temporary directory for a database copy of this size.
    pub(super) fn scratch(&self, bytes: u64) -> Result<TempDir> {
        let make = |dir: &Path| {
            // Opening a database writes to it.
            self.require_room(dir, bytes.saturating_add(bytes / 4).saturating_add(4 * MIB))?;
            let private = Permissions::from_mode(0o700);
            Ok(tempfile::Builder::new().prefix(".capstan-report-").permissions(private).tempdir_in(dir)?)
        };
        let dirs = [std::env::temp_dir(), self.beside.clone(), SHARED_MEMORY.into()];
        self.try_each_dir(&dirs, make)
            .context("no room for a copy of the database: set TMPDIR to a directory on another disk")
    }

    /// Tries each of `dirs` outside the data directory.
    fn try_each_dir<T>(&self, dirs: &[PathBuf], attempt: impl Fn(&Path) -> Result<T>) -> Result<T> {
        let mut failures = Vec::new();
        for dir in dirs {
            let real = Path::new(".").join(dir).canonicalize().ok();
            if real.zip(self.data_dir.as_ref()).is_some_and(|(real, data_dir)| real.starts_with(data_dir)) {
                continue;
            }
            match attempt(dir) {
                Ok(done) => return Ok(done),
                Err(error) => failures.push(format!("{error:#}")),
            }
        }
        bail!(failures.join("; "))
    }

    fn require_room(&self, dir: &Path, bytes: u64) -> Result<()> {
        let shown = dir.display();
        let (free, _) = space(dir).with_context(|| format!("cannot use {shown}"))?;
        let device = |path: &Path| path.metadata().ok().map(|found| found.dev());
        let is_shared = self.is_in_use && self.data_dir.as_deref().and_then(device) == device(dir);
        let (reserve, whose) = if is_shared { (RESERVE, ", which the running node needs") } else { (0, "") };
        ensure!(free >= bytes.saturating_add(reserve), "{shown} has only {} KiB free{whose}", free / 1024);
        Ok(())
    }
}

/// Free and total bytes of the disk that `dir` is on.
pub(super) fn space(dir: &Path) -> io::Result<(u64, u64)> {
    let disk = rustix::fs::statvfs(dir)?;
    Ok((disk.f_bavail.saturating_mul(disk.f_frsize), disk.f_blocks.saturating_mul(disk.f_frsize)))
}

/// Size in bytes of a file or a directory's readable content, without the entry `except`. Links inside are
/// not followed.
pub(super) fn size(path: &Path, except: Option<&str>) -> u64 {
    let Ok(entries) = fs::read_dir(path) else { return path.metadata().map_or(0, |found| found.len()) };
    let entries = entries.flatten().filter(|entry| except.is_none_or(|name| entry.file_name() != name));
    let of = |entry: fs::DirEntry| match entry.metadata() {
        Ok(found) if found.is_dir() => size(&entry.path(), None),
        found => found.map_or(0, |found| found.len()),
    };
    entries.map(of).fold(0, u64::saturating_add)
}
