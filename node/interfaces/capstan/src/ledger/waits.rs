//! Describes what this node waited for. Only a measured delay is ever blamed.

use journal::{DutyRecord, Party, StartCause, Wait};

use super::account::{Account, Late};
use super::words::seconds;

pub(super) const fn party_name(party: Party) -> &'static str {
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
    let line = |wait: Wait| format!("{:>9}  {}", seconds(wait.micros), party_name(wait.party));
    record.waits.all().map(line).collect()
}

/// Explains why this node was late or missing, with advice; `None` if it was neither, or the reason says it.
pub(super) fn verdict(record: &DutyRecord, account: &Account) -> Option<String> {
    match (account.own_late(record), account.slow) {
        (Some(_), Some(wait)) => Some(format!("This node was late: {}", describe_wait(wait))),
        (Some(late), None) => {
            Some(format!("This node was late: {}", describe_unexplained_delay(record, late)))
        }
        (None, wait) => Some(format!("This node missed its part: {}", describe_wait(wait?))),
    }
}

fn describe_wait(Wait { party, micros }: Wait) -> String {
    let time = seconds(micros);
    match party {
        Party::BeaconNode => format!("its beacon node took {time} to respond. Check the beacon node."),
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

fn describe_unexplained_delay(record: &DutyRecord, late: &Late) -> String {
    let others = late.micros.saturating_sub(late.delay_micros());
    let after_them = record.micros.start.map_or(0, |start| start.saturating_sub(others));
    if after_them > late.delay_micros() / 2 {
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
