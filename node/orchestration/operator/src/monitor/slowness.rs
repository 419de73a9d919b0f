//! Attributes a failed duty to a slow dependency (beacon node, remote signer, disk, etcd or CPU), by that
//! dependency's measured time (`decisions/0154-blame-is-measured.md`).

use std::time::Duration;

use duty::FailureReason;
use journal::{Party, Wait, Waited};
use types::rules::{Timetable, whole_millis};
use vault::{SigningIo, SigningIoTimer};

use crate::clock::to_micros;
use crate::monitor::lag::CpuLag;
use crate::monitor::waits::CallTimer;

/// A slow dependency that explains failed duties. It is a beacon node, the remote signer, the disk, etcd or
/// the CPU.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SlowDependency {
    /// The dependency.
    pub party: Party,
    /// The duration of the longest call to the dependency, in milliseconds. For the CPU, this is how long
    /// tasks wait to run.
    pub millis: u64,
}

impl SlowDependency {
    /// Finds the slow dependency (such as the disk or a beacon node) that explains why a committee duty
    /// failed with `reason`, if there is one.
    pub(crate) fn find_for_failure(
        reason: FailureReason,
        waited: Waited,
        lag: CpuLag,
        times: Timetable,
    ) -> Option<Self> {
        let is_slow = |wait: &Wait| match wait.party {
            // If the failure already has a specific cause on our side, such as an unreachable beacon node,
            // blame the CPU only when it is severely overloaded.
            Party::Cpu if reason.is_own_fault() && reason != FailureReason::NeverStarted => lag.is_starved,
            Party::Cpu => lag.is_strained,
            Party::BeaconNode | Party::RemoteSigner | Party::Disk | Party::Etcd => {
                wait.micros / 1_000 > whole_millis(times.slow_call())
            }
        };
        let Wait { party, micros } =
            waited.longest(|wait| can_explain_failure(wait.party, reason) && is_slow(wait))?;
        Some(Self { party, millis: micros / 1_000 })
    }
}

/// Returns `true` if a slow `party` (a dependency such as the disk or a beacon node) may cause a committee
/// duty to fail with `reason`.
const fn can_explain_failure(party: Party, reason: FailureReason) -> bool {
    use FailureReason as Why;
    match reason {
        Why::NoProposal | Why::NotDecided | Why::PartialSignaturesMissing => true,
        Why::NeverStarted => matches!(party, Party::Disk | Party::Etcd | Party::Cpu),
        Why::NoAttestationData | Why::SubmissionUnanswered => matches!(party, Party::BeaconNode | Party::Cpu),
        Why::SigningRefused => matches!(party, Party::Etcd),
        Why::SignerFailed => matches!(party, Party::RemoteSigner),
        Why::NodeStopped
        | Why::CommitteeLeft
        | Why::ExitCancelled
        | Why::PreSignaturesMissing
        | Why::PreSignaturesDisagree
        | Why::PreSignaturesInvalid
        | Why::NoOwnValue
        | Why::OwnValueRefused
        | Why::DecidedValueRefused
        | Why::NotInDecidedValue
        | Why::HeldAfterMove
        | Why::Doppelganger
        | Why::RegistryTooOld
        | Why::HeadUnverified
        | Why::SlashingBrake
        | Why::PartialSignaturesInvalid
        | Why::SubmissionRefused => false,
    }
}

/// The durations of the calls that signing waits for: database writes, etcd and the remote signer. Clones
/// share the data.
#[derive(Debug, Clone, Default)]
pub(crate) struct SigningIoTimers {
    history: CallTimer,
    pub etcd: CallTimer,
    pub remote_signer: CallTimer,
}

