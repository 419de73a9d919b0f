//! Reads stored rewards for a range, by epoch or by day.
//!
//! **Bound**: a response has at most [`MAX_EPOCHS`] epoch rows, and adds no epoch or day after [`WORK`]. A
//! longer gap is one row, so the time for a whole range grows with the files in it.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::time::{Duration, Instant};

use types::{Address, Epoch};

use crate::books::Books;
use crate::calendar::{Day, Times};
use crate::file::{Cluster, Validators};
use crate::sums::{ClusterRewards, DayRewards, EpochRewards, Joined, Rewards, State, Sums, ValidatorRewards};

/// Maximum epoch rows in one response.
pub const MAX_EPOCHS: u64 = 256;
/// Time limit for one response, so that other requests need not wait.
pub const WORK: Duration = Duration::from_millis(250);
const DEFAULT_EPOCHS: u64 = 32;

/// Selects validators. An empty list matches all.
#[derive(Debug, Clone, Default)]
pub struct Filter {
    /// Owners to match.
    pub owners: Vec<Address>,
    /// Operators, any of which must match.
    pub operators: Vec<u64>,
    /// Validator indices.
    pub indices: Vec<u64>,
    /// Whether to list validators.
    pub each_validator: bool,
}

/// Selects the epochs that are within all of these limits.
#[derive(Debug, Clone, Copy, Default)]
pub struct Range {
    /// First epoch. Default: 32 epochs back, or with `by_day` the first recorded epoch.
    pub from_epoch: Option<u64>,
    /// The last.
    pub to_epoch: Option<u64>,
    /// The first day.
    pub from_day: Option<Day>,
    /// The last day.
    pub to_day: Option<Day>,
    /// Whether to return days instead of epochs.
    pub by_day: bool,
}

impl Range {
    /// Why it is invalid.
    #[must_use]
    pub fn problem(&self) -> Option<&'static str> {
        if self.from_epoch.zip(self.to_epoch).is_some_and(|(from, to)| from > to) {
            return Some("from_epoch must not be after to_epoch");
        }
        let is_reversed = self.from_day.zip(self.to_day).is_some_and(|(from, to)| from > to);
        is_reversed.then_some("from_day must not be after to_day")
    }

    /// First and last epoch, ignoring the day limits.
    #[must_use]
    pub fn epochs(&self, newest: u64) -> (u64, u64) {
        let to = self.to_epoch.map_or(newest, |to| to.min(newest));
        (self.from_epoch.unwrap_or(to.saturating_sub(DEFAULT_EPOCHS - 1)), to)
    }
}

impl Filter {
    fn needs_validators(&self) -> bool {
        self.each_validator || !self.indices.is_empty()
    }

    fn admits(&self, cluster: &Cluster) -> bool {
        let has_operator =
            || !cluster.retired_contract && cluster.operators.iter().any(|id| self.operators.contains(id));
        (self.owners.is_empty() || self.owners.contains(&cluster.owner))
            && (self.operators.is_empty() || has_operator())
    }

    /// Filters a file's rewards.
    fn select(
        &self,
        clusters: Vec<Cluster>,
        validators: Option<Validators>,
        times: Option<Times>,
    ) -> Rewards {
        let indices: BTreeSet<_> = self.indices.iter().collect();
        let admits = |index: u64| indices.is_empty() || indices.contains(&index);
        let (mut validators, mut all) = (validators.map(Vec::into_iter), Rewards::default());
        for mut cluster in clusters {
            let rows = validators.as_mut().and_then(Iterator::next);
            if !self.admits(&cluster) {
                continue;
            }
            let retired_contract = cluster.retired_contract;
            if let Some(rows) = rows {
                cluster.sums = Sums::default();
                for (index, sums) in rows.into_iter().filter(|(index, _)| admits(*index)) {
                    cluster.sums.add(&sums);
                    if self.each_validator {
                        let sums = if retired_contract { sums.without_operators() } else { sums };
                        all.validators.push(ValidatorRewards { index, sums });
                    }
                }
            }
            if cluster.sums != Sums::default() {
                if retired_contract {
                    all.total.add(&cluster.sums.clone().without_operators());
                } else {
                    all.total.add(&cluster.sums);
                }
                all.blocks.extend(cluster.blocks.into_iter().filter(|one| admits(one.validator_index)));
                let owner = alloy_primitives::hex::encode_prefixed(cluster.owner);
                all.clusters.push(ClusterRewards {
                    owner,
                    operators: cluster.operators,
                    sums: cluster.sums,
                    retired_contract,
                });
            }
        }
        all.blocks.iter_mut().for_each(|one| one.time = times.map_or(0, |times| times.of_slot(one.slot)));
        all
    }
}

