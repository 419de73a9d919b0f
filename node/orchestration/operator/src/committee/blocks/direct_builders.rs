//! Authorisations for the builders that beacon nodes query directly from Gloas on
//! (`decisions/0137-direct-builders.md`). The committee signs one for each builder along with the proposer
//! preferences. A block request uses the authorisations that already have a full signature, and does not wait
//! for the others.
//!
//! **Bound**: one authorisation for each configured builder and upcoming proposal. Those of past slots are
//! dropped when the next one is stored.

use std::collections::BTreeMap;
use std::sync::Arc;

use beacon::{BeaconNodes, BuilderConfig, BuilderEntry, BuilderPreferences};
use parking_lot::Mutex;
use types::beacon::gloas::preferences::SignedBuilderRequestAuth;
use types::{Slot, ValidatorIndex};

use crate::clock::SlotClock;
use crate::committee::Context;
use crate::committee::blocks::settings::ProposalConfig;
use crate::ledger::scope::DutyScope;

/// Signed authorisations by slot and proposer. The proposer is part of the key because a reorg can change it.
type ByProposal = BTreeMap<(Slot, ValidatorIndex), Vec<SignedBuilderRequestAuth>>;

/// Stores the proposers' signed authorisations for upcoming proposals. From Gloas on, a beacon node needs one
/// to request a bid directly from a builder.
#[derive(Default)]
pub(crate) struct BuilderAuthorisations(Mutex<ByProposal>);

impl BuilderAuthorisations {
    /// Stores a signed builder authorisation unless it is already known, and drops the authorisations for
    /// slots before `now`.
    fn store(&self, now: Slot, validator: ValidatorIndex, auth: &SignedBuilderRequestAuth) {
        let mut held = self.0.lock();
        held.retain(|(slot, _), _| *slot >= now);
        let of_proposal = held.entry((auth.message.slot, validator)).or_default();
        if !of_proposal.iter().any(|known| known.message == auth.message) {
            of_proposal.push(auth.clone());
        }
    }

    /// Returns the builder configuration for a block request. Builders without an authorisation are skipped.
    fn builder_config(
        &self,
        settings: &ProposalConfig,
        slot: Slot,
        validator: ValidatorIndex,
    ) -> BuilderConfig {
        let held = self.0.lock().get(&(slot, validator)).cloned().unwrap_or_default();
        let mut builders = Vec::new();
        for builder in &settings.builders {
            let Some(auth) = held.iter().find(|auth| auth.message.data == builder.auth_data) else {
                tracing::warn!(
                    %slot, %validator, builder = %builder.name,
                    "builder skipped: no signed authorisation; unless this node has just started, compare proposals.builders with the other operators"
                );
                continue;
            };
            builders.push(BuilderEntry {
                url: builder.url.clone(),
                auth: auth.clone(),
                public_keys: builder.public_keys.clone(),
                max_execution_payment: builder.max_execution_payment,
                min_bid: builder.min_bid.unwrap_or(settings.min_bid),
                boost: builder.boost_factor.unwrap_or(settings.builder_boost_factor),
            });
        }
        BuilderConfig { min_bid: settings.min_bid, builders }
    }
}

impl Context {
    /// Returns the builders to query for this duty's block. Before Gloas there are none.
    pub(crate) fn builder_config_for(
        &self,
        DutyScope { slot, validator, .. }: DutyScope,
        settings: &ProposalConfig,
    ) -> BuilderConfig {
        let proposer = validator.filter(|_| self.clock.rules().forks_at(slot).beacon.is_gloas());
        proposer
            .map(|proposer| self.authorisations.builder_config(settings, slot, proposer))
            .unwrap_or_default()
    }

