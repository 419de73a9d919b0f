//! What the contract's views say of this node's clusters and of all operators: funds, fees, privacy; and what the clusters will pay once
//! the oracles have reported their [stakes](weights) and declared fees apply. No duty depends on it.
//!
//! The contract keeps only a hash of a cluster's tuple, and its views refuse any other than the latest. So a tuple is taken from the node's checkpoints or from the logs, searching
//! back from the head, and used until it is refused: a wrong answer of a client cannot become a wrong balance.
//!
//! **Bounds**: one entry for each cluster of this node and each operator. In a slot, [`NEW_AT_ONCE`] that were never read are asked about, and one that
//! was, if that is an epoch ago. One whose stake or fees have changed counts as never read.

#[cfg(test)]
mod chain_tests;
mod outlook;
mod weights;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use common::sync::Mutex;
use common::time::unix_seconds;
use contracts_abi::ClusterRef;
use contracts_abi::view::accounting::DeclaredFee;
use operator::{SelectedValidators, ValidatorSelection};
use registry::{Action, Activity, ValidatorRow, ValidatorSet};
use staking::chain::{self, ChainError, Funds, OperatorTerms};
use types::{Address, NetworkRules, OperatorId};

pub use self::outlook::Outlook;
pub use self::weights::Members;
use self::weights::Weights;

const NEW_AT_ONCE: usize = 64;
/// Contract events that are searched for new fees. What a burst hides is read when its turn comes.
const NEWEST_EVENTS: usize = 1_000;
/// Blocks of the first step back from the head; each further step is four times as long.
const FIRST_STEP: u64 = 1_000;

/// A cluster's owner and operators.
pub type ClusterKey = (Address, Vec<u64>);

/// What the registry knows of a cluster. When it changes, the funds have changed too.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Membership {
    /// Its validators.
    pub validators: usize,
    /// Whether it is liquidated.
    pub liquidated: bool,
}

pub(crate) fn operator_ids(row: &ValidatorRow) -> Vec<u64> {
    row.committee.iter().map(|member| member.operator.get()).collect()
}

/// What was read of a cluster.
#[derive(Debug, Clone, Default)]
pub struct ClusterAccount {
    membership: Membership,
    tuple: Option<ClusterRef>,
    /// The round in which it is read again; 0 if it never was.
    due: u64,
    /// Attempts in a row that failed.
    misses: u32,
    /// With the block at which they were read.
    pub funds: Option<(u64, Funds)>,
    /// What will become of them.
    pub outlook: Option<Outlook>,
    /// Why the last attempt failed.
    pub problem: Option<String>,
}

#[derive(Default)]
struct OperatorAccount {
    due: u64,
    terms: Option<(u64, OperatorTerms)>,
    declared: Option<DeclaredFee>,
}

#[derive(Default)]
struct Accounts {
    clusters: BTreeMap<ClusterKey, ClusterAccount>,
    operators: BTreeMap<OperatorId, OperatorAccount>,
    weights: Weights,
}

/// What was read so far. Cheap to clone.
#[derive(Clone, Default)]
pub struct Accounting {
    accounts: Arc<Mutex<Accounts>>,
    selected: Arc<Mutex<SelectedValidators>>,
}

impl Accounting {
    /// A node's validators, found without a look at all the others.
    pub(crate) fn rows(&self, set: &ValidatorSet, selection: &ValidatorSelection) -> Vec<Arc<ValidatorRow>> {
        self.selected.lock().update_and_get(selection, set).cloned().collect()
    }

    /// The clusters of a node's validators.
    pub(crate) fn clusters_of(
        &self,
        set: &ValidatorSet,
        selection: &ValidatorSelection,
    ) -> BTreeMap<ClusterKey, Membership> {
        let mut clusters = BTreeMap::<_, Membership>::new();
        for row in self.rows(set, selection) {
            let cluster = clusters.entry((row.owner, operator_ids(&row))).or_default();
            *cluster =
                Membership { validators: cluster.validators.saturating_add(1), liquidated: row.liquidated };
        }
        clusters
    }

    /// What was read of a cluster.
    pub fn cluster(&self, key: &ClusterKey) -> ClusterAccount {
        self.accounts.lock().clusters.get(key).cloned().unwrap_or_default()
    }

    /// With the block at which they were read.
    pub fn terms(&self, id: OperatorId) -> Option<(u64, OperatorTerms)> {
        self.accounts.lock().operators.get(&id).and_then(|account| account.terms.to_owned())
    }

