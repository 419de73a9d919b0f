//! Which blocks a live quorum could have made. It is worked out from the scenario alone, for operators that cannot see the future and
//! messages that all take the longest delay. The crate's `BLOCKS.md` has the rule in words.
//!
//! Times are milliseconds after the true start of the block's slot.

use std::ops::Range;

use types::{OperatorId, Round};

use super::payloads::{NOTICE_MS, PAYLOAD_DUE_MS};
use crate::scenario::{
    Choice, Client, Committee, Conduct, Duty, EQUIPPED, Fault, Incident, SLOT_MS, SLOTS_PER_EPOCH, SPARE,
    Scenario, Setup, Spread,
};
use crate::world::World;

/// Capstan cannot tell the version of a Go node, and reckons with the round of ssv 2.5.
const GO_ROUND_MS: i64 = Client::Go.round_ms().cast_signed();
/// What ssv 2.3.7 lets a message be early by.
pub const OLD_GO_MARGIN_MS: u64 = 50;
/// For the disk and the beacon node, once before a block is built and once after it is decided.
const MARGIN_MS: i64 = 40;
/// A clock that is not set off is so far ahead at most.
pub const SPREAD_MS: i64 = 30;
/// What a real block needs to reach the attesters. Nobody spends it on the hope of a better block.
const SPREADING_MS: i64 = 500;
/// No operator counts on messages that are quicker, or acts on the time more promptly.
const SHORTEST_HOP_MS: i64 = 100;
/// Differences in delay and in building time that the time for spreading absorbs.
const HOP_TOLERANCE_MS: i64 = 50;
const BUILDING_TOLERANCE_MS: i64 = 150;
/// Before and after everything.
const ALWAYS: Range<i64> = -1_000_000..1_000_000;
/// A parent that is one block behind may be the right one: the block after it may have come too late to count.
const KNOWN_LAG: usize = 2;

/// What must become of a proposal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Owed {
    /// On the chain, and paying the owner.
    Paid,
    /// On the chain. No leader that can win is sure to pay the owner.
    Made,
    Nothing,
}

/// The worst that an operator may propose as a leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Offer {
    Sound,
    /// A valid block that pays somebody else.
    Unpaid,
    /// From Gloas on, a builder's bid for another address. The protocol's value check refuses it, however late it is.
    Forbidden,
    /// A block whose parent is far enough behind for the others to know.
    OldParent,
    /// It has no block.
    Nothing,
    /// What nobody else can tell from a sound block: an invalid one, one of another branch, or one whose payload never comes.
    Harmful,
}

struct Member {
    setup: Setup,
    /// Nothing is heard of it in this slot.
    is_dead: bool,
    /// It is honest, and has no fault that keeps it from signing.
    is_sound: bool,
    /// It is sound, and gets the RANDAO quorum.
    is_live: bool,
    /// It proposes as soon as it can: it is live, or lies about nothing but its block.
    is_prompt: bool,
    is_stalled: bool,
    /// One of its beacon nodes has no outage.
    can_publish: bool,
    /// Its payload may be one that nobody else has.
    is_local: bool,
    offer: Offer,
    /// When it has its own block, at the earliest and at the latest.
    built: Range<i64>,
    /// The latest for its first request.
    first_built: i64,
    /// The least and the most that it may take the delay of a message for. All it has to go by is when it had the RANDAO quorum.
    reckons: Range<i64>,
}

impl Member {
    fn is_go(&self) -> bool {
        self.setup.client != Client::Capstan
    }

    const fn round_ms(&self) -> i64 {
        self.setup.client.round_ms().cast_signed()
    }

    /// When it acts on a message that has come: the Go node does nothing before it has its own block.
    fn acts(&self, arrival: i64) -> i64 {
        if self.is_go() { arrival.max(self.built.end) } else { arrival }
    }
}

/// When attestations are due. A block that comes later gets no votes.
pub fn due_ms(scenario: &Scenario, slot: u64) -> i64 {
    if scenario.is_gloas(slot) { 3_000 } else { 4_000 }
}

