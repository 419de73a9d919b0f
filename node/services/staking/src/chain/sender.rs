//! Signs a call, sends it, and waits until it is in a block.

use std::time::Duration;

use alloy_primitives::{Address, B256};
use contracts_abi::{Call, Fees, RegistryEvent, Revert, SignedTransaction, Transaction};
use tokio::time::{Instant, sleep};

use super::error::ChainError;
use super::eth::{Seen, event};
pub use super::fate::Sent;
use super::fate::{POLL, is_known, is_outbid, is_spent, may_be_forwarded};
use super::funds::Asset;
use super::gas::{GasCeilings, NEW_SLOTS_GAS, SETTLEMENT_GAS, limit_for, max_transaction_gas};
use super::registry::Registry;
use super::system::Queue;
use super::wallet::Wallet;
use crate::Signing;

/// Percent by which to outbid a pending transaction: at first, and after each rejection.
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
    stuck: Option<PendingTransaction>,
}

/// A mined, successful call.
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

/// A signed transaction that is not sent yet.
pub struct Prepared {
    transaction: Transaction,
    signed: SignedTransaction,
    /// It has the nonce of a pending transaction.
    replaces: bool,
}

/// A pending transaction that is to be replaced.
struct PendingTransaction {
    /// Its gas fees, if they are known.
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

    /// Waits until the account has no pending transaction, such as one of an interrupted run. Returns whether
    /// there was one.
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

    /// Makes the next transaction replace the account's pending one. Returns whether there is one.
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
        let what = seen
            .as_ref()
            .map_or_else(|| "the execution client gives no details".to_owned(), describe_pending);
        self.registry.out.warn(format_args!(
            "if this command sends a transaction, it cancels the pending transaction from {account} (nonce {nonce}): {what}"
        ));
        self.stuck = Some(PendingTransaction { fees: seen.as_ref().and_then(Seen::fees) });
        Ok(true)
    }

    /// Reserves the next nonce. Fails on a gap: the account sent a transaction unknown to this run, perhaps a
    /// registration that used up the owner's next nonce.
    async fn take_nonce(&mut self) -> Result<u64, ChainError> {
        let reported = self.registry.rpc.next_nonce(self.address()).await?;
        let nonce = self.next_nonce.unwrap_or(reported);
        if reported > nonce.saturating_add(self.stuck.is_some().into()) {
            return Err(ChainError::AccountInUse(self.address()));
        }
        self.next_nonce = Some(nonce.saturating_add(1));
        Ok(nonce)
    }

    /// Sends a call and waits until it is mined. A call that would revert fails at gas estimation.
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

    /// Checks that no reorg removed the previous call. If it is still in its block, so are all earlier ones.
    async fn confirm_previous(&self) -> Result<(), ChainError> {
        let Some((hash, block_hash)) = self.previous else { return Ok(()) };
        self.registry.check_still_in_block(hash, block_hash).await
    }

    /// Estimates gas and signs the call, without sending it.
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
            fees = self.ceilings.outbid(fees, stuck.fees.unwrap_or(fees), FIRST_RAISE);
        }
        let gas_limit = limit_for(estimate, reserve, max_transaction_gas(rpc).await?);
        let transaction =
            Transaction { chain_id: self.registry.chain_id, nonce, to: Some(to), call, gas_limit, fees };
        Ok(Prepared { signed: self.wallet.sign(&transaction).await?, transaction, replaces: stuck.is_some() })
    }

    /// Submits the transaction to the execution client. From then on it may be mined, even if we crash or get
    /// no response.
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
                    let raised = self.ceilings.outbid(transaction.fees, transaction.fees, NEXT_RAISE);
                    if std::mem::replace(&mut transaction.fees, raised) == raised {
                        return Err(ChainError::NotOutbid { account: from, nonce });
                    }
                    signed = self.wallet.sign(&transaction).await?;
                }
                Err(error) if is_known(&error) => break true,
                Err(source) if source.is_refusal() => {
                    // Check on any error text: a provider that retries returns the retry's error, such as
                    // "nonce too low".
                    if rpc.has_transaction(signed.hash).await.unwrap_or(false) {
                        break true;
                    }
                    // The client may be indexing, or another client responded: only an unused nonce proves it
                    // was not accepted.
                    let is_free = !is_spent(&source)
                        && !may_be_forwarded(&source)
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

    /// Waits until the transaction is mined, and returns its events.
    pub async fn outcome(&self, sent: &Sent) -> Result<Mined, ChainError> {
        let receipt = self.registry.wait_for_receipt(sent, self.wait, self.confirmations).await?;
        let (hash, block) = (sent.hash, receipt.block_number.to());
        if receipt.status.is_zero() {
            return Err(ChainError::Failed { hash, reason: self.revert_reason(sent, block).await });
        }
        let events = receipt.logs.into_iter().filter_map(|log| event(&log.into())).collect();
        Ok(Mined { hash, block, block_hash: receipt.block_hash, events })
    }

    /// Finds the revert reason, which a receipt lacks, by replaying the call on the transaction's block.
    async fn revert_reason(&self, sent: &Sent, block: u64) -> Revert {
        match self.registry.rpc.try_call(self.address(), sent.to, &sent.call, block).await {
            Err(ChainError::Reverted(reason)) => reason,
            _ => Revert::Silent,
        }
    }
}

/// Describes a pending transaction that may be cancelled.
fn describe_pending(Seen { hash, to, value, .. }: &Seen) -> String {
    let to = to.map_or_else(|| "a new contract".to_owned(), |to| to.to_string());
    format!("{hash}, with {} to {to}", Asset::Eth.money(*value))
}