    /// Reads a round in each slot, for ever. After a failure the next execution client is asked, after a pause that grows to an epoch.
    pub(crate) async fn follow(
        self,
        mut configured: tokio::sync::watch::Receiver<Vec<url::Url>>,
        rules: Arc<NetworkRules>,
        registry: registry::Registry,
        selection: ValidatorSelection,
    ) {
        let mut urls = configured.borrow_and_update().clone().into_iter().cycle();
        let (mut client, mut sets) = (None, registry.sets());
        let (mut resume, mut pause, mut activity) = (0, 1, registry.activity());
        sets.mark_changed();
        for round in 1_u64.. {
            tokio::time::sleep(Duration::from_millis(rules.slot_millis())).await;
            if configured.has_changed().unwrap_or(false) {
                (urls, client) = (configured.borrow_and_update().clone().into_iter().cycle(), None);
            }
            // Clients that are busy with the contract's history are left to that.
            if round < resume || registry.status().block_time.is_none() {
                continue;
            }
            if sets.has_changed().unwrap_or(false) {
                let set = sets.borrow_and_update().clone();
                self.keep(self.clusters_of(&set, &selection), set.operators().keys().copied());
            }
            if activity.has_changed().unwrap_or(false) {
                activity.borrow_and_update().iter().for_each(|activity| self.notice_fees(activity));
            }
            self.recall_tuples(registry.checkpoints(), round).await;
            let read = async {
                let open = match client.take() {
                    Some(open) => open,
                    None => {
                        chain::Registry::open(urls.next().as_ref().map_or("", url::Url::as_str), &rules)
                            .await?
                    }
                };
                self.read(&open, &rules, round).await.map(|is_whole| is_whole.then_some(open))
            };
            match Box::pin(read).await {
                Ok(open) => (client, pause) = (open, 1),
                Err(error) => {
                    tracing::debug!(%error, "balances and fees could not be read");
                    for account in
                        self.accounts.lock().clusters.values_mut().filter(|account| account.due <= round)
                    {
                        account.problem = Some(error.to_string());
                    }
                    (resume, pause) = (round.saturating_add(pause), rules.slots_per_epoch().min(pause * 2));
                }
            }
        }
    }

    /// Keeps accounts of these and no others.
    pub fn keep(
        &self,
        clusters: BTreeMap<ClusterKey, Membership>,
        operators: impl Iterator<Item = OperatorId>,
    ) {
        let mut accounts = self.accounts.lock();
        let mut before = std::mem::take(&mut *accounts);
        accounts.weights = before.weights;
        for (key, membership) in clusters {
            let account = before.clusters.remove(&key).unwrap_or_default();
            let due = if account.membership == membership { account.due } else { 0 };
            accounts.clusters.insert(key, ClusterAccount { membership, due, ..account });
        }
        accounts.operators =
            operators.map(|id| (id, before.operators.remove(&id).unwrap_or_default())).collect();
    }

    /// Has those operators read again that have declared or changed a fee since they were read.
    fn notice_fees(&self, activity: &Activity) {
        let mut accounts = self.accounts.lock();
        for (place, entry) in activity.entries.iter().rev().take(NEWEST_EVENTS) {
            if let Action::OperatorFeeDeclared { operator, .. } | Action::OperatorFeeExecuted { operator, .. } =
                &entry.action
                && let Some(account) = accounts.operators.get_mut(operator)
                && account.terms.as_ref().is_some_and(|(block, _)| *block < place.block)
            {
                account.due = 0;
            }
        }
    }

    /// Gives clusters without a tuple that of the node's checkpoints: the client may have dropped the logs of their last change.
    async fn recall_tuples(&self, archive: checkpoint::Archive, round: u64) {
        if !self
            .accounts
            .lock()
            .clusters
            .values()
            .any(|account| account.tuple.is_none() && account.due <= round)
        {
            return;
        }
        let Ok(Ok(rows)) = tokio::task::spawn_blocking(move || archive.clusters()).await else { return };
        let mut accounts = self.accounts.lock();
        for row in rows.into_iter().rev() {
            if let Some(account) = accounts.clusters.get_mut(&(row.owner, row.operators.clone())) {
                account.tuple.get_or_insert(ClusterRef { operator_ids: row.operators, cluster: row.tuple });
            }
        }
    }

    /// Reads what is due in this round; false if some of it could not be read. What fails waits its turn again, and holds nothing else up.
    pub async fn read(
        &self,
        client: &chain::Registry,
        rules: &NetworkRules,
        round: u64,
    ) -> Result<bool, ChainError> {
        let operators = due(&self.accounts.lock().operators, round, |account| account.due);
        let clusters = due(&self.accounts.lock().clusters, round, |account| account.due);
        if operators.is_empty() && clusters.is_empty() {
            return Ok(true);
        }
        let (head, next) = (client.block_number().await?, round.saturating_add(rules.slots_per_epoch()));
        let mut unread = clusters;
        let problem = match self.read_clusters(client, &mut unread, rules.deploy_block..=head, next).await {
            Ok(()) => "the cluster's latest event is missing from the execution client's logs".to_owned(),
            Err(error) => error.to_string(),
        };
        for key in &unread {
            self.accounts
                .lock()
                .clusters
                .get_mut(key)
                .into_iter()
                .for_each(|account| account.miss(round, &problem));
        }
        for id in operators {
            self.accounts.lock().operators.entry(id).or_default().due = next;
            let Ok(terms) = client.operator_terms(id).await else { return Ok(false) };
            let Ok(declared) = client.declared_fee(id).await else { return Ok(false) };
            self.accounts.lock().note_terms((head, terms), declared);
        }
        Ok(unread.is_empty())
    }