pub fn owed(world: &World, duty: &Duty) -> Owed {
    let (scenario, slot) = (&*world.scenario, world.scenario.slot(duty.slot));
    let change = scenario.last_change(duty.validator, duty.slot);
    let Some(committee) = change.map_or(Some(Committee::first(scenario.size)), |change| change.to) else {
        return Owed::Nothing;
    };
    let day = Day { scenario, duty, committee };
    if !day.is_calm(&day.window()) || world.may_be_held(duty) {
        return Owed::Nothing;
    }
    let ids: Vec<_> = committee.operators().map(OperatorId).collect();
    let leaders = [1, 2].map(|round| {
        let leader = types::leader(world.rules.network.fork_at(slot), &ids, slot, Round(round));
        ids.iter().position(|id| Some(*id) == leader).expect("a member leads")
    });
    let members = day.members(leaders.map(|place| ids[place].0));
    let [first, second] = leaders.map(|place| &members[place]);
    Rounds { day, members: &members, first, second }.owed()
}

/// The `count`-th earliest, or never.
fn when(count: usize, times: impl Iterator<Item = i64>) -> i64 {
    let mut times: Vec<_> = times.collect();
    times.sort_unstable();
    times.get(count - 1).copied().unwrap_or(ALWAYS.end)
}

pub fn overlap(one: &Range<u64>, other: &Range<u64>) -> bool {
    one.start < other.end && other.start < one.end
}

/// What the scenario says of one proposal.
#[derive(Clone, Copy)]
struct Day<'a> {
    scenario: &'a Scenario,
    duty: &'a Duty,
    committee: Committee,
}

