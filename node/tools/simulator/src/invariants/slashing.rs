//! No honest share signs a slashable pair, no validator has one, and a slashable signature is on disk before it is made.
//!
//! A pair for which the scenario breaks a [`Premise`] is counted instead.

use std::collections::{BTreeMap, BTreeSet};

use store::HistoryTable;
use types::Root;

use super::{Invariant, require, violate};
use crate::keys::Key;
use crate::scenario::{Choice, Committee, Conflict, Premise};
use crate::world::World;
use crate::world::disk::Owner;

#[derive(Debug, Clone, Copy)]
pub enum Slashable {
    Vote { source: u64, target: u64 },
    Block { slot: u64 },
}

impl Slashable {
    /// For two different objects (consensus-specs, `is_slashable_attestation_data` and `process_proposer_slashing`).
    fn conflict_with(self, other: Self) -> Option<Conflict> {
        match (self, other) {
            (Self::Vote { source: s1, target: t1 }, Self::Vote { source: s2, target: t2 }) => {
                let surrounds = (s1 < s2 && t2 < t1) || (s2 < s1 && t1 < t2);
                (t1 == t2).then_some(Conflict::Double).or(surrounds.then_some(Conflict::Surround))
            }
            (Self::Block { slot: one }, Self::Block { slot: other }) => {
                (one == other).then_some(Conflict::Double)
            }
            _ => None,
        }
    }
}

/// Whose signatures a slashable pair has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Signed {
    /// One operator's. That alone slashes nobody.
    ByShare,
    /// Those of two quorums, if the traitors join them.
    ByValidator,
}

/// Outlives every crash and restored backup.
#[derive(Default)]
pub struct Signatures {
    /// By signing root.
    pub objects: BTreeMap<Root, Slashable>,
    /// The signing roots of all other objects. No share signs a root that is in neither.
    pub harmless: BTreeSet<Root>,
    /// By signing root, the heads that an operator holds as unverified.
    pub heads: BTreeMap<Root, Root>,
    /// The honest operators that signed, by validator, committee and signing root.
    signers: BTreeMap<(u64, Committee, Root), BTreeSet<u64>>,
    /// The pairs outside the premises, each with its validator and signing roots.
    pub counted: BTreeSet<(Premise, Signed, u64, [Root; 2])>,
    /// The committee signed beside a second signer that nothing had shown yet.
    pub is_slashed_unseen: bool,
}

impl World {
    pub fn check_signature(&mut self, share: &Key, root: Root) {
        let (Some(&object), Some((committee, operator))) = (self.signatures.objects.get(&root), share.holder)
        else {
            let is_harmless = self.signatures.harmless.contains(&root);
            return require!(is_harmless, Invariant::NoSlashing, "a share signed the unknown root {root}");
        };
        if let Slashable::Vote { target, .. } = object {
            self.here().readiness.voted.insert((share.validator, target));
        }
        // The layout is that of `migrations/history`.
        let (table, number, watermark_at) = match object {
            Slashable::Vote { target, .. } => (HistoryTable::Attestations, target, 57),
            Slashable::Block { slot } => (HistoryTable::Proposals, slot, 65),
        };
        let covers = |row: Option<&[u8]>| {
            row.and_then(|row| row.get(watermark_at..)?.first_chunk().copied()).map(u64::from_le_bytes)
                >= Some(number)
        };
        require!(
            !self.is_equipped_with(Choice::Standby) || covers(self.etcd.get(b'm', &share.bytes().0)),
            Invariant::Durability,
            "{object:?} signed before it was in the shared history"
        );
        let disk = self.disk(if self.is_equipped_with(Choice::RemoteSigner) {
            Owner::RemoteSigner
        } else {
            Owner::Node
        });
        let record = [&share.bytes().0[..], &number.to_be_bytes(), root.as_slice()].concat();
        require!(
            disk.get(table, &record).is_some() && covers(disk.get(HistoryTable::Marks, &share.bytes().0)),
            Invariant::Durability,
            "{object:?} signed before it was on disk"
        );

        self.check_pairs(share.validator, committee, operator, root);
        if self.signatures.signers[&(share.validator, committee, root)].len()
            >= self.scenario.honest_in_quorum(committee)
        {
            self.check_second_signer(share.validator, object);
        }
    }

    fn check_pairs(&mut self, validator: u64, committee: Committee, operator: u64, root: Root) {
        let (Signatures { objects, signers, counted, .. }, scenario) = (&mut self.signatures, &self.scenario);
        signers.entry((validator, committee, root)).or_default().insert(operator);
        let (object, own) = (objects[&root], &signers[&(validator, committee, root)]);
        for (&(_, by, other_root), theirs) in
            signers.iter().filter(|((of, _, other), _)| *of == validator && *other != root)
        {
            let other = objects[&other_root];
            let Some(conflict) = object.conflict_with(other) else { continue };
            let mut judge = |signed, broken| match broken {
                Some(premise) => {
                    tracing::warn!(
                        validator,
                        ?other,
                        ?object,
                        ?signed,
                        ?premise,
                        "slashable pair outside a premise"
                    );
                    counted.insert((
                        premise,
                        signed,
                        validator,
                        [root.min(other_root), root.max(other_root)],
                    ));
                }
                None => {
                    let who = if signed == Signed::ByShare { "a share of validator" } else { "validator" };
                    violate(
                        Invariant::NoSlashing,
                        format!("{who} {validator} signed {other:?} and {object:?}"),
                    );
                }
            };
            if own.len() >= scenario.honest_in_quorum(committee)
                && theirs.len() >= scenario.honest_in_quorum(by)
            {
                // Two quorums of one committee have an honest operator in common.
                let broken = if by == committee {
                    own.intersection(theirs).find_map(|both| scenario.broken_for_operator(*both, conflict))
                } else {
                    scenario.broken_for_move(validator)
                };
                judge(Signed::ByValidator, broken);
            }
            if theirs.contains(&operator) {
                judge(Signed::ByShare, scenario.broken_for_operator(operator, conflict));
            }
        }
    }
}
