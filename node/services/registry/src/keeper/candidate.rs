//! A checkpoint in memory, without others' encrypted shares, checked for consistency.

use std::collections::BTreeSet;
use std::fs::File;
use std::path::Path;
use std::sync::Arc;

use checkpoint::{CheckpointError, Head, Reader, Registration, Row, Standing};
use keyshares::ShareBlob;
use types::rules::{Deployment, NetworkRules, ShareLayout};
use types::{Address, COMMITTEE_SIZES, OperatorId, PublicKeyBytes, Root};

use super::book::{ExpectedCluster, ExpectedState, Mismatch};
use crate::state::apply::Malformed;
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
    /// The block of the last accepted registration without proofs.
    last_plain: Option<u64>,
    /// The block of the first accepted registration with proofs.
    first_proven: Option<u64>,
    /// Block and key of the ignored registrations whose proofs verify.
    ignored_proven: Vec<(u64, PublicKeyBytes)>,
}

/// A block whose registration shows on which side of Glamsterdam the checkpoint's writer saw it.
pub(crate) struct Witness {
    pub block: u64,
    pub is_after_fork: bool,
}

fn has_proofs(row: &Registration) -> bool {
    ShareBlob::split(&row.shares, row.operators.len()).is_some_and(|blob| blob.has_proofs())
}

/// A row as the registration that it claims to be, in the layout that it has.
fn claimed(row: &Registration, deployment: Deployment) -> keyshares::Registration<'_> {
    keyshares::Registration {
        owner: row.owner,
        nonce: row.nonce.into(),
        operator_ids: &row.operators,
        public_key: &row.key.0,
        shares: &row.shares,
        layout: if has_proofs(row) { ShareLayout::Proven(deployment) } else { ShareLayout::Plain },
    }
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
        let mut candidate = Self {
            head,
            state: State::default(),
            own_operator: None,
            own: Vec::new(),
            own_ignored: Vec::new(),
            ignored: Vec::new(),
            last_plain: None,
            first_proven: None,
            ignored_proven: Vec::new(),
        };
        let mut book = ExpectedState::of_operator(own_text);
        for row in Reader::new(open()?)? {
            candidate.add(row?, own_text, &mut book)?;
        }
        candidate.own.sort_by_key(|row| (row.block, row.position));
        candidate.verify_own()?;
        Ok((candidate, book))
    }

    const fn deployment(&self) -> Deployment {
        Deployment { chain_id: self.head.chain_id, contract: self.head.contract }
    }

    fn verify_own(&self) -> Result<(), Mismatch> {
        let rows: Vec<_> = self.own.iter().filter(|row| row.is_accepted()).collect();
        let claims: Vec<_> = rows.iter().map(|row| claimed(row, self.deployment())).collect();
        for (Registration { key, .. }, verdict) in
            rows.into_iter().zip(keyshares::Registration::verify_many(&claims))
        {
            match verdict {
                // Older versions accepted such share keys. That share does not sign.
                Ok(()) | Err(Malformed::ShareKeys) => {}
                Err(Malformed::Signature) => {
                    return Err(Mismatch(format!(
                        "validator {key} has no valid signature for its owner and nonce"
                    )));
                }
                Err(why) => return Err(Mismatch(format!("validator {key} is invalid: {why}"))),
            }
        }
        Ok(())
    }

    /// The blocks that tell whether its writer had our time of the fork.
    pub(crate) fn witnesses(&self) -> impl Iterator<Item = Witness> + use<> {
        // A valid registration can be ignored for other reasons, so it counts only if none with proofs is
        // accepted.
        let ignored = self.ignored_proven.iter().filter(|(_, key)| !self.state.validators.contains_key(key));
        let last_ignored = ignored.map(|(block, _)| *block).max().filter(|_| self.first_proven.is_none());
        let before = self.last_plain.max(last_ignored).map(|block| Witness { block, is_after_fork: false });
        before.into_iter().chain(self.first_proven.map(|block| Witness { block, is_after_fork: true }))
    }

    fn note_layout(&mut self, row: &Registration) {
        let is_known = |id: &u64| self.state.operators.contains_key(&OperatorId(*id));
        match (row.is_accepted(), has_proofs(row)) {
            (true, false) => self.last_plain = self.last_plain.max(Some(row.block)),
            (true, true) => self.first_proven = Some(row.block.min(self.first_proven.unwrap_or(u64::MAX))),
            (false, true)
                if self.first_proven.is_none()
                    && row.operators.iter().all(is_known)
                    && claimed(row, self.deployment()).verify().is_ok() =>
            {
                self.ignored_proven.push((row.block, row.key));
            }
            (false, _) => {}
        }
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
                self.note_layout(&row);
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
