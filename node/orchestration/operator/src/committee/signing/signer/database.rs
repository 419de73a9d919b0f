//! Reads the shares' watermarks (their highest signed epochs and slot) from the slashing protection database.
//! Also records there which consensus instances this node joins, and in which slots it sends messages.

use std::collections::HashMap;
use std::sync::Arc;

use duty::Watermark;
use types::{CommitteeId, Epoch, PublicKeyBytes, RunnerRole, Slot};
use vault::{ConsensusStart, Vault, Watermarks};

use super::DutySigner;
use crate::safety::clock_check::REACH_EPOCHS;

/// A snapshot of some shares' slashing protection watermarks: their highest source epoch, target epoch and
/// block slot. A share that is missing from it may sign nothing.
#[derive(Debug, Default)]
pub(crate) struct ShareWatermarks(HashMap<PublicKeyBytes, Watermarks>);

impl ShareWatermarks {
    /// Returns `true` if the share's target watermark allows an attestation with this target epoch.
    pub(crate) fn may_attest(&self, share: PublicKeyBytes, target: Epoch) -> bool {
        self.0.get(&share).is_some_and(|watermarks| watermarks.target < target)
    }

    /// Counts the key shares that slashing protection blocks from attesting. A share is blocked if its source
    /// watermark is above `source`, the justified epoch. It is also blocked if its target watermark is more
    /// than two epochs after `epoch`, which is later than a newly activated share's would be.
    pub(crate) fn count_blocked_shares(&self, source: Option<Epoch>, epoch: Epoch) -> usize {
        // Do not count a share that must sit out this epoch anyway, if the previous epoch is justified. The
        // justified epoch should reach its source watermark by the time it may attest.
        let is_ahead = |watermarks: &Watermarks, source: Epoch| {
            watermarks.source > source && (watermarks.target < epoch || source.next() < epoch)
        };
        let is_blocked = |watermarks: &&Watermarks| {
            watermarks.target > epoch.saturating_add(REACH_EPOCHS)
                || source.is_some_and(|source| is_ahead(watermarks, source))
        };
        self.0.values().filter(is_blocked).count()
    }

    /// Returns the share's block watermark: it may sign blocks only for later slots. Returns the highest
    /// possible slot if the share has no watermarks.
    pub(crate) fn block_watermark(&self, share: PublicKeyBytes) -> Slot {
        self.0.get(&share).map_or(Slot(u64::MAX), |watermarks| watermarks.slot)
    }
}

impl DutySigner {
    /// Records in the slashing protection database that this node starts these QBFT instances of `slot`.
    /// Returns, for each instance in order, whether it may start. The result is empty if the write failed:
    /// then the node must send no consensus message. If `max_slots_ahead` is given, the write also records
    /// that this node sends messages in `slot`, like [`Self::persist_send_slot`].
    pub(crate) async fn record_qbft_starts(
        &self,
        keys: Vec<(CommitteeId, RunnerRole)>,
        slot: Slot,
        max_slots_ahead: Option<u64>,
    ) -> Vec<ConsensusStart> {
        let vault = Arc::clone(self.vault());
        let reach = self.latest_plausible_slot();
        let _wait = self.waits.start_call();
        let write = move || match max_slots_ahead {
            Some(max_slots_ahead) => {
                vault.record_send_slot_and_consensus(slot, max_slots_ahead, &keys, reach)
            }
            None => vault.begin_consensus_bounded(&keys, slot, reach),
        };
        match tokio::task::spawn_blocking(write).await {
            Ok(Ok(answers)) => answers,
            Ok(Err(error)) => {
                tracing::error!(%slot, %error, "cannot record the start of consensus: not sending consensus messages");
                Vec::new()
            }
            Err(_) => Vec::new(),
        }
    }

    /// Records `slot` in the slashing protection database as one in which this node sends SSV messages
    /// ([`Vault::persist_send_slot`]). Returns `false` if the write failed. The database then refuses all
    /// writes until it recovers, so no consensus begins and nothing slashable is signed.
    pub(crate) async fn persist_send_slot(&self, slot: Slot, max_slots_ahead: u64) -> bool {
        let vault = Arc::clone(self.vault());
        let _wait = self.waits.start_call();
        let written =
            tokio::task::spawn_blocking(move || vault.record_send_slot(slot, max_slots_ahead)).await;
        if let Ok(Err(error)) = &written {
            tracing::error!(%error, "the slashing protection database cannot be written");
        }
        matches!(written, Ok(Ok(())))
    }

