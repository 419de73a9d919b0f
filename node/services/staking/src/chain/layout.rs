//! Chooses the layout of a registration by when its call can land.
//!
//! Nodes judge a registration by its block's time: before the fork Glamsterdam it must have no proofs, and
//! from the fork on it must have them. The contract charges for both, and a call cannot be given a deadline.
//! So no call is made that can land on either side (decision 0170).

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use alloy_primitives::{Address, B256};
use common::time::{iso8601, unix_seconds};
use common::words::plural;
use keyshares::ShareBlob;
use types::NetworkRules;
use types::rules::{ChainRules, Deployment, Glamsterdam, LayoutSchedule, ShareLayout};

use super::beacon::{Beacon, BeaconFailure};
use super::error::ChainError;
use super::history::Registration;
use super::registry::Registry;
use crate::{Signing, Wallet};

/// How long a sent transaction may stay pending, with time to speed it up: an hour on public networks.
const PENDING_EPOCHS: u64 = 10;
/// How long others may take to sign and execute a call.
pub(crate) const SIGNING_TIME: Duration = Duration::from_hours(7 * 24);
/// The same while the validators are offline: a longer refusal would cost more than a call that lands late.
pub(crate) const URGENT_SIGNING_TIME: Duration = Duration::from_hours(24);

const SPLIT_AGAIN: &str =
    "split the keys again (with --moving for a move), or run `capstan dkg resign` for those of a ceremony";

/// Why nodes would or might skip a registration. Times are Unix seconds.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the messages say what the variants and fields are")]
pub enum LayoutError {
    #[error(
        "the time of the fork Glamsterdam is not known: add genesis_time to the network file, or give a working beacon node \
         with --beacon-url"
    )]
    Undated,
    #[error(
        "the date of the fork Glamsterdam is in doubt: it is expected at {}, but {why}. Give a working, upgraded beacon node \
         with --beacon-url. If the fork is postponed, run the command again once the chain has finalized that time",
        date(*.expected)
    )]
    Unconfirmed { expected: u64, why: String },
    #[error(
        "the fork Glamsterdam is too near: the registration may land up to {} from now, and nodes skip shares without proofs \
         from {} on. Wait until the chain has reached that time, then make new shares with `capstan validator split` (and \
         --moving for a move), or with a ceremony (`capstan dkg resign` for existing keys)",
        span(*.within), date(*.fork)
    )]
    Near { fork: u64, within: Duration },
    #[error(
        "the shares have no proofs, so nodes skip them since the fork Glamsterdam at {}: {SPLIT_AGAIN}",
        date(*.fork)
    )]
    WithoutProofs { fork: u64 },
    #[error("the shares have proofs, which nodes skip before the fork Glamsterdam: {}", until_fork(*.fork))]
    Early { fork: Option<u64> },
    #[error(
        "the shares are for another network: their proofs name contract {} on chain {}, and this is contract {} on chain {}. \
         Check --network, or {SPLIT_AGAIN}",
        .shares.contract, .shares.chain_id, .network.contract, .network.chain_id
    )]
    OtherNetwork { shares: Deployment, network: Deployment },
    #[error(
        "transaction {hash} landed after the fork Glamsterdam, so nodes skip its validators, which are charged for: split \
         their keys again with --moving, and use `capstan validator move`"
    )]
    LandedLate { hash: B256 },
}

/// A time as messages show it.
pub(crate) fn date(unix_seconds: u64) -> String {
    iso8601(unix_seconds.saturating_mul(1000)).replace(".000", "")
}

/// Ends the name of a call that must be executed before `deadline`. The signers of a Safe see that name, and
/// not the command's warnings.
pub(crate) fn deadline_mark(deadline: Option<u64>) -> String {
    deadline.map(|time| format!("; DO NOT EXECUTE from {} on", date(time))).unwrap_or_default()
}

fn span(time: Duration) -> String {
    let minutes = time.as_secs().div_ceil(60);
    match minutes {
        ..180 => plural(minutes, "minute"),
        180..2_880 => plural(minutes / 60, "hour"),
        _ => plural(minutes / (24 * 60), "day"),
    }
}

