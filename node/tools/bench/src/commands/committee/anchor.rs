//! Anchor as a node of the scripted world. Written for Anchor 1.5.0-rc.1.

mod execution;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use alloy_primitives::hex;
use anyhow::{Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine};
use crypto::rsa::OperatorPrivateKey;
use serde_json::json;
use test_support::Process;
use types::SsvFork;
use url::Url;

use super::beacon_chain::{BeaconChain, GLOAS_EPOCH};
use super::beacon_node::spec;
use super::node::{HOST, Node, Site, free_port, run_in};
use crate::commands::registry::chain::{CONTRACT, Chain};

/// The variable that names its program, as for the local networks.
pub const VARIABLE: &str = "CAPSTAN_ANCHOR";
/// Its line in the log once it has read the registry.
const SYNCED: &str = "Sync complete";

/// The clients that it is to ask.
pub struct Clients<'a> {
    pub beacon: &'a Url,
    pub beacon_chain: &'a BeaconChain,
    pub execution: Arc<Chain>,
}

/// One configured Anchor.
pub struct Anchor {
    program: PathBuf,
    folder: PathBuf,
    flags: Vec<(&'static str, String)>,
}

impl Anchor {
    /// Only the network, addresses and files differ from its defaults, and it writes none of its three debug logs.
    pub async fn start(
        program: &Path,
        site: &Site,
        name: &str,
        key: &OperatorPrivateKey,
        clients: Clients<'_>,
    ) -> Result<(Self, Node)> {
        ensure!(site.fork == SsvFork::Alan, "Anchor is not set up for Boole");
        let identity = site.new_identity(name)?;
        let folder = identity.folder.clone();
        write_testnet(&folder.join("testnet"), clients.beacon_chain)?;
        fs::write(folder.join("operator.txt"), BASE64_STANDARD.encode(key.to_pem().as_bytes()))?;
        let network_key = hex::decode(fs::read_to_string(folder.join("network.key"))?.trim())?;
        fs::create_dir_all(folder.join("data/network"))?;
        fs::write(folder.join("data/network/key"), network_key)?;
        let (http, websocket) = execution::serve(clients.execution).await?;
        let api = free_port()?;
        let flags = vec![
            ("--testnet-dir", "testnet".to_owned()),
            ("--data-dir", "data".to_owned()),
            ("--key-file", "operator.txt".to_owned()),
            ("--logfile-max-number", "0".to_owned()),
            ("--libp2p-log-level", "info".to_owned()),
            ("--discv5-log-level", "info".to_owned()),
            ("--beacon-nodes", clients.beacon.to_string()),
            ("--execution-rpc", http),
            ("--execution-ws", websocket),
            ("--listen-addresses", HOST.to_string()),
            ("--port", identity.port.to_string()),
            ("--discovery-port", identity.port.to_string()),
            ("--quic-port", free_port()?.to_string()),
            ("--enr-address", HOST.to_string()),
            ("--enr-udp-port", identity.port.to_string()),
            ("--http-port", api.to_string()),
        ];
        let anchor = Self { program: program.to_owned(), folder, flags };
        let node = Node::of(anchor.launch()?, identity, api)?;
        Ok((anchor, node))
    }

    pub fn launch(&self) -> Result<Process> {
        let mut command = Command::new(&self.program);
        command.args(["node", "--http", "--disable-upnp"]).env("NO_COLOR", "1");
        for (flag, value) in &self.flags {
            command.args([flag, value.as_str()]);
        }
        run_in(&self.folder, &mut command)
    }

    /// Whether it has read the registry since its last start.
    pub fn has_synced(&self) -> Result<bool> {
        Ok(fs::read_to_string(self.folder.join("log"))?.contains(SYNCED))
    }
}

/// The folder that `--testnet-dir` names. JSON is YAML.
fn write_testnet(folder: &Path, chain: &BeaconChain) -> Result<()> {
    let files = [
        ("config.yaml", json!(spec(chain)).to_string()),
        ("deposit_contract_block.txt", "0".to_owned()),
        ("ssv_network_name.txt", "local".to_owned()),
        ("ssv_domain_type.txt", "00000402".to_owned()),
        ("ssv_contract_address.txt", CONTRACT.to_string()),
        ("ssv_contract_block.txt", "1".to_owned()),
        ("glamsterdam_epoch.txt", GLOAS_EPOCH.to_string()),
    ];
    fs::create_dir_all(folder)?;
    for (name, text) in files {
        fs::write(folder.join(name), text)?;
    }
    Ok(())
}
