//! The gas limit that a network recommends, by epoch (`GAS_LIMIT_SCHEDULE`, EIP-8261). It does not affect
//! block validity.

use std::collections::BTreeMap;

use crate::ids::Epoch;

/// The recommended gas limits of one beacon chain; often there are none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GasLimitSchedule(BTreeMap<Epoch, u64>);

/// A row as beacon nodes write it.
#[derive(serde::Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
struct Row {
    #[serde(with = "serde_utils::quoted_u64")]
    epoch: u64,
    #[serde(with = "serde_utils::quoted_u64")]
    gas_limit: u64,
}

impl GasLimitSchedule {
    /// The beacon node spec key that holds the schedule as JSON.
    pub const KEY: &str = "GAS_LIMIT_SCHEDULE";

    /// Parses the value of [`Self::KEY`]. The schedule is advisory, so a malformed one is ignored.
    #[must_use]
    pub fn from_config(config: &BTreeMap<String, String>) -> Self {
        let rows = config.get(Self::KEY).and_then(|text| serde_json::from_str::<Vec<Row>>(text).ok());
        Self(rows.into_iter().flatten().map(|row| (Epoch(row.epoch), row.gas_limit)).collect())
    }

    /// The recommended gas limit for an epoch.
    #[must_use]
    pub fn at(&self, epoch: Epoch) -> Option<u64> {
        self.0.range(..=epoch).next_back().map(|(_, gas_limit)| *gas_limit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn schedule(text: &str) -> GasLimitSchedule {
        GasLimitSchedule::from_config(&BTreeMap::from([(GasLimitSchedule::KEY.to_owned(), text.to_owned())]))
    }

    #[test]
    fn the_last_row_that_has_begun_counts() {
        let rows =
            schedule(r#"[{"EPOCH":"900","GAS_LIMIT":"200000000"},{"EPOCH":"7","GAS_LIMIT":"60000000"}]"#);
        let at = |epoch| rows.at(Epoch(epoch));
        assert_eq!(
            (at(6), at(7), at(899), at(900)),
            (None, Some(60_000_000), Some(60_000_000), Some(200_000_000))
        );
    }

    #[test]
    fn without_a_readable_schedule_nothing_is_recommended() {
        for text in ["[]", "", "60000000", r#"[{"EPOCH":"soon","GAS_LIMIT":"1"}]"#] {
            assert_eq!(schedule(text).at(Epoch(u64::MAX)), None, "{text}");
        }
    }
}
