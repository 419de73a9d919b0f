//! Floors in a standby group: one share, two machines, etcd, and a copy of the operator that runs while the group pauses.
//!
//! [`share`] has the vault's steps. Those here are of `standby::{election, replica, term, founding}` and of `ShareLoader`.

mod replay;
mod share;
mod step;
mod tests;

use std::hash::{Hash, Hasher};

use stateright::{Model, Property};
use types::{Epoch, NetworkRules, Slot};
use vault::{LoadReason, WatermarkFloor};

use self::share::{Commit, Key, Row, Share, epoch, number};
use self::step::{Before, Knows, Name, Record, Step};
use crate::search::Searchable;

const ABOVE_FLOORS: &str = "every permit is above each floor that was owed";
const NO_CONFLICT: &str = "no permit conflicts with an earlier one";
const COVERED: &str = "etcd and the holder have watermarks that cover every permit";
const NOT_GUESSED: &str = "no stored source is above the justified epoch";

/// The epoch in which the validator is registered. The one before it is justified.
const REGISTERED: u8 = 2;

/// A rule of the product that a test takes out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rule {
    Fence,
    Merge,
    OpenIsNotStored,
    OpenIsDisarmed,
    WaitingSignsNothing,
    Inherit,
    RaiseAfterPause,
    RaiseStopped,
    RaiseForLaterHolders,
    DisarmAtDissolve,
}

#[derive(Clone, Copy, Debug)]
struct Floors {
    first_epoch: u8,
    last_epoch: u8,
    /// Attempts to take over. After the last, the group may be dissolved.
    takeovers: u8,
    /// Commits that fail, and writes that etcd does not confirm.
    failed_writes: u8,
    /// Crashes and restores.
    restarts: u8,
    without: Option<Rule>,
    /// Steps that every run begins with, to find a deep counterexample sooner.
    opening: &'static [Step],
}

/// How far a process is. `raised` is the epoch to which it has raised its watermarks for this takeover.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Stage {
    /// Its registry has not resumed the share yet.
    Starting,
    #[default]
    Standby,
    Prepared {
        raised: Option<u8>,
    },
    Begun {
        shares_all: bool,
    },
    Merged {
        shares_all: bool,
        read: Option<Row>,
    },
    Inherited,
    Active,
    /// Another machine has dissolved the group.
    Gone,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Machine {
    share: Share,
    /// Its registry has committed the block that gave it the share.
    is_assigned: bool,
    stage: Stage,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Etcd {
    row: Option<Row>,
    /// Who began the latest term. Terms are only ever compared for equality.
    term: Option<Name>,
    /// A slot of this epoch was claimed.
    is_claimed: bool,
    resumed: Option<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct State {
    epoch: u8,
    justified: u8,
    machines: [Machine; 2],
    /// `None` once the group is dissolved.
    etcd: Option<Etcd>,
    /// The highest source and target that the former operators or a copy may have signed.
    owed: (u8, u8),
    /// The highest source and target of a permit.
    signed: (u8, u8),
    /// A copy has run since the last claim, so the pause is a long one.
    has_copy_run: bool,
    is_below_floor: bool,
    is_in_conflict: bool,
    takeovers: u8,
    failed_writes: u8,
    restarts: u8,
    /// Steps of the opening that are taken.
    opened: u8,
}

/// The machines are alike, so a state and its mirror image are searched as one.
impl Hash for State {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self {
            epoch,
            justified,
            machines: _,
            etcd,
            owed,
            signed,
            has_copy_run,
            is_below_floor,
            is_in_conflict,
            takeovers,
            failed_writes,
            restarts,
            opened,
        } = *self;
        let term = etcd.and_then(|etcd| etcd.term);
        let [a, b] = [Name::A, Name::B].map(|name| (self.machine(name), term == Some(name)));
        (a.min(b), a.max(b), etcd.map(|etcd| Etcd { term: None, ..etcd }), owed, signed).hash(hasher);
        (
            [epoch, justified, takeovers, failed_writes, restarts, opened],
            [has_copy_run, is_below_floor, is_in_conflict],
        )
            .hash(hasher);
    }
}

fn network() -> &'static NetworkRules {
    static RULES: std::sync::LazyLock<NetworkRules> =
        std::sync::LazyLock::new(|| NetworkRules::builtin("mainnet").unwrap());
    &RULES
}

impl State {
    const fn machine(&self, name: Name) -> &Machine {
        &self.machines[name as usize]
    }

    fn justified(&self, knows: Knows) -> Option<Epoch> {
        (knows == Knows::TimeAndJustified).then(|| epoch(self.justified))
    }

