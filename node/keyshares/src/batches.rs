//! How many validators go into one transaction, and keyshares files of that many.

use std::path::{Path, PathBuf};

use serde::Serialize;

use super::{Item, Keyshares, ShareBlob};

/// Validators in one transaction, by committee size: the public tools' limits, which keep it below the size that clients accept.
const fn limit(operators: usize) -> usize {
    match operators {
        0..=4 => 80,
        5..=7 => 40,
        8..=10 => 30,
        _ => 20,
    }
}

/// The same where their gas is limited. At the prices of Amsterdam one takes at most 40 gas for each byte of its shares (calldata, memory,
/// log), and 135,000 besides, most of it for its new storage slot.
fn limit_within(operators: usize, gas: u64) -> usize {
    let each = ShareBlob::len_for(operators).saturating_mul(40).saturating_add(135_000);
    (usize::try_from(gas).unwrap_or(usize::MAX) / each).clamp(1, limit(operators))
}

/// Consecutive validators of one committee, as many as fit into one transaction and into `gas`. The order stays: it is that of the nonces.
pub fn batches(items: &[Item], gas: u64) -> Vec<&[Item]> {
    let same_committee = |a: &Item, b: &Item| a.payload.operator_ids == b.payload.operator_ids;
    items
        .chunk_by(same_committee)
        .flat_map(|run| run.chunks(limit_within(run[0].payload.operator_ids.len(), gas)))
        .collect()
}

/// A part of a keyshares file that fits into one transaction, in a file of its own.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct BatchFile {
    /// Where it is.
    pub file: PathBuf,
    /// How many are in it.
    pub validators: usize,
    /// The nonce of its first validator; the others follow.
    pub first_nonce: u64,
}

/// The transactions that so many validators of one committee take.
#[must_use]
pub const fn count(validators: usize, operators: usize) -> usize {
    validators.div_ceil(limit(operators))
}

/// The names of the files for so many batches, in order; none for a single one. `keyshares.json` has `keyshares-1.json` and so on beside
/// it, with as many digits as sort them.
pub fn numbered(whole: &Path, count: usize) -> Vec<PathBuf> {
    if count < 2 {
        return Vec::new();
    }
    let stem = whole.file_stem().unwrap_or_default().to_string_lossy();
    let extension = whole.extension().map(|text| format!(".{}", text.to_string_lossy())).unwrap_or_default();
    let width = count.to_string().len();
    (1..=count).map(|number| whole.with_file_name(format!("{stem}-{number:0width$}{extension}"))).collect()
}

/// Writes validators to a new file, and each batch to the file of that place in `parts`. The whole comes last: when it is
/// there, all are.
///
/// # Errors
/// A name is taken, or the file system refuses.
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

    /// With geth 1.17.11 under Amsterdam, 80 validators of four operators took 12.62 million gas.
    #[test]
    fn batches_fit_at_the_prices_of_amsterdam_and_stay_whole_on_public_networks() {
        assert!(limit_within(4, 12_620_000) < 80);
        assert_eq!([4, 7, 10, 13].map(|operators| limit_within(operators, 15_000_000)), [80, 40, 30, 20]);
    }
}
