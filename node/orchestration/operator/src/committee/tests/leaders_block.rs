//! The leader's block as an operator sees it that leads the second round. The slot is far ahead, so no time
//! passes in it.

use duty::runner::FetchedData;
use journal::{BlockFault, BlockRecord, Flaw};
use types::beacon::{AnyProposedBlock, ProposedBlock};
use types::consensus_data::ProposerConsensusData;
use types::{Address, BeaconFork, DataVersion, PresetName};

use super::registered::own_validator;
use super::*;
use crate::committee::attestations::decided::DecidedAttestations;
use crate::committee::blocks::watch::ProposalAction;
use crate::ledger::scope::DutyScope;
use crate::state::recent_heads::RecentHead;

const OWNERS: Address = Address::repeat_byte(1);
const WRONG_RECIPIENT: Address = Address::repeat_byte(0xee);
const HEAD: Root = Root::repeat_byte(0xb2);
const BEFORE_HEAD: Root = Root::repeat_byte(0xb1);

struct Scene {
    world: World,
    scope: DutyScope,
    watch: ProposalMonitor,
    votes: DecidedAttestations,
}

impl Scene {
    /// This operator leads `round`.
    async fn leading(round: u64) -> Self {
        // The sample block has the main network's sizes.
        let network = NetworkRules::from_toml(&LOCAL.replace("minimal", "mainnet")).unwrap();
        let rules =
            chain_rules(network, unix_millis() / 1_000 - 3_000, Root::repeat_byte(9), &TO_GLOAS[..5], &[]);
        let world = World::on(Arc::new(rules), &nobody(), DoppelgangerHandle::default()).await;
        let (context, slot) = (Arc::clone(&world.context), world.slot.saturating_add(4_001 - round));
        let mut directory = RegistrySnapshot::default();
        directory.committees.insert(id(), Arc::new(listed(&world.rsa)));
        directory.own.insert(public(50), Arc::new(own_validator(&world)));
        context.directory.store(Arc::new(directory));
        world
            .registry
            .send_modify(|status| status.block_time = Some(context.clock.slot_start_ms(slot) / 1_000));
        for (back, root) in [(2, BEFORE_HEAD), (1, HEAD)] {
            context.monitors.heads.insert(RecentHead {
                slot: slot.saturating_sub(back),
                root,
                is_timely: true,
            });
        }
        let duty = ValidatorDuty::without_committee(BeaconRole::Proposer, public(50), VALIDATOR, slot);
        context.ledger.schedule(context.clock.rules().network.epoch_of(slot), id(), &[duty]);
        let scope =
            DutyScope { slot, committee: id(), role: RunnerRole::Proposer, validator: Some(VALIDATOR) };
        let watch = ProposalMonitor::new(&context, scope, public(50)).unwrap();
        let scene = Self { world, scope, watch, votes: DecidedAttestations::default() };
        assert_eq!(scene.leader(round), scene.world.own);
        scene
    }

    fn leader(&self, round: u64) -> OperatorId {
        types::leader(SsvFork::Alan, &members(), self.scope.slot, Round(round)).unwrap()
    }

    fn block(&self, parent: Root, paid: Address) -> AnyProposedBlock {
        const FULL: &[u8] =
            include_bytes!("../../../../../rules/types/src/beacon/block/fixtures/capella.ssz");
        let mut block =
            AnyProposedBlock::of_ssz(PresetName::Mainnet, BeaconFork::Capella, false, FULL).unwrap();
        let AnyProposedBlock::Mainnet(ProposedBlock::Capella(it)) = &mut block else {
            panic!("another sample")
        };
        (it.slot, it.parent_root, it.body.execution_payload.fee_recipient) = (self.scope.slot, parent, paid);
        block
    }