    fn present(&self, knows: Knows) -> WatermarkFloor {
        WatermarkFloor::at_current_slot(epoch(self.epoch), Slot(0), self.justified(knows))
    }

    /// What `ShareLoader::arm` gives to the vault, without the watermark for blocks.
    fn arming(&self, name: Name, knows: Knows) -> (WatermarkFloor, LoadReason) {
        let (since, now) = (epoch(REGISTERED), network().first_slot(epoch(self.epoch)));
        let (floor, arming) = match (self.machine(name).is_assigned, knows) {
            (true, Knows::Nothing) => (WatermarkFloor::placeholder(network(), None), LoadReason::Resume),
            (true, _) => (self.present(knows), LoadReason::Resume),
            (false, Knows::Nothing) => {
                (WatermarkFloor::placeholder(network(), Some(since)), LoadReason::Anew)
            }
            (false, _) => (
                WatermarkFloor::for_new_share(network(), since, now, self.justified(knows)),
                LoadReason::Anew,
            ),
        };
        (WatermarkFloor { slot: Slot(0), ..floor }, arming)
    }

    /// Changes etcd's head, which fails every takeover that was prepared on the old one.
    fn write(&mut self, change: impl FnOnce(&mut Etcd)) {
        if let Some(etcd) = &mut self.etcd {
            change(etcd);
        }
        for machine in &mut self.machines {
            if matches!(machine.stage, Stage::Prepared { .. }) {
                machine.stage = Stage::Standby;
            }
        }
    }
}

impl Floors {
    fn has(&self, rule: Rule) -> bool {
        self.without != Some(rule)
    }

    /// A write of a holder. One that is refused ends its term.
    fn fenced(&self, state: &mut State, name: Name, change: impl FnOnce(&mut Etcd)) -> bool {
        let is_accepted = state.etcd.is_none_or(|etcd| etcd.term == Some(name)) || !self.has(Rule::Fence);
        if is_accepted {
            state.write(change);
        } else {
            state.machines[name as usize].stage = Stage::Standby;
        }
        is_accepted
    }

    /// `Vault::permit_attestations`.
    fn vote(&self, state: &mut State, name: Name, vote: (u8, u8), record: Record) -> Option<()> {
        let is_plain = record == Record::Confirmed(Commit::Done);
        let Some(row) = state.machines[name as usize].share.check(self, vote) else {
            return is_plain.then_some(());
        };
        if !self.fenced(state, name, |etcd| etcd.row = Some(row)) {
            return is_plain.then_some(());
        }
        let machine = &mut state.machines[name as usize];
        match record {
            Record::Unconfirmed => machine.stage = state.etcd.map(|_| Stage::Standby)?,
            Record::Confirmed(commit) if machine.share.commit(Some(row), commit) => {
                state.is_below_floor |= vote.0 < state.owed.0 || vote.1 <= state.owed.1;
                state.is_in_conflict |= vote.0 < state.signed.0 || vote.1 <= state.signed.1;
                state.signed = (state.signed.0.max(vote.0), state.signed.1.max(vote.1));
            }
            Record::Confirmed(_) => machine.share.key = Key::Stopped,
        }
        Some(())
    }

    /// `Election::raise_after_pause` and `ShareLoader::raise_watermarks_to_now`.
    fn prepare(&self, state: &mut State, name: Name, is_long_pause: bool, before: Before) -> Option<()> {
        let (etcd, old) = (state.etcd?, *state);
        let Machine { share, stage, .. } = &mut state.machines[name as usize];
        let has_followed = share.read() == share.merged(etcd.row) || !self.has(Rule::Merge);
        let can_be = if is_long_pause { !etcd.is_claimed } else { !old.has_copy_run };
        let is_below = etcd.resumed.is_some_and(|resumed| share.is_below(resumed));
        let must_raise = self.has(Rule::RaiseAfterPause)
            && (is_long_pause || (is_below && self.has(Rule::RaiseForLaterHolders)));
        if !has_followed || !can_be || must_raise == (before == Before::NoNeed) {
            return None;
        }
        match before {
            Before::NoNeed => {}
            Before::Raises(knows) => share.raise_all(self, old.present(knows), Commit::Done)?,
            Before::NoShareReady if share.is_ready() => return None,
            Before::NoShareReady if share.key == Key::Stopped && self.has(Rule::RaiseStopped) => return None,
            Before::NoShareReady => {}
        }
        *stage = Stage::Prepared { raised: must_raise.then_some(old.epoch) };
        Some(())
    }

