//! Reads the contract's views for this node's clusters and all operators: funds, fees, privacy; and what the
//! clusters will pay once the oracles have reported their [stakes](weights) and declared fees apply. No duty
//! depends on it.
//!
//! The contract keeps only a hash of a cluster's tuple, and its views reject all but the latest. So a tuple
//! is taken from the node's checkpoints or from the logs, searching back from the head, and used until it is
//! rejected: a client's wrong response cannot become a wrong balance.
//!
//! **Bounds**: one entry for each cluster of this node and each operator. Each slot reads [`NEW_PER_SLOT`]
//! entries that were never read, and one that was read an epoch ago. An entry whose stake or fees have
//! changed counts as never read.

#[cfg(test)]
mod chain_tests;
mod earnings;
mod outlook;
mod version;
mod weights;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use common::time::unix_seconds;
use contracts_abi::ClusterRef;
use contracts_abi::view::accounting::DeclaredFee;
use operator::{SelectedValidators, ValidatorSelection};
use parking_lot::Mutex;
use registry::{Action, Activity, ValidatorRow, ValidatorSet};
use staking::chain::{self, ChainError, Funds, OperatorTerms};
use types::{Address, NetworkRules, OperatorId};

pub use self::outlook::Outlook;
use self::weights::ClusterBalances;
pub use self::weights::Members;

const NEW_PER_SLOT: usize = 64;
/// Newest contract events scanned for fee changes. Any that are missed show at the regular read.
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

/// A cluster's cached state.
#[derive(Debug, Clone, Default)]
pub struct ClusterAccount {
    membership: Membership,
    tuple: Option<ClusterRef>,
    /// The round of its next read; 0 if never read.
    due: u64,
    /// Attempts in a row that failed.
    misses: u32,
    /// Its funds, with the block of the read.
    pub funds: Option<(u64, Funds)>,
    /// Its projected funds.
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
    weights: ClusterBalances,
}

/// Cached accounts. Cheap to clone.
#[derive(Clone, Default)]
pub struct Accounting {
    accounts: Arc<Mutex<Accounts>>,
    selected: Arc<Mutex<SelectedValidators>>,
    earnings: Arc<Mutex<earnings::Earnings>>,
    version: Arc<Mutex<version::Version>>,
}

impl Accounting {
    /// The node's validators, found without scanning all others.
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

    /// A cluster's cached state.
    pub fn cluster(&self, key: &ClusterKey) -> ClusterAccount {
        self.accounts.lock().clusters.get(key).cloned().unwrap_or_default()
    }

    /// The terms, with the block of the read.
    pub fn terms(&self, id: OperatorId) -> Option<(u64, OperatorTerms)> {
        self.accounts.lock().operators.get(&id).and_then(|account| account.terms.to_owned())
    }

