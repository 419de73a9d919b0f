//! A validator moves from one committee to another while the chain may split. No attestations of the two are slashable together.

mod chain;
mod committees;
mod tests;

use stateright::{Model, Property};
use vault::rules::{VoteEpochs, is_slashable_pair};

use self::chain::{Branch, Chain, START, Shape, Split, after, epoch};
use self::committees::{Operator, Share, Vote};
use crate::search::Searchable;

const NO_DOUBLE: &str = "no double vote";
const NO_SURROUND: &str = "no surround vote";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Client {
    Capstan,
    /// It signs from a registration to a removal, whatever the chain is like, under the plain floor.
    Other,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Owner {
    /// Removes and registers at any time, even in one block.
    Hasty,
    /// Runs `validator move`.
    Moves,
}

/// What can be taken out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rule {
    /// The old operator stops when what it has read is too old.
    RegistryAge,
    /// The new one waits until its branch has nearly all blocks.
    BlocksCounted,
    /// The new one waits until its branch justifies.
    RecentSource,
    /// The owner removes only validators that attest.
    AttestedBefore,
    /// The owner goes on only while nine in ten attest and the chain justifies.
    Participation,
    /// A premise: the old operator goes to a sliver neither in the epoch of the removal, nor in the one before, nor later.
    NoSuddenSliver,
    /// A premise: an old operator that runs another client keeps up with the chain.
    OtherKeepsUp,
}

