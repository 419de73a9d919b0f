//! The tests of the Gloas edition on which we differ on purpose: why, and exactly how.
//!
//! They are run like all others. One that fails in another way than is written here, or that passes, is a failure.

use crate::compare::AND;
use crate::report::Outcome;
use crate::suite::Edition;

/// One reason, and the tests that differ for it.
struct Difference {
    reason: &'static str,
    /// The end of a test's name, and the start of each failure that it has.
    tests: &'static [(&'static str, &'static [&'static str])],
}

const DIFFERENCES: &[Difference] = &[
    Difference {
        reason: "signatures for another root, or for a duty without an object, are kept: they are sent once, and a reorg can make them ours",
        tests: &[
            (
                "pre_consensus_invalid_expected_roots / ptc attestation",
                &["refusal 43 was expected, there was none"],
            ),
            (
                "pre_consensus_invalid_expected_roots / proposer preferences",
                &["refusal 43 was expected, there was none"],
            ),
            (
                "pre_consensus_msg_different_roots / ptc attestation",
                &["refusal 43 was expected, there was none"],
            ),
            (
                "pre_consensus_msg_different_roots / proposer preferences",
                &["refusal 43 was expected, there was none"],
            ),
            ("/ proposer preferences diverging dependent root", &["refusal 43 was expected, there was none"]),
            (
                "/ proposer preferences reemission applies partials prior preference rejected",
                &["refusal 43 was expected, there was none"],
            ),
            ("/ ptc attestation diverging observation", &["refusal 43 was expected, there was none"]),
            ("/ ptc attestation abstain", &["refusal 91 was expected, there was none"]),
            (
                "/ ptc attestation abstain after an observed duty",
                &["refusal 91 was expected, there was none"],
            ),
            ("/ proposer preferences no preference", &["refusal 94 was expected, there was none"]),
            ("/ preference round freezes nothing", &["refusal 94 was expected, there was none"]),
            (
                "/ proposer preferences builder request auth no auth",
                &["refusal 95 was expected, there was none"],
            ),
        ],
    },
    Difference {
        reason: "a duty without consensus takes signatures until its slot is over, also after it has submitted",
        tests: &[
            ("pre_consensus_post_finish / ptc attestation", &["refusal 4 was expected, there was none"]),
            ("pre_consensus_post_finish / proposer preferences", &["refusal 4 was expected, there was none"]),
            (
                "pre_consensus_post_quorum / ptc attestation",
                &["refusal 4 was expected, there was none", "holds 4 signatures for 3"],
            ),
            (
                "pre_consensus_post_quorum / proposer preferences",
                &["refusal 4 was expected, there was none", "holds 4 signatures for 3"],
            ),
        ],
    },
    Difference {
        reason: "what was signed is not published again: peers ignore a repeated root",
        tests: &[
            ("/ proposer preferences builder request auth reemission carry over", &["published 1 for 2"]),
            ("/ proposer preferences reemission carries over preference shares", &["published 0 for 1"]),
            (
                "/ proposer preferences reemission after submit stays finished",
                &["refusal 4 was expected, there was none", "published 0 for 1", "holds 4 signatures for 3"],
            ),
        ],
    },
    Difference {
        reason: "the configuration refuses more than eight builders, and a URL that is not ASCII, so no machine meets them",
        tests: &[
            ("builder_entries_over_cap / role 8", &["made, where"]),
            ("/ kelvin sign lowercases to ascii", &["published 1 for 2"]),
        ],
    },
    Difference {
        reason: "an aggregate with more bits than a slot has attesters does not decode: no chain takes it",
        tests: &[
            ("/ one bit over the electra bound", &["refusal 0 was expected, got 66"]),
            ("aggregator_value_check_value_size / at the limit", &["refusal 0 was expected, got 66"]),
            (
                "aggregator_value_check_value_size / one byte over the limit",
                &["refusal 117 was expected, got 66"],
            ),
        ],
    },
    Difference {
        reason: "a validator signs one contribution for each subcommittee: the chain's gossip drops a second",
        tests: &[
            (
                "/ two contributions of one subcommittee that differ",
                &["refusal 0 was expected, got one without a number (two different contributions"],
            ),
            (
                "/ two contributions with one selection proof that differ",
                &["refusal 0 was expected, got one without a number (two different contributions"],
            ),
        ],
    },
    Difference {
        reason: "slashing protection keeps watermarks and no roots, so a share does not sign the same attestation again",
        tests: &[("cross-index_equivocation / same vote", &["refusal 0 was expected, got 35"])],
    },
    Difference {
        reason: "the duty of the operator who has the payload lasts until the envelope is submitted",
        tests: &[(
            "/ gloas proposer bad envelope share",
            &["runner /BaseRunner/State/Finished: expected true, got false"],
        )],
    },
    Difference {
        reason: "a signature beyond a quorum that recombines is not verified, so an invalid one stays unused",
        tests: &[(
            "/ invalid partial signature in a subnet that keeps its quorum",
            &["runner /BaseRunner/State/PreConsensusContainer/Signatures/1/"],
        )],
    },
    Difference {
        reason: "builder registrations exist until Gloas. A later one is ignored, since Go nodes without Gloas relay it in good faith",
        tests: &[
            ("duty_map_validator_registration_role", &["expected -1, got ValidatorRegistration"]),
            (
                "validator_registration_fork / gloas slot",
                &["message 0: expected REJECT by 74, got IGNORE by InvalidRole"],
            ),
            (
                "/ slot before gloas, received after the fork epoch",
                &["message 0: expected IGNORE by 125, got IGNORE by LateSlot"],
            ),
        ],
    },
    Difference {
        reason: "a second version of a message is ignored, not rejected: a peer that got both forwards both in good faith",
        tests: &[
            (
                "ptc_attester_repeat / second message of a signer",
                &["message 1: expected REJECT by 128, got IGNORE by InvalidPartialSignatureTypeCount"],
            ),
            (
                "ptc_attester_repeat / second message at the end of the window",
                &["message 1: expected REJECT by 128, got IGNORE by InvalidPartialSignatureTypeCount"],
            ),
        ],
    },
];