    /// Reads due accounts in each slot, forever. After a failure it tries the next execution client, with a
    /// backoff of up to an epoch.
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
        for round in 1..=u64::MAX {
            tokio::time::sleep(Duration::from_millis(rules.slot_millis())).await;
            if configured.has_changed().unwrap_or(false) {
                (urls, client) = (configured.borrow_and_update().clone().into_iter().cycle(), None);
            }
            // Add no load to clients that are still syncing the contract.
            if round < resume || registry.status().block_time.is_none() {
                continue;
            }
            if sets.has_changed().unwrap_or(false) {
                let set = sets.borrow_and_update().clone();
                self.keep(self.clusters_of(&set, &selection), set.operators().keys().copied());
            }
            if activity.has_changed().unwrap_or(false) {
                activity
                    .borrow_and_update()
                    .iter()
                    .for_each(|activity| self.invalidate_changed_fees(activity));
            }
            self.load_checkpoint_tuples(registry.checkpoints(), round).await;
            let read = async {
                let open = match client.take() {
                    Some(open) => open,
                    None => {
                        chain::Registry::open(urls.next().as_ref().map_or("", url::Url::as_str), &rules)
                            .await?
                    }
                };
                // A client that stands still would confirm old balances for ever.
                let applied = registry.status().block.map_or(0, |block| block.number);
                if open.block_number().await? < applied {
                    return Ok(None);
                }
                self.read_version(&open, round).await;
                if let Some(operator) = selection.operator(&registry.set()) {
                    self.read_earnings(&open, operator, round).await;
                }
                self.read(&open, &rules, round).await.map(|is_whole| is_whole.then_some(open))
            };
            match Box::pin(read).await {
                Ok(open) => (client, pause) = (open, 1),
                Err(error) => {
                    tracing::debug!(%error, "balances and fees could not be read");
                    self.note_other_contract(&error);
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

    /// Tracks only these accounts.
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

    /// Schedules a new read of operators that declared or changed a fee since their last read.
    fn invalidate_changed_fees(&self, activity: &Activity) {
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

    /// Fills in missing cluster tuples from the node's checkpoints: the client may have pruned the logs of
    /// their last change.
    async fn load_checkpoint_tuples(&self, archive: checkpoint::Archive, round: u64) {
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

    /// Reads the accounts due in this round; `false` if any read failed. A failed account is retried later,
    /// and blocks no other.
    pub async fn read(
        &self,
        client: &chain::Registry,
        rules: &NetworkRules,
        round: u64,
    ) -> Result<bool, ChainError> {
        let operators = due_accounts(&self.accounts.lock().operators, round, |account| account.due);
        let clusters = due_accounts(&self.accounts.lock().clusters, round, |account| account.due);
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
                .for_each(|account| account.record_failure(round, &problem));
        }
        for id in operators {
            self.accounts.lock().operators.entry(id).or_default().due = next;
            let Ok(terms) = client.operator_terms(id).await else { return Ok(false) };
            let Ok(declared) = client.declared_fee(id).await else { return Ok(false) };
            self.accounts.lock().note_terms((head, terms), declared);
        }
        Ok(unread.is_empty())
    }

    /// Reads the funds of the `unread` clusters, and removes the successful ones. They are due again in round
    /// `due`.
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
                let (expected, raises) = self.accounts.lock().projection_inputs(&key);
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
            // A cluster that was found is not searched for further back, whatever the contract says of its
            // tuple.
            tuples.retain(|(owner, tuple)| {
                wanted.extract_if(.., |key| key.0 == *owner && key.1 == tuple.operator_ids).count() > 0
            });
            (end, step) = (first, step.saturating_mul(4));
        }
    }
}

impl Accounts {
    /// Records an operator's terms. Its clusters are read again if their current or future fees change.
    fn note_terms(&mut self, terms: (u64, OperatorTerms), declared: Option<DeclaredFee>) {
        let (id, fee) = (terms.1.id, terms.1.fee);
        let account = self.operators.entry(id).or_default();
        let is_other_fee = account.terms.replace(terms).is_some_and(|(_, before)| before.fee != fee);
        if std::mem::replace(&mut account.declared, declared) != declared || is_other_fee {
            let own = self.clusters.iter_mut().filter(|((_, operators), _)| operators.contains(&id.get()));
            own.for_each(|(_, account)| account.invalidate());
        }
    }

    /// A cluster's effective balance by the beacon chain, and the increases that its operators can still
    /// execute.
    fn projection_inputs(&self, key: &ClusterKey) -> (Option<u64>, Vec<(OperatorTerms, DeclaredFee)>) {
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
    /// Schedules a read next round, unless it is backing off.
    const fn invalidate(&mut self) {
        if self.misses == 0 {
            self.due = 0;
        }
    }

    /// Backs off, up to 4,096 slots: a search may cover the whole chain.
    fn record_failure(&mut self, round: u64, problem: &str) {
        self.due = round.saturating_add(4_u64.pow(self.misses.min(6)));
        // With some clients, a rejected tuple looks like any other error.
        self.tuple = None;
        self.misses = self.misses.saturating_add(1);
        self.problem = Some(problem.to_owned());
    }
}

/// The accounts that were never read, and the most overdue one.
fn due_accounts<K: Clone, A>(accounts: &BTreeMap<K, A>, round: u64, due: impl Fn(&A) -> u64) -> Vec<K> {
    let new = accounts.iter().filter(|(_, account)| due(account) == 0).take(NEW_PER_SLOT);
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
        assert_eq!(due_accounts(&accounts, 4, |due| *due).len(), NEW_PER_SLOT);
        assert_eq!(due_accounts(&accounts, 8, |due| *due)[NEW_PER_SLOT..], [2_001]);
    }
}
