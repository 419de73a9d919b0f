//! The reasons to refuse a message; `verdict` maps each to a verdict.
//!
//! Each refusal stands for one or more rules of ssv 2.3 (`message/validation`), numbered in order.
//! Both SSV forks, and slots of the beacon chain's Gloas fork, have the same rules in the same order, though
//! some differ in content. The texts are ssv 2.3's metric labels, which dashboards count by. This crate's
//! `RULES.md` is generated from this table.

/// A result whose error is a [`Refusal`], unless another is named.
pub(crate) type Result<T, E = Refusal> = std::result::Result<T, E>;

/// A validation rule, and what breaks it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rule {
    /// Its number in ssv 2.3's order.
    pub number: u8,
    /// When a message breaks it. Figures are those of the main network.
    pub when: &'static str,
    /// Replaces `when` under Boole, if that differs.
    pub boole: Option<&'static str>,
    /// Replaces `when` from Gloas on, in either SSV fork, if that differs.
    pub gloas: Option<&'static str>,
}

/// Defines the refusals with the rules they stand for and their text.
macro_rules! refusals {
    (@other) => { None };
    (@other $when:literal) => { Some($when) };
    ($($name:ident, $text:literal: $(
        $number:literal $when:literal $(boole $boole:literal)? $(gloas $gloas:literal)?
    ),+;)+) => {
        /// The first rule that a message breaks.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, thiserror::Error)]
        pub enum Refusal {
            $(
                #[doc = concat!("\"", $text, "\".")]
                $(#[doc = concat!("Rule ", $number, ": ", $when, ".")])+
                #[error($text)]
                $name,
            )+
        }

        impl Refusal {
            /// Every refusal, in the order of the (first) rules.
            pub const ALL: &'static [Refusal] = &[$(Refusal::$name),+];

            /// This refusal's rules.
            #[must_use]
            pub const fn rules(self) -> &'static [Rule] {
                match self {
                    $(Refusal::$name => &[
                        $(Rule {
                            number: $number,
                            when: $when,
                            boole: refusals!(@other $($boole)?),
                            gloas: refusals!(@other $($gloas)?),
                        }),+
                    ],)+
                }
            }

            /// The name of the variant: metric label, log field and documentation row.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Refusal::$name => stringify!($name),)+
                }
            }
        }
    };
}

