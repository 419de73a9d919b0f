//! The contract commands against a real execution client with the local registry.

mod ceremonies;
mod refusals;
mod staking;

use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};

use ::staking::chain::Registry;
use ::staking::chain::rpc::Rpc;
use ::staking::chain::sender::Sender;
use alloy_primitives::Address;
use crypto::bls::SecretKey;
use crypto::keystore::{Kdf, Password, ValidatorKeystore};
use crypto::rsa::OperatorPrivateKey;
use tempfile::TempDir;
use test_support::anvil::{Anvil, CONTRACT, KEYS, network_file};
use test_support::execution::proxy::{self, Faults};
use types::OperatorId;

use super::args::{ChainArgs, FundingArgs, SendArgs};
use crate::commands::operator_register::{self, OperatorRegisterArgs, OperatorRegistered};
use crate::commands::validator_register::{self, Overrides, ValidatorRegisterArgs, ValidatorsRegistered};
use crate::commands::validator_split::{self, ValidatorSplitArgs, ValidatorsSplit};
use crate::output::Output;

const PASSWORD: &str = "a password of tests";
pub(super) const OUT: Output = Output::new(true);

/// Operator keys, made once: they are slow to make.
static OPERATORS: LazyLock<Vec<OperatorPrivateKey>> =
    LazyLock::new(|| (0..5).map(|_| OperatorPrivateKey::generate().unwrap()).collect());

/// An execution client with the registry, and a directory with its users' files.
struct World {
    anvil: Anvil,
    url: String,
    dir: TempDir,
}

impl World {
    async fn start(arguments: &[&str]) -> Self {
        let anvil = Anvil::with_registry(arguments);
        let world = Self { url: anvil.url.clone(), anvil, dir: tempfile::tempdir().unwrap() };
        world.write("network.toml", &network_file(31337, 3), 0o644);
        world.write("password", PASSWORD, 0o600);
        for (i, key) in KEYS.iter().enumerate() {
            world.write(&format!("signer-{i}"), key, 0o600);
        }
        world
    }

    /// With the first `count` operators registered by account 0.
    async fn with_operators(count: usize) -> Self {
        let world = Self::start(&[]).await;
        for i in 0..count {
            let registered = world.register_operator(i).await.unwrap();
            let id = u64::try_from(i).unwrap() + 1;
            assert!(matches!(registered, OperatorRegistered::Sent { operator_id, .. } if operator_id == id));
        }
        world
    }

    async fn rpc(&self) -> Rpc {
        Rpc::connect(&self.url).await.unwrap()
    }

    /// From here on everything goes through a client that answers badly when it is told to.
    fn behind_a_faulty_client(&mut self) -> Arc<Faults> {
        let (url, faults) = proxy::before(self.anvil.rpc, |_, _| None);
        self.url = url;
        faults
    }

    async fn registry(&self) -> Registry {
        self.chain().open().await.unwrap()
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn write(&self, name: &str, content: &str, mode: u32) {
        write(&self.path(name), content, mode);
    }

    fn chain(&self) -> ChainArgs {
        ChainArgs {
            network: Some(self.path("network.toml").display().to_string()),
            execution_url: Some(self.url.clone()),
            ..ChainArgs::default()
        }
    }

    fn signed_by(&self, account: usize) -> SendArgs {
        let signer_key_file = Some(self.path(&format!("signer-{account}")));
        SendArgs { signer_key_file, wait_seconds: 60, ..SendArgs::default() }
    }

    async fn sender<'a>(
        &self,
        registry: &'a Registry,
        account: usize,
        wait: std::time::Duration,
    ) -> Sender<'a> {
        let mut signing = self.signed_by(account).signing(&self.chain(), OUT).unwrap();
        signing.wait = wait;
        Sender::open(registry, signing, None).await.unwrap().unwrap()
    }

    fn operator_args(&self, i: usize) -> OperatorRegisterArgs {
        let name = format!("operator-{i}");
        self.write(&name, &OPERATORS[i].to_pem(), 0o600);
        OperatorRegisterArgs {
            chain: self.chain(),
            key: Some(self.path(&name)),
            password_file: None,
            fee: "0".parse().unwrap(),
            private: false,
            send: self.signed_by(0),
        }
    }

    async fn register_operator(&self, i: usize) -> anyhow::Result<OperatorRegistered> {
        Ok(operator_register::register(&self.operator_args(i), OUT).await?.outcome)
    }

    /// Writes a keystore with the secret key of this number.
    fn keystore(&self, name: &str, number: u8) {
        let password = Password::new(PASSWORD).unwrap();
        let keystore =
            ValidatorKeystore::encrypt(&secret(number), &password, Kdf::Pbkdf2, "", &mut rand::rng())
                .unwrap();
        self.write(name, &keystore.to_json().unwrap(), 0o600);
    }

    fn split_args(&self, keystores: &[&str], operators: &[u64], out: &str) -> ValidatorSplitArgs {
        ValidatorSplitArgs {
            chain: self.chain(),
            owner: account(1),
            operators: operators.iter().copied().map(OperatorId).collect(),
            keystore: keystores.iter().map(|name| self.path(name)).collect(),
            password_file: self.path("password"),
            first_nonce: None,
            moving: false,
            file_version: None,
            spread: Vec::new(),
            out: self.path(out),
        }
    }

    async fn split(
        &self,
        keystores: &[&str],
        operators: &[u64],
        out: &str,
    ) -> anyhow::Result<ValidatorsSplit> {
        validator_split::split(&self.split_args(keystores, operators, out), OUT).await
    }

    fn register_args(&self, file: &str) -> ValidatorRegisterArgs {
        ValidatorRegisterArgs {
            listener: super::args::ListenerArgs::default(),
            chain: self.chain(),
            keyshares: self.path(file),
            funding: FundingArgs::default(),
            stake: Default::default(),
            // No beacon chain runs here.
            overrides: Overrides { allow_live: true, ..Overrides::default() },
            rounds: Default::default(),
            trust_logs: false,
            trust_order: false,
            send: self.signed_by(1),
        }
    }

    async fn register(&self, file: &str) -> anyhow::Result<ValidatorsRegistered> {
        validator_register::register_all(&self.register_args(file), OUT).await
    }
}

fn write(path: &Path, content: &str, mode: u32) {
    use std::os::unix::fs::PermissionsExt;
    std::fs::write(path, content).unwrap();
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode)).unwrap();
}

/// The address of the `i`-th funded account.
fn account(i: usize) -> Address {
    test_support::anvil::signer(i).address()
}

fn secret(number: u8) -> SecretKey {
    let mut bytes = [0; 32];
    bytes[31] = number;
    SecretKey::from_be_bytes(&bytes).unwrap()
}