impl SigningIoTimers {
    /// Returns the longest wait for the disk, etcd and the remote signer, among the calls that are running or
    /// ended within the last `time`. The CPU wait is taken from `lag`.
    pub(crate) fn max_latencies(&self, time: Duration, lag: CpuLag) -> Waited {
        let longest = |waits: &CallTimer| waits.longest_call(time).map(to_micros);
        Waited {
            beacon_node: None,
            remote_signer: longest(&self.remote_signer),
            // Subtract the time spent in etcd, so that the disk is not blamed for it. A database transaction
            // stays open during its etcd write, and later transactions queue behind it.
            disk: self.history.longest_call_excluding(&self.etcd, time).map(to_micros),
            etcd: longest(&self.etcd),
            cpu: Some(lag.millis.saturating_mul(1_000)),
        }
    }
}

impl SigningIoTimer for SigningIoTimers {
    /// Starts to time a call to the database, etcd or the remote signer, until the returned value is dropped.
    fn start(&self, awaited: SigningIo) -> Box<dyn Send> {
        Box::new(match awaited {
            SigningIo::History => self.history.start_call(),
            SigningIo::Fence => self.etcd.start_call(),
            SigningIo::Remote => self.remote_signer.start_call(),
        })
    }
}

#[cfg(test)]
mod tests {
    use FailureReason::{NoAttestationData, NotDecided, RegistryTooOld};

    use super::*;

    const STRAINED: CpuLag = CpuLag { millis: 200, is_strained: true, is_starved: false };

    /// Who is named for a late committee duty during which these calls, one inside the other, took three
    /// seconds.
    async fn named(calls: &[SigningIo]) -> Option<SlowDependency> {
        let times = SigningIoTimers::default();
        for quick in [SigningIo::History, SigningIo::Fence, SigningIo::Remote] {
            drop(times.start(quick));
        }
        let _running: Vec<_> = calls.iter().map(|call| times.start(*call)).collect();
        tokio::time::sleep(Duration::from_secs(3)).await;
        SlowDependency::find_for_failure(
            NotDecided,
            times.max_latencies(Duration::from_secs(12), CpuLag::default()),
            CpuLag::default(),
            Timetable::PUBLIC,
        )
    }

    #[tokio::test(start_paused = true)]
    async fn the_one_slow_party_is_named_with_its_own_time() {
        let slow = |party| Some(SlowDependency { party, millis: 3_000 });
        assert_eq!(named(&[SigningIo::History]).await, slow(Party::Disk));
        assert_eq!(named(&[SigningIo::Remote]).await, slow(Party::RemoteSigner));
        assert_eq!(named(&[SigningIo::History, SigningIo::Fence]).await, slow(Party::Etcd));
        assert_eq!(named(&[]).await, None);
    }

    #[tokio::test(start_paused = true)]
    async fn writes_that_queue_behind_etcd_say_nothing_of_the_disk() {
        for (millis, named) in [(1_500, Some(Party::Etcd)), (600, None)] {
            let times = SigningIoTimers::default();
            let queued = [SigningIo::History; 3].map(|write| times.start(write));
            for write in queued {
                let fence = times.start(SigningIo::Fence);
                tokio::time::sleep(Duration::from_millis(millis)).await;
                drop((fence, write));
            }
            let waited = times.max_latencies(Duration::from_secs(12), CpuLag::default());
            let slow =
                SlowDependency::find_for_failure(NotDecided, waited, CpuLag::default(), Timetable::PUBLIC);
            assert_eq!((slow.map(|slow| slow.party), waited.disk), (named, Some(0)));
        }
    }

    #[test]
    fn a_slow_party_explains_only_what_it_can_cause() {
        let busy = Waited { cpu: Some(200_000), disk: Some(1_100_000), ..Waited::default() };
        let named = |reason, waited| {
            SlowDependency::find_for_failure(reason, waited, STRAINED, Timetable::PUBLIC)
                .map(|slow| slow.party)
        };
        assert_eq!(named(NotDecided, busy), Some(Party::Cpu));
        assert_eq!([NoAttestationData, RegistryTooOld].map(|reason| named(reason, busy)), [None; 2]);
        let waited = Waited { beacon_node: Some(9_000_000), ..busy };
        assert_eq!(named(NoAttestationData, waited), Some(Party::BeaconNode));
        assert_eq!(named(NotDecided, waited), Some(Party::BeaconNode));
    }
}
