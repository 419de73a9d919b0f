//! A node as a process of its own, and what the system knows of it.

use std::fs;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bench::memory::resident_kib;
use crypto::rsa::OperatorPrivateKey;
use serde_json::Value;
use test_support::Process;
use types::SsvFork;
use url::Url;

use super::beacon_chain::{GLOAS_EPOCH, SECONDS_PER_SLOT};
use crate::commands::support::capstan;

pub const HOST: Ipv4Addr = Ipv4Addr::LOCALHOST;
/// Timeout of a request to a node, so that a frozen node does not hang the benchmark.
pub const API_TIMEOUT: Duration = Duration::from_mins(1);
/// Of the times in `/proc`: `USER_HZ`, the same on all systems that this runs on.
const MILLIS_PER_TICK: u64 = 10;

/// What all nodes of a network share.
pub struct Site {
    pub program: PathBuf,
    pub folder: PathBuf,
    pub execution: Url,
    pub fork: SsvFork,
    pub has_glamsterdam: bool,
    pub slot_seconds: u64,
    /// Of the nodes that are started from now on, as `nice` takes it.
    pub niceness: u8,
    /// Whether they register their validators with builders.
    pub has_builder: bool,
    /// Further sections of their configuration.
    pub settings: String,
}

/// The description of the network, as that of the main network but for its names.
pub fn network_text(fork: SsvFork) -> String {
    network_text_at(fork, SECONDS_PER_SLOT, None)
}

/// The same with slots of so many seconds, rounds in proportion, and this epoch of Glamsterdam.
pub fn network_text_at(fork: SsvFork, seconds: u64, glamsterdam: Option<u64>) -> String {
    let (quick, slow) = (seconds * 1_000 / 6, seconds * 10_000);
    let boole = match fork {
        SsvFork::Alan => "",
        SsvFork::Boole => "boole = 1\n",
    };
    let glamsterdam = glamsterdam.map(|epoch| format!("glamsterdam = {epoch}\n")).unwrap_or_default();
    format!(
        "name = \"local\"\npreset = \"mainnet\"\nchain_id = 31337\ncontract = \"{}\"\ndeploy_block = 1\nfollow_distance = 1\n\
             seconds_per_slot = {seconds}\n[domains]\nalan = \"0x00000402\"\nboole = \"0x00000403\"\n[timeouts]\nquick_ms = {quick}\n\
             slow_ms = {slow}\n[peers]\nip_colocation_limit = 0\ninbound_rate_limit = 0\n[forks]\n{boole}{glamsterdam}",
        crate::commands::registry::chain::CONTRACT
    )
}

impl Site {
    /// For the `capstan` of this build, before Boole.
    pub fn new(folder: &Path, execution: Url) -> Result<Self> {
        Ok(Self::of(capstan()?, folder, execution))
    }

    /// The same for another program.
    pub fn of(program: PathBuf, folder: &Path, execution: Url) -> Self {
        Self {
            program,
            folder: folder.to_owned(),
            execution,
            fork: SsvFork::Alan,
            has_glamsterdam: false,
            slot_seconds: SECONDS_PER_SLOT,
            niceness: 0,
            has_builder: true,
            settings: String::new(),
        }
    }

    /// Writes the description of the network.
    pub fn write_network(&self) -> Result<()> {
        let text = network_text_at(self.fork, self.slot_seconds, self.has_glamsterdam.then_some(GLOAS_EPOCH));
        Ok(fs::write(self.network(), text)?)
    }

    fn network(&self) -> PathBuf {
        self.folder.join("network.toml")
    }

    /// Runs the node that is configured in the folder of this name.
    pub fn launch(&self, name: &str) -> Result<Process> {
        let mut command = Command::new("nice");
        command.args(["-n", &self.niceness.to_string()]).arg(&self.program);
        run_in(&self.folder.join(name), command.args(["run", "--config", "capstan.toml"]))
    }

    /// Makes a node's folder, with its network key, and chooses its port.
    pub fn new_identity(&self, name: &str) -> Result<Identity> {
        let folder = self.folder.join(name);
        fs::create_dir_all(&folder)?;
        let network_key = folder.join("network.key");
        self.ask(&["network", "key", "new", "--out", text(&network_key)?])?;
        let port = free_port()?;
        let shown = self.ask(&[
            "network",
            "key",
            "show",
            "--key",
            text(&network_key)?,
            "--network",
            text(&self.network())?,
            "--address",
            &HOST.to_string(),
            "--tcp-port",
            &port.to_string(),
            "--udp-port",
            &port.to_string(),
        ])?;
        let record = shown["enr"].as_str().context("a node without a record")?.to_owned();
        let peer_id = shown["peer_id"].as_str().context("a node without a peer id")?.to_owned();
        Ok(Identity { folder, record, peer_id, port })
    }

    /// What a command answers.
    pub fn ask(&self, arguments: &[&str]) -> Result<Value> {
        let output = Command::new(&self.program).args(arguments).arg("--json").output()?;
        let text = String::from_utf8_lossy(&output.stdout);
        ensure!(output.status.success(), "capstan {}: {text}", arguments.join(" "));
        Ok(serde_json::from_str(&text)?)
    }
}