    fn value(&self, parent: Root, paid: Address) -> Vec<u8> {
        let duty =
            ValidatorDuty::without_committee(BeaconRole::Proposer, public(50), VALIDATOR, self.scope.slot);
        let data_ssz = ByteList::new(self.block(parent, paid).as_ssz_bytes()).unwrap();
        ProposerConsensusData { duty, version: DataVersion::Capella, data_ssz }.as_ssz_bytes()
    }

    /// Whether the message is passed on to consensus.
    fn hear(&mut self, from: OperatorId, msg_type: QbftMessageType, round: u64, value: Vec<u8>) -> bool {
        self.hear_word(from, &self.word(msg_type, round, &value), value)
    }

    fn word(&self, msg_type: QbftMessageType, round: u64, value: &[u8]) -> QbftMessage {
        QbftMessage {
            msg_type,
            height: self.scope.slot,
            round: Round(round),
            identifier: ByteList::default(),
            root: full_data_root(value),
            data_round: Round(0),
            round_change_justification: List::empty(),
            prepare_justification: List::empty(),
        }
    }

    fn hear_word(&mut self, from: OperatorId, word: &QbftMessage, value: Vec<u8>) -> bool {
        let event =
            self.world.signed(self.world.id(), MsgType::Consensus, word.as_ssz_bytes(), [from], value);
        let CommitteeEvent::Message { message, .. } = event else { panic!() };
        self.watch.pass_or_withhold(Input::Message(message), &self.votes).is_some()
    }

    fn hear_proposal(&mut self, round: u64, parent: Root, paid: Address) -> bool {
        self.hear(self.leader(round), QbftMessageType::Proposal, round, self.value(parent, paid))
    }

    /// Whether our block is passed on to consensus.
    fn fetch(&mut self, parent: Root, paid: Address) -> bool {
        let fetched = FetchedData::Block(Box::new(self.block(parent, paid)));
        self.watch.pass_or_withhold(Input::Fetched(Some(fetched)), &self.votes).is_some()
    }

    fn next_action(&mut self) -> Option<Input> {
        match self.watch.next_action(Some(Round::FIRST)) {
            ProposalAction::Feed(input) => Some(input),
            ProposalAction::Nothing | ProposalAction::RecheckBlock(_) => None,
        }
    }

    fn decide(&mut self, parent: Root, paid: Address) -> BlockRecord {
        self.watch.record_blocks(Some(&ByteList::new(self.value(parent, paid)).unwrap()));
        *self.world.context.ledger.slot_records(self.scope.slot).unwrap().remove(0).block.unwrap()
    }

