//! What the harness asks of a runner, whichever role it has.

use duty::collector::PartialsCollector;
use duty::{DutyEnd, Input, SubmitError, WithholdReason};
use qbft::{Controller, UnsignedMessage};
use types::{BeaconRole, OperatorId, Root, Round, SignatureBytes, SignedSsvMessage, ValidatorIndex};

use super::seeded::Rng;
use super::standin::part;

/// One place of the committee.
#[derive(Clone, Copy)]
pub struct Own {
    pub operator: OperatorId,
    /// Which head of the chain its beacon node sees.
    pub head: u8,
    /// Whether its partial signatures are bad now and then.
    pub lies: bool,
}

/// A root that a share is asked to sign.
#[derive(Clone, Copy)]
pub struct Claim {
    pub validator: ValidatorIndex,
    /// The kind of object, and the subcommittee where a validator has several.
    pub subject: (&'static str, u64),
    pub root: Root,
}

/// What a runner wants, with the answer it will get some time.
pub enum Done {
    BeginConsensus,
    Owed(Input),
    Sign(Vec<Claim>, Input),
    Send(UnsignedMessage),
    Publish(SignedSsvMessage),
    Timer(Round),
    Decided,
    Ended { entry: (ValidatorIndex, BeaconRole), end: DutyEnd },
}

pub struct Turn {
    pub done: Vec<Done>,
    pub refused: bool,
}

pub trait Machine: Sized {
    type Recipe;

    fn new(recipe: &Self::Recipe, own: Own) -> Self;
    /// A runner with the same progress.
    fn put_together(&self, recipe: &Self::Recipe, own: Own) -> Self;
    fn step(&mut self, input: Input, own: Own, rng: &mut Rng) -> Turn;

    /// Whether the duty has consensus.
    fn decides(&self) -> bool;
    fn entries(&self) -> usize;
    fn has_ended(&self) -> bool;
    fn controller(&self) -> &Controller;
    fn collectors(&self) -> Vec<&PartialsCollector>;
}

/// The vault's answer: a liar's is bad now and then, and any vault may refuse.
pub fn vault(own: Own, claim: &Claim, rng: &mut Rng) -> Result<SignatureBytes, WithholdReason> {
    if rng.one_in(60) {
        return Err(WithholdReason::Refused);
    }
    let operator = if own.lies && rng.one_in(3) { OperatorId(9) } else { own.operator };
    Ok(part(claim.validator, operator, claim.root))
}

/// The beacon nodes' answer.
pub fn beacon(rng: &mut Rng) -> Result<(), SubmitError> {
    match rng.below(20) {
        0 => Err(SubmitError::Refused),
        1 => Err(SubmitError::Unanswered),
        _ => Ok(()),
    }
}