impl Books {
    /// One epoch. Blocks.
    #[must_use]
    pub fn read(&self, epoch: Epoch, filter: &Filter) -> Rewards {
        let (time, end_time) = self.time_span(epoch.get(), epoch.get());
        let mut row = EpochRewards { epoch: epoch.get(), time: time.unwrap_or(0), ..EpochRewards::default() };
        let mut all = Rewards::default();
        match self.load_some(epoch, filter.needs_validators(), &filter.indices) {
            Ok((summary, validators, is_finalized)) => {
                all = filter.select(summary.clusters, validators, self.times);
                let reasons = summary.reasons.into_iter();
                row.unknown_parts = reasons.filter(|one| all.total.parts.get(one.part).unknown > 0).collect();
                row.is_finalized = is_finalized;
                row.is_final =
                    is_finalized && all.total.state() == State::Known && !all.total.lacks_missed_payloads();
                row.sums = Some(all.total.clone());
            }
            Err(error) if error.kind() == ErrorKind::NotFound => {
                let (why, is_pending) = self.why_missing(epoch);
                (row.unknown_because, row.is_pending) = (Some(why), is_pending);
            }
            Err(error) => {
                row.unknown_because = Some(format!("cannot read the epoch's rewards file: {error}"));
            }
        }
        Rewards { epochs: vec![row], time, end_time, ..all }
    }

    /// Returns the latest part of `range`, up to the epoch `newest`. Blocking.
    ///
    /// # Errors
    /// A directory cannot be read.
    pub fn answer(&self, newest: u64, range: &Range, filter: &Filter) -> io::Result<Rewards> {
        let Some(times) = self.times else {
            let (from, to) = range.epochs(newest);
            return self.by_epoch(from, to, filter);
        };
        let Some(last) = range.to_day.map_or(Some(newest), |day| times.last_of(day)) else {
            return Ok(Rewards::default());
        };
        let from_epoch = range.from_epoch.max(range.from_day.map(|day| times.first_of(day)));
        let (from, to) = Range { from_epoch, ..*range }.epochs(newest.min(last));
        if !range.by_day {
            return self.by_epoch(from, to, filter);
        }
        let first = if from_epoch.is_some() { from } else { self.recorded()?.map_or(to, |(first, _)| first) };
        self.by_day(times, first, to, filter)
    }

    /// The first and last epoch recorded in an epoch file or a daily file. Blocking.
    ///
    /// # Errors
    /// A directory cannot be read.
    pub fn recorded(&self) -> io::Result<Option<(u64, u64)>> {
        let (days, stored) = (self.days.list()?, self.stored()?);
        let counted =
            |day: &Day| Some(self.days.read(*day, false).ok()?.0.epochs).filter(|it| !it.is_empty());
        let of_days = [days.iter().find_map(counted), days.iter().rev().find_map(counted)];
        let mut all: BTreeSet<_> = of_days.into_iter().flatten().flatten().collect();
        all.extend(stored.keys().take(1).chain(stored.keys().next_back()).map(|epoch| epoch.get()));
        Ok(all.first().copied().zip(all.last().copied()))
    }

    fn time_span(&self, first: u64, last: u64) -> (Option<u64>, Option<u64>) {
        self.times.map(|times| (times.of_epoch(first), times.of_epoch(last.saturating_add(1)))).unzip()
    }

