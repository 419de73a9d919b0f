//! The fees that this node's operator has earned, and not withdrawn yet.

use staking::chain::{self, ChainError, Money};
use types::OperatorId;

use super::Accounting;

/// The last reading, and when the next is due.
#[derive(Default)]
pub(super) struct Earnings {
    due: u64,
    read: Option<(OperatorId, u64, Vec<Money>)>,
    has_failed: bool,
}

impl Earnings {
    /// A reading outlasts one failure. After the second it is too old to be shown as current.
    fn update(&mut self, read: Option<(OperatorId, u64, Vec<Money>)>) {
        let had_failed = std::mem::replace(&mut self.has_failed, read.is_none());
        if read.is_some() || had_failed {
            self.read = read;
        }
    }
}

impl Accounting {
    /// The operator's earnings in each currency, with the block of the read.
    pub fn earnings(&self, operator: OperatorId) -> Option<(u64, Vec<Money>)> {
        let read = self.earnings.lock().read.clone();
        read.filter(|(of, ..)| *of == operator).map(|(_, block, amounts)| (block, amounts))
    }

    /// Reads the earnings once an epoch.
    pub(super) async fn read_earnings(&self, client: &chain::Registry, operator: OperatorId, round: u64) {
        if round < self.earnings.lock().due {
            return;
        }
        self.earnings.lock().due = round.saturating_add(client.rules.slots_per_epoch());
        let read = fetch(client, operator).await;
        let read =
            read.inspect_err(|error| tracing::debug!(%error, "the operator's earnings could not be read"));
        self.earnings.lock().update(read.ok().map(|(block, amounts)| (operator, block, amounts)));
    }
}

async fn fetch(client: &chain::Registry, operator: OperatorId) -> Result<(u64, Vec<Money>), ChainError> {
    let block = client.block_number().await?;
    let mut amounts = Vec::new();
    for asset in client.assets() {
        amounts.push(client.earnings(operator, *asset).await?);
    }
    Ok((block, amounts))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reading_is_forgotten_after_two_failures_in_a_row() {
        let mut earnings = Earnings::default();
        let blocks = [Some(1), None, Some(3), None, None, Some(6)].map(|block| {
            earnings.update(block.map(|block| (OperatorId(1), block, Vec::new())));
            earnings.read.as_ref().map(|(_, block, _)| *block)
        });
        assert_eq!(blocks, [Some(1), Some(1), Some(3), Some(3), None, Some(6)]);
    }
}
