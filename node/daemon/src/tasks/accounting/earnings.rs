//! The fees that this node's operator has earned, and not withdrawn yet.

use staking::chain::{self, ChainError, Money};
use types::OperatorId;

use super::Accounting;

/// The last reading, and when the next is due.
#[derive(Default)]
pub(super) struct Earnings {
    due: u64,
    read: Option<(OperatorId, u64, Vec<Money>)>,
}

impl Accounting {
    /// The operator's earnings in each currency, with the block of the read.
    pub fn earnings(&self, operator: OperatorId) -> Option<(u64, Vec<Money>)> {
        let read = self.earnings.lock().read.clone();
        read.filter(|(of, ..)| *of == operator).map(|(_, block, amounts)| (block, amounts))
    }

    /// Reads the earnings once an epoch. After a failure, the last reading stands.
    pub(super) async fn read_earnings(&self, client: &chain::Registry, operator: OperatorId, round: u64) {
        if round < self.earnings.lock().due {
            return;
        }
        self.earnings.lock().due = round.saturating_add(client.rules.slots_per_epoch());
        match fetch(client, operator).await {
            Ok((block, amounts)) => self.earnings.lock().read = Some((operator, block, amounts)),
            Err(error) => tracing::debug!(%error, "the operator's earnings could not be read"),
        }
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
