//! Compares refusals by the numbers of the vectors.

use anyhow::{Result, bail};
use types::RefusalCode;

use crate::suite::Edition;

/// Alan numbered two more codes, 10 and 11, which Boole dropped: every later Alan number is two higher.
const FIRST_SHIFTED: u64 = 10;

/// The Gloas edition continues Alan's numbers from 73 on, without the codes of Boole's aggregator committee.
const GLOAS_CODES: &[(RefusalCode, u64)] = &[
    (RefusalCode::SsvMessageDataTooLarge, 73),
    (RefusalCode::SsvMessageInvalidRole, 74),
    (RefusalCode::InvalidShare, 75),
    (RefusalCode::InvalidOperator, 76),
    (RefusalCode::InvalidCommitteeMember, 77),
    (RefusalCode::InvalidValidatorDuty, 78),
    (RefusalCode::BeaconVoteNilCheckpoint, 79),
    (RefusalCode::UnexpectedJustification, 80),
    (RefusalCode::JustificationWithFullData, 81),
    (RefusalCode::CommitteeWrongRole, 82),
    (RefusalCode::ProposerConsensusDataDecode, 108),
    (RefusalCode::UnknownVersion, 109),
];

/// The Gloas edition numbers rules that have no code here, some of them once for each role. They are known by their words.
const GLOAS_RULES: &[(&str, &[u64])] = &[
    ("wrong type of partial signature for this duty", &[83, 90, 93, 96, 98]),
    ("the block is for a different slot", &[84]),
    ("the block has a different proposer", &[85]),
    ("the duty is for a different slot", &[86, 111, 113]),
    ("invalid payload status in the attestation index", &[87]),
    ("has already signed a block at or beyond this slot", &[88]),
    ("neither a consensus nor a partial signature message", &[89, 92]),
    ("another number of roots than expected", &[97]),
    ("the bid is for another slot", &[101]),
    ("the bid is for another parent", &[102]),
    ("the payload is marked present for a block from the same slot", &[104]),
    ("a list in the block is too long", &[105]),
    ("the builder's bid pays another fee recipient", &[107]),
    ("the block's fork does not match the slot", &[13]),
    ("the data's fork does not match the slot", &[109]),
    ("the aggregate names another aggregator", &[110]),
    ("the aggregate is for another slot", &[112]),
    ("there is no contribution", &[114]),
    ("a contribution is for another slot", &[115]),
    ("a contribution is repeated", &[116]),
    (SUBMISSION_FAILED, &[99]),
    (ENVELOPE_NOT_SIGNED, &[100]),
    (BROADCAST_FAILED, &[103]),
];

/// The reference returns the failures of its stubs as errors. Our machines go on, so the stubs report their own.
pub(crate) const SUBMISSION_FAILED: &str = "the beacon node refuses the block";
pub(crate) const ENVELOPE_NOT_SIGNED: &str = "the signer refuses the envelope";
pub(crate) const BROADCAST_FAILED: &str = "the network refuses the bundle";

/// The number of a code in the vectors of an edition.
#[must_use]
pub fn number(edition: Edition, code: RefusalCode) -> u64 {
    let later = GLOAS_CODES.iter().find(|(other, _)| *other == code);
    match (edition, later) {
        (Edition::Boole, _) => code.code(),
        (Edition::Gloas, Some((_, number))) => *number,
        (Edition::Alan | Edition::Gloas, _) if code.code() < FIRST_SHIFTED => code.code(),
        (Edition::Alan | Edition::Gloas, _) => code.code() + 2,
    }
}

/// `expected` 0: nothing was refused. Else the refusal (its code and its message) carries exactly this number.
///
/// # Errors
/// They differ.
pub fn check(edition: Edition, expected: u64, got: Option<(Option<RefusalCode>, String)>) -> Result<()> {
    if edition == Edition::Gloas
        && let Some((_, message)) = &got
        && GLOAS_RULES.iter().any(|(words, numbers)| message.contains(words) && numbers.contains(&expected))
    {
        return Ok(());
    }
    check_number(expected, got.map(|(code, message)| (code.map(|code| number(edition, code)), message)))
}

/// The same for a refusal that is only a code.
///
/// # Errors
/// They differ.
pub fn check_code(edition: Edition, expected: u64, got: Option<RefusalCode>) -> Result<()> {
    check(edition, expected, got.map(|code| (Some(code), code.to_string())))
}

/// The same for a refusal that has its number already.
///
/// # Errors
/// They differ.
pub fn check_number(expected: u64, got: Option<(Option<u64>, String)>) -> Result<()> {
    match got {
        None if expected == 0 => Ok(()),
        None => bail!("refusal {expected} was expected, there was none"),
        Some((Some(number), _)) if number == expected && expected != 0 => Ok(()),
        Some((Some(number), message)) => bail!("refusal {expected} was expected, got {number} ({message})"),
        Some((None, message)) => {
            bail!("refusal {expected} was expected, got one without a number ({message})")
        }
    }
}
