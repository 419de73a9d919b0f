//! What this node waited for, in words. A party is blamed by its own time alone.

use journal::{DutyRecord, Party, StartCause, Wait};

use super::account::{Account, Late};
use super::words::seconds;

/// What a party is called.
pub(super) const fn party(party: Party) -> &'static str {
    match party {
        Party::BeaconNode => "its beacon node",
        Party::RemoteSigner => "its remote signer",
        Party::Disk => "the disk of its slashing protection database",
        Party::Etcd => "etcd",
        Party::Cpu => "the CPU",
    }
}

/// A line for each wait that was measured.
pub(super) fn measured(record: &DutyRecord) -> Vec<String> {
    let line = |wait: Wait| format!("{:>9}  {}", seconds(wait.micros), party(wait.party));
    record.waits.all().map(line).collect()
}

/// Why this node was late or missing, and what to do; none if it was neither, or if the duty's reason says it.
pub(super) fn verdict(record: &DutyRecord, account: &Account) -> Option<String> {
    match (account.own_late(record), account.slow) {
        (Some(_), Some(wait)) => Some(format!("This node was late: {}", cause(wait))),
        (Some(late), None) => Some(format!("This node was late: {}", unexplained(record, late))),
        (None, wait) => Some(format!("This node missed its part: {}", cause(wait?))),
    }
}

fn cause(Wait { party, micros }: Wait) -> String {
    let time = seconds(micros);
    match party {
        Party::BeaconNode => format!("its beacon node took {time} to answer. Check the beacon node."),
        Party::RemoteSigner => {
            format!("its remote signer took {time} to sign. Check the signer and the network to it.")
        }
        Party::Disk => format!("a write to its slashing protection database took {time}. Check that disk."),
        Party::Etcd => format!("etcd took {time} to record a write. Check etcd and the network to it."),
        Party::Cpu => {
            format!("its tasks waited {time} for the CPU. Give the node more CPU, or stop other workloads.")
        }
    }
}

fn unexplained(record: &DutyRecord, late: &Late) -> String {
    let others = late.micros.saturating_sub(late.by());
    let after_them = record.micros.start.map_or(0, |start| start.saturating_sub(others));
    if after_them > late.by() / 2 {
        let cause = match record.start_cause {
            Some(StartCause::HeadEvent) => ", on its beacon node's head event",
            Some(StartCause::Clock) => ", by its clock",
            None => "",
        };
        return format!("it started {} after the others had sent theirs{cause}.", seconds(after_them));
    }
    let why =
        if record.waits.is_empty() { "this record has no waits" } else { "no measured wait explains it" };
    format!("the cause is not known, as {why}.")
}