    /// The steps of `Replica::take_over`. One whose commit fails ends the attempt.
    fn take_over(&self, state: &mut State, name: Name, commit: Commit) -> Option<()> {
        let (etcd, index) = (state.etcd?, name as usize);
        let Machine { share, stage, .. } = &mut state.machines[index];
        let next = match *stage {
            Stage::Prepared { raised } => {
                state.write(|etcd| (etcd.term, etcd.resumed) = (Some(name), raised.or(etcd.resumed)));
                Stage::Begun { shares_all: raised.is_some() }
            }
            Stage::Begun { shares_all } => {
                share.merge(etcd.row.filter(|_| self.has(Rule::Merge)), commit)?;
                Stage::Merged { shares_all, read: etcd.row.filter(|row| !row.armed) }
            }
            Stage::Merged { shares_all, read } => {
                share.inherit(read.filter(|_| self.has(Rule::Inherit)), commit)?;
                if shares_all { Stage::Inherited } else { Stage::Active }
            }
            Stage::Inherited => {
                let own = share.read();
                let is_shared = own.is_none() || self.fenced(state, name, |etcd| etcd.row = own);
                if is_shared { Stage::Active } else { Stage::Standby }
            }
            Stage::Starting | Stage::Standby | Stage::Active | Stage::Gone => return None,
        };
        state.machines[index].stage = if commit == Commit::Done { next } else { Stage::Standby };
        Some(())
    }

    /// `standby::dissolve`, with all machines stopped.
    fn dissolve(&self, state: &mut State, name: Name) -> Option<()> {
        let etcd = state.etcd.take()?;
        let mut heir = state.machine(name).restarted();
        heir.share.merge(etcd.row, Commit::Done)?;
        if self.has(Rule::DisarmAtDissolve) {
            heir.share.disarm_shares_below_floor(etcd.row, etcd.resumed);
        }
        state.machines = [Machine { stage: Stage::Gone, ..Machine::default() }; 2];
        state.machines[name as usize] = heir;
        Some(())
    }

    fn steps_of(&self, state: &State, name: Name, steps: &mut Vec<Step>) {
        let Machine { share, stage, is_assigned } = *state.machine(name);
        let may_fail = state.failed_writes < self.failed_writes;
        let commits = &[Commit::Done, Commit::Lost, Commit::Landed][..if may_fail { 3 } else { 1 }];
        let on_time = [Knows::Time, Knows::TimeAndJustified];
        for &commit in commits {
            if stage == Stage::Starting || !is_assigned {
                let all = [Knows::Nothing, Knows::Time, Knows::TimeAndJustified];
                steps.extend(all.map(|knows| Step::Arm(name, knows, commit)));
            }
            if share.open.is_some() {
                steps.extend(on_time.map(|knows| Step::Settle(name, knows, commit)));
            }
            if state.restarts > 0
                && matches!(stage, Stage::Standby | Stage::Active)
                && share.key != Key::Absent
            {
                steps.extend(on_time.map(|knows| Step::Raise(name, knows, commit)));
            }
            match stage {
                Stage::Standby => steps.push(Step::Follow(name, commit)),
                Stage::Begun { .. } => steps.push(Step::Merge(name, commit)),
                Stage::Merged { .. } => steps.push(Step::Inherit(name, commit)),
                Stage::Starting | Stage::Prepared { .. } | Stage::Inherited | Stage::Active | Stage::Gone => {
                }
            }
        }
        if stage == Stage::Active || (stage == Stage::Standby && state.etcd.is_none()) {
            let records = commits.iter().copied().map(Record::Confirmed);
            for record in records.chain(may_fail.then_some(Record::Unconfirmed)) {
                // The right source, the lowest that is safe, and the one below: if any unsafe source passes, that one does.
                let lowest = state.owed.0.max(state.signed.0);
                let is_tried = |source: &u8| [state.justified, lowest, lowest - 1].contains(source);
                // A slot's duties begin after its claim, and the last epoch's vote may be late.
                let is_claimed = state.etcd.is_none_or(|etcd| etcd.is_claimed);
                for target in state.epoch - 1..state.epoch + u8::from(is_claimed) {
                    let vote = |source| Step::Vote { machine: name, source, target, record };
                    steps.extend((0..=state.justified.min(target - 1)).filter(is_tried).map(vote));
                }
            }
        }
        match stage {
            Stage::Standby if state.takeovers < self.takeovers => {
                let befores =
                    [Before::NoNeed, Before::NoShareReady].into_iter().chain(on_time.map(Before::Raises));
                for before in befores {
                    let prepare = |is_long_pause| Step::Prepare { machine: name, is_long_pause, before };
                    steps.extend([false, true].map(prepare));
                }
            }
            Stage::Prepared { .. } => steps.push(Step::BeginTerm(name)),
            Stage::Inherited => steps.push(Step::ShareAll(name)),
            Stage::Active => steps.extend([Step::Claim(name), Step::Propose(name), Step::Resign(name)]),
            Stage::Starting | Stage::Standby | Stage::Begun { .. } | Stage::Merged { .. } | Stage::Gone => {}
        }

        if share.has_failed {
            steps.push(Step::Recover(name));
        }
        if state.restarts < self.restarts {
            steps.extend([Step::Crash(name), Step::Restore(name), Step::Replace(name)]);
        }
    }
}

