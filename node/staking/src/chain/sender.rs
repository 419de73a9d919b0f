//! Signs a call, sends it, and waits until it is in a block.

use std::time::Duration;

use alloy_primitives::{Address, B256};
use common::Backoff;
use contracts_abi::{Call, RegistryEvent, Revert, Transaction};
use tokio::time::{Instant, sleep};

use super::error::ChainError;
use super::eth::{Receipt, event};
use super::gas::GasCeilings;
use super::registry::Registry;
use super::wallet::Wallet;
use crate::Signing;

/// The pause between requests for a receipt. It grows up to the maximum while they fail.
const POLL: Duration = Duration::from_millis(250);
const MAX_POLL: Duration = Duration::from_secs(4);
/// How long a receipt that was seen before may be missing: another client behind a load balancer may get the block later.
const RECHECK: Duration = Duration::from_secs(5);
/// An estimate on the block that last settled the operators lacks the writes that settle them again.
const SETTLEMENT_GAS: u64 = 100_000;

/// An account that calls the registry.
pub struct Sender<'a> {
    registry: &'a Registry,
    wallet: Wallet,
    /// A progress bar is shown instead of a line for each transaction.
    pub is_quiet: bool,
    ceilings: GasCeilings,
    next_nonce: Option<u64>,
    /// The hashes of this run's latest call to the registry and of its block.
    previous: Option<(B256, B256)>,
    wait: Duration,
}

/// A call that is in a block and was accepted.
#[derive(Debug, Clone)]
pub struct Mined {
    /// The transaction.
    pub hash: B256,
    /// The block.
    pub block: u64,
    block_hash: B256,
    /// The registry's events, in order.
    pub events: Vec<RegistryEvent>,
}

/// A signed transaction that nobody else has seen.
pub struct Prepared {
    to: Address,
    call: Call,
    raw: Vec<u8>,
    hash: B256,
}

/// A transaction that the execution client has, or may have.
pub struct Sent {
    to: Address,
    call: Call,
    hash: B256,
    /// Without an answer it may have arrived all the same: it is handed over again until the client has it.
    unanswered: Option<Vec<u8>>,
}

impl<'a> Sender<'a> {
    /// `account` chooses among the keys of a remote signer. `None` if nothing is to be sent.
    pub async fn open(
        registry: &'a Registry,
        signing: Signing,
        account: Option<Address>,
    ) -> crate::Result<Option<Self>> {
        let wallet = match signing.wallet {
            crate::Wallet::Key(signer) => Wallet::Local(signer),
            crate::Wallet::Remote(url) => Wallet::remote(&url, account).await?,
            crate::Wallet::Calldata | crate::Wallet::Safe(_) => return Ok(None),
        };
        let (ceilings, wait) =
            (GasCeilings { price: signing.max_gas_price, tip: signing.max_tip }, signing.wait);
        Ok(Some(Self { registry, wallet, ceilings, wait, is_quiet: false, previous: None, next_nonce: None }))
    }

    /// The account.
    pub fn address(&self) -> Address {
        self.wallet.address()
    }

    /// The nonce that the next transaction will have, once it is known.
    pub fn next_nonce(&self) -> Option<u64> {
        self.next_nonce
    }

    /// Waits until the account has no pending transaction, such as one of an interrupted run. Returns whether there was one.
    pub async fn wait_for_pending(&mut self) -> Result<bool, ChainError> {
        let (rpc, account, began) = (&self.registry.rpc, self.address(), Instant::now());
        let (first, mut next, mut is_announced) = (rpc.mined_nonce(account).await?, 0, false);
        loop {
            // The highest answer counts: behind a load balancer, only one client may have the transaction.
            next = rpc.next_nonce(account).await?.max(next);
            let nonce = rpc.mined_nonce(account).await?;
            if nonce >= next {
                self.next_nonce = Some(nonce);
                return Ok(nonce > first);
            }
            if began.elapsed() >= self.wait {
                return Err(ChainError::Pending { account, nonce });
            }
            if !std::mem::replace(&mut is_announced, true) {
                self.registry.out.note(format_args!("waiting for a pending transaction of {account}"));
            }
            sleep(POLL).await;
        }
    }

    /// The nonce of the next transaction. A gap means that the account did something which this run has not read, perhaps a registration
    /// that used up the owner's next nonce.
    async fn take_nonce(&mut self) -> Result<u64, ChainError> {
        let reported = self.registry.rpc.next_nonce(self.address()).await?;
        let nonce = self.next_nonce.unwrap_or(reported);
        if reported > nonce {
            return Err(ChainError::AccountInUse(self.address()));
        }
        self.next_nonce = Some(nonce.saturating_add(1));
        Ok(nonce)
    }

