//! Signs a call, sends it, and waits until it is in a block.

use std::time::Duration;

use alloy_primitives::{Address, B256};
use contracts_abi::{Call, Fees, RegistryEvent, Revert, SignedTransaction, Transaction};
use tokio::time::{Instant, sleep};

use super::error::ChainError;
use super::eth::{Seen, event};
pub use super::fate::Sent;
use super::fate::{POLL, is_known, is_outbid, is_spent};
use super::funds::Asset;
use super::gas::{GasCeilings, NEW_SLOTS_GAS, SETTLEMENT_GAS, limit_for, most_gas};
use super::registry::Registry;
use super::system::Queue;
use super::wallet::Wallet;
use crate::Signing;

/// By how many percent a pending transaction is outbid at first, and after each refusal.
const FIRST_RAISE: u128 = 15;
const NEXT_RAISE: u128 = 100;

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
    confirmations: u64,
    stuck: Option<Stuck>,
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
    transaction: Transaction,
    signed: SignedTransaction,
    /// It has the nonce of a pending transaction.
    replaces: bool,
}

/// A pending transaction whose place the next one takes.
struct Stuck {
    /// What it offers, if the client tells.
    fees: Option<Fees>,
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
        Ok(Some(Self {
            registry,
            wallet,
            ceilings,
            wait,
            confirmations: signing.confirmations,
            is_quiet: false,
            previous: None,
            next_nonce: None,
            stuck: None,
        }))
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
                self.registry.out.note(format_args!("waiting for a pending transaction from {account}"));
            }
            sleep(POLL).await;
        }
    }

    /// Has the next transaction take the place of the account's pending one. Returns whether there is one.
    pub async fn replace_pending(&mut self) -> Result<bool, ChainError> {
        let (rpc, account) = (&self.registry.rpc, self.address());
        let next = rpc.next_nonce(account).await?;
        let nonce = rpc.mined_nonce(account).await?;
        self.next_nonce = Some(nonce);
        match next.saturating_sub(nonce) {
            0 => return Ok(false),
            1 => {}
            count => return Err(ChainError::SeveralPending { account, count }),
        }
        let seen = rpc.pending(account, nonce).await;
        let what =
            seen.as_ref().map_or_else(|| "the execution client gives no details".to_owned(), described);
        self.registry.out.warn(format_args!(
            "if this command sends a transaction, it cancels the pending transaction from {account} (nonce {nonce}): {what}"
        ));
        self.stuck = Some(Stuck { fees: seen.as_ref().and_then(Seen::fees) });
        Ok(true)
    }

    /// The nonce of the next transaction. A gap means that the account did something which this run has not read, perhaps a registration
    /// that used up the owner's next nonce.
    async fn take_nonce(&mut self) -> Result<u64, ChainError> {
        let reported = self.registry.rpc.next_nonce(self.address()).await?;
        let nonce = self.next_nonce.unwrap_or(reported);
        if reported > nonce.saturating_add(self.stuck.is_some().into()) {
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
        self.registry.still_in(hash, block_hash).await
    }

    /// Asks what the call needs and signs it. Nothing is sent yet.
    pub async fn prepare(&mut self, to: Address, call: Call) -> Result<Prepared, ChainError> {
        let (rpc, from) = (&self.registry.rpc, self.address());
        let estimate = match self.stuck {
            Some(_) => rpc.estimate_gas_without_pool(from, to, &call).await?,
            None => rpc.estimate_gas(from, to, &call).await?,
        };
        let is_request = Queue::ALL.iter().any(|queue| queue.address() == to);
        let reserve = if is_request { NEW_SLOTS_GAS } else { SETTLEMENT_GAS };
        let nonce = self.take_nonce().await?;
        let (mut fees, stuck) = (self.ceilings.fees(rpc).await?, self.stuck.take());
        if let Some(stuck) = &stuck {
            fees = self.ceilings.above(fees, stuck.fees.unwrap_or(fees), FIRST_RAISE);
        }
        let gas_limit = limit_for(estimate, reserve, most_gas(rpc).await?);
        let transaction =
            Transaction { chain_id: self.registry.chain_id, nonce, to: Some(to), call, gas_limit, fees };
        Ok(Prepared { signed: self.wallet.sign(&transaction).await?, transaction, replaces: stuck.is_some() })
    }

    /// Gives the transaction to the execution client: from here on it may be mined, whatever happens to us or to the answer.
    pub async fn hand_over(&self, prepared: Prepared) -> Result<Sent, ChainError> {
        let (Prepared { mut transaction, mut signed, replaces }, from) = (prepared, self.address());
        let (rpc, nonce) = (&self.registry.rpc, transaction.nonce);
        let is_answered = loop {
            match rpc.send_raw(&signed.raw).await {
                Ok(_) => break true,
                Err(error) if replaces && error.is_refusal() && rpc.mined_nonce(from).await? > nonce => {
                    return Err(ChainError::MaybeRepeated(from));
                }
                Err(error) if replaces && is_outbid(&error) => {
                    let raised = self.ceilings.above(transaction.fees, transaction.fees, NEXT_RAISE);
                    if std::mem::replace(&mut transaction.fees, raised) == raised {
                        return Err(ChainError::NotOutbid { account: from, nonce });
                    }
                    signed = self.wallet.sign(&transaction).await?;
                }
                Err(error) if is_known(&error) => break true,
                Err(source) if source.is_refusal() => {
                    // In whatever words: a provider that repeats a request passes on the refusal of the second, such as "nonce too low".
                    if rpc.has_transaction(signed.hash).await.unwrap_or(false) {
                        break true;
                    }
                    // The client may be indexing, or another one may have answered: only a free nonce shows that nothing was taken.
                    let is_free = !is_spent(&source)
                        && (replaces || rpc.next_nonce(from).await.is_ok_and(|next| next <= nonce));
                    let (hash, source) = (signed.hash, Box::new(source));
                    return Err(if is_free {
                        ChainError::NotTaken { hash, source }
                    } else {
                        ChainError::MaybeTaken { hash, nonce, source }
                    });
                }
                Err(_) => break false,
            }
        };
        let (SignedTransaction { raw, hash }, Transaction { to, call, .. }) = (signed, transaction);
        if !self.is_quiet {
            self.registry.out.note(format_args!("transaction {hash} sent, waiting for it to be mined"));
        }
        Ok(Sent {
            from,
            nonce,
            to: to.unwrap_or_default(),
            call,
            hash,
            unanswered: (!is_answered).then_some(raw),
        })
    }

    /// Waits until the transaction is in a block and tells what it did there.
    pub async fn outcome(&self, sent: &Sent) -> Result<Mined, ChainError> {
        let receipt = self.registry.fate(sent, self.wait, self.confirmations).await?;
        let (hash, block) = (sent.hash, receipt.block_number.to());
        if receipt.status.is_zero() {
            return Err(ChainError::Failed { hash, reason: self.reason(sent, block).await });
        }
        let events = receipt.logs.into_iter().filter_map(|log| event(&log.into())).collect();
        Ok(Mined { hash, block, block_hash: receipt.block_hash, events })
    }

    /// Why a mined transaction was reverted: a receipt does not say, so the call is run again on its block.
    async fn reason(&self, sent: &Sent, block: u64) -> Revert {
        match self.registry.rpc.try_call(self.address(), sent.to, &sent.call, block).await {
            Err(ChainError::Reverted(reason)) => reason,
            _ => Revert::Silent,
        }
    }
}

/// A pending transaction, for whoever is about to cancel it.
fn described(Seen { hash, to, value, .. }: &Seen) -> String {
    let to = to.map_or_else(|| "a new contract".to_owned(), |to| to.to_string());
    format!("{hash}, with {} to {to}", Asset::Eth.money(*value))
}
