//! Splits validators into batches, one per transaction and keyshares file.

use std::path::{Path, PathBuf};

use serde::Serialize;
use types::rules::ShareLayout;

use super::verify::shares_len;
use super::{Item, Keyshares};

/// Maximum validators per transaction, by committee size: the public tools' limits, which keep its size
/// acceptable to clients.
const fn max_validators(operators: usize, layout: ShareLayout) -> usize {
    match (operators, layout) {
        (0..=4, ShareLayout::Plain) => 80,
        (0..=4, ShareLayout::Proven(_)) => 65,
        (5..=7, _) => 40,
        (8..=10, ShareLayout::Plain) => 30,
        (8..=10, ShareLayout::Proven(_)) => 28,
        _ => 20,
    }
}

/// Maximum validators that also fit into `gas`. At Amsterdam's prices each takes at most 40 gas per byte of
/// its shares (calldata, memory, log), plus 135,000, mostly for its new storage slot.
fn max_validators_within(operators: usize, layout: ShareLayout, gas: u64) -> usize {
    let each = shares_len(operators, layout).saturating_mul(40).saturating_add(135_000);
    (usize::try_from(gas).unwrap_or(usize::MAX) / each).clamp(1, max_validators(operators, layout))
}

/// Splits `items` into runs of one committee that each fit into one transaction and into `gas`. Keeps the
/// nonce order.
pub fn batches(items: &[Item], gas: u64) -> Vec<&[Item]> {
    let same_committee = |a: &Item, b: &Item| a.payload.operator_ids == b.payload.operator_ids;
    let size = |first: &Item| max_validators_within(first.payload.operator_ids.len(), first.data.layout, gas);
    items.chunk_by(same_committee).flat_map(|run| run.chunks(size(&run[0]))).collect()
}

/// A part of a keyshares file that fits into one transaction, in a file of its own.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct BatchFile {
    /// Its path.
    pub file: PathBuf,
    /// Validator count.
    pub validators: usize,
    /// The nonce of its first validator; the others follow.
    pub first_nonce: u64,
}

/// Returns the number of transactions for one committee's batches.
#[must_use]
pub const fn count(validators: usize, operators: usize, layout: ShareLayout) -> usize {
    validators.div_ceil(max_validators(operators, layout))
}

/// Returns the file names for `count` batches, in order; none for a single batch. `keyshares.json` gives
/// `keyshares-1.json` and so on, zero-padded so that they sort.
pub fn numbered(whole: &Path, count: usize) -> Vec<PathBuf> {
    if count < 2 {
        return Vec::new();
    }
    let stem = whole.file_stem().unwrap_or_default().to_string_lossy();
    let extension = whole.extension().map(|text| format!(".{}", text.to_string_lossy())).unwrap_or_default();
    let width = count.to_string().len();
    (1..=count).map(|number| whole.with_file_name(format!("{stem}-{number:0width$}{extension}"))).collect()
}

/// Writes each batch to its file in `parts`, then all validators to `whole`. That file comes last, so if it
/// exists, all do.
///
/// # Errors
/// A file already exists, or cannot be written.
pub fn write(
    items: Vec<Item>,
    version: &str,
    unix_millis: u64,
    whole: &Path,
    parts: &[PathBuf],
) -> Result<Vec<BatchFile>, common::files::FileError> {
    let mut written = Vec::with_capacity(parts.len());
    for (batch, file) in batches(&items, u64::MAX).into_iter().zip(parts) {
        Keyshares::new(batch.to_vec(), unix_millis).with_version(version).write(file)?;
        let first_nonce = batch.first().map_or(0, |item| item.data.owner_nonce);
        written.push(BatchFile { file: file.clone(), validators: batch.len(), first_nonce });
    }
    Keyshares::new(items, unix_millis).with_version(version).write(whole)?;
    Ok(written)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::PROVEN;

    /// With geth 1.17.11 under Amsterdam, 80 validators of four operators took 12.62 million gas.
    #[test]
    fn batches_fit_at_the_prices_of_amsterdam_and_stay_whole_on_public_networks() {
        assert!(max_validators_within(4, ShareLayout::Plain, 12_620_000) < 80);
        let sizes =
            |layout| [4, 7, 10, 13].map(|operators| max_validators_within(operators, layout, 15_000_000));
        assert_eq!(sizes(ShareLayout::Plain), [80, 40, 30, 20]);
        assert_eq!(sizes(PROVEN), [65, 40, 28, 20]);
    }

    #[test]
    fn proofs_take_gas() {
        let within = |layout| max_validators_within(4, layout, 5_000_000);
        assert_eq!([ShareLayout::Plain, PROVEN].map(within), [26, 24]);
    }
}
