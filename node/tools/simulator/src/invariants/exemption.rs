//! What is excused after a node has lost its record of a future slot, and in how many histories at most.

use anyhow::{Result, ensure};

/// Of the histories, in percent. The scenarios aim at lost records.
const CEILING_PERCENT: u64 = 1;
/// Standard deviations above that share that a range of seeds may have by chance.
const DEVIATIONS: u64 = 3;

/// A check that has failed and is excused, because a node could not know what it had said.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Exemption {
    /// The operator contradicted a step of its own in a consensus instance. It counts as one of the f there.
    OwnSteps,
    /// With the traitors, more than f operators of an instance are faulty, and a second value is prepared or decided.
    SecondValue,
    /// The node took a replay of its own message for a duplicate instance.
    SecondCopy,
}

/// How many of so many histories may need an exemption. It is at least one, so that any single seed can be run.
pub const fn ceiling(histories: u64) -> u64 {
    // In hundredths of a history. The variance of a count of rare events is its mean.
    let expected = histories * CEILING_PERCENT;
    (expected + DEVIATIONS * (100 * expected).isqrt()).div_ceil(100)
}

/// Fails if too many histories were exempt: a change could otherwise pass by turning the checks off.
pub fn check_share(exempt: u64, histories: u64) -> Result<()> {
    let ceiling = ceiling(histories);
    ensure!(
        exempt <= ceiling,
        "{exempt} of {histories} histories needed an exemption for lost records, more than the ceiling of {ceiling}"
    );
    Ok(())
}
