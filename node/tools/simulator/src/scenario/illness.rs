//! Scenarios for [the law of partial failures](crate::laws): a day on which a beacon node is down, and the same day on which it calls itself
//! healthy and is ill on some of its routes.

use std::ops::Range;

use beacon::Call;
use serde::{Deserialize, Serialize};

use super::pairs::SLOTS;
use super::second_signer::RUN_TWICE;
use super::{
    Activation, BeaconNode, EXIT_DELAY, Kind, NEXT_EPOCH, Occasion, SLOT_MS, SLOTS_PER_EPOCH, Scenario,
    SecondSigner, Settings, Setup,
};
use crate::dice::Dice;

/// A node that fails one of these does not call itself healthy.
const HEALTH: [Call; 4] = [Call::Genesis, Call::Spec, Call::Version, Call::Syncing];
/// Only reports rest on these, and the simulated node has no answers to them.
const REPORTS: [Call; 5] =
    [Call::Committees, Call::SyncCommittee, Call::Payout, Call::Stakes, Call::Earnings];
/// These are called only from Gloas on.
const OF_GLOAS: [Call; 7] = [
    Call::PtcDuties,
    Call::PayloadAttestationData,
    Call::SubmitPayloadAttestations,
    Call::PublishPayload,
    Call::Payload,
    Call::SubmitPreferences,
    Call::SubmitBuilderPreferences,
];

/// A call of the product's client. Files have its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Route(pub Call);

impl Route {
    /// Those on which a node can be ill. A new call of the product is among them, so the law fails until the simulated node serves it.
    pub fn all() -> Vec<Self> {
        let is_served = |call: &Call| !HEALTH.contains(call) && !REPORTS.contains(call);
        Call::ALL.into_iter().filter(is_served).map(Self).collect()
    }
}

impl TryFrom<String> for Route {
    type Error = String;

    fn try_from(name: String) -> Result<Self, String> {
        let route = Self::all().into_iter().find(|route| route.0.name() == name);
        route.ok_or_else(|| format!("no node can be ill on the route {name}"))
    }
}

impl From<Route> for String {
    fn from(route: Route) -> Self {
        route.0.name().to_owned()
    }
}

/// What becomes of a request. Events come late from a slow node, and not at all from the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Symptom {
    /// Status 500, at once.
    Fails,
    /// Status 404, as from a proxy that lacks the route.
    NotFound,
    Slow {
        ms: u64,
    },
    Hangs,
}

impl Symptom {
    fn draw(dice: &mut Dice) -> Self {
        let slow = Self::Slow { ms: dice.pick(&[300, 900, 1_800, 4_000, 15_000]) };
        dice.pick(&[Self::Fails, Self::Fails, Self::NotFound, slow, slow, Self::Hangs, Self::Hangs])
    }
}

/// Meanwhile the node follows the chain, and says so when it is asked for its health.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Illness {
    pub routes: Vec<(Route, Symptom)>,
    pub ms: Range<u64>,
}

impl Illness {
    /// Even seeds take the routes in turn, one each. The others take all, most, half or a few.
    pub(super) fn draw(dice: &mut Dice, seed: u64, ms: Range<u64>) -> Self {
        let all = Route::all();
        let count = all.len() as u64;
        let places = if seed.is_multiple_of(2) {
            vec![seed / 2 % count]
        } else {
            let taken = dice.pick(&[count, count, count - 1, count - 4, count / 2, count / 2, 5, 2]);
            dice.some(taken, 0..count)
        };
        let common = (!dice.one_in(3)).then(|| Symptom::draw(dice));
        let taken = (0..).zip(all).filter(|(place, _)| places.contains(place));
        let routes = taken.map(|(_, route)| (route, common.unwrap_or_else(|| Symptom::draw(dice))));
        let mut illness = Self { routes: routes.collect(), ms };
        // A node is asked for a payload only after it has refused one.
        if illness.is_only_of(&[Call::Payload]) {
            illness.routes.push((Route(Call::PublishPayload), Symptom::Fails));
        }
        illness
    }

    /// The node sends no events and gives no header in time, so only its attestation data show its head.
    pub(super) fn of_events_and_headers(dice: &mut Dice) -> Self {
        let header =
            dice.pick(&[Symptom::Fails, Symptom::NotFound, Symptom::Slow { ms: 5_000 }, Symptom::Hangs]);
        let routes = vec![(Route(Call::Events), Symptom::NotFound), (Route(Call::Header), header)];
        let from = if dice.one_in(2) { 0 } else { dice.below(SLOTS * SLOT_MS / 2) };
        Self { routes, ms: from..u64::MAX }
    }

    pub const fn is_none(&self) -> bool {
        self.routes.is_empty()
    }