    /// Sends a call and waits for it. A call that the contract would refuse is not sent: the estimate tells.
    ///
    /// # Errors
    /// [`ChainError`]
    pub async fn send(&mut self, to: Address, call: Call) -> Result<Mined, ChainError> {
        let prepared = self.prepare(to, call).await?;
        self.confirm_previous().await?;
        let sent = self.hand_over(prepared).await?;
        let mined = self.outcome(&sent).await?;
        self.confirm_previous().await?;
        if to == self.registry.address {
            self.previous = Some((mined.hash, mined.block_hash));
        }
        Ok(mined)
    }

    /// Each batch builds on all before it. If the last one is still in its block, the earlier ones are still in theirs.
    async fn confirm_previous(&self) -> Result<(), ChainError> {
        let Some((hash, block_hash)) = self.previous else { return Ok(()) };
        match self.wait_for(hash, None, RECHECK).await {
            Ok(receipt) if receipt.block_hash == block_hash => Ok(()),
            Ok(_) => Err(ChainError::Reorganised { hash, last: None }),
            Err(ChainError::NotMined { last, .. }) => Err(ChainError::Reorganised { hash, last }),
            Err(error) => Err(error),
        }
    }

    /// Asks what the call needs and signs it. Nothing is sent yet.
    pub async fn prepare(&mut self, to: Address, call: Call) -> Result<Prepared, ChainError> {
        let (rpc, from) = (&self.registry.rpc, self.address());
        let estimate = rpc.estimate_gas(from, to, &call).await?;
        let transaction = Transaction {
            chain_id: self.registry.chain_id,
            nonce: self.take_nonce().await?,
            to: Some(to),
            call: call.clone(),
            // An eighth more: the state may change a little before the transaction is mined.
            gas_limit: estimate.saturating_add((estimate / 8).max(SETTLEMENT_GAS)),
            fees: self.ceilings.fees(rpc).await?,
        };
        let signed = self.wallet.sign(&transaction).await?;
        Ok(Prepared { to, call, raw: signed.raw, hash: signed.hash })
    }

    /// Gives the transaction to the execution client: from here on it may be mined, whatever happens to us or to the answer.
    pub async fn hand_over(&self, prepared: Prepared) -> Result<Sent, ChainError> {
        let Prepared { to, call, raw, hash } = prepared;
        let unanswered = match self.registry.rpc.send_raw(&raw).await {
            Ok(_) => None,
            Err(error) if is_known(&error) => None,
            Err(source) if source.is_refusal() => {
                return Err(ChainError::NotTaken { hash, source: Box::new(source) });
            }
            Err(_) => Some(raw),
        };
        if !self.is_quiet {
            self.registry.out.note(format_args!("transaction {hash} is sent, waiting for its block"));
        }
        Ok(Sent { to, call, hash, unanswered })
    }

    /// Waits until the transaction is in a block and tells what it did there.
    pub async fn outcome(&self, sent: &Sent) -> Result<Mined, ChainError> {
        let receipt = self.wait_for(sent.hash, sent.unanswered.as_deref(), self.wait).await?;
        let (hash, block) = (sent.hash, receipt.block_number.to());
        if receipt.status.is_zero() {
            return Err(ChainError::Failed { hash, reason: self.reason(sent, block).await });
        }
        let events = receipt.logs.into_iter().filter_map(|log| event(&log.into())).collect();
        Ok(Mined { hash, block, block_hash: receipt.block_hash, events })
    }

    /// Only the deadline ends this: clients throttle, restart, and answer with errors while they index, and the transaction is out.
    async fn wait_for(
        &self,
        hash: B256,
        mut unanswered: Option<&[u8]>,
        wait: Duration,
    ) -> Result<Receipt, ChainError> {
        let (began, mut pause) = (Instant::now(), Backoff::new(POLL, MAX_POLL));
        loop {
            let last = match self.registry.rpc.receipt(hash).await {
                Ok(Some(receipt)) => return Ok(receipt),
                Ok(None) => {
                    pause.reset();
                    None
                }
                Err(error) => {
                    pause.failed();
                    Some(Box::new(error))
                }
            };
            let left = wait.saturating_sub(began.elapsed());
            if left.is_zero() {
                return Err(ChainError::NotMined { hash, seconds: wait.as_secs(), last });
            }
            if let Some(raw) = unanswered
                && self.registry.rpc.send_raw(raw).await.map_or_else(|error| is_known(&error), |_| true)
            {
                unanswered = None;
            }
            sleep(pause.pause().min(left)).await;
        }
    }

    /// Why a mined transaction was reverted: a receipt does not say, so the call is run again on its block.
    async fn reason(&self, sent: &Sent, block: u64) -> Revert {
        match self.registry.rpc.try_call(self.address(), sent.to, &sent.call, block).await {
            Err(ChainError::Reverted(reason)) => reason,
            _ => Revert::Silent,
        }
    }
}

/// Whether a client refuses a transaction because it has it.
fn is_known(error: &ChainError) -> bool {
    let ChainError::Refused { message, .. } = error else { return false };
    let message = message.to_lowercase();
    ["already known", "alreadyknown", "known transaction", "already imported"]
        .iter()
        .any(|words| message.contains(words))
}