impl Day<'_> {
    /// In the history's milliseconds: from before the earliest clock begins the slot until the block's envelope has followed it.
    fn window(&self) -> Range<u64> {
        let start = self.duty.slot * SLOT_MS;
        start - 600..start + due_ms(self.scenario, self.duty.slot).unsigned_abs() + 500
    }

    fn is_gloas(&self) -> bool {
        self.scenario.is_gloas(self.duty.slot)
    }

    /// The last moment for a proposal, to an operator that reckons with this delay: four messages follow it.
    fn last_proposal(&self, hop: i64) -> i64 {
        due_ms(self.scenario, self.duty.slot) - SPREADING_MS - 4 * hop
    }

    /// The same for leaving the first round: it is asked for, followed, and the rest are drawn along.
    fn last_change(&self, hop: i64) -> i64 {
        self.last_proposal(hop) - 3 * hop
    }

    /// The last moment for the answer to a second request. A first leader without a second must not outwait the timer of any Go node.
    fn last_answer(&self, hop: i64, is_only_leader: bool) -> i64 {
        let timers = if is_only_leader { GO_ROUND_MS - 3 * hop } else { ALWAYS.end };
        self.last_proposal(hop).min(timers)
    }

    /// The longest way of a message.
    fn hop(&self) -> i64 {
        self.scenario.links.latency_ms.cast_signed()
    }

    /// Whether nothing is lost at random, and the validator's shares may sign.
    fn is_calm(&self, ms: &Range<u64>) -> bool {
        let scenario = self.scenario;
        let changes = scenario.registry.iter().filter(|change| change.validator == self.duty.validator);
        let mut upsets = changes.map(|change| change.slot).chain(scenario.chain.upsets());
        let lossless = scenario.links.lossless_from() + u64::from(scenario.clock_skew_ms() > 0);
        (scenario.links.loss_percent == 0 || lossless * SLOT_MS < ms.start + 1_000)
            && !upsets.any(|slot| overlap(&(slot * SLOT_MS..scenario.healed() * SLOT_MS - 1_000), ms))
    }

    /// Those of both machines, for a standby group.
    fn incidents(&self, operator: u64) -> impl Iterator<Item = &Incident> {
        let is_group = operator == EQUIPPED && self.scenario.has(Choice::Standby);
        let hits = move |one: &&Incident| {
            one.operators.contains(&operator) || (is_group && one.operators.contains(&SPARE))
        };
        self.scenario.incidents.iter().filter(hits)
    }

    /// The faults that may keep an operator from its part at some time of `ms`.
    fn troubles(&self, operator: u64, ms: Range<u64>) -> impl Iterator<Item = Fault> {
        let is_reorged = self.scenario.reorg_of(self.duty.slot).is_some();
        let hurts = move |one: &&Incident| {
            let is_brief = one.ms.start >= 1_000 && one.ms.end - one.ms.start < SLOT_MS;
            if one.fault == Fault::BeaconRestart && is_brief && !is_reorged {
                // Duties are known half an epoch ahead, so only the block itself needs the node.
                return overlap(&one.ms, &self.window()) && overlap(&ms, &self.window());
            }
            // Whoever misses no reorg signs with a stalled beacon node as well as with any.
            let is_mild = one.fault.is_harmless() || (one.fault == Fault::BeaconStalled && !is_reorged);
            !is_mild && overlap(&(one.ms.start..self.scenario.over(one) * SLOT_MS - 1_000), &ms)
        };
        self.incidents(operator).filter(hurts).map(|incident| incident.fault)
    }

    fn is_untroubled(&self, operator: u64, ms: Range<u64>) -> bool {
        self.troubles(operator, ms).next().is_none()
    }

    /// Whether an operator has one of these faults from some seconds before the slot until the block is due.
    fn has_throughout(&self, operator: u64, is_meant: impl Fn(Fault) -> bool) -> bool {
        let Range { start, end } = self.window();
        let covers = |one: &Incident| one.ms.start + 2_500 <= start && end <= one.ms.end;
        !(operator == EQUIPPED && self.scenario.has(Choice::Standby))
            && self.incidents(operator).any(|one| is_meant(one.fault) && covers(one))
    }

    fn is_dead(&self, operator: u64) -> bool {
        self.scenario.conduct(operator) == Some(Conduct::Silent)
            || self.has_throughout(operator, |fault| {
                matches!(fault, Fault::Crash { events: 0 } | Fault::Mute | Fault::Partition)
            })
    }

    /// How many blocks an operator's beacon node is sure to lack, if it is stalled at any time of the proposal.
    fn lag(&self, operator: u64) -> Option<usize> {
        let (window, chain) = (self.window(), &self.scenario.chain);
        let stalls = self.incidents(operator).filter(|one| one.fault == Fault::BeaconStalled);
        let lag = |one: &Incident| {
            let missed = (one.ms.start / SLOT_MS..self.duty.slot).filter(|slot| {
                chain.has_block(slot.cast_signed()) && one.ms.start <= slot * SLOT_MS + self.scenario.head_ms
            });
            if window.end <= one.ms.end { missed.count() } else { 0 }
        };
        stalls.filter(|one| overlap(&one.ms, &window)).map(lag).max()
    }

    /// Whether an operator's beacon node has the owner's fee recipient, or can be given it.
    fn can_pay(&self, operator: u64) -> bool {
        let (scenario, setup, slot) = (self.scenario, self.scenario.setup(operator), self.duty.slot);
        let forgets =
            self.incidents(operator).any(|one| one.fault.forgets() && one.ms.start < self.window().end);
        let can_tell_again = setup.client == Client::Capstan;
        if !self.is_gloas() {
            return !setup.builds_locally || !forgets || can_tell_again;
        }
        if scenario.epoch_of(slot) == scenario.epoch_of(0) && !forgets {
            return true;
        }
        // Preferences are signed once, when the proposal becomes known: half an epoch ahead, or after a reorg.
        let epoch_start = slot.saturating_sub(scenario.slot(slot).0 % SLOTS_PER_EPOCH);
        let known = epoch_start.saturating_sub(SLOTS_PER_EPOCH / 2);
        let reorg = scenario.reorg_of(slot);
        let known = reorg.map_or(known, |reorg| reorg.slot);
        // And not before the registries have passed the start of the previous epoch, which fixes the fee recipient.
        let cutoff = epoch_start.cast_signed() - SLOTS_PER_EPOCH.cast_signed();
        let passed = (known..=slot).find(|now| scenario.chain.cursor(now.cast_signed()) > cutoff);
        let Some(known) = passed else { return false };
        let signing = known * SLOT_MS..((known + 2) * SLOT_MS).min(self.window().end);
        let signs = |one: &u64| scenario.conduct(*one).is_none() && self.is_untroubled(*one, signing.clone());
        let holds_them = can_tell_again && self.is_untroubled(operator, signing.start..self.window().end);
        (known + 1 < slot || reorg.is_some())
            && self.is_calm(&signing)
            && self.committee.operators().filter(signs).count() >= self.committee.quorum()
            && self.is_untroubled(operator, signing.clone())
            && (!forgets || holds_them)
    }

    /// Whether an operator gets its own payload out, if the block is signed at the last moment. From Gloas on it must outlast an import.
    fn delivers_payload(&self, operator: u64) -> bool {
        let Some(import_ms) = self.scenario.steady_import_ms(operator) else { return false };
        let start = self.duty.slot * SLOT_MS;
        let out = start + due_ms(self.scenario, self.duty.slot).unsigned_abs() + import_ms + NOTICE_MS;
        let lead = self.scenario.setup(operator).clock_ms.max(SPREAD_MS).unsigned_abs();
        let is_spared =
            |one: &Incident| one.fault.is_harmless() || !(self.window().end..out).contains(&one.ms.start);
        !self.is_gloas() || (out + lead <= start + PAYLOAD_DUE_MS && self.incidents(operator).all(is_spared))
    }

    fn offer(&self, operator: u64, is_live: bool, is_local: bool, pays: bool) -> Offer {
        let conduct = self.scenario.conduct(operator);
        let may_mislead = |fault| {
            matches!(
                fault,
                Fault::BeaconStale
                    | Fault::BeaconStalled
                    | Fault::BeaconForked
                    | Fault::BeaconSplit
                    | Fault::BeaconMisled
                    | Fault::Clock { .. }
                    | Fault::ClockStep { .. }
            )
        };
        let gives_no_block = |fault| matches!(fault, Fault::BeaconFailing | Fault::BeaconOptimistic);
        let lag = self.lag(operator);
        if self.is_dead(operator) || self.has_throughout(operator, gives_no_block) {
            Offer::Nothing
        } else if matches!(
            conduct,
            Some(Conduct::TwoProposals | Conduct::WrongJustification | Conduct::OtherInstance)
        ) {
            Offer::Harmful
        } else if conduct == Some(Conduct::OldParent) || lag.is_some_and(|lag| lag >= KNOWN_LAG) {
            Offer::OldParent
        } else if lag.is_some()
            || self.troubles(operator, self.window()).any(may_mislead)
            || (is_local && !(is_live && self.delivers_payload(operator)))
        {
            Offer::Harmful
        } else if conduct == Some(Conduct::PaysStranger) && self.is_gloas() {
            Offer::Forbidden
        } else if conduct == Some(Conduct::PaysStranger) || !pays {
            Offer::Unpaid
        } else {
            Offer::Sound
        }
    }

    /// When an operator sends its part of the RANDAO, at the earliest and at the latest. Capstan knows by how much its clock is ahead.
    fn begins(&self, operator: u64) -> Range<i64> {
        let Setup { client, clock_ms, .. } = self.scenario.setup(operator);
        let start = if client == Client::Capstan { (-clock_ms).max(0) } else { -clock_ms };
        start - SPREAD_MS..start
    }

    /// The earliest and the latest moment of an operator's RANDAO quorum. The latest is never if too many parts may be dropped as early.
    fn has_randao(&self, operator: u64, is_sound: impl Fn(u64) -> bool) -> Range<i64> {
        let (setup, quorum) = (self.scenario.setup(operator), self.committee.quorum());
        let shortest = if self.scenario.links.spread == Spread::Constant { self.hop() } else { 0 };
        let way = |from: u64, hop: i64| if from == operator { 0 } else { hop };
        let earliest =
            |from| if is_sound(from) { self.begins(from).start + way(from, shortest) } else { ALWAYS.start };
        let is_taken = |from: &u64| {
            setup.client != Client::OldGo
                || earliest(*from) + setup.clock_ms >= -OLD_GO_MARGIN_MS.cast_signed()
        };
        let speaking = self.committee.operators().filter(|from| !self.is_dead(*from));
        let taken = self.committee.operators().filter(|from| is_sound(*from)).filter(is_taken);
        let latest = taken.map(|from| self.begins(from).end + way(from, self.hop()));
        let own = self.begins(operator);
        when(quorum, speaking.map(earliest)).max(own.start)..when(quorum, latest).max(own.end)
    }

    fn members(&self, [first, second]: [u64; 2]) -> Vec<Member> {
        let scenario = self.scenario;
        let is_untroubled = |operator| self.is_untroubled(operator, self.window());
        let is_sound = |operator| scenario.conduct(operator).is_none() && is_untroubled(operator);
        let member = |operator| {
            let (setup, randao) = (scenario.setup(operator), self.has_randao(operator, is_sound));
            let lies = scenario.conduct(operator).is_some_and(Conduct::lies_about_blocks);
            let is_live = is_sound(operator) && randao.end < ALWAYS.end;
            // That a node has just forgotten shows only in its block, and another must be built.
            let lately = self.window().start - SLOT_MS / 2..self.window().end;
            let is_lapse = |one: &&Incident| {
                (one.fault.forgets() || one.fault == Fault::RecipientsRefused) && overlap(&one.ms, &lately)
            };
            let asks_again = setup.client == Client::Capstan && (setup.builds_locally || self.is_gloas());
            let lapses = self.incidents(operator).filter(is_lapse).filter(|_| asks_again).count();
            // From Gloas on no builder bids without preferences.
            let may_lack_them = self.is_gloas() && (lapses > 0 || !self.can_pay(operator));
            let is_local = !lies && (setup.builds_locally || may_lack_them);
            let building = setup.building_ms.cast_signed();
            let reckons =
                randao.start.max(SHORTEST_HOP_MS)..(randao.end + MARGIN_MS / 2).max(SHORTEST_HOP_MS);
            let first_built = randao.end + building + MARGIN_MS;
            let second_built = first_built + building + MARGIN_MS;
            let hears_second = is_sound(second)
                && self.begins(second).end + self.hop() + MARGIN_MS <= randao.start + building;
            let in_time = self.last_answer(reckons.end, operator == first && !hears_second);
            let pays = self.can_pay(operator) && (lapses == 0 || (lapses == 1 && second_built <= in_time));
            let last = self.last_answer(reckons.start, operator == first && self.is_dead(second));
            let may_ask_again = (lapses > 0 || (asks_again && !pays)) && randao.start + 2 * building < last;
            let latest = if may_ask_again { second_built.min(last).max(first_built) } else { first_built };
            Member {
                setup,
                is_dead: self.is_dead(operator),
                is_sound: is_sound(operator),
                is_live,
                is_prompt: is_live || (lies && is_untroubled(operator)),
                is_stalled: self.lag(operator).is_some(),
                can_publish: scenario.steady_import_ms(operator).is_some(),
                is_local,
                offer: self.offer(operator, is_live, is_local, pays),
                built: randao.start + building..latest,
                first_built,
                reckons,
            }
        };
        self.committee.operators().map(member).collect()
    }
}

