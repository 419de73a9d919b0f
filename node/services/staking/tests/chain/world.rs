//! An execution client with the local registry, and its users. The tests of `daemon`'s accounting use it too.

use std::sync::{Arc, LazyLock};
use std::time::Duration;

use alloy_primitives::{Address, U256};
use contracts_abi::{RegistryEvent, call};
use crypto::rsa::OperatorPrivateKey;
use staking::chain::sender::Sender;
use staking::chain::{Action, Caller, Registry};
use staking::{
    Funding, Keyshares, NetworkRules, OperatorId, Register, SecretKey, Signing, Split, Staking, ValidatorKey,
    ValidatorsRegistered, Wallet,
};
use test_support::anvil::{self, Anvil, network_file};
use test_support::execution::proxy::{self, Faults};

/// Operator keys, made once: they are slow to make.
pub static OPERATORS: LazyLock<Vec<OperatorPrivateKey>> =
    LazyLock::new(|| (0..5).map(|_| OperatorPrivateKey::generate().unwrap()).collect());

/// Account 0 owns the registry and the operators, and account 1 the validators.
pub struct World {
    pub anvil: Anvil,
    /// Where the library reaches the execution client.
    pub url: String,
}

impl World {
    pub fn start(arguments: &[&str]) -> Self {
        let anvil = Anvil::with_registry(arguments);
        Self { url: anvil.url.clone(), anvil }
    }

    /// With the first `count` operators registered.
    pub async fn with_operators(count: usize) -> Self {
        let world = Self::start(&[]);
        for (i, id) in (0..count).zip(1..) {
            assert_eq!(world.register_operator(i, signing(0)).await.unwrap(), id);
        }
        world
    }

    /// From here on everything goes through a client that answers badly when it is told to.
    pub fn behind_a_faulty_client(&mut self) -> Arc<Faults> {
        let (url, faults) = proxy::before(self.anvil.rpc, |_, _| None);
        self.url = url;
        faults
    }

    pub async fn registry(&self) -> Registry {
        Registry::open(&self.url, &NetworkRules::from_toml(&network_file(31337, 3)).unwrap()).await.unwrap()
    }

    pub async fn staking(&self) -> Staking {
        self.registry().await.into()
    }

    /// Returns the id that the contract gives the `i`-th operator.
    pub async fn register_operator(&self, i: usize, signing: Signing) -> staking::Result<u64> {
        let call = call::operator::register(&OPERATORS[i].public_key().to_base64(), U256::ZERO, false);
        let registry = self.registry().await;
        let (_, events) =
            Caller::open(&registry, signing, None).await?.make(Action::new("register", call)).await?;
        let id = |event| {
            if let RegistryEvent::OperatorAdded { operator_id, .. } = event {
                Some(operator_id)
            } else {
                None
            }
        };
        Ok(events.into_iter().find_map(id).unwrap())
    }

    /// Splits the keys with these numbers among operators 1 to 4.
    pub async fn split(&self, numbers: &[u8]) -> Keyshares {
        let keys = numbers.iter().map(|number| ValidatorKey::Secret(secret(*number))).collect();
        let split = Split::new(account(1), [1, 2, 3, 4].map(OperatorId));
        self.staking().await.split(&split, keys).await.unwrap().keyshares
    }

    pub async fn register(&self, shares: &Keyshares) -> ValidatorsRegistered {
        self.staking().await.register(shares, unwatched(Funding::Nothing), signing(1)).await.unwrap()
    }
}

/// How to register where no beacon chain runs.
pub fn unwatched(funding: Funding) -> Register {
    let mut how = Register::new(funding);
    how.allow_live = true;
    how.allow_short_runway = true;
    how
}

/// Sends from the `i`-th funded account.
pub fn signing(i: usize) -> Signing {
    Signing::new(Wallet::Key(anvil::signer(i)))
}

/// Sends from the `i`-th funded account, and does not wait for a block.
pub async fn impatient_sender(registry: &Registry, i: usize) -> Sender<'_> {
    let mut signing = signing(i);
    signing.wait = Duration::ZERO;
    Sender::open(registry, signing, None).await.unwrap().unwrap()
}

pub fn account(i: usize) -> Address {
    anvil::signer(i).address()
}

pub fn secret(number: u8) -> SecretKey {
    SecretKey::from_be_bytes(&U256::from(number).to_be_bytes::<32>()).unwrap()
}
