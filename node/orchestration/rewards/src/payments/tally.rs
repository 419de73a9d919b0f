//! Separates a block's payment to an account from other balance changes.
//!
//! Receipts show fees and plain transfers. Transfers by contracts show only in the balance, as the remainder
//! that receipts and withdrawals do not explain.

use execution::{Transfer, Transfers};
use types::Address;

use crate::entry::Figure;

pub(crate) const WEI_PER_GWEI: u128 = 1_000_000_000;
/// 1 ETH: few blocks pay as much, and few stakes are less.
const STAKE_SIZED_WEI: u128 = WEI_PER_GWEI * 1_000_000_000;

/// An account's wei before and after a block.
#[derive(Debug, Clone, Copy)]
pub(super) struct Balances {
    pub before: u128,
    pub after: u128,
    /// Whether it has code, which could forward funds.
    pub is_contract: bool,
}

/// Returns the account that the block means to pay; by default the first.
pub(super) fn payee(block: &Transfers, accounts: &[Address]) -> Option<Address> {
    let is_paid = |account: &&Address| **account == block.coinbase || payments(block, **account) > 0;
    let is_named =
        |account: &&Address| block.transactions.last().is_some_and(|last| mentions_account(last, **account));
    accounts.iter().find(is_paid).or(accounts.iter().find(is_named)).or(accounts.first()).copied()
}

/// The balance increase, in wei, that receipts and withdrawals do not explain; `None` on overflow.
fn unexplained_change(
    block: &Transfers,
    account: Address,
    Balances { before, after, .. }: Balances,
) -> Option<i128> {
    let (mut credit, mut debit) = (before.checked_add(fees(block, account))?, after);
    for one in &block.transactions {
        if one.to == Some(account) {
            credit = credit.checked_add(one.value)?;
        }
        if one.from == account {
            debit = debit.checked_add(one.value)?.checked_add(one.cost)?;
        }
    }
    for one in block.withdrawals.iter().filter(|one| one.address == account) {
        credit = credit.checked_add(u128::from(one.gwei()) * WEI_PER_GWEI)?;
    }
    i128::try_from(debit).ok()?.checked_sub(i128::try_from(credit).ok()?)
}

/// Returns the wei that a block paid an account. `offered`, the builder's promise, only helps to classify
/// transfers.
pub(super) fn paid(
    block: &Transfers,
    account: Address,
    balances: Option<Balances>,
    offered: Option<u128>,
) -> Figure<u128> {
    let unknown = |why: &str| Figure::Unknown(format!("{why} (account {account:#x})"));
    let (is_coinbase, last) = (block.coinbase == account, block.transactions.last());
    let (fees, sent) = (fees(block, account), payments(block, account));
    // With the owner as coinbase no payment transaction is needed, so the last one counts only if the offer
    // says so.
    let is_top_up = offered.is_some_and(|offered| offered > fees && offered >= fees.saturating_add(sent));
    let is_doubtful =
        if is_coinbase { sent > 0 && offered.is_none() } else { may_be_deposit(block, account, offered) };
    if is_doubtful {
        return unknown("the last transaction may or may not be a payment for the block");
    }
    let shown = if is_coinbase && !is_top_up { fees } else { fees.saturating_add(sent) };
    let forwarder = last.filter(|last| {
        shown == 0
            && last.runs_code
            && last.from != account
            && (last.from == block.coinbase || mentions_account(last, account))
    });
    let Some(balances) = balances else {
        let may_be_hidden = forwarder.is_some() || offered.is_some_and(|offered| offered > shown);
        return if may_be_hidden && block.transactions.iter().any(|one| one.runs_code) {
            unknown("a contract may have paid, and the balances of that block are not available")
        } else {
            Figure::Unchecked(shown)
        };
    };
    let Some(rest) = unexplained_change(block, account, balances) else {
        return unknown("impossible amounts");
    };
    if rest == 0 {
        // A contract that forwards everything looks as if it got nothing.
        let lacks_tips = is_coinbase
            && offered.is_some_and(|offered| offered > shown)
            && block.transactions.iter().any(|one| one.runs_code);
        let may_be_hidden =
            lacks_tips || forwarder.is_some_and(|last| last.value > 0 || mentions_account(last, account));
        return if balances.is_contract && may_be_hidden {
            unknown("the fee recipient may have sent the payment on")
        } else if forwarder.is_some_and(|last| last.value > 0 && mentions_account(last, account)) {
            unknown(
                "the balance does not show what the last transaction sent a contract for the fee recipient",
            )
        } else {
            Figure::Known(shown)
        };
    }
    if !block.transactions.iter().any(|one| one.runs_code) || (rest < 0 && !balances.is_contract) {
        return unknown(&format!("the balance differs by {rest} wei from what the receipts explain"));
    }
    let Ok(rest) = u128::try_from(rest) else {
        return if forwarder.is_some() {
            unknown("the fee recipient may have sent the payment on")
        } else {
            Figure::Unchecked(shown)
        };
    };
    let all = shown.saturating_add(rest);
    // A tip and a customer's deposit look alike, so the rest counts only if the offer or the builder's
    // transaction matches.
    let is_forwarded = forwarder.is_some_and(|last| last.from == block.coinbase && last.value == rest);
    let is_shown_sure = shown > 0
        && match offered {
            Some(offered) => !is_coinbase || offered <= shown,
            // The remainder may be the payment, and the transfer a deposit.
            None => is_coinbase || third_party_transfer(block, account).is_none(),
        };
    if offered == Some(all) || is_forwarded {
        Figure::Known(all)
    } else if is_shown_sure {
        Figure::Unchecked(shown)
    } else {
        unknown(&format!("contracts sent {rest} wei, which may or may not be for the block"))
    }
}

