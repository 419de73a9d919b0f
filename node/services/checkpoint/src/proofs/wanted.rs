//! Which checkpoint rows need a proof: each registration that is not removed, and each fee recipient other
//! than the owner.
//!
//! A registration takes 24 bytes here, so those of a whole network are a few megabytes.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;

use alloy_primitives::Bytes;
use aws_lc_rs::digest::{SHA256, digest};
use contracts_abi::RegistryEvent;
use ssz::Encode;
use types::Address;
use types::receipts::ReceiptProof;

use super::claimed_events;
use crate::archive::Archive;
use crate::error::CheckpointError;
use crate::file::{Head, Reader};
use crate::rows::{Registration, Row, Standing};

/// Short hash of owner, key, operators and shares. Only selects proofs: the event itself is compared before
/// signing.
type Fingerprint = [u8; 16];

fn fingerprint(owner: Address, key: &[u8], operators: &[u64], shares: &[u8]) -> Fingerprint {
    let fields = (owner, key.to_vec(), operators.to_vec(), Bytes::copy_from_slice(shares));
    digest(&SHA256, &fields.as_ssz_bytes()).as_ref().first_chunk().copied().unwrap_or_default()
}

/// How much of a checkpoint has a proof.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Coverage {
    /// Registrations that are not removed.
    pub registrations: usize,
    /// Number with proofs.
    pub proven_registrations: usize,
    /// Owners whose fee recipient is another address.
    pub fee_recipients: usize,
    /// Number with proofs.
    pub proven_fee_recipients: usize,
}

impl Coverage {
    /// Whether no proof is missing.
    #[must_use]
    pub const fn is_complete(&self) -> bool {
        self.proven_registrations == self.registrations && self.proven_fee_recipients == self.fee_recipients
    }
}

/// Proofs still missing.
#[derive(Clone, Debug)]
pub struct Wanted {
    contract: Address,
    /// Later proofs are ignored.
    last: u64,
    /// Block and hash.
    registrations: BTreeSet<(u64, Fingerprint)>,
    /// By owner.
    recipients: BTreeMap<Address, Address>,
    /// Initial sizes of both sets.
    all: (usize, usize),
}

impl Wanted {
    const fn new(contract: Address, last: u64) -> Self {
        Self { contract, last, registrations: BTreeSet::new(), recipients: BTreeMap::new(), all: (0, 0) }
    }

    fn add(&mut self, row: &Row) {
        match row {
            Row::Owner(row) if row.fee_recipient != row.owner => {
                self.recipients.insert(row.owner, row.fee_recipient);
            }
            // Include ignored ones: a forged checkpoint could list a share's first registration as such.
            Row::Registration(row) if row.standing != Standing::Removed => self.add_registration(row),
            Row::Operator(_) | Row::Owner(_) | Row::Cluster(_) | Row::Registration(_) => {}
        }
    }

    fn add_registration(&mut self, row: &Registration) {
        if row.block <= self.last {
            self.registrations
                .insert((row.block, fingerprint(row.owner, &row.key.0, &row.operators, &row.shares)));
        }
    }

    fn with_totals(self) -> Self {
        Self { all: (self.registrations.len(), self.recipients.len()), ..self }
    }

    /// Lists all proofs a checkpoint needs.
    ///
    /// # Errors
    /// The archive lacks its block.
    pub fn of(archive: &Archive, head: &Head) -> Result<Self, CheckpointError> {
        let mut wanted = Self::new(head.contract, head.block);
        archive.each_row(head.block, |row| wanted.add(row))?;
        Ok(wanted.with_totals())
    }