refusals! {
    NoData, "pub-sub message has no data": 1 "the payload is empty";
    DataTooBig, "pub-sub message data too big": 2 "the payload has more than 9,613,394 bytes";
    Malformed, "pub-sub message is malformed":
        3 "the payload is no SSZ of a SignedSSVMessage, or one of its lists is too long (data: 722,412 bytes)"
            boole "the same; data up to 726,932 bytes"
            gloas "the same; data up to 726,932 bytes";
    NoSigners, "no signers": 5 "there is no operator id";
    NoSignatures, "no signatures": 6 "there is no signature";
    WrongSignatureSize, "wrong RSA signature size": 7 "a signature has not exactly 256 bytes";
    SignersNotSorted, "signers are not sorted": 8 "the operator ids do not ascend";
    SignerCountMismatch, "signature and operator ID length mismatch": 9 "there are not as many signatures as operator ids";
    ZeroSigner, "zero signer ID": 10 "a signer, the first that offends, is 0";
    DuplicatedSigner, "signer is duplicated": 11 "... is the one before it again";
    UnknownOperator, "operator is unknown": 13 "... is not registered, was removed, or has no usable key";
    EmptyData, "empty data": 15 "the inner message has no data";
    EventMessage, "unexpected event message": 17 "the inner message is of kind 200, which is internal to a node";
    UnknownMessageType, "unknown SSV message type": 18 "the inner message is neither consensus (0) nor partial signatures (1)";
    WrongDomain, "wrong domain": 19 "the domain is not that of the fork of the message's slot";
    InvalidRole, "invalid role":
        20 "the role is none of 0 to 5"
            boole "the role is none of committee, proposer, validator registration, voluntary exit and aggregator committee (6)"
            gloas "the same, without validator registration (which is ignored), and with payload attester (7) and proposer preferences (8)";
    MessageIdPadding, "non-zero message ID padding":
        20 "role committee: the 16 bytes before the committee id are not zero" boole "roles committee and aggregator committee: the same";
    NonExistentCommittee, "committee ID doesn't exist":
        21 "role committee: the registry has no such committee" boole "roles committee and aggregator committee: the same";
    NoValidators, "no validators for this committee ID":
        22 "role committee: the committee has no validator" boole "roles committee and aggregator committee: the same";
    UnknownValidator, "unknown validator": 23 "other roles: the registry has no such validator";
    ValidatorLiquidated, "validator is liquidated": 24 "... its cluster is liquidated";
    NoShareMetadata, "share has no metadata": 25 "... its state on the beacon chain is not known yet";
    ValidatorNotAttesting, "validator is not attesting":
        26 "... it is neither active nor in the queue with an activation epoch that has come";
    SignerNotInCommittee, "signer is not in committee": 27 "a signer is not of the committee";
    IncorrectTopic, "incorrect topic":
        28 "the topic is not the committee's" boole "the same; Boole's names and its subnets by the smallest hash";
    UndecodableData, "message data could not be decoded":
        30 "the data is no SSZ of a consensus message; here and in 41 and 43, four zero bytes pass for an empty list",
        58 "the data is no SSZ of partial signatures";
    NonDecidedWithMultipleSigners, "non-decided with multiple signers": 31 "several signers on a message that is not a commit";
    DecidedNotEnoughSigners, "not enough signers in decided message": 32 "several signers, but no quorum";
    PrepareOrCommitWithFullData, "prepare or commit with full data": 33 "full data on a prepare, or on a commit of one signer";
    Overweight, "message has more in it than any honest one":
        34 "the full data has more than 120 bytes (committee), 131,644 (aggregator) or 3,608 (sync committee contribution)"
            boole "committee: the same; aggregator committee: more than 80,000 bytes and 560 for each validator and 128 more, which is our own limit",
        44 "a round change that has prepared nothing has full data or justifications, or one is too long to go into a proposal (51,852 bytes). The Go node looks only at the full data";
    InvalidHash, "root doesn't match full data hash": 35 "the root is not the SHA-256 of the full data";
    UnknownQbftType, "unknown QBFT message type": 36 "the kind is none of 0 to 3";
    ZeroRound, "zero round": 37 "the round is 0";
    UnexpectedConsensus, "unexpected consensus message for this role": 38 "the role is validator registration or voluntary exit; looked at before 31"
        gloas "the role is voluntary exit, payload attester or proposer preferences";
    RoundTooHigh, "round is too high for this role":
        39 "the round is above 12 (committee, aggregator), 6 (sync committee contribution) or 2 (proposer)"
            boole "the round is above 12 (committee, aggregator committee) or 2 (proposer)";
    MismatchedIdentifier, "identifier mismatch": 40 "the identifier inside is not the message id outside";
    MalformedPrepareJustifications, "malformed prepare justifications": 41 "a prepare justification is no SSZ of a SignedSSVMessage";
    UnexpectedPrepareJustifications, "prepare justifications unexpected for this message type":
        42 "prepare justifications on what is no proposal";
    MalformedRoundChangeJustifications, "malformed round change justifications":
        43 "a round-change justification is no SSZ of a SignedSSVMessage";
    UnexpectedRoundChangeJustifications, "round change justifications unexpected for this message type":
        44 "round-change justifications on what is neither proposal nor round change";
    UnexpectedDataRound, "data round unexpected for commit message": 44 "a commit has a data round";
    JustificationWithFullData, "justification with full data": 44 "a message in a justification has full data";
    MissingValue, "message lacks the value that it is about":
        44 "a proposal, a decided message or a round change that has prepared something comes without full data";
    SignerNotLeader, "signer is not leader":
        45 "a proposal by an operator that does not lead the round" boole "the same; the leader moves on every 32 slots";
    RoundAlreadyAdvanced, "signer has already advanced to a later round":
        46 "one signer, for the same slot and by the same forwarder: an earlier round than before";
    DifferentProposalData, "different proposal data": 47 "... the same round, with other full data than its proposal's, whoever forwarded that";
    DuplicatedMessage, "message is duplicated": 48 "... the same round and kind again, or a second version by any forwarder";
    DecidedWithSameSigners, "decided with same number of signers": 49 "several signers, by the same forwarder: the same set again";
    EstimatedRoundTooFar, "message round is too far from estimated":
        50 "one signer, not a proposer's duty: the round is more than one above what the clock says"
        gloas "the same; the clock counts from where the rounds of the role begin";
    SlotAlreadyAdvanced, "signer has already advanced to a later slot":
        51 "role is not committee: a signer was at a later slot, by the same forwarder"
            boole "role is neither committee nor aggregator committee: the same",
        66 "as 51" boole "as 51" gloas "as 51, and role is not proposer preferences";
    NoDuty, "no duty for this epoch":
        52 "proposer: it does not propose in the slot; sync committee contribution: it is not in the sync committee, nor in a period's last epoch in the next one"
            boole "proposer: it does not propose in the slot",
        67 "as 52; but the randomness of an epoch's first slot passes while the epoch's duties are not known" boole "as 52, the same exception"
            gloas "the same; payload attester: it does not vote on the payload of the slot; proposer preferences: it does not propose in the slot; both pass while the duties are not known";
    EarlySlot, "message was sent before slot starts":
        53 "received more than 1.05 s before the slot",
        69 "as 53" gloas "as 53; proposer preferences: more than 1.05 s before the epoch that precedes the slot's";
    LateSlot, "current time is above duty's start +34(committee and aggregator) or +3(else) slots":
        54 "received more than 3.05 s after slot + 34 (committee, aggregator) or slot + 3 (proposer, sync committee contribution)"
            boole "received more than 3.05 s after slot + 34 (committee, aggregator committee) or slot + 3 (proposer)",
        70 "as 54; exits are never late, registrations when Gloas began an epoch ago"
            boole "the same"
            gloas "as 54; payload attester: slot + 3, proposer preferences: slot + 2; exits are never late";
    TooManyDuties, "too many duties per epoch":
        55 "a signer's duties of the epoch, by the same forwarder, are more than min(32, twice the validators) (committee; 32 with one in the sync committee) or 2 (aggregator)"
            boole "the same; aggregator committee as committee",
        71 "as 55; 2 (validator registration), as many as were asked for (voluntary exit)" boole "as 55; the same"
            gloas "the same; 2 (payload attester), 32 (proposer preferences)";
    SignatureVerification, "signature verification":
        56 "an RSA signature does not verify",
        76 "as 56";
    PartialSignaturesTooBig, "ssv message data too big":
        57 "the data has more than 151,220 bytes" boole "the data has more than 726,932 bytes (already 3)"
            gloas "the data has more than 763,278 bytes (already 3)";
    PartialSignatureOneSigner, "partial signature message must have only one signer": 59 "there is not exactly one signer";
    FullDataNotInConsensus, "full data not in consensus message": 60 "there is full data";
    InvalidPartialSignatureType, "unknown partial signature message type":
        61 "the kind is none of 0 to 5" boole "the kind is none of 0, 1, 4, 5 and 6"
            gloas "the same, without 4, and with 7, 8 and 9";
    PartialSignatureTypeRoleMismatch, "partial signature type and role don't match":
        62 "the kind is not the role's: committee 0, aggregator 0 2, proposer 0 1, sync committee contribution 0 3, registration 4, exit 5"
            boole "the kind is not the role's: committee 0, proposer 0 1, registration 4, exit 5, aggregator committee 0 6"
            gloas "the same; payload attester 7, proposer preferences 8 9";
    NoPartialSignatures, "no partial signature messages": 63 "there is no partial signature";
    InconsistentSigners, "signer is not expected": 64 "an entry, the first that offends, names another signer than the message";
    ValidatorIndexMismatch, "partial signature validator index not found":
        65 "... names another validator, unless the role is committee"
            boole "... names another validator, unless the role is committee or aggregator committee";
    InconsistentValidators, "inconsistent validator index in partial signatures":
        65 "no such rule" gloas "entries name different validators, unless the role is that of a committee; looked at before 64";
    InvalidPartialSignatureTypeCount, "sent more partial signature messages of a certain type than allowed":
        68 "the signer's bundle of this phase (before or after consensus) was there already, for the same slot"
            gloas "the same; preferences: the same root again, or a fifth one; request authorisations: more than eight roots";
    KnownAuthorisations, "no new builder request authorisation":
        68 "no such rule" gloas "request authorisations: none that was not there already, for the same slot and by the same forwarder";
    TooManyPartialSignatures, "too many partial signature messages":
        72 "committee: more than min(twice the validators, validators + 512) entries" boole "the same; aggregator committee: more than min(five times the validators, validators + 2,048)",
        74 "sync committee contribution: more than 13 entries" boole "no such role",
        75 "other roles: more than one entry"
            gloas "the same, looked at after 63; proposer after consensus: more than 2; request authorisations: more than 8";
    TripleValidatorIndex, "triple validator index in partial signatures": 73 "committee: a validator more than twice";
    SextupleValidatorIndex, "sextuple validator index in partial signatures":
        73 "no such role" boole "aggregator committee: a validator more than five times";
}

impl Refusal {
    /// The number of this refusal's first rule.
    #[must_use]
    pub const fn rule(self) -> u8 {
        match self.rules() {
            [first, ..] => first.number,
            [] => 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_is_in_the_order_of_the_rules() {
        assert!(Refusal::ALL.is_sorted_by_key(|refusal| refusal.rule()));
    }
}