    /// Reads the funds of these clusters, and takes those that were read off the list. They are due again in round `due`.
    async fn read_clusters(
        &self,
        client: &chain::Registry,
        unread: &mut Vec<ClusterKey>,
        blocks: RangeInclusive<u64>,
        due: u64,
    ) -> Result<(), ChainError> {
        let (deployed, head) = blocks.into_inner();
        let known = unread.iter().filter_map(|key| Some((key.0, self.cluster(key).tuple?)));
        let (mut tuples, mut wanted): (Vec<_>, _) = (known.collect(), unread.clone());
        let (mut end, mut step) = (head.saturating_add(1), FIRST_STEP);
        loop {
            for (owner, tuple) in tuples {
                let funds = match client.funds(owner, &tuple).await {
                    Err(ChainError::Reverted(_)) => continue,
                    answer => answer?,
                };
                let key = (owner, tuple.operator_ids.clone());
                let (expected, raises) = self.accounts.lock().prospects(&key);
                let outlook = Some(Outlook::read(client, (owner, &tuple), funds, expected, raises).await?);
                unread.retain(|other| *other != key);
                let (membership, funds) = (self.cluster(&key).membership, Some((head, funds)));
                let mut accounts = self.accounts.lock();
                // The beacon chain may have been read meanwhile.
                let due = if accounts.weights.ether(&key) == expected { due } else { 0 };
                let account = ClusterAccount {
                    membership,
                    tuple: Some(tuple),
                    due,
                    misses: 0,
                    funds,
                    outlook,
                    problem: None,
                };
                accounts.clusters.insert(key, account);
            }
            wanted.retain(|key| unread.contains(key));
            if wanted.is_empty() || end <= deployed {
                return Ok(());
            }
            let first = end.saturating_sub(step).max(deployed);
            let owners: Vec<_> = wanted.iter().map(|(owner, _)| *owner).collect();
            tuples = client.cluster_changes(&owners, first..=end.saturating_sub(1)).await?;
            // A cluster that was found is not searched for further back, whatever the contract says of its tuple.
            tuples.retain(|(owner, tuple)| {
                wanted.extract_if(.., |key| key.0 == *owner && key.1 == tuple.operator_ids).count() > 0
            });
            (end, step) = (first, step.saturating_mul(4));
        }
    }
}

impl Accounts {
    /// Notes what was read of an operator. Its clusters are read again if it changes what they pay, or will.
    fn note_terms(&mut self, terms: (u64, OperatorTerms), declared: Option<DeclaredFee>) {
        let (id, fee) = (terms.1.id, terms.1.fee);
        let account = self.operators.entry(id).or_default();
        let is_other_fee = account.terms.replace(terms).is_some_and(|(_, before)| before.fee != fee);
        if std::mem::replace(&mut account.declared, declared) != declared || is_other_fee {
            let own = self.clusters.iter_mut().filter(|((_, operators), _)| operators.contains(&id.get()));
            own.for_each(|(_, account)| account.outdate());
        }
    }

    /// A cluster's effective balance by the beacon chain, and the increases that its operators can still execute.
    fn prospects(&self, key: &ClusterKey) -> (Option<u64>, Vec<(OperatorTerms, DeclaredFee)>) {
        let now = unix_seconds();
        let raise = |id: &u64| {
            let account = self.operators.get(&OperatorId(*id))?;
            let ((_, terms), declared) = account.terms.as_ref().zip(account.declared)?;
            (declared.fee > terms.fee && declared.until >= now).then(|| (terms.clone(), declared))
        };
        (self.weights.ether(key), key.1.iter().filter_map(raise).collect())
    }
}

impl ClusterAccount {
    /// Has it read in the next round, unless it waits after a miss.
    const fn outdate(&mut self) {
        if self.misses == 0 {
            self.due = 0;
        }
    }

    /// A search may cover the whole chain, so the pause grows to 4,096 slots.
    fn miss(&mut self, round: u64, problem: &str) {
        self.due = round.saturating_add(4_u64.pow(self.misses.min(6)));
        // Not every client words a refusal so that it can be told from another error.
        self.tuple = None;
        self.misses = self.misses.saturating_add(1);
        self.problem = Some(problem.to_owned());
    }
}

/// Those that were never read, and the one that has been due the longest.
fn due<K: Clone, A>(accounts: &BTreeMap<K, A>, round: u64, due: impl Fn(&A) -> u64) -> Vec<K> {
    let new = accounts.iter().filter(|(_, account)| due(account) == 0).take(NEW_AT_ONCE);
    let old = accounts.iter().filter(|(_, account)| (1..=round).contains(&due(account)));
    new.chain(old.min_by_key(|(_, account)| due(account))).map(|(key, _)| key.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_round_asks_about_a_bounded_number_and_the_most_overdue() {
        let accounts: BTreeMap<u64, u64> =
            (0..1_000).map(|id| (id, 0)).chain([(2_000, 7), (2_001, 5), (2_002, 9)]).collect();
        assert_eq!(due(&accounts, 4, |due| *due).len(), NEW_AT_ONCE);
        assert_eq!(due(&accounts, 8, |due| *due)[NEW_AT_ONCE..], [2_001]);
    }
}