fn until_fork(fork: Option<u64>) -> String {
    match fork {
        Some(fork) => format!("register them once the chain has reached {}, or {SPLIT_AGAIN}", date(fork)),
        None => format!("it is not scheduled on this network, so {SPLIT_AGAIN}"),
    }
}

/// When a call can land, in Unix seconds.
#[derive(Debug, Clone, Copy)]
struct Landing {
    /// The latest block's time.
    head: u64,
    /// This machine's clock, which is later if the execution client lags.
    clock: u64,
    within: Duration,
}

impl Landing {
    fn latest(self) -> u64 {
        self.head.max(self.clock).saturating_add(self.within.as_secs())
    }
}

/// What is known of the fork's date.
#[derive(Debug, Clone)]
struct ForkDate {
    layouts: LayoutSchedule,
    /// The built-in time, and why the beacon node neither confirms nor replaces it.
    doubt: Option<(u64, String)>,
}

impl ForkDate {
    fn of(rules: &NetworkRules) -> Result<Self, LayoutError> {
        Ok(Self { layouts: rules.layouts().map_err(|_| LayoutError::Undated)?, doubt: None })
    }

    /// The earliest time from which shares may need proofs.
    fn earliest(&self) -> Option<u64> {
        self.layouts.proofs_from.or(self.doubt.as_ref().map(|(expected, _)| *expected))
    }

    fn must_be_known_until(&self, time: u64) -> Result<(), LayoutError> {
        match self.doubt.clone() {
            Some((expected, why)) if expected <= time => Err(LayoutError::Unconfirmed { expected, why }),
            _ => Ok(()),
        }
    }

    fn choose(&self, landing: Landing) -> Result<ShareLayout, LayoutError> {
        self.must_be_known_until(landing.latest())?;
        match self.layouts.proofs_from {
            Some(fork) if landing.head < fork && fork <= landing.latest() => {
                Err(LayoutError::Near { fork, within: landing.within })
            }
            _ => Ok(self.layouts.at(landing.head)),
        }
    }

    fn must_take(&self, shares: ShareLayout, landing: Landing) -> Result<(), LayoutError> {
        self.must_be_known_until(landing.latest())?;
        match (shares, self.layouts.proofs_from) {
            (ShareLayout::Plain, Some(fork)) if fork <= landing.head => {
                Err(LayoutError::WithoutProofs { fork })
            }
            (ShareLayout::Proven(_), fork) if self.layouts.at(landing.head) == ShareLayout::Plain => {
                Err(LayoutError::Early { fork })
            }
            _ => self.choose(landing).map(drop),
        }
    }
}

/// Where a time lies among some blocks.
#[derive(Default)]
struct Boundary {
    /// The first of them that is known to have this time or a later one.
    first_after: Option<u64>,
    /// The last of them that may be on either side, and why no client tells its time.
    undated: Option<(u64, ChainError)>,
}

/// The layouts that some blocks require.
pub(crate) struct BlockLayouts {
    deployment: Deployment,
    fork: Boundary,
    /// The first of the blocks whose layout is in doubt, and why.
    first_in_doubt: Option<(u64, LayoutError)>,
}

impl BlockLayouts {
    /// The layout of one of the blocks, by the best date that there is.
    pub fn of(&self, block: u64) -> ShareLayout {
        self.layout(self.fork.first_after.is_some_and(|first| first <= block))
    }

    /// The same for a registration that may be from a checkpoint. If no client has its block any more, the
    /// checkpoint's verdict on the layout stands.
    pub fn of_registration(&self, registration: &Registration) -> ShareLayout {
        let Registration { block, operators, shares, .. } = registration;
        if self.fork.undated.as_ref().is_some_and(|(last, _)| block <= last) {
            self.layout(ShareBlob::split(shares, operators.len()).is_some_and(|blob| blob.has_proofs()))
        } else {
            self.of(*block)
        }
    }

    /// Fails unless each block's side of the fork is known.
    pub fn all_dated(mut self) -> Result<Self, ChainError> {
        self.fork.undated.take().map_or(Ok(self), |(_, error)| Err(error))
    }

    const fn layout(&self, has_proofs: bool) -> ShareLayout {
        if has_proofs { ShareLayout::Proven(self.deployment) } else { ShareLayout::Plain }
    }