    /// What it does to a call while it lasts.
    pub fn symptom(&self, call: Call) -> Option<Symptom> {
        self.routes.iter().find(|(route, _)| route.0 == call).map(|(_, symptom)| *symptom)
    }

    /// The same for a call that is made at a moment.
    pub fn symptom_at(&self, call: Call, ms: u64) -> Option<Symptom> {
        self.symptom(call).filter(|_| self.ms.contains(&ms))
    }

    fn is_only_of(&self, calls: &[Call]) -> bool {
        self.routes.iter().all(|(route, _)| calls.contains(&route.0))
    }
}

impl Scenario {
    /// A day on which a beacon node of some operators is down, and the same on which it is ill instead. Also returns its place.
    pub fn with_a_node_down_and_ill(seed: u64) -> (Self, Self, usize) {
        let dice = &mut Dice::new(seed);
        let mut day = Self::ordinary_day(dice);
        let from = if dice.one_in(3) { 0 } else { dice.below(SLOTS * SLOT_MS / 2) };
        let until = if dice.one_in(4) { from + dice.pick(&[5_000, 30_000, 110_000]) } else { u64::MAX };
        let illness = Illness::draw(dice, seed, from..until);
        day.add_other_duties(dice, &illness);

        let all = Vec::from_iter(day.operators());
        // Only a leader has a payload.
        let is_of_payloads = illness.is_only_of(&[Call::PublishPayload, Call::Payload]);
        let count = if is_of_payloads { day.size } else { dice.pick(&[1, 1, 2, day.size]) };
        let some = dice.some(count, all.clone());
        let others = all.into_iter().filter(|operator| !some.contains(operator)).collect();
        for _ in 0..dice.pick(&[1, 1, 1, 2]) {
            let is_current = !dice.one_in(4);
            day.beacon_nodes.push(BeaconNode::draw(dice, some.clone(), is_current));
        }
        let place = if dice.one_in(2) { 0 } else { dice.index(day.beacon_nodes.len() + 1) };
        let mut node = BeaconNode::draw(dice, some, true);
        node.down_ms = illness.ms.clone();
        if dice.one_in(8) {
            day.chain.skipped = 1;
        }
        if dice.one_in(4) || illness.is_only_of(&[Call::Validators, Call::SyncDuties]) {
            day.restart(dice, &node.operators[..1]);
        }
        day.beacon_nodes.insert(place, node);
        day.beacon_nodes.push(BeaconNode::sound(dice, others));

        let mut ill = day.clone();
        ill.beacon_nodes[place].down_ms = 0..0;
        ill.beacon_nodes[place].illness = illness;
        (day, ill, place)
    }

    /// The duties that the remaining routes serve. A route that is ill alone gets its own for certain.
    fn add_other_duties(&mut self, dice: &mut Dice, illness: &Illness) {
        if illness.is_only_of(&OF_GLOAS) {
            self.gloas = Activation::Before;
        }
        for vote in self.duties.clone().into_iter().filter(|duty| duty.kind == Kind::Attestation) {
            if dice.one_in(3) {
                self.add(vote.slot, vote.validator, Kind::Aggregate);
            }
            if self.gloas == Activation::Before && dice.one_in(3) {
                self.add(vote.slot, vote.validator, Kind::PayloadVote);
            }
        }
        if dice.one_in(4) || illness.is_only_of(&[Call::SubmitExit]) {
            // An odd slot has the request's block on a thin chain too.
            self.add(EXIT_DELAY + 9, 2, Kind::Exit);
        }
        if dice.one_in(2) || illness.is_only_of(&[Call::PublishPayload, Call::Payload]) {
            let local = |operator| Setup { operator, builds_locally: true, ..Setup::default() };
            self.setups = self.operators().map(local).collect();
        }
        if dice.one_in(4) || illness.is_only_of(&[Call::SubmitBuilderPreferences]) {
            let operators = self.operators().collect();
            self.settings =
                vec![Settings { operators, builders: vec!["a".to_owned()], ..Settings::default() }];
        }
        let asks_the_chain = dice.one_in(16) || illness.is_only_of(&[Call::Rewards]);
        if asks_the_chain || dice.one_in(6) || illness.is_only_of(&[Call::Liveness, Call::Finality]) {
            self.register_anew(asks_the_chain);
        }
    }

    /// A validator that must be found silent before its last attestation: by liveness, or by the rewards where no node tracks that.
    fn register_anew(&mut self, asks_the_chain: bool) {
        let slot = self.register(0, 1);
        let without_liveness = self.operators().filter(|_| asks_the_chain).collect();
        let occasion = Occasion::Registration;
        self.second_signer = Some(SecondSigner { occasion, slot, epochs: Vec::new(), without_liveness });
        if asks_the_chain {
            self.attest(NEXT_EPOCH + 2 * SLOTS_PER_EPOCH + 5, RUN_TWICE);
        }
    }
}
