//! How contract calls are signed.

use std::path::PathBuf;
use std::time::Duration;

use alloy_primitives::Address;
use contracts_abi::Signer;

const GWEI: u128 = 1_000_000_000;

/// Who signs a call.
#[derive(Clone)]
#[non_exhaustive]
pub enum Wallet {
    /// A key in this process; the call is sent.
    Key(Signer),
    /// The JSON-RPC address of a signer with `eth_signTransaction`; the call is sent.
    Remote(String),
    /// No signer: the call is returned as [`crate::Outcome::Shown`].
    Calldata,
    /// A Safe: the call is written to this new file for its Transaction Builder, or to numbered ones if there
    /// are several.
    Safe(PathBuf),
}

/// Who signs, and within which limits.
#[derive(Clone)]
#[non_exhaustive]
pub struct Signing {
    /// Who signs.
    pub wallet: Wallet,
    /// The calling account, if there is no key and it is not the owner.
    pub from: Option<Address>,
    /// How long to wait for a transaction to get into a block.
    pub wait: Duration,
    /// The highest gas price to pay, base fee and tip together, in wei.
    pub max_gas_price: u128,
    /// The highest tip per gas, in wei. Far lower than the price: an exaggerated base fee is refunded, a tip
    /// is not.
    pub max_tip: u128,
    /// Blocks to wait for after a transaction is mined. A later reorg goes unnoticed.
    pub confirmations: u64,
    /// Outbid the account's pending transaction instead of waiting for it. Only one of the two can get into a
    /// block.
    pub replace_pending: bool,
    /// Send only if this is the account's next nonce, so that an earlier transaction with it cannot be mined
    /// as well.
    pub if_nonce: Option<u64>,
}

impl Signing {
    /// Waits three minutes, and pays up to 100 gwei for gas, of which 10 as a tip.
    pub const fn new(wallet: Wallet) -> Self {
        Self {
            wallet,
            from: None,
            wait: Duration::from_secs(180),
            max_gas_price: 100 * GWEI,
            max_tip: 10 * GWEI,
            confirmations: 0,
            replace_pending: false,
            if_nonce: None,
        }
    }
}