    /// Why a block's layout may be another.
    pub fn doubt(&self, block: u64) -> Option<&LayoutError> {
        self.first_in_doubt.as_ref().filter(|(first, _)| *first <= block).map(|(_, why)| why)
    }
}

/// The layout of shares that are made now, where there is only a clock to go by.
///
/// # Errors
/// The fork is near, or its time is not known.
pub fn for_new_shares(rules: &NetworkRules, unix_seconds: u64) -> Result<ShareLayout, LayoutError> {
    let landing = Landing { head: unix_seconds, clock: unix_seconds, within: pending_time(rules) };
    ForkDate::of(rules)?.choose(landing)
}

/// The warning for new shares that the fork will make useless. Other tools may register them without a check.
#[must_use]
pub fn warning(schedule: &LayoutSchedule, layout: ShareLayout) -> Option<String> {
    schedule.proofs_from.filter(|_| layout == ShareLayout::Plain).map(expiry_warning)
}

fn expiry_warning(fork: u64) -> String {
    format!(
        "these shares expire at {}, with the fork Glamsterdam: nodes skip a later registration, which is still charged for",
        date(fork)
    )
}

fn pending_time(rules: &NetworkRules) -> Duration {
    epochs(rules, PENDING_EPOCHS)
}

/// How long so many epochs last.
pub(crate) fn epochs(rules: &NetworkRules, count: u64) -> Duration {
    Duration::from_secs(count.saturating_mul(rules.slots_per_epoch()).saturating_mul(rules.seconds_per_slot))
}

impl Registry {
    /// The layout of a registration that lands in a block from now until `within` has passed.
    ///
    /// # Errors
    /// [`ChainError::Layout`]: the fork may begin meanwhile.
    pub async fn layout_within(&self, within: Duration) -> Result<ShareLayout, ChainError> {
        let date = self.fork_date().await?;
        Ok(date.choose(self.landing(&date, within).await?)?)
    }

    /// The layout of shares that are made now. Warns if the fork will make them useless.
    ///
    /// # Errors
    /// As [`Self::layout_within`], if even a transaction that is sent at once may land after the fork.
    pub async fn layout_for_new_shares(&self) -> Result<ShareLayout, ChainError> {
        let layout = self.layout_within(pending_time(&self.rules)).await?;
        if let Some(fork) = self.expiry(layout).await? {
            self.out.warn(expiry_warning(fork));
        }
        Ok(layout)
    }

    /// Fails if the shares' proofs are for another chain or contract.
    pub(crate) fn must_be_named_by(&self, shares: ShareLayout) -> Result<(), LayoutError> {
        let network = self.rules.deployment();
        match shares {
            ShareLayout::Proven(shares) if shares != network => {
                Err(LayoutError::OtherNetwork { shares, network })
            }
            ShareLayout::Proven(_) | ShareLayout::Plain => Ok(()),
        }
    }

    /// Fails unless nodes take this layout in every block from now until `within` has passed.
    pub(crate) async fn must_take(&self, shares: ShareLayout, within: Duration) -> Result<(), ChainError> {
        let date = self.fork_date().await?;
        Ok(date.must_take(shares, self.landing(&date, within).await?)?)
    }

    /// How long it may take until the last of these calls is in a block. `unsent` is the time for calls that
    /// others sign.
    pub(crate) fn time_to_land(&self, signing: &Signing, calls: usize, unsent: Duration) -> Duration {
        if matches!(signing.wallet, Wallet::Calldata | Wallet::Safe(_)) {
            return unsent;
        }
        let confirming =
            Duration::from_secs(signing.confirmations.saturating_mul(self.rules.seconds_per_slot));
        let earlier = u32::try_from(calls.saturating_sub(1)).unwrap_or(u32::MAX);
        let before_last = signing.wait.saturating_add(confirming).saturating_mul(earlier);
        before_last.saturating_add(signing.wait.max(pending_time(&self.rules)))
    }

    /// Warns of the last time to execute calls that others sign, if there is one, and returns it.
    pub(crate) async fn tell_deadline(&self, shares: ShareLayout) -> Result<Option<u64>, ChainError> {
        let Some(fork) = self.expiry(shares).await? else { return Ok(None) };
        self.out.warn(format_args!(
            "{}. Reject these calls if they are not executed by then",
            expiry_warning(fork)
        ));
        Ok(Some(fork))
    }

