//! Collects the signs that SSV has changed since this version, from the registry, the contract's version and
//! the peers. It only tells: no duty depends on it (decision 0175).

use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;
use std::sync::Arc;

use health::{Outdated, Reason};
use network::TurnedAway;
use parking_lot::Mutex;
use registry::unreadable::{self, RECENT_BLOCKS, Recent};
use registry::{Action, Activity, ValidatorSet};
use staking::chain::beacon::Beacon;
use staking::chain::outdated::{of_registrations, of_version, with_stake};
use types::{Address, PublicKeyBytes, Slot};

use crate::node::{Known, RunningNode};

/// The signs as of the last slot.
#[derive(Default)]
pub struct OutOfDate(Mutex<Vec<Outdated>>);

impl OutOfDate {
    pub(crate) fn reason(&self) -> Option<Reason> {
        let signs = self.0.lock().clone();
        (!signs.is_empty()).then_some(Reason::OutOfDate { signs })
    }

    /// Logs when a kind of sign appears, and when the last is gone.
    fn update(&self, signs: Vec<Outdated>) {
        let before = std::mem::replace(&mut *self.0.lock(), signs.clone());
        let is_new = |sign: &Outdated| before.iter().all(|known| discriminant(known) != discriminant(sign));
        if signs.iter().any(is_new) {
            let reason = Reason::OutOfDate { signs };
            tracing::warn!(name: common::NEVER_FOLDED, cause = %reason.code(), "{reason}");
        } else if signs.is_empty() && !before.is_empty() {
            tracing::info!("the signs that Capstan is out of date are gone");
        }
    }
}

/// The verdict on the registrations, which stands until they change or an epoch has passed.
#[derive(Default)]
struct Registrations {
    judged: Option<(Activity, Slot)>,
    sign: Option<Outdated>,
}

impl Registrations {
    async fn judge(&mut self, known: &Known, activity: Activity, first_block: u64, beacon: &Beacon) {
        let now = known.clock.slot();
        let stands = |(judged, until): &(Activity, Slot)| {
            Arc::ptr_eq(&judged.entries, &activity.entries) && now < *until
        };
        if self.judged.as_ref().is_some_and(stands) {
            return;
        }
        let recent = recent_registrations(&activity, first_block);
        let proven = proven_keys(&unreadable::suspects(&recent), &activity, &known.registry.set());
        if proven.is_empty() {
            self.sign = None;
        } else {
            let keys: BTreeSet<_> = proven.iter().map(|(key, _)| *key).collect();
            // A beacon node that fails is reported elsewhere, and asked again in the next slot.
            let Ok(staked) = with_stake(beacon, &Vec::from_iter(keys)).await else { return };
            let staked = proven.into_iter().filter(|(key, _)| staked.contains(key));
            self.sign = unreadable::judge(&recent, staked).map(of_registrations);
        }
        self.judged = Some((activity, now.saturating_add(known.clock.rules().network.slots_per_epoch())));
    }
}

fn recent_registrations(activity: &Activity, first_block: u64) -> Vec<Recent> {
    let mut recent = Vec::new();
    for (place, entry) in activity.entries.iter().filter(|(place, _)| place.block >= first_block) {
        if let Action::ValidatorAdded { owner, .. } = entry.action {
            recent.push(Recent { owner, block: place.block, is_readable: true });
        } else if let Action::ValidatorRefused(refused) = &entry.action
            && refused.reason.is_unknown_kind()
        {
            recent.push(Recent { owner: refused.owner, block: place.block, is_readable: false });
        }
    }
    recent
}

/// A sample of the keys that these owners have signed with, in accepted registrations and in unreadable ones.
fn proven_keys(
    owners: &BTreeSet<Address>,
    activity: &Activity,
    set: &ValidatorSet,
) -> Vec<(PublicKeyBytes, Address)> {
    if owners.is_empty() {
        return Vec::new();
    }
    let accepted = set.validators().values().map(|row| (row.key, row.owner));
    let refused = activity.entries.values().filter_map(|entry| {
        let Action::ValidatorRefused(refused) = &entry.action else { return None };
        refused.validator.filter(|_| refused.proves_key).map(|key| (key, refused.owner))
    });
    let mut by_owner = BTreeMap::<Address, Vec<_>>::new();
    for (key, owner) in accepted.chain(refused).filter(|(_, owner)| owners.contains(owner)) {
        by_owner.entry(owner).or_default().push((key, owner));
    }
    by_owner.into_values().flat_map(unreadable::sample).collect()
}

/// What the peers show. A node with a working committee is on the network's domain, whatever others say.
fn of_peers(node: &RunningNode, known: &Known) -> Option<Outdated> {
    let TurnedAway { peers, of, domain } = known.network.reach().borrow().turned_away?;
    let committees = node.overview.load().as_ref().map(|overview| overview.committee_health().1);
    if committees.is_some_and(|all| all.iter().any(|committee| committee.health.state.works())) {
        return None;
    }
    Some(domain.map_or(Outdated::Dropped { peers, of }, |domain| Outdated::OtherDomain { peers, of, domain }))
}

/// Looks at the signs in each slot, until it is dropped.
pub(crate) async fn run(node: Arc<RunningNode>, known: Arc<Known>, beacon: Beacon) -> anyhow::Result<()> {
    let activities = known.registry.activity();
    let mut registrations = Registrations::default();
    let mut slots_turned_away = 0_u64;
    loop {
        tokio::time::sleep(known.clock.times().slot()).await;
        let activity = activities.borrow().clone().unwrap_or_default();
        let first_block = activity.highest_block.saturating_sub(RECENT_BLOCKS);
        let unknown = activity.unknown_event().filter(|(_, block)| *block >= first_block);
        registrations.judge(&known, activity, first_block, &beacon).await;
        // After a start, a stranger may be met sooner than the committees are heard.
        let peers = of_peers(&node, &known);
        slots_turned_away = if peers.is_some() { slots_turned_away.saturating_add(1) } else { 0 };
        let signs = [
            registrations.sign.clone(),
            known.accounting.contract_version().as_deref().and_then(of_version),
            unknown.map(|(topic, block)| Outdated::UnknownEvent { topic, block }),
            peers.filter(|_| slots_turned_away > known.clock.rules().network.slots_per_epoch()),
        ];
        known.out_of_date.update(signs.into_iter().flatten().collect());
    }
}