    fn fault(&self, flaw: Flaw, was_signed: bool, paid: Address) -> BlockFault {
        BlockFault { leader: self.leader(1), flaw, was_signed, fee_recipient: Some(paid) }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_block_on_an_old_parent_is_refused_and_its_leader_is_named() {
    let mut scene = Scene::leading(2).await;
    assert!(!scene.hear_proposal(1, BEFORE_HEAD, OWNERS) && scene.next_action().is_none());
    assert!(scene.fetch(HEAD, OWNERS) && matches!(scene.next_action(), Some(Input::SkipFirstRound)));
    assert!(scene.hear_proposal(2, HEAD, OWNERS));
    let block = scene.decide(HEAD, OWNERS);
    assert_eq!((block.proposed_by, block.owed_to), (Some(scene.world.own), vec![OWNERS]));
    assert_eq!(block.faults, [scene.fault(Flaw::Parent, false, OWNERS)]);
    assert_eq!(scene.world.context.ledger.block_fault_counts(), [((scene.leader(1), Flaw::Parent), 1)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_parent_that_the_own_beacon_node_builds_on_too_is_no_fault() {
    let mut scene = Scene::leading(2).await;
    assert!(!scene.hear_proposal(1, BEFORE_HEAD, OWNERS) && scene.fetch(BEFORE_HEAD, OWNERS));
    assert!(matches!(scene.next_action(), Some(Input::Message(_))));
    assert_eq!(scene.decide(BEFORE_HEAD, OWNERS).faults, []);
}

/// The others have prepared it, so the second leader had to propose it again.
#[tokio::test(flavor = "multi_thread")]
async fn a_block_that_pays_the_wrong_recipient_stays_the_fault_of_the_first_leader() {
    let mut scene = Scene::leading(2).await;
    assert!(scene.fetch(HEAD, OWNERS) && !scene.hear_proposal(1, HEAD, WRONG_RECIPIENT));
    assert!(scene.hear(scene.leader(3), QbftMessageType::RoundChange, 2, Vec::new()));
    assert!(
        matches!(scene.next_action(), Some(Input::SkipFirstRound))
            && scene.hear_proposal(2, HEAD, WRONG_RECIPIENT)
    );
    let block = scene.decide(HEAD, WRONG_RECIPIENT);
    assert_eq!(block.proposed_by, Some(scene.leader(1)));
    assert_eq!(block.faults, [scene.fault(Flaw::FeeRecipient, true, WRONG_RECIPIENT)]);
}

/// It does not have the payload of such a block, so it must not be blamed for its loss.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_repeats_a_prepared_block_is_not_taken_for_its_builder() {
    for has_heard_first in [false, true] {
        let mut scene = Scene::leading(2).await;
        if has_heard_first {
            scene.hear_proposal(1, HEAD, OWNERS);
        }
        let value = scene.value(HEAD, OWNERS);
        let repeated = QbftMessage {
            prepare_justification: List::new(vec![ByteList::default(); 3]).unwrap(),
            ..scene.word(QbftMessageType::Proposal, 2, &value)
        };
        assert!(scene.hear_word(scene.leader(2), &repeated, value));
        assert_eq!(scene.decide(HEAD, OWNERS).proposed_by, has_heard_first.then(|| scene.leader(1)));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_change_of_the_fee_recipient_is_no_fault() {
    let changes: [fn(&Scene); 3] = [
        // Others have applied the block that sets it, and this node has only read it.
        |scene| {
            let tip = registry::Tip {
                recipients: [(Address::repeat_byte(2), WRONG_RECIPIENT)].into(),
                ..Default::default()
            };
            scene.world.registry.send_modify(|status| status.tip = Some(Arc::new(tip)));
        },
        // It was the owner's an epoch ago.
        |scene| {
            let (context, former) = (&scene.world.context, [(Address::repeat_byte(2), WRONG_RECIPIENT)]);
            context.monitors.recipients.update(
                &context.directory.load(),
                &former,
                scene.scope.slot.saturating_sub(8),
            );
        },
        // The execution client lags, so nothing is known.
        |scene| scene.world.registry.send_modify(|status| status.block_time = Some(unix_millis() / 1_000)),
    ];
    for change in changes {
        let mut scene = Scene::leading(2).await;
        change(&scene);
        assert!(scene.hear_proposal(1, HEAD, WRONG_RECIPIENT));
        assert_eq!(scene.decide(HEAD, WRONG_RECIPIENT).faults, []);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_keeps_its_own_block_back_if_that_pays_the_wrong_recipient() {
    let mut scene = Scene::leading(1).await;
    assert!(!scene.fetch(HEAD, WRONG_RECIPIENT) && scene.next_action().is_none());
    assert!(scene.hear(scene.leader(2), QbftMessageType::RoundChange, 2, Vec::new()));
    assert!(matches!(scene.next_action(), Some(Input::SkipFirstRound)));
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_leader_without_a_block_passes_and_only_to_an_operator_that_is_heard() {
    for round in [1, 3] {
        let mut scene = Scene::leading(round).await;
        scene.watch.record_failed_request();
        assert!(scene.next_action().is_none());
        assert!(scene.hear(scene.leader(2), QbftMessageType::Commit, 2, Vec::new()));
        assert_eq!(matches!(scene.next_action(), Some(Input::SkipFirstRound)), round == 1);
    }
}