    fn by_epoch(&self, from: u64, to: u64, filter: &Filter) -> io::Result<Rewards> {
        let (began, mut all, mut rows) = (Instant::now(), Joined::default(), 0);
        let (mut next, mut looked_down_to) = (Some(to), u64::MAX);
        while let Some(last) = next.filter(|last| *last >= from) {
            if rows == MAX_EPOCHS || (rows > 0 && began.elapsed() >= WORK) {
                return Ok(Rewards { rest_to_epoch: Some(last), ..all.finish() });
            }
            let mut first = last;
            if last < looked_down_to {
                looked_down_to = self.gap_start(from, last)?;
                if last.saturating_sub(looked_down_to) >= MAX_EPOCHS {
                    first = looked_down_to;
                }
            }
            let mut part = self.read(Epoch(first), filter);
            if first < last {
                part.end_time = self.time_span(first, last).1;
                part.epochs.iter_mut().for_each(|row| (row.last_epoch, row.is_pending) = (Some(last), false));
            }
            all.add(part);
            (next, rows) = (first.checked_sub(1), rows + 1);
        }
        Ok(all.finish())
    }

    /// Start of the run of epochs up to `last` with neither a file nor a reason; `last + 1` if it is empty.
    fn gap_start(&self, from: u64, last: u64) -> io::Result<u64> {
        let from = from.max(self.last_reason(Epoch(last)).map_or(0, |epoch| epoch.get().saturating_add(1)));
        let near = from.max(last.saturating_sub(MAX_EPOCHS));
        let has_file = |epoch: &u64| [false, true].iter().any(|it| self.path(Epoch(*epoch), *it).exists());
        let mut found = (near..=last).rev().find(has_file);
        // List the directory only for a long gap.
        if found.is_none() && near > from {
            found = self.stored()?.range(..Epoch(near)).next_back().map(|(epoch, _)| epoch.get());
        }
        Ok(from.max(found.map_or(0, |epoch| epoch.saturating_add(1))))
    }

    fn by_day(&self, times: Times, from: u64, to: u64, filter: &Filter) -> io::Result<Rewards> {
        let (stored, mut all, mut next) = (self.stored()?, Joined::default(), Some(to));
        let began = Instant::now();
        while let Some(last) = next.filter(|last| *last >= from) {
            if last < to && began.elapsed() >= WORK {
                return Ok(Rewards { rest_to_epoch: Some(last), ..all.finish() });
            }
            let first = from.max(*times.day_around(last).start());
            self.add_day(&mut all, times, (first, last), &stored, filter);
            next = first.checked_sub(1);
        }
        Ok(all.finish())
    }

    /// Adds epochs of one day: from the daily file if it lies wholly in the range, the rest from epoch files.
    fn add_day(
        &self,
        all: &mut Joined,
        times: Times,
        (first, last): (u64, u64),
        stored: &BTreeMap<Epoch, bool>,
        filter: &Filter,
    ) {
        let (day, needs_validators) = (times.day_of(first), filter.needs_validators());
        let mut total = Sums::default();
        let mut counted = BTreeSet::new();
        let mut open_epochs = 0_u64;
        let mut add = |clusters, validators| {
            let part = filter.select(clusters, validators, self.times);
            total.add(&part.total);
            all.add(part);
        };
        if let Ok((head, validators)) = self.days.read_some(day, needs_validators, &filter.indices)
            && validators.is_some() == needs_validators
            && head.epochs.iter().all(|epoch| (first..=last).contains(epoch))
        {
            add(head.clusters, validators);
            (counted, open_epochs) = (head.epochs, head.open);
        }
        for (epoch, _) in stored.range(Epoch(first)..=Epoch(last)) {
            if !counted.contains(&epoch.get())
                && let Ok((summary, validators, is_final)) =
                    self.load_some(*epoch, needs_validators, &filter.indices)
            {
                add(summary.clusters, validators);
                counted.insert(epoch.get());
                open_epochs = open_epochs.saturating_add((!is_final).into());
            }
        }
        let mut row = DayRewards {
            day: day.to_string(),
            time: times.of_epoch(first),
            first_epoch: first,
            last_epoch: last,
            unknown_epochs: 0,
            open_epochs,
            sums: (!counted.is_empty()).then_some(total),
        };
        row.unknown_epochs = row.epochs().saturating_sub(u64::try_from(counted.len()).unwrap_or(u64::MAX));
        let (time, end_time) = self.time_span(first, last);
        all.add(Rewards { days: vec![row], time, end_time, ..Rewards::default() });
    }
}
