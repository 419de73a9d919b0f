//! A checkpoint in memory, without others' encrypted shares, checked for consistency.

use std::collections::BTreeSet;
use std::fs::File;
use std::path::Path;
use std::sync::Arc;

use checkpoint::{CheckpointError, Head, Reader, Registration, Row, Standing};
use crypto::owner_nonce;
use keyshares::ShareBlob;
use types::rules::NetworkRules;
use types::{Address, COMMITTEE_SIZES, OperatorId, PublicKeyBytes, Root};

use super::book::{ExpectedCluster, ExpectedState, Mismatch};
use crate::state::rows::{Member, OperatorRow, OwnerRow, ValidatorRow};
use crate::state::{Change, Changed, State};

impl From<CheckpointError> for Mismatch {
    fn from(error: CheckpointError) -> Self {
        Self(error.to_string())
    }
}

pub(crate) struct Candidate {
    pub head: Head,
    /// Without shares.
    pub(super) state: State,
    /// Our operator's id.
    pub own_operator: Option<OperatorId>,
    /// The registrations that gave us a share, also removed ones, in the order of the chain.
    pub(super) own: Vec<Registration>,
    /// Ignored registrations that name us.
    pub(super) own_ignored: Vec<Registration>,
    /// Key and owner of the registrations that nodes ignore.
    pub(super) ignored: Vec<(PublicKeyBytes, Address)>,
}

impl Candidate {
    /// Loads a file with this digest. Blocking.
    pub(crate) fn load(
        path: &Path,
        digest: Root,
        rules: &NetworkRules,
        own_text: &[u8],
    ) -> Result<(Self, ExpectedState), Mismatch> {
        let open = || File::open(path).map_err(CheckpointError::from);
        // Check the digest before keeping any of the file in memory.
        let head = checkpoint::verify(open()?)?;
        head.check_network(rules)?;
        if head.digest != digest {
            return Err(Mismatch(format!("its digest is {}, expected {digest}", head.digest)));
        }
        let (state, own, own_ignored, ignored) = Default::default();
        let (mut candidate, mut book) = (
            Self { head, state, own_operator: None, own, own_ignored, ignored },
            ExpectedState::of_operator(own_text),
        );
        for row in Reader::new(open()?)? {
            candidate.add(row?, own_text, &mut book)?;
        }
        candidate.own.sort_by_key(|row| (row.block, row.position));
        Ok((candidate, book))
    }

    fn add(&mut self, row: Row, own_text: &[u8], book: &mut ExpectedState) -> Result<(), Mismatch> {
        match row {
            Row::Operator(checkpoint::Operator { id, owner, public_text }) => {
                if self.state.operator_with(&public_text).is_some() {
                    return Err(Mismatch(format!("operator {id} has the same key as another operator")));
                }
                book.add_operator(id, owner, &public_text);
                let id = OperatorId(id);
                self.own_operator = self.own_operator.or((public_text == own_text).then_some(id));
                let row = Arc::new(OperatorRow { id, owner, public_text });
                self.state.apply_change(&Change::Operator(Changed::added(id, row)));
            }
            Row::Owner(checkpoint::Owner { owner, fee_recipient, next_nonce }) => {
                let row = OwnerRow { owner, fee_recipient, next_nonce };
                self.state.apply_change(&Change::Owner(Changed::added(owner, row)));
            }
            Row::Cluster(row) => {
                if !COMMITTEE_SIZES.contains(&row.operators.len()) {
                    return Err(Mismatch(format!("a cluster of {} has no committee", row.owner)));
                }
                book.clusters.insert((row.owner, row.operators), ExpectedCluster::new(row.tuple));
            }
            Row::Registration(row) => {
                let key = row.key;
                self.register(row, book).map_err(|what| Mismatch(format!("validator {key} {what}")))?;
            }
        }
        Ok(())
    }

    fn register(&mut self, row: Registration, book: &mut ExpectedState) -> Result<(), &'static str> {
        let Registration { key, owner, standing, .. } = row;
        if row.block > self.head.block {
            return Err("is registered after the checkpoint's block");
        }
        // A row's status reflects only two events, and a migration has reactivated clusters without them, so
        // the tuple decides.
        let mut liquidated = false;
        if standing != Standing::Removed {
            let is_own = book.is_own(&row.operators);
            let account = book.clusters.get_mut(&(owner, row.operators.clone())).ok_or("is in no cluster")?;
            if !account.keys.insert(key) {
                return Err("appears twice in its cluster");
            }
            liquidated = !account.tuple.active;
            if is_own && liquidated && standing == Standing::Active {
                return Err("and its cluster have different liquidation states");
            }
        }
        let is_own = self.own_operator.is_some_and(|own| row.operators.contains(&own.get()));
        if standing == Standing::Ignored {
            self.ignored.push((key, owner));
            self.own_ignored.extend(is_own.then_some(row));
            return Ok(());
        }
        if row.is_accepted() {
            if self.state.validators.contains_key(&key) {
                return Err("has two owners");
            }
            let blob = ShareBlob::split(&row.shares, row.operators.len());
            let is_signed =
                |blob: ShareBlob<'_>| owner_nonce::verify(&key, &blob.signature, &owner, row.nonce.into());
            if is_own && !blob.is_some_and(is_signed) {
                return Err("has no valid signature for its owner and nonce");
            }
            // Its operators existed when nodes accepted it.
            row.operators.iter().for_each(|id| _ = book.operators.entry(*id).or_insert(None));
            let committee =
                row.members().map(|(id, share)| Member { operator: OperatorId(id), share }).collect();
            let row = Arc::new(ValidatorRow { key, owner, committee, liquidated });
            self.state.apply_change(&Change::Validator(Changed::added(key, row)));
        }
        self.own.extend(is_own.then_some(row));
        Ok(())
    }

    /// The operators in our validators' committees, with keys.
    pub(crate) fn committee_operators(&self) -> Vec<Arc<OperatorRow>> {
        let ids = self.own.iter().filter(|row| row.is_accepted()).flat_map(|row| &row.operators);
        let ids: BTreeSet<_> = ids.copied().map(OperatorId).collect();
        ids.iter().filter_map(|id| self.state.operators.get(id).cloned()).collect()
    }
}
