//! What came out of the machines of a vector, and whether it is what was expected.

use anyhow::{Result, anyhow, bail, ensure};
use crypto::rsa::OperatorPrivateKey;
use duty::Refusal;
use types::{Decode, MsgType, PartialSignatureMessages, RefusalCode, Root, RunnerRole, TreeHash};

use super::alan;
use crate::codes;
use crate::json::Base64;
use crate::qbft::world::sign;
use crate::suite::Edition;

/// What came out.
pub(super) struct Output {
    edition: Edition,
    /// The bundles that were published, in order.
    bundles: Vec<PartialSignatureMessages>,
    /// The values in the consensus messages that were published, each with its role.
    proposed: Vec<(RunnerRole, Vec<u8>)>,
    /// Whether anything was published, consensus included.
    pub(super) published_anything: bool,
    /// The roots of what was submitted.
    pub(super) beacon_roots: Vec<Root>,
    /// The last refusal: its code and its message.
    refusal: Option<(Option<RefusalCode>, String)>,
}

impl Output {
    pub(super) const fn new(edition: Edition) -> Self {
        Self {
            edition,
            bundles: Vec::new(),
            proposed: Vec::new(),
            published_anything: false,
            beacon_roots: Vec::new(),
            refusal: None,
        }
    }

    /// A refusal before any machine is asked.
    pub(super) fn refuse(&mut self, code: RefusalCode) {
        self.refusal = Some((Some(code), code.to_string()));
    }

    /// A failure of a stub, which the reference returns as the machine's.
    pub(super) fn stub_failed(&mut self, message: &str) {
        self.refusal = Some((None, message.to_owned()));
    }

    pub(super) fn refused(&mut self, refusal: &Refusal) {
        self.refusal = Some((refusal.code(), refusal.to_string()));
    }

    /// Signs and keeps what is published.
    pub(super) fn publish(
        &mut self,
        key: &OperatorPrivateKey,
        unsigned: qbft::UnsignedMessage,
    ) -> Result<()> {
        let message = sign(key, unsigned)?;
        self.published_anything = true;
        if !message.full_data.is_empty() {
            self.proposed.push((message.ssv_message.msg_id.role(), message.full_data.to_vec()));
        }
        if message.ssv_message.msg_type == MsgType::PartialSignature {
            let bundle = PartialSignatureMessages::from_ssz_bytes(&message.ssv_message.data);
            self.bundles.push(bundle.map_err(|error| anyhow!("own bundle: {error:?}"))?);
        }
        Ok(())
    }

    /// Whether the last refusal has this code.
    pub(super) fn was_refused(&self, code: RefusalCode) -> bool {
        self.refusal.as_ref().is_some_and(|(last, _)| *last == Some(code))
    }

    pub(super) fn check_refusal(&self, expected: u64) -> Result<()> {
        codes::check(self.edition, expected, self.refusal.clone())
    }

    /// These roots were submitted; `ordered` tells whether their order counts.
    pub(super) fn check_beacon_roots(&self, expected: &[Root], ordered: bool) -> Result<()> {
        let mut got = self.beacon_roots.clone();
        let mut due = expected.to_vec();
        if !ordered {
            got.sort();
            due.sort();
        }
        ensure!(got == due, "submitted {} for {}: expected {due:?}, got {got:?}", got.len(), due.len());
        Ok(())
    }

    /// These values were proposed, if the test names any.
    pub(super) fn check_proposed(&self, expected: &[Base64]) -> Result<()> {
        if expected.is_empty() {
            return Ok(());
        }
        let as_stubbed = |(role, value): &(RunnerRole, Vec<u8>)| {
            let is_aggregated =
                matches!(role, RunnerRole::Aggregator | RunnerRole::SyncCommitteeContribution);
            if is_aggregated { alan::own_value(value) } else { Ok(value.clone()) }
        };
        let got = self.proposed.iter().map(as_stubbed).collect::<Result<Vec<_>>>()?;
        let is_same = got.iter().map(Vec::as_slice).eq(expected.iter().map(Base64::bytes));
        ensure!(is_same, "proposed {} for {}: other values", got.len(), expected.len());
        Ok(())
    }

    /// These bundles were published; `ordered` tells whether their order counts. The order inside one never does.
    pub(super) fn check_bundles(&self, expected: &[PartialSignatureMessages], ordered: bool) -> Result<()> {
        let mut got: Vec<_> = self.bundles.iter().map(fingerprint).collect();
        let mut due: Vec<_> = expected.iter().map(fingerprint).collect();
        if !ordered {
            got.sort();
            due.sort();
        }
        if got != due {
            bail!("{}", self.other_bundles(expected));
        }
        Ok(())
    }

    fn other_bundles(&self, expected: &[PartialSignatureMessages]) -> String {
        let got = &self.bundles;
        format!("published {} for {}: expected {expected:?}, got {got:?}", got.len(), expected.len())
    }

    /// Bundles with these entries were published, whatever their kind and slot.
    pub(super) fn check_entries(&self, expected: &[PartialSignatureMessages]) -> Result<()> {
        let entries = |bundles: &[PartialSignatureMessages]| -> Vec<Vec<Root>> {
            bundles.iter().map(|bundle| fingerprint(bundle).2).collect()
        };
        if entries(&self.bundles) != entries(expected) {
            bail!("{}", self.other_bundles(expected));
        }
        Ok(())
    }
}

/// Kind, slot, and the roots of the entries without their order.
fn fingerprint(bundle: &PartialSignatureMessages) -> (u64, u64, Vec<Root>) {
    let mut roots: Vec<Root> = bundle.messages.iter().map(TreeHash::tree_hash_root).collect();
    roots.sort();
    (bundle.msg_type.number(), bundle.slot.get(), roots)
}
