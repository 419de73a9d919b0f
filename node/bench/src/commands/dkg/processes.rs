//! The commands themselves: four operators and whoever asks them, each a process, over HTTPS on this machine.

use std::fs;
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use crypto::rsa::OperatorPrivateKey;
use tempfile::TempDir;
use test_support::Process;

use crate::commands::support::capstan;

const OWNER: &str = "0x4242424242424242424242424242424242424242";
/// A certificate of the tests; it is not looked at.
const CERTIFICATES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../test-support/certificates");
const START_TIMEOUT: Duration = Duration::from_secs(20);

/// A folder with the operators' keys.
pub struct Operators {
    program: PathBuf,
    folder: TempDir,
    /// With the port of each, and a file with its key.
    operators: Vec<(u16, PathBuf)>,
}

impl Operators {
    pub fn new(count: usize) -> Result<Self> {
        let program = capstan()?;
        let folder = tempfile::tempdir()?;
        let (mut operators, mut listed) = (Vec::new(), Vec::new());
        for id in 1..=count {
            let key = OperatorPrivateKey::generate()?;
            let file = folder.path().join(format!("operator-{id}.pem"));
            fs::write(&file, key.to_pem().as_bytes())?;
            fs::set_permissions(&file, fs::Permissions::from_mode(0o600))?;
            let port = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?.port();
            let (text, address) = (key.public_key().to_base64(), format!("https://127.0.0.1:{port}"));
            listed.push(serde_json::json!({ "id": id, "public_key": text, "ip": address }));
            operators.push((port, file));
        }
        fs::write(folder.path().join("operators.json"), serde_json::to_string(&listed)?)?;
        Ok(Self { program, folder, operators })
    }

    /// How long `capstan dkg init` takes. The operators are new ones each time: they let nobody begin more than 200 ceremonies a minute.
    pub fn init(&self, validators: u32) -> Result<Duration> {
        let _running = self.start()?;
        let out = self.folder.path().join("made");
        let file = self.folder.path().join("operators.json");
        let ids: Vec<_> = (1..=self.operators.len()).map(|id| id.to_string()).collect();
        let start = Instant::now();
        let done = Command::new(&self.program)
            .args(["dkg", "init", "--network", "hoodi", "--insecure", "--first-nonce", "0"])
            .args(["--owner", OWNER, "--withdrawal", OWNER, "--operators", &ids.join(",")])
            .args(["--validators", &validators.to_string()])
            .args([Path::new("--operators-file"), &file, Path::new("--out"), &out])
            .output()?;
        let took = start.elapsed();
        ensure!(done.status.success(), "capstan dkg init: {}", String::from_utf8_lossy(&done.stderr));
        fs::remove_dir_all(&out)?;
        Ok(took)
    }

    fn start(&self) -> Result<Vec<Process>> {
        let mut running = Vec::new();
        for (id, (port, key)) in (1..).zip(&self.operators) {
            let certificates = Path::new(CERTIFICATES);
            let child = Command::new(&self.program)
                .args([
                    "dkg",
                    "operator",
                    "--listen",
                    "127.0.0.1",
                    "--id",
                    &format!("{id}"),
                    "--port",
                    &port.to_string(),
                ])
                .args([Path::new("--key"), key, Path::new("--tls-cert"), &certificates.join("server.pem")])
                .args([Path::new("--tls-key"), &certificates.join("server.key")])
                .args([Path::new("--out"), &self.folder.path().join(format!("results-{id}"))])
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn()
                .with_context(|| format!("cannot start {}", self.program.display()))?;
            running.push(Process(child));
        }
        let start = Instant::now();
        for (port, _) in &self.operators {
            while TcpStream::connect((Ipv4Addr::LOCALHOST, *port)).is_err() {
                ensure!(start.elapsed() < START_TIMEOUT, "an operator does not listen on port {port}");
                sleep(Duration::from_millis(20));
            }
        }
        Ok(running)
    }
}