/// Checks a bid's withdrawal against the balance.
pub(super) fn withdrawn(
    block: &Transfers,
    account: Address,
    balances: Option<Balances>,
    gwei: u64,
) -> Figure<u128> {
    let wei = u128::from(gwei) * WEI_PER_GWEI;
    match balances.map(|balances| unexplained_change(block, account, balances)) {
        Some(Some(0)) => Figure::Known(wei),
        Some(_) if !block.transactions.iter().any(|one| one.runs_code) => {
            Figure::Unknown(format!("the balance does not show the bid's withdrawal (account {account:#x})"))
        }
        Some(_) | None => Figure::Unchecked(wei),
    }
}

/// The priority fees that the protocol gave the account.
fn fees(block: &Transfers, account: Address) -> u128 {
    let tips = block.transactions.iter().filter(|_| block.coinbase == account).map(|one| one.tip);
    tips.fold(0, u128::saturating_add)
}

/// Wei sent to the account by the coinbase or the last transaction. Some builders pay from an address other
/// than their coinbase.
fn payments(block: &Transfers, account: Address) -> u128 {
    let is_payment = |(from_end, one): &(usize, &Transfer)| {
        one.to == Some(account) && one.from != account && (*from_end == 0 || one.from == block.coinbase)
    };
    let all = block.transactions.iter().rev().enumerate().filter(is_payment);
    all.map(|(_, one)| one.value).fold(0, u128::saturating_add)
}

/// Whether the last transaction, sent to the account by a third party, may be a deposit rather than the
/// block's payment: it exceeds the offer or, without an offer, calls a function, follows a coinbase payment
/// or is the size of a stake.
fn may_be_deposit(block: &Transfers, account: Address, offered: Option<u128>) -> bool {
    let sent = payments(block, account);
    third_party_transfer(block, account).is_some_and(|last| match offered {
        Some(offered) => sent > offered,
        None => !last.input.is_empty() || last.value < sent || sent >= STAKE_SIZED_WEI,
    })
}

/// The last transaction, if it brings the account ether from somebody other than the coinbase.
fn third_party_transfer(block: &Transfers, account: Address) -> Option<&Transfer> {
    block.transactions.last().filter(|last| {
        last.to == Some(account) && ![account, block.coinbase].contains(&last.from) && last.value > 0
    })
}

fn mentions_account(transaction: &Transfer, account: Address) -> bool {
    transaction.input.windows(size_of::<Address>()).any(|bytes| bytes == account.as_slice())
}
