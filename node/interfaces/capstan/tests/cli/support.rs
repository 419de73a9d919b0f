//! Runs the binary in its own directory.

use std::io::Write;
use std::net::Ipv4Addr;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::LazyLock;

use serde_json::Value;
use tokio::net::TcpSocket;

/// An address on this machine at which nobody answers: the tests hold the port, and do not listen.
pub fn nowhere() -> &'static str {
    static HELD: LazyLock<(TcpSocket, String)> = LazyLock::new(test_support::http::silent_port);
    &HELD.1
}

/// A directory to run a binary in.
pub struct Place {
    dir: tempfile::TempDir,
    /// Address of its node, if it has one.
    pub address: Ipv4Addr,
}

/// How a run of the binary ended.
pub struct Ended {
    pub code: i32,
    pub stdout: String,
    pub stderr: String,
}

impl Place {
    pub fn new() -> Self {
        Self::at(Ipv4Addr::LOCALHOST)
    }

    pub fn at(address: Ipv4Addr) -> Self {
        Self { dir: tempfile::tempdir().unwrap(), address }
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub fn write(&self, name: &str, content: &str, mode: u32) {
        let path = self.path(name);
        let mut file = std::fs::OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(mode)
            .open(path)
            .unwrap();
        file.write_all(content.as_bytes()).unwrap();
    }

    /// The binary with these arguments, in the directory, with its own environment.
    pub fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_capstan"));
        command.args(args).current_dir(self.dir.path()).env_clear().stdin(Stdio::null());
        // Even empty, it keeps commands from this machine's own configuration.
        command.env("CAPSTAN__NETWORK__FILE", "");
        command
    }

    pub fn run(&self, args: &[&str]) -> Ended {
        Ended::run(&mut self.command(args))
    }

    /// Runs a command that must succeed, with `--json`, and reads its result.
    pub fn json(&self, args: &[&str]) -> Value {
        let ended = self.run(&[args, &["--json"]].concat());
        assert_eq!(ended.code, 0, "{args:?}: {}", ended.stderr);
        serde_json::from_str(&ended.stdout).unwrap()
    }

    /// An operator key with its password.
    pub fn operator_key(&self) -> Value {
        self.write("operator.pass", "correct horse battery\n", 0o600);
        self.json(&["operator", "key", "new", "--out", "operator.json", "--password-file", "operator.pass"])
    }
}

impl Ended {
    /// Runs the binary. What it prints with `--json` must fit the published schema.
    #[track_caller]
    pub fn run(command: &mut Command) -> Self {
        let ended = Self::of(command.output().unwrap());
        crate::schemas::assert_fits(command, &ended.stdout);
        ended
    }

    pub fn of(output: Output) -> Self {
        Self {
            code: output.status.code().unwrap(),
            stdout: String::from_utf8(output.stdout).unwrap(),
            stderr: String::from_utf8(output.stderr).unwrap(),
        }
    }
}

pub fn mode(path: &Path) -> u32 {
    use std::os::unix::fs::MetadataExt;
    std::fs::metadata(path).unwrap().mode() & 0o777
}
