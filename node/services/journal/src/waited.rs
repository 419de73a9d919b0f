//! How long a duty waited for each dependency of the node. A dependency is judged slow by its own time, never
//! by the duty's.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Approximate number of CPU waits in one duty.
const STEPS: u64 = 8;

/// Something that a node waits for, besides other operators.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Party {
    /// Its beacon nodes.
    BeaconNode,
    /// Its remote signer.
    RemoteSigner,
    /// The disk of its slashing protection database.
    Disk,
    /// The etcd of its standby group.
    Etcd,
    /// Its processor.
    Cpu,
}

impl Party {
    /// Every party.
    pub const ALL: [Self; 5] = [Self::BeaconNode, Self::RemoteSigner, Self::Disk, Self::Etcd, Self::Cpu];
}

/// A measured wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Wait {
    /// The dependency.
    pub party: Party,
    /// Microseconds.
    pub micros: u64,
}

impl Wait {
    /// The total delay to a duty, in microseconds: a CPU wait recurs at every step.
    #[must_use]
    pub const fn delay(self) -> u64 {
        if matches!(self.party, Party::Cpu) { self.micros.saturating_mul(STEPS) } else { self.micros }
    }
}

/// The longest wait for each party while the duty ran, in microseconds; absent if it was not measured.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Waited {
    /// From the request for the duty's data to the response.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub beacon_node: Option<u64>,
    /// A request to the remote signer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remote_signer: Option<u64>,
    /// A write to the slashing protection database.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disk: Option<u64>,
    /// A write to the standby group's etcd.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub etcd: Option<u64>,
    /// How long tasks waited for the CPU, as the mean of the last four slots.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cpu: Option<u64>,
}

impl Waited {
    /// Records a wait, keeping the longest per party.
    pub fn note(&mut self, Wait { party, micros }: Wait) {
        let known = self.field_mut(party);
        *known = (*known).max(Some(micros));
    }

    /// Measured waits.
    pub fn all(mut self) -> impl Iterator<Item = Wait> {
        Party::ALL
            .into_iter()
            .filter_map(move |party| Some(Wait { party, micros: (*self.field_mut(party))? }))
    }

    /// The wait that delays a duty most, among those that `may_explain` accepts.
    pub fn longest(self, may_explain: impl Fn(&Wait) -> bool) -> Option<Wait> {
        self.all().filter(may_explain).max_by_key(|wait| wait.delay())
    }

    /// Whether nothing was measured.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    const fn field_mut(&mut self, party: Party) -> &mut Option<u64> {
        match party {
            Party::BeaconNode => &mut self.beacon_node,
            Party::RemoteSigner => &mut self.remote_signer,
            Party::Disk => &mut self.disk,
            Party::Etcd => &mut self.etcd,
            Party::Cpu => &mut self.cpu,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_starved_process_comes_before_the_answers_that_it_reads_late() {
        let mut waited = Waited::default();
        assert_eq!(waited.longest(|_| true), None);
        for (party, micros) in [(Party::BeaconNode, 900), (Party::BeaconNode, 7), (Party::Cpu, 100)] {
            waited.note(Wait { party, micros });
        }
        assert_eq!(waited.longest(|_| true), Some(Wait { party: Party::BeaconNode, micros: 900 }));
        waited.note(Wait { party: Party::Cpu, micros: 300 });
        assert_eq!(waited.longest(|_| true), Some(Wait { party: Party::Cpu, micros: 300 }));
        assert_eq!(serde_json::to_string(&waited).unwrap(), r#"{"beacon_node":900,"cpu":300}"#);
    }
}