    /// After a failure: warns if the owner has a pending transaction, which may register shares that expire.
    pub(crate) async fn warn_of_pending(&self, owner: Address, shares: ShareLayout) {
        if let Ok(Some(fork)) = self.expiry(shares).await
            && let Ok(mined) = self.rpc.mined_nonce(owner).await
            && self.rpc.next_nonce(owner).await.is_ok_and(|next| next > mined)
        {
            self.out.warn(format_args!(
                "{owner} has a pending transaction (nonce {mined}). If it registers these shares, cancel it with your wallet \
                 unless it is mined well before {}: nodes skip it from then on",
                date(fork)
            ));
        }
    }

    /// Fails if a registration is seen to have landed after its shares expired.
    pub(super) async fn must_have_landed_in_time(
        &self,
        shares: ShareLayout,
        hash: B256,
        block: u64,
    ) -> Result<(), ChainError> {
        // It was mined within the time that was checked before, so a failed request is no reason to doubt it.
        if let Ok(Some(fork)) = self.expiry(shares).await
            && self.block_time(block).await.is_ok_and(|time| fork <= time)
        {
            return Err(LayoutError::LandedLate { hash }.into());
        }
        Ok(())
    }

    /// Finds the layouts that these blocks require, by a search among their headers.
    pub(crate) async fn layouts_of(&self, blocks: BTreeSet<u64>) -> Result<BlockLayouts, ChainError> {
        let deployment = self.rules.deployment();
        let mut found = BlockLayouts { deployment, fork: Boundary::default(), first_in_doubt: None };
        if blocks.is_empty() {
            return Ok(found);
        }
        let blocks = Vec::from_iter(blocks);
        let date = self.fork_date().await?;
        if let Some(fork) = date.layouts.proofs_from {
            found.fork = self.boundary(fork, &blocks).await?;
        }
        if let Some((expected, why)) = date.doubt {
            let first = self.boundary(expected, &blocks).await?.first_after;
            found.first_in_doubt = first.map(|first| (first, LayoutError::Unconfirmed { expected, why }));
        }
        Ok(found)
    }

    /// Finds where `time` lies among these ascending blocks.
    async fn boundary(&self, time: u64, mut blocks: &[u64]) -> Result<Boundary, ChainError> {
        let mut found = Boundary::default();
        if self.rpc.head_time().await? < time {
            return Ok(found);
        }
        while let Some((before, [middle, after @ ..])) = blocks.split_at_checked(blocks.len() / 2) {
            match Box::pin(self.old_block_time(*middle)).await {
                Ok(seen) if time <= seen => {
                    found.first_after = Some(*middle);
                    blocks = before;
                }
                // Clients prune their oldest blocks, and a later one may still show that these are earlier.
                earlier => {
                    found.undated = earlier.err().map(|error| (*middle, error));
                    blocks = after;
                }
            }
        }
        Ok(found)
    }

    /// The time from which nodes may skip shares of this layout.
    pub(crate) async fn expiry(&self, shares: ShareLayout) -> Result<Option<u64>, ChainError> {
        if shares == ShareLayout::Plain { Ok(self.fork_date().await?.earliest()) } else { Ok(None) }
    }

    async fn landing(&self, date: &ForkDate, within: Duration) -> Result<Landing, ChainError> {
        // Without a fork, time does not matter.
        let head = if date.earliest().is_some() { self.rpc.head_time().await? } else { 0 };
        Ok(Landing { head, clock: unix_seconds(), within })
    }