    /// Returns, for each committee, the last slot in which this operator joined the committee duty's
    /// consensus. The result is empty if the slashing protection database cannot be read.
    pub(crate) async fn last_committee_duty_slots(&self, committees: Vec<CommitteeId>) -> Vec<Option<Slot>> {
        let reach = self.latest_plausible_slot();
        self.read_or_default(move |vault| {
            let last = |id| {
                Ok(vault.last_consensus_slot_of(id, RunnerRole::Committee)?.filter(|slot| *slot <= reach))
            };
            committees.into_iter().map(last).collect()
        })
        .await
    }

    /// Reads these key shares' watermarks (highest signed epochs and block slot) from the slashing protection
    /// database. The snapshot is empty if the read fails.
    pub(crate) async fn share_watermarks(&self, shares: Vec<PublicKeyBytes>) -> ShareWatermarks {
        self.read_or_default(move |vault| {
            let all = vault.watermarks(&shares)?;
            let known = shares.into_iter().zip(all).filter_map(|(share, found)| Some((share, found?)));
            Ok(ShareWatermarks(known.collect()))
        })
        .await
    }

    /// Reads the highest signed source and target epochs (watermarks) of each share from the slashing
    /// protection database, in order. A share without watermarks gets the highest possible ones, which refuse
    /// every attestation.
    pub(crate) async fn read_watermarks(&self, lists: Vec<Vec<PublicKeyBytes>>) -> Vec<Vec<Watermark>> {
        const CLOSED: Watermark = Watermark { source: Epoch(u64::MAX), target: Epoch(u64::MAX) };
        let share_watermarks = self.share_watermarks(lists.concat()).await;
        let watermark = |share| {
            let watermarks = share_watermarks.0.get(share)?;
            Some(Watermark { source: watermarks.source, target: watermarks.target })
        };
        lists
            .iter()
            .map(|shares| shares.iter().map(|share| watermark(share).unwrap_or(CLOSED)).collect())
            .collect()
    }

    /// Reads from the slashing protection database on a blocking thread. Logs an error and returns the
    /// default if the read fails.
    async fn read_or_default<T: Default + Send + 'static>(
        &self,
        read: impl FnOnce(&Vault) -> Result<T, vault::HistoryError> + Send + 'static,
    ) -> T {
        let vault = Arc::clone(self.vault());
        // The blocking task is cancelled only when the node shuts down.
        let Ok(result) = tokio::task::spawn_blocking(move || read(&vault)).await else { return T::default() };
        result
            .inspect_err(|error| tracing::error!(%error, "the slashing protection database cannot be read"))
            .unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_share_attests_above_its_watermark_and_one_without_a_watermark_never() {
        let (known, other) = (PublicKeyBytes([1; 48]), PublicKeyBytes([2; 48]));
        let watermarks = Watermarks { source: Epoch(8), target: Epoch(9), slot: Slot(300) };
        let share_watermarks = ShareWatermarks(HashMap::from([(known, watermarks)]));
        assert_eq!([9, 10].map(|target| share_watermarks.may_attest(known, Epoch(target))), [false, true]);
        assert_eq!(share_watermarks.block_watermark(known), Slot(300));
        assert!(!share_watermarks.may_attest(other, Epoch(u64::MAX)));
        assert_eq!(share_watermarks.block_watermark(other), Slot(u64::MAX));
    }

    #[test]
    fn a_waiting_share_with_a_higher_source_is_blocked_unless_the_chain_justifies() {
        let blocked = |source, chain| {
            let watermarks = Watermarks { source: Epoch(source), target: Epoch(11), slot: Slot(0) };
            ShareWatermarks(HashMap::from([(PublicKeyBytes([1; 48]), watermarks)]))
                .count_blocked_shares(Some(Epoch(chain)), Epoch(10))
        };
        assert_eq!([blocked(4, 3), blocked(3, 3), blocked(10, 9)], [1, 0, 0]);
    }
}
