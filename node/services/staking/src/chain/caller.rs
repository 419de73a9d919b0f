//! Makes contract calls: each is simulated, and then sent, shown, or written for a Safe.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use alloy_primitives::{Address, U256};
use common::files::write_new_secret;
use contracts_abi::{Call, RegistryEvent, token};
use keyshares::batches;
use types::rules::ShareLayout;

use super::error::ChainError;
use super::funds::Asset;
use super::layout::SIGNING_TIME;
use super::outcome::{Outcome, ShownCall};
use super::registry::Registry;
use super::safe;
use super::sender::{Mined, Sender};
use super::token::lacks_approval;
use crate::{Error, Result, Signing, Wallet};

/// A planned contract call.
#[derive(Debug, Clone)]
pub struct Action {
    /// Description for the user.
    pub what: String,
    /// Calldata and value.
    pub call: Call,
    /// The contract, if it is not the registry.
    pub to: Option<Address>,
    /// Amount paid into a cluster, in the registry's asset.
    pub deposit: U256,
    /// A view call that reverts until the previous batch is mined. It runs first in a Safe batch.
    pub guard: Option<Vec<u8>>,
    /// Put this call in the same Safe transaction as the previous.
    pub joins_previous: bool,
    /// The layout of the shares that it registers. It is sent only if nodes will still take that.
    pub layout: Option<ShareLayout>,
}

impl Action {
    /// A call to the registry that pays nothing.
    pub fn new(what: impl Into<String>, call: Call) -> Self {
        Self {
            what: what.into(),
            call,
            to: None,
            deposit: U256::ZERO,
            guard: None,
            joins_previous: false,
            layout: None,
        }
    }

    /// Sets the amount paid into a cluster.
    #[must_use]
    pub fn paying(self, deposit: U256) -> Self {
        Self { deposit, ..self }
    }
}

/// How calls are handled.
enum Mode<'a> {
    Send(Box<Sender<'a>>),
    Show,
    /// Files are written last, so that a refused call leaves none.
    Safe {
        files: Vec<PathBuf>,
        /// Each file's name and calls.
        batches: Vec<(String, Vec<(Address, Call)>)>,
    },
}

/// An account that makes contract calls as its [`Signing`] specifies.
pub struct Caller<'a> {
    registry: &'a Registry,
    /// The account.
    pub account: Address,
    mode: Mode<'a>,
    /// Deposits of calls that were prepared but not sent: the account must cover them all.
    unsent_deposits: U256,
    /// Set if a previous run may just have made the same payment; builds the error.
    doubt: Option<fn(Address) -> ChainError>,
    /// A second run would pay again. Atomic, since the caller is shared while a plan is made.
    is_unrepeatable: AtomicBool,
    /// How long one call may take to get into a block.
    time_to_land: Duration,
}

impl<'a> Caller<'a> {
    /// Opens the signer, if any, and waits for its pending transactions, so read chain state only afterwards.
    /// `default_account` is used if neither a key nor `--from` names an account.
    ///
    /// # Errors
    /// The signer cannot be used, or no account is named.
    pub async fn open(
        registry: &'a Registry,
        signing: Signing,
        default_account: Option<Address>,
    ) -> Result<Self> {
        let (from, named, replaces) =
            (signing.from, signing.from.or(default_account), signing.replace_pending);
        let if_nonce = signing.if_nonce;
        let time_to_land = registry.time_to_land(&signing, 1, SIGNING_TIME);
        let mut doubt: Option<fn(Address) -> ChainError> = None;
        let safe = if let Wallet::Safe(file) = &signing.wallet { Some(file.clone()) } else { None };
        let (account, mode) = if let Some(mut sender) = Sender::open(registry, signing, named).await? {
            let signer = sender.address();
            if let Some(from) = from.filter(|from| *from != signer) {
                return Err(Error::Argument(format!(
                    "--from is {from}, but the signer key belongs to {signer}"
                )));
            }
            if !replaces {
                if sender.wait_for_pending().await? {
                    doubt = Some(ChainError::MaybeRepeated);
                }
            } else if !sender.replace_pending().await? {
                doubt = Some(ChainError::NothingToReplace);
            } else if !registry.out.agrees("Cancel the pending transaction?") {
                return Err(Error::Declined);
            }
            if let Some((expected, next)) = if_nonce.zip(sender.next_nonce()).filter(|(a, b)| a != b) {
                return Err(ChainError::OtherNonce { account: signer, expected, next }.into());
            }
            (signer, Mode::Send(Box::new(sender)))
        } else {
            let unnamed = || Error::Argument("specify the calling account with --from".to_owned());
            let mode = safe.map_or(Mode::Show, |file| Mode::Safe { files: vec![file], batches: Vec::new() });
            (named.ok_or_else(unnamed)?, mode)
        };
        Ok(Self {
            registry,
            account,
            mode,
            unsent_deposits: U256::ZERO,
            doubt,
            is_unrepeatable: AtomicBool::new(false),
            time_to_land,
        })
    }

