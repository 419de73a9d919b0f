//! What the product's code calls once [`crate::edits`] are put in.

use futures::future::OptionFuture;
use tokio::sync::oneshot;
use types::beacon::{AttestationData, BeaconBlockHeader};
use types::preset::ByPreset::Minimal;
use types::rules::RoundEnd;
use types::{
    BeaconDomainType, ChainRules, MessageId, QbftMessage, Root, RunnerRole, Signable, SignedSsvMessage, Slot,
    SsvMessage, TreeHash, ValidatorIndex,
};
use validation::{Candidate, Inbound, Refusal};

use crate::executor::host;
use crate::injection::{CLIENTS, INJECTION};
use crate::invariants::possible::OLD_GO_MARGIN_MS;
use crate::invariants::slashing::Slashable;
use crate::invariants::{Invariant, require};
use crate::keys::Key;
use crate::product::vault::Request;
use crate::scenario::Client;
use crate::world::gossip::consensus_step;
use crate::world::{self, World};

pub fn is_injected(defect: usize) -> bool {
    INJECTION.get().has(defect)
}

pub fn is_go() -> bool {
    CLIENTS.with_borrow(|clients| clients[host()] != Client::Capstan)
}

pub fn is_old_go() -> bool {
    CLIENTS.with_borrow(|clients| clients[host()] == Client::OldGo)
}

pub fn go_round(end: RoundEnd) -> RoundEnd {
    let round_ms = CLIENTS.with_borrow(|clients| clients[host()].round_ms());
    if matches!(end, RoundEnd::SinceRoundEntry(_)) { RoundEnd::SinceRoundEntry(round_ms) } else { end }
}

/// The narrow margin for early messages, which held before Gloas.
pub fn unless_early(
    message: Candidate,
    inbound: &Inbound<'_>,
    rules: &ChainRules,
) -> Result<Candidate, Refusal> {
    let slot = message.slot();
    let is_early = inbound.received_at_millis + OLD_GO_MARGIN_MS < rules.slot_start_millis(slot);
    if is_early && !rules.forks_at(slot).beacon.is_gloas() { Err(Refusal::EarlySlot) } else { Ok(message) }
}

/// Of the defect `payload-waits-for-a-hung-node`: the work for a beacon node begins when that for the one before it has ended.
pub fn in_turn(work: impl Future<Output = ()>) -> impl Future<Output = ()> {
    let (done, ended) = oneshot::channel::<()>();
    let former = world::with(|world| world.here().last_publication.replace(ended));
    async move {
        OptionFuture::from(former).await;
        work.await;
        drop(done);
    }
}

fn if_honest(check: impl FnOnce(&mut World)) {
    world::with(|world| {
        if world.here().conduct.is_none() {
            check(world);
        }
    });
}

/// The operator's key is about to sign a message.
pub fn said(message: &SsvMessage) {
    if_honest(|world| world.here().peer_memory.sent(message.msg_id));
    if_honest(World::note_message);
    if let Some(step) = consensus_step(message) {
        if_honest(|world| world.check_step(message.msg_id, &step));
    }
}

pub fn decided(message: &SignedSsvMessage, step: &QbftMessage) {
    if_honest(|world| world.check_decision(message.ssv_message.msg_id, step, &message.full_data));
}

pub fn vote_requested(data: &AttestationData) {
    if_honest(|world| {
        let root = world.signing_root(data.tree_hash_root(), BeaconDomainType::Attester, data.slot);
        world
            .signatures
            .objects
            .insert(root, Slashable::Vote { source: data.source.epoch.0, target: data.target.epoch.0 });
        world.note_head(root, data.beacon_block_root);
    });
}

pub fn block_requested(header: &BeaconBlockHeader) {
    if_honest(|world| {
        let root = world.signing_root(header.tree_hash_root(), BeaconDomainType::Proposer, header.slot);
        world.signatures.objects.insert(root, Slashable::Block { slot: header.slot.0 });
        world.note_head(root, header.parent_root);
    });
}

/// The signing root of anything that nobody can be slashed for. Its head is found apart from the product's guard.
pub fn object_requested(root: Root, object: &Signable) {
    let head = if let Signable::SyncMessage(head) = object {
        *head
    } else if let Signable::PayloadAttestation(data) = object {
        data.beacon_block_root
    } else if let Signable::Aggregate(aggregate) = object {
        aggregate.data().beacon_block_root
    } else if let Signable::Contribution(any) = object
        && let Minimal(one) = &**any
    {
        one.contribution.beacon_block_root
    } else {
        Root::ZERO
    };
    if_honest(|world| {
        world.signatures.harmless.insert(root);
        world.note_head(root, head);
    });
}

/// A remote signer is asked. Its votes and blocks pass the probes of the vault.
pub fn signer_asked(request: &Request, chain: &ChainRules) {
    if !request.object.is_slashable() {
        object_requested(request.signing_root(chain), &request.object);
    }
}

/// The operator has the payload of this block, with the committee's signature.
pub fn payload_signed(block: Root) {
    if_honest(|world| world.note_signed_payload(block));
}

/// The ledger takes the record of an earlier process's proposal from the journal.
pub fn proposal_restored(slot: Slot, validator: ValidatorIndex) {
    if_honest(|world| _ = world.here().restored_proposals.insert((slot, validator)));
}

pub fn share_signed(share: &Key, root: Root) {
    if_honest(|world| world.check_head(root));
    if_honest(|world| world.check_signature(share, root));
}

pub fn holds(queue: &str, amount: usize, bound: usize) {
    require!(amount <= bound, Invariant::Bounds, "{queue} holds {amount}, its bound is {bound}");
}

/// The signer of the newest message is within its quota.
pub fn messages_wait<'a>(
    queue: &str,
    mut messages: impl DoubleEndedIterator<Item = &'a SignedSsvMessage>,
    quota: usize,
) {
    if let Some(newest) = messages.next_back() {
        holds(queue, 1 + messages.filter(|other| other.operator_ids == newest.operator_ids).count(), quota);
    }
}

pub fn early_messages_wait<'a>(
    id: &MessageId,
    messages: impl DoubleEndedIterator<Item = &'a SignedSsvMessage>,
    quota: usize,
    quota_after_events: usize,
) {
    let follows_an_event = matches!(id.role(), RunnerRole::ValidatorRegistration | RunnerRole::VoluntaryExit);
    messages_wait(
        "the queue of early messages",
        messages,
        if follows_an_event { quota_after_events } else { quota },
    );
}

pub fn intake_holds(peers: impl Iterator<Item = usize>, per_peer: usize, total: usize) {
    holds(
        "the intake",
        peers.inspect(|weight| holds("a peer's share of the intake", *weight, per_peer)).sum(),
        total,
    );
}