impl Machine {
    fn restarted(&self) -> Self {
        let stage = if self.is_assigned { Stage::Starting } else { Stage::Standby };
        Self { share: Share { disk: self.share.disk, ..Share::default() }, stage, ..*self }
    }
}

impl Model for Floors {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<State> {
        let (since, justified) = (epoch(REGISTERED), REGISTERED - 1);
        let owed = WatermarkFloor::for_new_share(
            network(),
            since,
            network().first_slot(since),
            Some(epoch(justified)),
        );
        vec![State {
            epoch: self.first_epoch,
            justified,
            machines: Default::default(),
            etcd: Some(Etcd { is_claimed: true, ..Etcd::default() }),
            owed: (number(owed.source), number(owed.target)),
            signed: (0, 0),
            has_copy_run: false,
            is_below_floor: false,
            is_in_conflict: false,
            takeovers: 0,
            failed_writes: 0,
            restarts: 0,
            opened: 0,
        }]
    }

    fn actions(&self, state: &State, steps: &mut Vec<Step>) {
        if let Some(step) = self.opening.get(usize::from(state.opened)) {
            return steps.push(*step);
        }
        if state.epoch < self.last_epoch {
            // The chain justifies the epoch that ends, or nothing.
            steps.extend([state.justified, state.epoch].map(|justified| Step::NextEpoch { justified }));
        }
        let is_idle = state.machines.iter().all(|one| matches!(one.stage, Stage::Starting | Stage::Standby));
        if let Some(etcd) = state.etcd.filter(|_| is_idle) {
            if !etcd.is_claimed && state.owed.1 < state.epoch {
                steps.push(Step::CopyVotes);
            }
            if !state.has_copy_run && state.takeovers == self.takeovers {
                steps.extend([Name::A, Name::B].map(Step::Dissolve));
            }
        }
        for name in [Name::A, Name::B] {
            if state.machine(name).stage != Stage::Gone {
                self.steps_of(state, name, steps);
            }
        }
    }