#[derive(Clone, Debug)]
struct Handovers {
    epochs: u64,
    /// The removal, the registration and the beginning of the split lie in so many first epochs.
    busy_epochs: u64,
    /// Stalls, restarts, floors without the justified epoch, and operators that change branch or stay on the losing one.
    faults: u8,
    shapes: Vec<Shape>,
    owner: Owner,
    old: Client,
    new: Client,
    without: Vec<Rule>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct World {
    slot: u64,
    chain: Chain,
    /// The slots of the owner's two blocks.
    removed: Option<u64>,
    registered: Option<u64>,
    old: Operator,
    new: Operator,
    share: Option<Share>,
    /// The new committee's duty is in this slot of each epoch. The old one attests in both.
    duty: u64,
    /// The last epoch with an attestation of the old committee on the owner's branch.
    seen: u64,
    was_held: bool,
    faults: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Who {
    Old,
    New,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    /// Both branches get their blocks up to the next slot in which things happen.
    Blocks,
    Split {
        shape: Shape,
        old: Branch,
        new: Branch,
    },
    /// The operators go to the winner, but for one that `stays`.
    Heal {
        winner: Branch,
        stays: Option<Who>,
    },
    Reorg(Who),
    Stall(Who),
    Remove,
    Register,
    Arm {
        knows_justified: bool,
    },
    Settle,
    Restart,
    Sign(Who),
}

const BRANCHES: [Branch; 2] = [Branch::Owners, Branch::Other];

impl World {
    const fn operator(&mut self, who: Who) -> &mut Operator {
        match who {
            Who::Old => &mut self.old,
            Who::New => &mut self.new,
        }
    }

    fn pairs(&self) -> impl Iterator<Item = (Vote, Vote)> {
        self.old.votes.iter().flat_map(|old| self.new.votes.iter().map(move |new| (*old, *new)))
    }

    /// The last block of the owner's branch before the next step, if it gets one.
    fn next_block(&self) -> Option<u64> {
        (self.slot + 1..=after(self.slot)).rfind(|slot| self.chain.has_block(Branch::Owners, *slot))
    }

    fn is_sliver(&self) -> bool {
        self.chain.0.is_some_and(|split| split.shape == Shape::Sliver)
    }
}

impl Handovers {
    fn keeps(&self, rule: Rule) -> bool {
        !self.without.contains(&rule)
    }

    /// As `staking::branches` asks before a removal.
    fn may_remove(&self, world: &World) -> bool {
        let now = epoch(world.slot);
        let has_just_left = world.is_sliver() && world.old.branch == Branch::Other && world.seen + 1 >= now;
        if has_just_left && self.keeps(Rule::NoSuddenSliver) {
            return false;
        }
        self.owner == Owner::Hasty
            || ((world.seen + 1 >= now || !self.keeps(Rule::AttestedBefore))
                && self.looks_whole(world, now - 1..now))
    }

    /// As `staking::moving::wait` asks: a silent epoch, an epoch of blocks, and the chain since the removal.
    fn may_register(&self, world: &World, removed: u64) -> bool {
        let over = epoch(world.slot + 1);
        let depth = |slot| world.chain.block(Branch::Owners, slot, 0).number;
        self.owner == Owner::Hasty
            || (world.seen + 1 < over
                && depth(world.slot) >= depth(removed) + 32
                && self.looks_whole(world, world.seen.max(epoch(removed)) + 1..over))
    }

    fn looks_whole(&self, world: &World, mut epochs: std::ops::Range<u64>) -> bool {
        let justified = world.chain.justified(Branch::Owners, world.slot).get();
        !self.keeps(Rule::Participation)
            || (justified + 2 >= epoch(world.slot) && epochs.any(|epoch| world.chain.is_attended(epoch)))
    }

    /// Whether a premise rules out that the old operator goes to this branch now.
    fn is_sudden(&self, world: &World, to: Branch) -> bool {
        let may_lack_removal = world.removed.is_some_and(|slot| !world.chain.includes(to, slot));
        self.keeps(Rule::NoSuddenSliver) && world.is_sliver() && may_lack_removal && world.old.branch != to
    }

    fn may_lag(&self, who: Who) -> bool {
        who == Who::New || self.old == Client::Capstan || !self.keeps(Rule::OtherKeepsUp)
    }

    fn follow(&self, world: &mut World, who: Who, to: Branch) -> Option<()> {
        if who == Who::Old && self.is_sudden(world, to) {
            return None;
        }
        world.operator(who).branch = to;
        if !world.is_given() {
            world.share = None;
        }
        Some(())
    }

    fn fault(&self, world: &mut World) -> Option<()> {
        world.faults += 1;
        (world.faults <= self.faults).then_some(())
    }
}

impl Model for Handovers {
    type State = World;
    type Action = Step;

    fn init_states(&self) -> Vec<World> {
        let world = |duty| World {
            slot: START,
            chain: Chain::default(),
            removed: None,
            registered: None,
            old: Operator::new(),
            new: Operator::new(),
            share: None,
            duty,
            seen: epoch(START) - 1,
            was_held: false,
            faults: 0,
        };
        vec![world(0), world(31)]
    }

    fn actions(&self, world: &World, steps: &mut Vec<Step>) {
        // Operators do at once what they can: more signatures only make more pairs.
        if world.share.is_none() && world.is_given() {
            return steps.extend([true, false].map(|knows_justified| Step::Arm { knows_justified }));
        } else if world.old.is_due {
            return steps.push(Step::Sign(Who::Old));
        } else if world.new.is_due {
            return steps.push(Step::Sign(Who::New));
        }
        let is_busy = world.slot < START + self.busy_epochs * 32;
        if after(world.slot) >= START + self.epochs * 32 {
            return;
        }
        // Without a registration nothing is left to check.
        if is_busy || world.registered.is_some() {
            steps.push(Step::Blocks);
        }
        match world.chain.0 {
            None if is_busy => {
                for (shape, old) in self.shapes.iter().flat_map(|shape| BRANCHES.map(|old| (*shape, old))) {
                    steps.extend(BRANCHES.map(|new| Step::Split { shape, old, new }));
                }
            }
            Some(Split { after, healed: None, .. }) if after < world.slot => {
                for stays in [None, Some(Who::Old), Some(Who::New)] {
                    steps.extend(BRANCHES.map(|winner| Step::Heal { winner, stays }));
                }
                steps.extend([Step::Reorg(Who::Old), Step::Reorg(Who::New)]);
            }
            Some(_) | None => {}
        }
        if is_busy && world.next_block().is_some() {
            match (world.removed, world.registered) {
                (None, _) if self.may_remove(world) => steps.push(Step::Remove),
                (Some(removed), None) if self.may_register(world, removed) => steps.push(Step::Register),
                _ => {}
            }
        }
        steps.extend([Step::Stall(Who::Old), Step::Stall(Who::New)]);
        if let Some(share) = &world.share {
            steps.extend(share.open.map(|_| Step::Settle));
            steps.extend((share.open.is_some() || share.handover.is_some()).then_some(Step::Restart));
        }
    }

    fn next_state(&self, before: &World, step: Step) -> Option<World> {
        let mut world = before.clone();
        // An event that was sent for the next block finds the chain as it was.
        let is_sent = [world.removed, world.registered].into_iter().flatten().any(|slot| slot > world.slot);
        match step {
            Step::Blocks => {
                world.slot = after(world.slot);
                (world.old.is_due, world.new.is_due) =
                    (true, world.registered.is_some() && world.slot % 32 == world.duty);
            }
            Step::Split { .. } | Step::Heal { .. } if is_sent => return None,
            Step::Split { shape, old, new } => {
                world.chain = Chain(Some(Split { shape, after: world.slot, healed: None }));
                self.follow(&mut world, Who::Old, old)?;
                self.follow(&mut world, Who::New, new)?;
            }
            Step::Heal { winner, stays } => {
                world.chain.0.as_mut()?.healed = Some((before.slot, winner));
                for who in [Who::Old, Who::New] {
                    if stays != Some(who) {
                        self.follow(&mut world, who, winner)?;
                    } else if world.operator(who).branch != winner && self.may_lag(who) {
                        self.fault(&mut world)?;
                    } else {
                        return None;
                    }
                }
            }
            Step::Reorg(who) => {
                self.fault(&mut world)?;
                let to = BRANCHES.into_iter().find(|to| *to != world.operator(who).branch)?;
                self.follow(&mut world, who, to)?;
            }
            // Or the client goes on again, which is no fault.
            Step::Stall(who) => match world.operator(who).stalled.take() {
                Some(since) if since < before.slot => {}
                None if self.may_lag(who) => {
                    self.fault(&mut world)?;
                    world.operator(who).stalled = Some(before.slot);
                }
                Some(_) | None => return None,
            },
            Step::Remove => world.removed = world.next_block(),
            Step::Register => world.registered = world.next_block(),
            Step::Arm { knows_justified } => {
                if !knows_justified {
                    self.fault(&mut world)?;
                }
                world.arm(self, knows_justified);
            }
            Step::Settle => world.settle(),
            Step::Restart => {
                self.fault(&mut world)?;
                world.restart();
            }
            Step::Sign(Who::Old) => {
                world.old.is_due = false;
                if let Some(vote) = world.old_vote(self) {
                    if world.chain.includes(world.old.branch, world.slot) {
                        world.seen = vote.1.get();
                    }
                    if world.old.votes.last() != Some(&vote) {
                        world.old.votes.push(vote);
                    }
                }
            }
            Step::Sign(Who::New) => {
                world.new.is_due = false;
                let vote = world.new_vote(self);
                world.new.votes.extend(vote);
            }
        }
        Some(world)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let mut properties = vec![
            Property::always(NO_DOUBLE, |_, world: &World| world.pairs().all(|(old, new)| old.1 != new.1)),
            Property::always(NO_SURROUND, |_, world: &World| {
                world.pairs().all(|(old, new)| {
                    old.1 == new.1
                        || !is_slashable_pair(VoteEpochs::new(old.0, old.1), VoteEpochs::new(new.0, new.1))
                })
            }),
            Property::sometimes(
                "the new committee begins two epochs after the registration",
                |_, world: &World| {
                    let first = world.new.votes.first().map(|vote| vote.1.get());
                    first.is_some() && first == world.registered.map(|slot| epoch(slot) + 2)
                },
            ),
            Property::sometimes(
                "the old committee goes on where nothing is justified",
                |_, world: &World| {
                    world.old.votes.last().is_some_and(|(source, target)| source.get() + 4 <= target.get())
                },
            ),
        ];
        if self.owner == Owner::Hasty && self.new == Client::Capstan {
            properties
                .push(Property::sometimes("the new committee waits, and then signs", |_, world: &World| {
                    world.was_held && !world.new.votes.is_empty()
                }));
        }
        properties
    }
}

impl Searchable for Handovers {
    fn describe(&self, world: &World) -> String {
        format!("epoch {}, slot {}", epoch(world.slot), world.slot % 32)
    }

    fn narrate(&self, before: &World, step: &Step, world: &World) -> Option<String> {
        let what = if let Step::Sign(who) = step {
            let (had, has) =
                if *who == Who::Old { (&before.old, &world.old) } else { (&before.new, &world.new) };
            let (source, target) = has.votes.get(had.votes.len())?;
            format!("{who:?} attests with source {source} and target {target} on {:?}", has.branch)
        } else {
            (*step != Step::Blocks).then(|| format!("{step:?}"))?
        };
        Some(format!("{}: {what}", self.describe(world)))
    }
}