    /// Stores a proposer's signed authorisation for a builder, to be used when the block is requested. Also
    /// sends the proposer's builder preferences to that builder, through our beacon nodes. The builder is
    /// later asked for a bid even if sending the preferences failed.
    pub(crate) fn store_builder_auth(&self, validator: ValidatorIndex, auth: &SignedBuilderRequestAuth) {
        self.authorisations.store(self.clock.slot(), validator, auth);
        let directory = self.directory.load_full();
        let is_proposer = |key: &_| self.statuses.get(key).is_some_and(|known| known.index == validator);
        let Some(own) = directory.own_validators().find(|own| is_proposer(&own.public_key)) else { return };
        let (proposer_pubkey, settings) = (own.public_key, self.proposals.for_owner(own.owner));
        for builder in settings.builders.iter().filter(|builder| builder.auth_data == auth.message.data) {
            let told = BuilderPreferences {
                proposer_pubkey,
                url: builder.url.clone(),
                auth: auth.clone(),
                max_execution_payment: builder.max_execution_payment,
            };
            // One task per builder, so that an unresponsive builder does not delay the others.
            let name = builder.name.clone();
            tokio::spawn(tell_builder(self.beacon.clone(), Arc::clone(&self.clock), validator, name, told));
        }
    }
}

/// Sends preferences to the builder `name`, once per slot until it has them or the proposal's slot comes.
pub(crate) async fn tell_builder(
    beacon: BeaconNodes,
    clock: Arc<SlotClock>,
    validator: ValidatorIndex,
    name: String,
    told: BuilderPreferences,
) {
    let slot = told.auth.message.slot;
    for attempt in 0..clock.rules().network.slots_per_epoch().saturating_mul(2) {
        // A refusal is not final: a beacon node gives it also while it cannot reach the builder.
        let error = match beacon.submit_builder_preferences(std::slice::from_ref(&told)).await {
            Ok(done) => done.refused.first().map(|refused| refused.message.clone()),
            Err(error) => Some(error.to_string()),
        };
        let Some(error) = error else { return };
        if attempt == 0 {
            // The beacon node's error may contain the builder's URL, including credentials.
            let error = error.replace(&told.url, &name);
            tracing::warn!(%slot, %validator, builder = %name, %error, "builder preferences not accepted: check that the beacon nodes can reach this builder");
        }
        if clock.slot().next() >= slot {
            return;
        }
        clock.sleep_to_mid_next_slot().await;
    }
}

#[cfg(test)]
mod tests {
    use types::beacon::gloas::preferences::BuilderRequestAuth;
    use types::{ByteList, SignatureBytes};

    use super::*;
    use crate::committee::blocks::settings::DirectBuilder;

    fn builder(url: &str, data: u8) -> DirectBuilder {
        DirectBuilder {
            url: url.into(),
            auth_data: ByteList::new(vec![data]).unwrap(),
            ..DirectBuilder::default()
        }
    }

    fn auth(data: u8, slot: u64) -> SignedBuilderRequestAuth {
        BuilderRequestAuth { data: ByteList::new(vec![data]).unwrap(), slot: Slot(slot) }
            .sign(SignatureBytes([1; 96]))
    }

    #[test]
    fn a_block_names_the_builders_that_its_proposer_has_authorised_for_its_slot() {
        let own_terms = DirectBuilder { min_bid: Some(0), boost_factor: Some(120), ..builder("c", 1) };
        let builders = vec![builder("a", 1), builder("b", 2), own_terms];
        let settings =
            ProposalConfig { min_bid: 5, builder_boost_factor: 90, builders, ..ProposalConfig::default() };
        assert_eq!(settings.builder_auth_data().len(), 2, "peers count a repeated root as an offence");
        let (held, proposer) = (BuilderAuthorisations::default(), ValidatorIndex(7));
        held.store(Slot(3), proposer, &auth(1, 9));
        held.store(Slot(3), proposer, &auth(2, 10));
        held.store(Slot(3), ValidatorIndex(8), &auth(2, 9));
        let config = held.builder_config(&settings, Slot(9), proposer);
        let terms: Vec<_> =
            config.builders.iter().map(|one| (one.url.as_str(), one.min_bid, one.boost)).collect();
        assert_eq!((config.min_bid, terms), (5, vec![("a", 5, 90), ("c", 0, 120)]));
        held.store(Slot(10), proposer, &auth(2, 10));
        assert_eq!(
            held.0.lock().values().flatten().count(),
            1,
            "past slots have left, and nothing is kept twice"
        );
    }
}