    /// Whether calls are only shown.
    pub(crate) const fn only_shows(&self) -> bool {
        matches!(self.mode, Mode::Show)
    }

    /// Whether calls are sent, so that each is in a block before the next is built.
    #[must_use]
    pub const fn sends(&self) -> bool {
        matches!(self.mode, Mode::Send(_))
    }

    /// The nonce of the next transaction, if calls are sent.
    pub(super) fn next_nonce(&self) -> Option<u64> {
        if let Mode::Send(sender) = &self.mode { sender.next_nonce() } else { None }
    }

    /// Guards a fixed-amount call against being paid twice.
    ///
    /// # Errors
    /// The command waited for a pending transaction, or was too late to replace it. That may have been an
    /// interrupted run's identical call.
    pub fn must_not_repeat(&self) -> Result<(), ChainError> {
        self.is_unrepeatable.store(true, Ordering::Relaxed);
        self.doubt.map_or(Ok(()), |error| Err(error(self.account)))
    }

    /// Checks the account can pay all deposits before any is sent. Unsent calls are instead checked one by
    /// one.
    ///
    /// # Errors
    /// The account holds less.
    pub async fn must_afford(&self, deposits: &[U256]) -> Result<()> {
        if self.sends() { self.must_hold(deposits).await } else { Ok(()) }
    }

    /// Checks the balance in any mode.
    pub(crate) async fn must_hold(&self, deposits: &[U256]) -> Result<()> {
        self.check_deposit(deposits.iter().copied().fold(U256::ZERO, U256::saturating_add)).await.map(drop)
    }

    /// Checks that the calling account is `owner`.
    ///
    /// # Errors
    /// The caller is another account.
    pub fn must_be(&self, owner: Address) -> Result<()> {
        let (account, is_signer) = (self.account, self.sends());
        if account == owner { Ok(()) } else { Err(Error::WrongAccount { owner, account, is_signer }) }
    }

    /// Warns of an irreversible call, and prompts at a terminal before sending.
    ///
    /// # Errors
    /// The user declines.
    pub fn confirm(&self, warning: &str) -> Result<()> {
        self.registry.out.warn(warning);
        if self.sends() && !self.registry.out.agrees("Send the transaction?") {
            return Err(Error::Declined);
        }
        Ok(())
    }

    /// Fails with a reason why the contract would revert. If calls are only shown, warns instead: the user
    /// may fix the cause before sending.
    ///
    /// # Errors
    /// The reason, unless calls are only shown.
    pub fn refuse(&self, reason: Error) -> Result<()> {
        if !self.only_shows() {
            return Err(reason);
        }
        self.registry.out.warn(format_args!("in the current chain state, {reason}"));
        Ok(())
    }

    /// Prepares for several calls: numbers the Safe files, or shows a progress bar instead of log lines.
    pub fn plan(&mut self, calls: usize) {
        match &mut self.mode {
            Mode::Send(sender) if calls > 1 => sender.is_quiet = self.registry.out.draws_progress(),
            Mode::Safe { files, .. } if calls > 1 => {
                *files = files.iter().flat_map(|file| batches::numbered(file, calls)).collect();
            }
            Mode::Send(_) | Mode::Show | Mode::Safe { .. } => {}
        }
    }

