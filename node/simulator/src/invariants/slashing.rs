//! No honest share signs a slashable pair, no validator has one, and a slashable signature is on disk before it is made.

use std::collections::{BTreeMap, BTreeSet};

use store::HistoryTable;
use types::Root;

use super::{Invariant, require};
use crate::keys::Key;
use crate::scenario::{Choice, Committee};
use crate::world::World;
use crate::world::disk::Owner;

#[derive(Debug, Clone, Copy)]
pub enum Slashable {
    Vote { source: u64, target: u64 },
    Block { slot: u64 },
}

impl Slashable {
    /// For two different objects (consensus-specs, `is_slashable_attestation_data` and `process_proposer_slashing`).
    const fn conflicts_with(self, other: Self) -> bool {
        match (self, other) {
            (Self::Vote { source: s1, target: t1 }, Self::Vote { source: s2, target: t2 }) => {
                t1 == t2 || (s1 < s2 && t2 < t1) || (s2 < s1 && t1 < t2)
            }
            (Self::Block { slot: one }, Self::Block { slot: other }) => one == other,
            _ => false,
        }
    }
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
        let (table, number, mark_at) = match object {
            Slashable::Vote { target, .. } => (HistoryTable::Attestations, target, 57),
            Slashable::Block { slot } => (HistoryTable::Proposals, slot, 65),
        };
        let covers = |row: Option<&[u8]>| {
            row.and_then(|row| row.get(mark_at..)?.first_chunk().copied()).map(u64::from_le_bytes)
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

        let (Signatures { objects, signers, .. }, validator) = (&mut self.signatures, share.validator);
        let own = signers.entry((validator, committee, root)).or_default();
        own.insert(operator);
        let is_whole = own.len() >= self.scenario.honest_in_quorum(committee);
        for ((_, by, other), theirs) in
            signers.iter().filter(|((of, _, other), _)| *of == validator && *other != root)
        {
            let other = objects[other];
            if object.conflicts_with(other) {
                let are_whole = is_whole && theirs.len() >= self.scenario.honest_in_quorum(*by);
                require!(
                    !are_whole,
                    Invariant::NoSlashing,
                    "validator {validator} signed {other:?} and {object:?}"
                );
                require!(
                    !theirs.contains(&operator),
                    Invariant::NoSlashing,
                    "a share of validator {validator} signed {other:?} and {object:?}"
                );
            }
        }
    }
}