/// The two rounds of a proposal, with their leaders.
struct Rounds<'a> {
    day: Day<'a>,
    members: &'a [Member],
    first: &'a Member,
    second: &'a Member,
}

impl Rounds<'_> {
    fn owed(&self) -> Owed {
        let (first, is_gloas) = (self.first, self.day.is_gloas());
        let second = match self.second.offer {
            Offer::Sound if self.second_round_works() => Owed::Paid,
            Offer::Unpaid if self.second_round_works() => Owed::Made,
            Offer::Sound
            | Offer::Unpaid
            | Offer::Forbidden
            | Offer::OldParent
            | Offer::Nothing
            | Offer::Harmful => Owed::Nothing,
        };
        // The second round may decide the first one's block, whose payload the Go node has thrown away by then.
        let either = if first.is_go() && first.is_local && !is_gloas { Owed::Nothing } else { second };
        let can_stop = |knows: fn(&Member) -> bool| {
            self.live().filter(|one| !one.is_go() && knows(one)).count() > self.day.committee.tolerated()
        };
        let (hop, reckoned) = (self.day.hop(), self.reckons().end);
        let is_settled_by = |refused: i64| {
            refused.max(self.second.built.end) + hop + SHORTEST_HOP_MS <= self.day.last_change(reckoned)
        };
        // A leader cannot tell whether its fellows are Go nodes, which would wait for their timers.
        let may_pass = is_settled_by(first.built.end)
            && first.first_built + GO_ROUND_MS + 5 * reckoned
                <= due_ms(self.day.scenario, self.day.duty.slot);
        match first.offer {
            Offer::Sound if self.first_round_works() => Owed::Paid,
            Offer::Sound => either,
            Offer::Nothing | Offer::Forbidden => second,
            // Where every beacon node has another head, none knows the parent.
            Offer::OldParent if self.day.scenario.has(Choice::DifferentHeads) => Owed::Nothing,
            Offer::OldParent if can_stop(|one| !one.is_stalled) => second,
            Offer::Unpaid => {
                // Only its leader sees whom any other block pays: the bid of a self-built payload binds nobody.
                let is_stopped = first.is_live && !first.is_go() && may_pass;
                let is_kept = self.first_round_works() && (self.second.is_dead || self.has_no_surprise());
                let otherwise = if is_stopped { second } else { either.max(Owed::Made) };
                otherwise.min(if is_kept { Owed::Made } else { Owed::Nothing })
            }
            Offer::OldParent | Offer::Harmful => Owed::Nothing,
        }
    }

    fn live(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|one| one.is_live)
    }

    /// The least and the most that a Capstan may take the delay for.
    fn reckons(&self) -> Range<i64> {
        let all = || self.live().filter(|one| !one.is_go()).map(|one| &one.reckons);
        let (least, most) = (all().map(|hop| hop.start).min(), all().map(|hop| hop.end).max());
        least.unwrap_or(SHORTEST_HOP_MS)..most.unwrap_or(SHORTEST_HOP_MS)
    }

    /// Whether whoever refuses the first leader's block can know what that costs: the second leader has a block that will do, it and the Go
    /// nodes are no slower than the first, and messages are no slower than they seemed.
    fn has_no_surprise(&self) -> bool {
        let is_even = |one: &Member| one.first_built <= self.first.first_built + BUILDING_TOLERANCE_MS;
        self.second.is_live
            && matches!(self.second.offer, Offer::Sound | Offer::Unpaid)
            && is_even(self.second)
            && self.live().filter(|one| one.is_go()).all(is_even)
            && self.day.hop() <= self.reckons().start + HOP_TOLERANCE_MS
    }

    /// When an operator's timer ends the first round at the earliest. Capstan's also starts with a proposal.
    fn may_time_out(&self, one: &Member) -> i64 {
        let is_drawn = !one.is_go() && self.first.offer != Offer::Nothing;
        (if is_drawn { one.built.start.min(self.first.built.start) } else { one.built.start })
            + one.round_ms()
    }

    /// Capstan has no reason to leave it for a leader that is not there, nor before the last moment for one that has no block.
    fn first_round_works(&self) -> bool {
        let stays = |one: &Member| match (one.is_go(), self.second.is_dead, self.second.offer) {
            (false, true, _) => ALWAYS.end,
            (false, false, Offer::Nothing) => {
                self.may_time_out(one).max(self.day.last_change(one.reckons.end))
            }
            _ => self.may_time_out(one),
        };
        self.works(self.first, self.first.built.end, stays)
    }

    /// Each operator asks for it when its timer runs out, or when f + 1 have asked. Where none is to spare, the first that asks ends the
    /// first round, and Capstan follows it. Only the Go node leaves the second.
    fn second_round_works(&self) -> bool {
        let (committee, hop) = (self.day.committee, self.day.hop());
        let (enough, quorum) = (committee.tolerated() + 1, committee.quorum());
        let has_spare = self.members.iter().filter(|one| !one.is_dead).count() > quorum;
        let follows = |one: &Member, timer: &dyn Fn(&Member) -> i64, hop: i64| {
            let first = self.live().map(timer).min().filter(|_| !has_spare && !one.is_go());
            first.map_or(timer(one), |first| timer(one).min(first + hop))
        };
        // Nothing is lost by refusing an old parent as soon as the second leader shows that it has a block.
        let refuses = |one: &Member| {
            let knows = self.first.offer == Offer::OldParent
                && self.first.is_prompt
                && !one.is_go()
                && !one.is_stalled;
            if knows {
                ((self.first.built.end + hop).max(self.second.built.end) + hop).max(one.built.end)
            } else {
                ALWAYS.end
            }
        };
        // Capstan may wait for a leader that it has heard until the last moment, and then for the votes on its proposal.
        let timer = |one: &Member| {
            let votes = if self.first.offer == Offer::Nothing { 0 } else { 3 * one.reckons.start };
            let last = self.day.last_change(one.reckons.start) + SHORTEST_HOP_MS + votes;
            (one.built.end + one.round_ms()).max(if one.is_go() || self.first.is_dead {
                ALWAYS.start
            } else {
                last
            })
        };
        let times_out = |one: &Member| follows(one, &timer, hop).min(refuses(one));
        let drawn = when(enough, self.live().map(times_out)) + hop;
        let asked = when(quorum, self.live().map(|one| times_out(one).min(one.acts(drawn)))) + hop;

        let is_refusable = matches!(self.first.offer, Offer::Unpaid | Offer::Forbidden | Offer::OldParent);
        let may_ask = |one: &Member| {
            if !one.is_sound {
                ALWAYS.start
            } else if is_refusable && !one.is_go() {
                self.first.built.start.min(self.may_time_out(one))
            } else {
                follows(one, &|one| self.may_time_out(one), 0)
            }
        };
        let may_draw = when(enough, self.members.iter().filter(|one| !one.is_dead).map(may_ask));
        let stays = |one: &Member| {
            if one.is_go() {
                may_ask(one).min(may_draw.max(one.built.start)) + one.round_ms()
            } else {
                ALWAYS.end
            }
        };
        self.works(self.second, asked.max(self.second.built.end), stays)
    }

    /// Whether a quorum prepares and commits a proposal that is sent at this moment before any of them `leaves` the round, and their
    /// signatures make the block in time.
    fn works(&self, leader: &Member, sent: i64, leaves: impl Fn(&Member) -> i64) -> bool {
        let (hop, due) = (self.day.hop(), due_ms(self.day.scenario, self.day.duty.slot));
        let prepares = |one: &Member| one.acts(sent + hop);
        let is_enough = |last: i64| {
            let takes_part =
                |one: &&Member| prepares(one) <= last && last + 2 * hop + MARGIN_MS < leaves(one);
            last + 3 * hop + MARGIN_MS <= due
                && self.live().filter(takes_part).count() >= self.day.committee.quorum()
                && self.live().filter(takes_part).any(|one| !one.is_stalled && one.can_publish)
                && (!leader.is_local || takes_part(&leader))
        };
        leader.is_prompt && self.live().map(prepares).any(is_enough)
    }
}
