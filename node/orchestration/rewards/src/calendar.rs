//! Maps epochs to days. An epoch belongs to the UTC day on which it begins.

use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;

use common::time::iso8601;
use serde::{Deserialize, Serialize};
use time::{Date, Month};

const DAY_SECONDS: u64 = 86_400;

/// A chain's timing settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Times {
    /// The start of slot 0, in Unix seconds.
    pub genesis: u64,
    /// Slot length in ms.
    pub slot_millis: u64,
    /// Epoch length in slots.
    pub slots_per_epoch: u64,
}

impl Times {
    /// In Unix seconds.
    pub(crate) fn of_slot(self, slot: u64) -> u64 {
        self.genesis.saturating_add(slot.saturating_mul(self.slot_millis) / 1_000)
    }

    /// In Unix seconds.
    pub(crate) fn of_epoch(self, epoch: u64) -> u64 {
        self.of_slot(epoch.saturating_mul(self.slots_per_epoch))
    }

    pub(crate) fn day_of(self, epoch: u64) -> Day {
        Day(self.of_epoch(epoch) / DAY_SECONDS)
    }

    /// The first epoch that begins on this day or later.
    pub(crate) fn first_of(self, day: Day) -> u64 {
        let millis = day.time().saturating_sub(self.genesis).saturating_mul(1_000);
        millis.div_ceil(self.slot_millis.saturating_mul(self.slots_per_epoch).max(1))
    }

    /// The last epoch that begins on this day or earlier; none before genesis.
    pub(crate) fn last_of(self, day: Day) -> Option<u64> {
        self.first_of(Day(day.0.saturating_add(1))).checked_sub(1)
    }

    /// The epochs of the same day as this one.
    pub(crate) fn day_around(self, epoch: u64) -> RangeInclusive<u64> {
        let day = self.day_of(epoch);
        self.first_of(day).min(epoch)..=self.last_of(day).unwrap_or(epoch).max(epoch)
    }
}

/// A day in UTC, written as `2026-12-31`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Day(u64);

impl Day {
    /// Its start in Unix seconds.
    #[must_use]
    pub const fn time(self) -> u64 {
        self.0.saturating_mul(DAY_SECONDS)
    }
}

impl fmt::Display for Day {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.10}", iso8601(self.time().saturating_mul(1_000)))
    }
}

impl FromStr for Day {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let read = || {
            let (year, rest) = text.split_once('-')?;
            let (month, day) = rest.split_once('-')?;
            let month = Month::try_from(month.parse::<u8>().ok()?).ok()?;
            let date = Date::from_calendar_date(year.parse().ok()?, month, day.parse().ok()?).ok()?;
            Some(Self(u64::try_from(date.midnight().assume_utc().unix_timestamp()).ok()? / DAY_SECONDS))
        };
        read()
            .filter(|day| day.to_string() == text)
            .ok_or_else(|| format!("{text:?} is not a day (YYYY-MM-DD)"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_epoch_is_in_the_day_on_which_it_begins() {
        let mainnet = Times { genesis: 1_606_824_023, slot_millis: 12_000, slots_per_epoch: 32 };
        // Genesis was at 12:00:23, and the Merge on 15 September 2022, in epoch 146,875.
        assert_eq!(mainnet.day_around(0), 0..=112);
        assert_eq!(mainnet.day_of(146_875).to_string(), "2022-09-15");
        for epoch in 0..1_000 {
            let (day, around) = (mainnet.day_of(epoch), mainnet.day_around(epoch));
            assert_eq!([*around.start(), *around.end()].map(|it| mainnet.day_of(it)), [day; 2]);
            assert!(mainnet.day_of(around.end() + 1) > day);
        }
        assert_eq!(mainnet.last_of("2020-11-30".parse().unwrap()), None);
    }

    #[test]
    fn only_days_that_exist_are_read() {
        assert_eq!("2024-02-29".parse::<Day>().unwrap().time(), 1_709_164_800);
        for text in ["2025-02-29", "2025-1-1", "1969-12-31", "2025-01", "2025-01-01.new", ""] {
            assert!(text.parse::<Day>().is_err(), "{text}");
        }
    }
}