    /// Lists the proofs one operator needs at block `last`: its registrations, and all fee recipients, since
    /// any owner may choose it. If the archive starts after `last`, removed registrations count too: they may
    /// have been active.
    ///
    /// # Errors
    /// The archive is not whole.
    pub fn of_operator(
        archive: &Archive,
        contract: Address,
        operator: u64,
        last: u64,
    ) -> Result<Self, CheckpointError> {
        let (mut wanted, block) = (Self::new(contract, last), archive.nearest(last)?);
        archive.each_row(block, |row| match row {
            Row::Registration(row) if !row.operators.contains(&operator) => {}
            Row::Registration(row) if block > last => wanted.add_registration(row),
            Row::Operator(_) | Row::Owner(_) | Row::Cluster(_) | Row::Registration(_) => wanted.add(row),
        })?;
        Ok(wanted.with_totals())
    }

    /// [Verifies](crate::verify) a file; returns its head and the proofs that it lacks.
    ///
    /// # Errors
    /// The head or the rows are invalid.
    pub fn of_file(from: impl Read) -> Result<(Head, Self), CheckpointError> {
        let mut reader = Reader::new(from)?;
        let head = reader.head();
        let mut wanted = Self::new(head.contract, head.block);
        reader.try_for_each(|row| row.map(|row| wanted.add(&row)))?;
        let mut wanted = wanted.with_totals();
        for proof in reader.proofs() {
            wanted.tick_off(&proof);
        }
        Ok((head, wanted))
    }

    /// Whether a proof claims anything that is still wanted.
    #[must_use]
    pub fn needs(&self, proof: &ReceiptProof) -> bool {
        let (registrations, owners) = self.claims(proof);
        !registrations.is_empty() || !owners.is_empty()
    }

    /// Ticks off a proof's claims, if any.
    pub fn tick_off(&mut self, proof: &ReceiptProof) -> bool {
        let (registrations, owners) = self.claims(proof);
        for fingerprint in &registrations {
            self.registrations.remove(&(proof.block, *fingerprint));
        }
        for owner in &owners {
            self.recipients.remove(owner);
        }
        !registrations.is_empty() || !owners.is_empty()
    }

    /// The wanted registrations in a proof, and the owners whose wanted fee recipient it has.
    fn claims(&self, proof: &ReceiptProof) -> (Vec<Fingerprint>, Vec<Address>) {
        let (mut registrations, mut owners) = (Vec::new(), Vec::new());
        for event in claimed_events(proof, self.contract).iter().filter(|_| proof.block <= self.last) {
            if let RegistryEvent::ValidatorAdded { owner, operator_ids, public_key, shares, .. } = event {
                // Rows omit oversized shares, and keep only the public part for a removed validator.
                let kept = if shares.len() <= Registration::MAX_SHARES { shares.as_slice() } else { &[] };
                let public = shares.get(..Registration::public_len_for(operator_ids.len()));
                let fingerprints = public
                    .into_iter()
                    .chain([kept])
                    .map(|part| fingerprint(*owner, public_key, operator_ids, part));
                registrations.extend(
                    fingerprints
                        .filter(|fingerprint| self.registrations.contains(&(proof.block, *fingerprint))),
                );
            }
            if let RegistryEvent::FeeRecipientAddressUpdated { owner, recipient } = event
                && self.needs_recipient(*owner, *recipient)
            {
                owners.push(*owner);
            }
        }
        (registrations, owners)
    }

    /// Whether this fee recipient needs a proof.
    #[must_use]
    pub fn needs_recipient(&self, owner: Address, recipient: Address) -> bool {
        self.recipients.get(&owner) == Some(&recipient)
    }

    /// Whether any is.
    #[must_use]
    pub fn lacks_recipients(&self) -> bool {
        !self.recipients.is_empty()
    }

    /// The blocks of the registrations that are wanted. Rows do not say when a fee recipient was chosen.
    #[must_use]
    pub fn blocks(&self) -> BTreeSet<u64> {
        self.registrations.iter().map(|(block, _)| *block).collect()
    }

    /// Progress so far.
    #[must_use]
    pub fn coverage(&self) -> Coverage {
        let (registrations, fee_recipients) = self.all;
        Coverage {
            registrations,
            proven_registrations: registrations.saturating_sub(self.registrations.len()),
            fee_recipients,
            proven_fee_recipients: fee_recipients.saturating_sub(self.recipients.len()),
        }
    }
}