    /// Makes one call, after the token approval that it needs. Returns the registry's events too, if it was
    /// sent.
    ///
    /// # Errors
    /// The account cannot pay, the contract refuses, or the transaction does not get into a block.
    pub async fn make(&mut self, action: Action) -> Result<(Outcome, Vec<RegistryEvent>)> {
        let Action { what, call, to, deposit, guard, joins_previous, layout } = action;
        let (to, chain_id) = (to.unwrap_or(self.registry.address), self.registry.chain_id);
        let approval = self.check_deposit(deposit).await?;
        let refused_now = match self.registry.rpc.simulate(self.account, to, &call).await {
            Ok(()) => None,
            Err(ChainError::Reverted(reason)) if approval.is_some() && lacks_approval(&reason) => None,
            Err(error) => {
                let reason =
                    if let ChainError::Reverted(reason) = &error { Some(reason.to_string()) } else { None };
                self.refuse(error.into())?;
                reason
            }
        };
        let outcome = match &mut self.mode {
            Mode::Send(sender) => {
                if let Some((token, approve)) = approval {
                    sender.send(token, approve).await.map_err(Error::Approval)?;
                }
                if let Some(layout) = layout {
                    Box::pin(self.registry.must_take(layout, self.time_to_land)).await?;
                }
                let Mined { hash, block, events, .. } = match sender.send(to, call).await {
                    // The other transaction may be this payment, from a run beside this one.
                    Err(ChainError::AccountInUse(account)) if *self.is_unrepeatable.get_mut() => {
                        Err(ChainError::MaybeRepeated(account))
                    }
                    sent => sent,
                }?;
                if let Some(layout) = layout {
                    Box::pin(self.registry.must_have_landed_in_time(layout, hash, block)).await?;
                }
                return Ok((Outcome::Sent { transaction_hash: hash, block }, events));
            }
            Mode::Show => {
                let approval =
                    approval.map(|(token, approve)| Box::new(ShownCall::new(chain_id, token, &approve)));
                Outcome::Shown(ShownCall { refused_now, approval, ..ShownCall::new(chain_id, to, &call) })
            }
            Mode::Safe { files, batches } => {
                if !joins_previous || batches.is_empty() {
                    batches.push((what, Vec::new()));
                }
                let safe_batch = files
                    .get(batches.len() - 1)
                    .ok_or_else(|| Error::Argument("more calls than planned; this is a bug".to_owned()))?
                    .clone();
                if safe_batch.exists() {
                    return Err(Error::Argument(format!(
                        "{} already exists: delete the files from the earlier run, or use another --safe-batch",
                        safe_batch.display()
                    )));
                }
                let guard =
                    guard.map(|calldata| (self.registry.address, Call { calldata, value: U256::ZERO }));
                if let Some((_, calls)) = batches.last_mut() {
                    calls.extend(guard.into_iter().chain(approval).chain([(to, call)]));
                }
                Outcome::Written { safe_batch }
            }
        };
        self.unsent_deposits = self.unsent_deposits.saturating_add(deposit);
        Ok((outcome, Vec::new()))
    }

    /// Checks that the account can pay a deposit. Returns the token and an approval call if the allowance is
    /// too low.
    async fn check_deposit(&self, deposit: U256) -> Result<Option<(Address, Call)>> {
        if deposit.is_zero() {
            return Ok(None);
        }
        let (asset, needed) = (self.registry.asset(), self.unsent_deposits.saturating_add(deposit));
        let (held, approval) = match asset {
            Asset::Eth => (self.registry.rpc.balance(self.account).await?, None),
            Asset::Ssv => {
                let tokens = self.registry.tokens_of(self.account).await?;
                let approval = (tokens.address, token::approve(self.registry.address, deposit));
                (tokens.balance, (tokens.allowance < needed).then_some(approval))
            }
        };
        if held < needed {
            let (held, needed) = (asset.money(held), asset.money(needed));
            self.refuse(Error::InsufficientFunds { account: self.account, held, needed })?;
        }
        Ok(approval)
    }

    /// Writes the Safe batch files, if requested.
    ///
    /// # Errors
    /// A file cannot be written.
    pub fn finish(self) -> Result<()> {
        let Mode::Safe { files, batches } = &self.mode else { return Ok(()) };
        for (file, (name, calls)) in files.iter().zip(batches) {
            let batch =
                safe::batch(self.registry.chain_id, self.account, name, calls, common::time::unix_millis());
            write_new_secret(file, format!("{batch:#}\n").as_bytes())?;
        }
        Ok(())
    }
}
