//! What can happen in the model of floors.

use super::share::Commit;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Name {
    A,
    B,
}

/// What a machine's beacon nodes tell it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Knows {
    Nothing,
    Time,
    TimeAndJustified,
}

/// What becomes of a record: in etcd, and then on the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Record {
    Confirmed(Commit),
    /// etcd has it, and the answer is lost. Without that, the step is [`Step::Resign`].
    Unconfirmed,
}

/// What a machine does about its watermarks before it begins a term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Before {
    NoNeed,
    Raises(Knows),
    /// It would raise them, but has no share that can sign.
    NoShareReady,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    NextEpoch {
        justified: u8,
    },
    /// A copy outside the group votes in this epoch, and is stopped.
    CopyVotes,
    Arm(Name, Knows, Commit),
    Settle(Name, Knows, Commit),
    /// As a machine does that was restored or away for long, until it knows that it is alone.
    Raise(Name, Knows, Commit),
    Recover(Name),
    Follow(Name, Commit),
    Prepare {
        machine: Name,
        is_long_pause: bool,
        before: Before,
    },
    BeginTerm(Name),
    Merge(Name, Commit),
    Inherit(Name, Commit),
    ShareAll(Name),
    Claim(Name),
    Vote {
        machine: Name,
        source: u8,
        target: u8,
        record: Record,
    },
    /// A block's record shares the row as it is.
    Propose(Name),
    Resign(Name),
    Crash(Name),
    /// A backup is restored over the machine's data.
    Restore(Name),
    /// The machine is replaced by one with a backup from before the share had signed.
    Replace(Name),
    Dissolve(Name),
}

impl Step {
    pub const fn machine(self) -> Option<Name> {
        match self {
            Self::NextEpoch { .. } | Self::CopyVotes => None,
            Self::Arm(machine, ..)
            | Self::Settle(machine, ..)
            | Self::Raise(machine, ..)
            | Self::Recover(machine)
            | Self::Follow(machine, _)
            | Self::Prepare { machine, .. }
            | Self::BeginTerm(machine)
            | Self::Merge(machine, _)
            | Self::Inherit(machine, _)
            | Self::ShareAll(machine)
            | Self::Claim(machine)
            | Self::Vote { machine, .. }
            | Self::Propose(machine)
            | Self::Resign(machine)
            | Self::Crash(machine)
            | Self::Restore(machine)
            | Self::Replace(machine)
            | Self::Dissolve(machine) => Some(machine),
        }
    }

    /// How its commit to the disk ends.
    pub const fn commit(self) -> Commit {
        if let Self::Arm(.., commit)
        | Self::Settle(.., commit)
        | Self::Raise(.., commit)
        | Self::Follow(_, commit)
        | Self::Merge(_, commit)
        | Self::Inherit(_, commit)
        | Self::Vote { record: Record::Confirmed(commit), .. } = self
        {
            return commit;
        }
        Commit::Done
    }

    pub fn has_failed_write(self) -> bool {
        self.commit() != Commit::Done || matches!(self, Self::Vote { record: Record::Unconfirmed, .. })
    }
}