    fn next_state(&self, old: &State, step: Step) -> Option<State> {
        let mut state = *old;
        state.failed_writes += u8::from(step.has_failed_write());
        state.opened += u8::from(usize::from(old.opened) < self.opening.len());
        state.takeovers += u8::from(matches!(step, Step::Prepare { .. }));
        state.restarts += u8::from(matches!(step, Step::Crash(_) | Step::Restore(_) | Step::Replace(_)));
        let machine = &mut state.machines[step.machine().map_or(0, |name| name as usize)];
        match step {
            Step::NextEpoch { justified } => {
                (state.epoch, state.justified) = (old.epoch + 1, justified);
                state.etcd = old.etcd.map(|etcd| Etcd { is_claimed: false, ..etcd });
            }
            Step::CopyVotes => {
                let floor = old.present(Knows::TimeAndJustified);
                (state.owed, state.has_copy_run) = ((number(floor.source), number(floor.target)), true);
            }
            Step::Arm(name, knows, commit) => {
                let (floor, arming) = old.arming(name, knows);
                machine.share.arm(self, floor, arming, commit)?;
                if commit == Commit::Done {
                    machine.is_assigned = true;
                    if machine.stage == Stage::Starting {
                        machine.stage = Stage::Standby;
                    }
                }
            }
            Step::Settle(_, knows, commit) => {
                machine.share.settle(self, old.epoch, old.justified(knows), commit)?;
            }
            Step::Raise(_, knows, commit) => machine.share.raise_all(self, old.present(knows), commit)?,
            Step::Recover(_) => machine.share.recover(),
            Step::Follow(_, commit) => {
                machine.share.merge(old.etcd.filter(|_| self.has(Rule::Merge))?.row, commit)?;
            }
            Step::Prepare { machine, is_long_pause, before } => {
                self.prepare(&mut state, machine, is_long_pause, before)?;
            }
            Step::BeginTerm(name) | Step::Merge(name, _) | Step::Inherit(name, _) | Step::ShareAll(name) => {
                self.take_over(&mut state, name, step.commit())?;
            }
            Step::Claim(name) => {
                if self.fenced(&mut state, name, |etcd| etcd.is_claimed = true) {
                    state.has_copy_run = false;
                }
            }
            Step::Vote { machine, source, target, record } => {
                self.vote(&mut state, machine, (source, target), record)?;
            }
            Step::Propose(name) => {
                let row =
                    machine.share.disk.filter(|_| machine.share.is_ready() && !machine.share.has_failed)?;
                self.fenced(&mut state, name, |etcd| etcd.row = Some(row));
            }
            Step::Resign(_) => machine.stage = Stage::Standby,
            Step::Crash(_) => *machine = machine.restarted(),
            Step::Restore(_) => {
                *machine = machine.restarted();
                machine.share.disk = machine.share.disk.map(|row| Row { armed: false, ..row });
            }
            Step::Replace(_) => {
                *machine = Machine::default();
                machine.share.disk = Some(Row::default());
            }
            Step::Dissolve(name) => self.dissolve(&mut state, name)?,
        }
        // A refusal is worth replaying.
        (state != *old || matches!(step, Step::Vote { .. })).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        fn any(state: &State, holds: impl Fn(&Machine) -> bool) -> bool {
            state.machines.iter().any(holds)
        }
        let mut properties = vec![
            Property::always(ABOVE_FLOORS, |_, state: &State| !state.is_below_floor),
            Property::always(NO_CONFLICT, |_, state: &State| !state.is_in_conflict),
            Property::always(COVERED, |_, state: &State| {
                let covers = |row: Option<Row>| {
                    let row = row.unwrap_or_default();
                    row.source >= state.signed.0 && row.target >= state.signed.1
                };
                state.etcd.is_none_or(|etcd| {
                    let holder = etcd.term.map(|name| state.machine(name));
                    covers(etcd.row)
                        && holder.is_none_or(|one| one.stage != Stage::Active || covers(one.share.disk))
                })
            }),
            Property::always(NOT_GUESSED, |_, state: &State| {
                !any(state, |one| one.share.disk.is_some_and(|row| row.source > state.justified))
            }),
            Property::sometimes("a share votes on a chain that does not justify", |_, state: &State| {
                state.signed.0 + 2 < state.signed.1
            }),
            Property::sometimes("a machine that has voted is replaced unawares", |_, state: &State| {
                state.signed.1 > 0 && state.machines.iter().all(|one| one.stage == Stage::Active)
            }),
            Property::sometimes("a share votes under an open floor", |_, state: &State| {
                any(state, |one| {
                    one.share.open.is_some_and(|open| state.signed.1 > open.target && open.target > 0)
                })
            }),
            Property::sometimes("the heir of a group votes", |_, state: &State| {
                let has_voted = |row: Row| (row.source, row.target) == state.signed && row.target > 0;
                state.etcd.is_none()
                    && any(state, |one| one.share.is_ready() && one.share.disk.is_some_and(has_voted))
            }),
        ];
        // That takes an epoch for the copy, and the next.
        if self.last_epoch > REGISTERED + 2 {
            properties.push(Property::sometimes("the group votes after a copy has", |_, state: &State| {
                state.signed.1 > state.owed.1 && state.owed.1 > REGISTERED + 1
            }));
        }
        if self.failed_writes > 0 {
            properties.push(Property::sometimes(
                "a row is armed while its floor is open",
                |_, state: &State| {
                    any(state, |one| one.share.open.is_some() && one.share.disk.is_some_and(|row| row.armed))
                },
            ));
        }
        properties
    }
}

impl Searchable for Floors {
    fn describe(&self, state: &State) -> String {
        let State { epoch, justified, owed, signed, .. } = state;
        format!("epoch {epoch}, justified {justified}; (source, target) owed {owed:?}, permitted {signed:?}")
    }

    fn narrate(&self, before: &State, step: &Step, after: &State) -> Option<String> {
        let mut line = format!("{step:?}");
        let shares = step.machine().map(|name| (before.machine(name).share, after.machine(name).share));
        if let Some((_, share)) = shares.filter(|(old, new)| old != new) {
            line += &format!(": {share}");
        }
        let shared = |state: &State| state.etcd.and_then(|etcd| etcd.row);
        if let Some(row) = shared(after).filter(|row| Some(*row) != shared(before)) {
            line += &format!("; etcd {row}");
        }
        Some(line)
    }
}