    /// The beacon node's date of the fork, which nodes go by. Without a beacon node, the network's own.
    async fn fork_date(&self) -> Result<ForkDate, ChainError> {
        let own = ForkDate::of(&self.rules);
        if self.rules.glamsterdam == Glamsterdam::Never {
            return Ok(own?);
        }
        let dated = match (self.beacon(), self.beacon_failure()) {
            (Some(beacon), _) => self.rules_on(beacon).await,
            (None, Some(failure)) => Err(failure.clone()),
            (None, None) => return Box::pin(self.unless_blocks_deny(own?)).await,
        };
        let Glamsterdam::WithGloas(expected) = self.rules.glamsterdam else {
            return Ok(dated.map_or(own, |rules| ForkDate::of(&rules))?);
        };
        let own = own?;
        let doubt = |why: String| own.layouts.proofs_from.map(|time| (time, why));
        let rules = match dated {
            Ok(rules) => rules,
            Err(failure) => return Ok(ForkDate { layouts: own.layouts, doubt: doubt(failure.to_string()) }),
        };
        let mut date = ForkDate::of(&rules)?;
        // A beacon node that is not upgraded looks like one whose chain has postponed the fork, until that
        // chain finalizes without it.
        if let Some(beacon) = self.beacon().filter(|_| date.layouts.proofs_from.is_none())
            && !beacon.finalized().await.is_ok_and(|epoch| epoch > expected)
        {
            date.doubt = doubt("the beacon node has no date for Gloas, with which it begins".to_owned());
        }
        Ok(date)
    }

    /// The network's own date, or doubt if that is only expected and the chain has passed it without Gloas.
    async fn unless_blocks_deny(&self, own: ForkDate) -> Result<ForkDate, ChainError> {
        if let Glamsterdam::WithGloas(_) = self.rules.glamsterdam
            && let Some(expected) = own.layouts.proofs_from
            && self.rpc.head_time_before_gloas().await?.is_some_and(|time| expected <= time)
        {
            let why = "the execution client's latest block is not one of Gloas".to_owned();
            let layouts = LayoutSchedule { proofs_from: None, ..own.layouts };
            return Ok(ForkDate { layouts, doubt: Some((expected, why)) });
        }
        Ok(own)
    }

    async fn rules_on(&self, beacon: &Beacon) -> Result<Arc<NetworkRules>, BeaconFailure> {
        let chain = ChainRules::new(Arc::clone(&self.rules), beacon.known_spec().await?);
        Ok(chain.map_err(|error| BeaconFailure::with_code(crate::ErrorCode::WrongNetwork, error))?.network)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FORK: u64 = 1_800_974_423;
    const HOUR: Duration = Duration::from_hours(1);

    fn mainnet() -> NetworkRules {
        NetworkRules::builtin("mainnet").unwrap()
    }

    fn at(head: u64, clock: u64) -> Landing {
        Landing { head, clock, within: HOUR }
    }

    #[test]
    fn the_head_chooses_and_a_later_clock_only_adds_doubt() {
        let date = ForkDate::of(&mainnet()).unwrap();
        let near = Err(LayoutError::Near { fork: FORK, within: HOUR });
        let proven = Ok(ShareLayout::Proven(mainnet().deployment()));
        assert_eq!(date.choose(at(FORK - 3_601, 0)), Ok(ShareLayout::Plain));
        assert_eq!(date.choose(at(FORK - 3_600, 0)), near);
        assert_eq!(date.choose(at(FORK - 1, FORK + 9_000)), near);
        assert_eq!(date.choose(at(FORK - 90_000, FORK - 60)), near, "the execution client lags");
        assert_eq!(date.choose(at(FORK, 0)), proven);
    }

    #[test]
    fn an_unconfirmed_date_matters_only_once_a_call_can_reach_it() {
        let layouts = LayoutSchedule { proofs_from: None, ..mainnet().layouts().unwrap() };
        let date = ForkDate { layouts, doubt: Some((FORK, "why".to_owned())) };
        assert_eq!(date.must_take(ShareLayout::Plain, at(FORK - 3_601, 0)), Ok(()));
        for shares in [ShareLayout::Plain, ShareLayout::Proven(layouts.deployment)] {
            for head in [FORK - 3_600, FORK + 90_000] {
                assert!(matches!(date.must_take(shares, at(head, 0)), Err(LayoutError::Unconfirmed { .. })));
            }
        }
    }

    #[test]
    fn a_refusal_says_from_when() {
        let refusal = for_new_shares(&mainnet(), FORK - 60).unwrap_err().to_string();
        assert!(
            refusal.contains("64 minutes from now") && refusal.contains("2027-01-26T14:40:23Z"),
            "{refusal}"
        );
        assert_eq!(for_new_shares(&mainnet(), FORK - 18 * 86_400), Ok(ShareLayout::Plain));
    }
}