/// The outcome of a test, given the differences that are meant.
#[must_use]
pub fn judge(edition: Edition, name: &str, outcome: Outcome) -> Outcome {
    let on_record = |difference: &Difference| {
        let (_, failures) = difference.tests.iter().find(|(end, _)| name.ends_with(end))?;
        Some((difference.reason, *failures))
    };
    let Some((reason, meant)) = DIFFERENCES.iter().find_map(on_record).filter(|_| edition == Edition::Gloas)
    else {
        return outcome;
    };
    match outcome {
        Outcome::Failed(failures) if are_as_meant(&failures, meant) => Outcome::Differs(reason),
        Outcome::Passed => Outcome::Failed("it passes: take it out of exceptions/differences.rs".to_owned()),
        Outcome::Failed(_) | Outcome::Differs(_) | Outcome::NotRun(_) => outcome,
    }
}

fn are_as_meant(failures: &str, meant: &[&str]) -> bool {
    let failures: Vec<&str> = failures.split(AND).collect();
    failures.len() == meant.len()
        && failures.iter().zip(meant).all(|(failure, start)| failure.starts_with(start))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_failure_on_record_is_excused() {
        let Difference { reason, tests } = DIFFERENCES[0];
        let (name, meant) = tests[0];
        let failed = |text: String| judge(Edition::Gloas, name, Outcome::Failed(text));
        assert_eq!(failed(meant.join(AND)), Outcome::Differs(reason));
        assert!(matches!(failed([&meant.join(AND), "more"].join(AND)), Outcome::Failed(_)));
        assert!(matches!(failed("another".to_owned()), Outcome::Failed(_)));
        assert!(matches!(judge(Edition::Gloas, name, Outcome::Passed), Outcome::Failed(_)));
        assert!(matches!(judge(Edition::Alan, name, Outcome::Failed(meant.join(AND))), Outcome::Failed(_)));
    }
}