/// Starts a program in a folder, which gets a new file `log` with all that it prints.
pub fn run_in(folder: &Path, command: &mut Command) -> Result<Process> {
    let log = fs::File::create(folder.join("log"))?;
    command.current_dir(folder).stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
    Ok(Process(command.spawn()?))
}

/// How others know a node.
pub struct Identity {
    /// It has the file `network.key`.
    pub folder: PathBuf,
    record: String,
    peer_id: String,
    pub port: u16,
}

pub struct Node {
    pub process: Process,
    pub api: Url,
    /// Where others reach it.
    pub record: String,
    pub peer_id: String,
    port: u16,
}

/// A port that nobody has, for both protocols.
pub fn free_port() -> Result<u16> {
    let taken = TcpListener::bind((HOST, 0))?.local_addr()?.port();
    UdpSocket::bind((HOST, taken))?;
    Ok(taken)
}

fn text(path: &Path) -> Result<&str> {
    path.to_str().context("a path that is no text")
}

impl Node {
    /// Starts a node with a new folder; it learns of the others by their records.
    pub fn start(
        site: &Site,
        name: &str,
        key: &OperatorPrivateKey,
        beacon: &Url,
        others: &[&str],
    ) -> Result<Self> {
        let identity = site.new_identity(name)?;
        let Identity { folder, port, .. } = &identity;
        fs::write(folder.join("operator.pem"), key.to_pem().as_bytes())?;
        let api = free_port()?;
        let config = format!(
            "data_dir = \"data\"\n[network]\nfile = \"../network.toml\"\n[execution]\nurls = [\"{}\"]\n[beacon]\nurls = [\"{beacon}\"]\n\
             [operator]\nkey_file = \"operator.pem\"\n[p2p]\nkey_file = \"network.key\"\nlisten = \"{HOST}\"\ntcp_port = {port}\n\
             udp_port = {port}\nexternal_address = \"{HOST}\"\nbootnodes = {others:?}\n[api]\nlisten = \"{HOST}\"\nport = {api}\n\
             [proposals]\nbuilder = {}\n",
            site.execution, site.has_builder
        );
        fs::write(folder.join("capstan.toml"), config + &site.settings)?;
        Self::of(site.launch(name)?, identity, api)
    }

    /// A node that has been started, with its API on this port.
    pub fn of(process: Process, identity: Identity, api: u16) -> Result<Self> {
        let Identity { record, peer_id, port, .. } = identity;
        Ok(Self { process, api: format!("http://{HOST}:{api}").parse()?, record, peer_id, port })
    }

    pub fn pid(&self) -> u32 {
        self.process.0.id()
    }

    /// Sends a signal, as `kill` takes it, and waits for the end.
    pub fn stop(&mut self, signal: &str) -> Result<()> {
        ensure!(
            Command::new("kill").args([signal, &self.pid().to_string()]).status()?.success(),
            "kill failed"
        );
        self.process.0.wait()?;
        Ok(())
    }

    /// What its interface answers.
    pub async fn get(&self, path: &str) -> Result<Value> {
        let request = reqwest::Client::builder().timeout(API_TIMEOUT).build()?.get(self.api.join(path)?);
        Ok(request.send().await?.json().await?)
    }

    /// Returns `true` if the process has exited.
    pub fn has_ended(&self) -> bool {
        fs::read_link(format!("/proc/{}/exe", self.pid())).is_err()
    }

    /// Milliseconds of processor time since its start.
    pub fn processor_millis(&self) -> Result<u64> {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.process.0.id()))?;
        // After the name in brackets, which may hold anything: state is the first field, user and system time
        // the 12th and 13th.
        let (_, fields) = stat.rsplit_once(')').context("no process")?;
        let times = fields.split_whitespace().skip(11).take(2).map(str::parse::<u64>);
        Ok(times.sum::<Result<u64, _>>()?.saturating_mul(MILLIS_PER_TICK))
    }

    /// Memory in KiB.
    pub fn memory_kib(&self) -> Result<u64> {
        resident_kib(self.process.0.id())
    }

    /// Bytes that it sent to the others over its open connections.
    pub fn sent(&self, others: &[u16]) -> Result<u64> {
        let output = Command::new("ss").args(["-tinpHO"]).output().context("ss of iproute2 is needed")?;
        let (output, owner) =
            (String::from_utf8_lossy(&output.stdout), format!("pid={},", self.process.0.id()));
        let is_ours = |line: &&str| {
            let mut ports =
                line.split_whitespace().skip(3).take(2).filter_map(|address| address.rsplit(':').next());
            line.contains(&owner) && ports.any(|port| port.parse().is_ok_and(|port| others.contains(&port)))
        };
        let sent = |line: &str| {
            line.split_whitespace().find_map(|word| word.strip_prefix("bytes_sent:")?.parse::<u64>().ok())
        };
        Ok(output.lines().filter(is_ours).filter_map(sent).sum())
    }

    pub const fn port(&self) -> u16 {
        self.port
    }
}
