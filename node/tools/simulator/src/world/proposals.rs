//! What the current host's beacon node remembers of fee recipients, and the blocks that it builds with that.

use std::collections::{BTreeMap, BTreeSet};

use tokio::sync::watch;
use types::beacon::AnyProposedBlock;
use types::beacon::gloas::preferences::ProposerPreferences;
use types::beacon::gloas::proposal::OwnPayload;
use types::{Address, BeaconDomainType, Root, SignatureBytes, Slot, TreeHash, ValidatorIndex};

use super::blocks::{self, Draft};
use super::{World, now_ms};
use crate::executor::{host, now};
use crate::invariants::blocks::Built;
use crate::keys::Key;
use crate::scenario::{BeaconNode, Conduct, Fault, Kind, Scenario, VALIDATORS};

/// The owner's fee recipient when a history begins. Relays have it from a registration of that time.
pub const FIRST_RECIPIENT: Address = Address::repeat_byte(0xa1);
/// The one that the owner changes to.
pub const NEW_RECIPIENT: Address = Address::repeat_byte(0xa2);
pub const STRANGER: Address = Address::repeat_byte(0xee);

/// All of it is lost when the beacon node is restarted or replaced.
pub struct Memory {
    /// They count before Gloas.
    recipients: BTreeMap<ValidatorIndex, Address>,
    /// From Gloas on, by slot, proposer and dependent root. The first counts, as on gossip.
    preferences: BTreeMap<(Slot, ValidatorIndex, Root), Address>,
    /// When the incidents began that have had their one refusal.
    refusals: BTreeSet<u64>,
    /// The client's count of the times that the node may have forgotten.
    pub uninformed: watch::Sender<u64>,
}

impl Memory {
    /// Of a node that was told everything in the epoch before the history.
    pub fn new(scenario: &Scenario) -> Self {
        let blocks = scenario.duties.iter().filter(|duty| duty.kind == Kind::Block);
        let known = blocks.filter(|duty| scenario.epoch_of(duty.slot) == scenario.epoch_of(0));
        Self {
            recipients: (0..VALIDATORS).map(|one| (ValidatorIndex(one), FIRST_RECIPIENT)).collect(),
            preferences: known
                .map(|duty| (scenario.slot(duty.slot), ValidatorIndex(duty.validator), Root::ZERO))
                .map(|proposal| (proposal, FIRST_RECIPIENT))
                .collect(),
            refusals: BTreeSet::new(),
            uninformed: watch::Sender::new(0),
        }
    }

    pub fn forget(&mut self) {
        self.recipients.clear();
        self.preferences.clear();
    }

    pub fn note_uninformed(&self) {
        self.uninformed.send_modify(|count| *count += 1);
    }

    pub fn prepare(&mut self, recipients: &[(ValidatorIndex, Address)]) {
        self.recipients.extend(recipients.iter().copied());
    }

    pub fn prefer(&mut self, told: &ProposerPreferences) {
        let proposal = (told.proposal_slot, told.validator_index, told.dependent_root);
        self.preferences.entry(proposal).or_insert(told.fee_recipient);
    }
}

impl World {
    /// Whether this submission of fee recipients or preferences is the one that the node refuses.
    pub fn refuses_recipients(&mut self) -> bool {
        let refusing = self.incidents_at(now_ms()).filter(|one| one.fault == Fault::RecipientsRefused);
        let began: Vec<_> = refusing.map(|incident| incident.ms.start).collect();
        began.into_iter().any(|ms| self.here().memory.refusals.insert(ms))
    }

    /// Another block for every request, by one of several nodes or by the only one; `None` if the RANDAO reveal is not of the proposer that the node knows.
    pub fn build(
        &mut self,
        slot: Slot,
        randao_reveal: SignatureBytes,
        node: Option<&BeaconNode>,
    ) -> Option<(AnyProposedBlock, Option<OwnPayload>)> {
        let duties = self.proposer_duties(self.rules.network.epoch_of(slot));
        let proposer = duties.duties.iter().find(|duty| duty.slot == slot)?.validator_index;
        let epoch = self.rules.network.epoch_of(slot).tree_hash_root();
        if !Key::of_validator(proposer.0)
            .verifies(self.signing_root(epoch, BeaconDomainType::Randao, slot), &randao_reveal)
        {
            return None;
        }
        let fork = self.rules.forks_at(slot).beacon;
        let (conduct, setup) = (self.here().conduct, self.scenario.setup(self.operator()));
        let memory = &self.here().memory;
        let (told, has_builder) = if fork.is_gloas() {
            // Builders bid only for a proposer whose preferences they have.
            let told = memory.preferences.get(&(slot, proposer, duties.dependent_root)).copied();
            (told, told.is_some() && !setup.builds_locally)
        } else if setup.builds_locally {
            (memory.recipients.get(&proposer).copied(), false)
        } else {
            (Some(FIRST_RECIPIENT), true)
        };
        let ignores_owner = node.is_some_and(|node| self.pays_stranger(node, slot));
        let payee = if ignores_owner || conduct == Some(Conduct::PaysStranger) {
            STRANGER
        } else {
            told.unwrap_or_default()
        };
        let is_local = ignores_owner || (!has_builder && !conduct.is_some_and(Conduct::lies_about_blocks));
        let parent_root = match node {
            Some(node) => self.header_at(node, self.place_of(slot) - 1).root,
            None => self.parent(slot, if conduct == Some(Conduct::OldParent) { 8 } else { 0 }),
        };
        // Several nodes build in the same instant.
        let state_root = super::chain::root(now(), host() as u64 | u64::from(ignores_owner) << 32);
        let draft = Draft { fork, slot, proposer, randao_reveal, parent_root, state_root, payee, is_local };
        let (block, payload) = blocks::block(&draft);
        self.blocks.built.insert(block.block_root(), Built { parent_root, payee, is_local });
        Some((block, payload))
    }
}
