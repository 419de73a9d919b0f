//! The operators' settings for builders, and what builders come to hear.

use std::collections::{BTreeMap, BTreeSet};

use beacon::{BlockRequest, BuilderPreferences};
use types::beacon::gloas::preferences::SignedBuilderRequestAuth;
use types::{BeaconDomainType, ByteList, Slot, TreeHash};

use super::World;
use crate::invariants::{Invariant, require};
use crate::keys::Key;
use crate::product::operator::{DirectBuilder, ProposalConfig};
use crate::scenario::Kind;

#[derive(Debug, Clone, Default)]
pub struct Heard {
    /// In whole registrations and preferences, by validator.
    pub gas_limits: BTreeMap<u64, BTreeSet<u64>>,
    /// Which operator has told which builder of a proposal ahead.
    pub told: BTreeSet<(u64, String)>,
    /// Which operator has had which builder asked for a block.
    pub asked: BTreeSet<(u64, String)>,
}

impl World {
    /// Those of the current host.
    pub fn proposals(&self) -> ProposalConfig {
        let Some(settings) = self.settings() else { return ProposalConfig::default() };
        let builder = |name: &String| DirectBuilder {
            url: name.clone(),
            name: name.clone(),
            auth_data: ByteList::new(name.clone().into_bytes()).expect("a short name"),
            ..DirectBuilder::default()
        };
        let builders = settings.builders.iter().map(builder).collect();
        ProposalConfig { gas_limit: settings.gas_limit, builders, ..ProposalConfig::default() }
    }

    pub fn tell_builder(&mut self, told: &BuilderPreferences) {
        let proposer = Key::find(&told.proposer_pubkey).map(|key| key.validator);
        self.check_authorisation(&told.url, &told.auth, proposer);
        self.builders.told.insert((self.operator(), told.url.clone()));
    }

    pub fn ask_builders(&mut self, request: &BlockRequest) {
        for builder in &request.builders.builders {
            self.check_authorisation(&builder.url, &builder.auth, self.proposer(request.slot));
            require!(
                builder.auth.message.slot == request.slot,
                Invariant::ValidSignature,
                "an authorisation of another slot"
            );
            self.builders.asked.insert((self.operator(), builder.url.clone()));
        }
    }

    fn proposer(&self, slot: Slot) -> Option<u64> {
        let mut blocks = self.scenario.duties.iter().filter(|duty| duty.kind == Kind::Block);
        blocks.find(|duty| self.scenario.slot(duty.slot) == slot).map(|duty| duty.validator)
    }

    fn check_authorisation(&self, url: &str, auth: &SignedBuilderRequestAuth, proposer: Option<u64>) {
        let message = &auth.message;
        let root =
            self.signing_root(message.tree_hash_root(), BeaconDomainType::BuilderRequestAuth, message.slot);
        let is_signed =
            proposer.is_some_and(|proposer| Key::of_validator(proposer).verifies(root, &auth.signature));
        require!(
            is_signed && *message.data == *url.as_bytes(),
            Invariant::ValidSignature,
            "{url} gets a bad authorisation"
        );
    }
}
