//! A proposal's machine in a committee of four: RANDAO, two rounds of QBFT, and the signatures of the decided block.
//!
//! This restates `duty::Runner` and `qbft`, and [`super::replay`] holds it against them after every input. A message that comes too early
//! waits there, so all that counts is what has been heard.

use super::{LEADER, NEXT_LEADER, Rounds, Rule};

const QUORUM: usize = 3;
const PARTIAL_QUORUM: usize = 2;

/// What an operator can say, once each and in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Said {
    Randao,
    Proposal1,
    Prepare1,
    Commit1,
    /// After `Commit1`, it carries the first block as prepared.
    RoundChange,
    Proposal2OfFirstBlock,
    Proposal2,
    Prepare2,
    Commit2,
    Decided1,
    Decided2OfFirstBlock,
    Decided2,
    Signature,
    /// To its beacon node: the signed block.
    Block,
    /// The same with its payload.
    Payload,
}

impl Said {
    pub const ALL: [Self; 15] = [
        Self::Randao,
        Self::Proposal1,
        Self::Prepare1,
        Self::Commit1,
        Self::RoundChange,
        Self::Proposal2OfFirstBlock,
        Self::Proposal2,
        Self::Prepare2,
        Self::Commit2,
        Self::Decided1,
        Self::Decided2OfFirstBlock,
        Self::Decided2,
        Self::Signature,
        Self::Block,
        Self::Payload,
    ];
    const DECISIONS: [Self; 3] = [Self::Decided1, Self::Decided2OfFirstBlock, Self::Decided2];

    /// Who has built the block of this decision.
    pub fn builder(self) -> usize {
        if self == Self::Decided2 { NEXT_LEADER } else { LEADER }
    }
}

/// A set of [`Said`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Words(u16);

impl Words {
    pub const fn has(self, said: Said) -> bool {
        self.0 & (1 << said as u16) != 0
    }

    pub const fn add(&mut self, said: Said) {
        self.0 |= 1 << said as u16;
    }

    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Those that go to other operators.
    pub const fn messages(self) -> Self {
        Self(self.0 & ((1 << Said::Block as u16) - 1))
    }

    /// Those that `known` lacks, in their order.
    pub fn beyond(self, known: Self) -> impl Iterator<Item = Said> {
        let new = Self(self.0 & !known.0);
        Said::ALL[..if new.is_empty() { 0 } else { Said::ALL.len() }]
            .iter()
            .copied()
            .filter(move |said| new.has(*said))
    }
}

/// As `duty::Input`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Input {
    Begin,
    Fetched,
    Message { from: usize, said: Said },
    Timeout { round: u8 },
    SkipFirstRound,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Machine {
    /// From each operator. In the own place is what this one has said.
    pub heard: [Words; 4],
    pub has_block: bool,
    /// 0 before consensus begins. In round 3 it listens to nothing but a decision.
    pub round: u8,
    pub decided: Option<Said>,
}

impl Machine {
    fn count(&self, said: Said) -> usize {
        self.heard.iter().filter(|words| words.has(said)).count()
    }

    /// Whether it has asked its beacon node for a block.
    pub fn has_asked(&self) -> bool {
        self.count(Said::Randao) >= QUORUM
    }

    pub fn feed(&mut self, model: &Rounds, own: usize, is_go: bool, input: Input) {
        match input {
            Input::Begin => self.heard[own].add(Said::Randao),
            Input::Message { from, said } => self.heard[from].add(said),
            Input::Fetched | Input::Timeout { .. } | Input::SkipFirstRound if self.decided.is_some() => {}
            Input::Fetched => (self.has_block, self.round) = (true, self.round.max(1)),
            Input::Timeout { round: 2 } if self.round == 2 => self.round = 3,
            Input::Timeout { round: 1 } | Input::SkipFirstRound if self.round <= 1 => self.leave(own),
            Input::Timeout { .. } | Input::SkipFirstRound => {}
        }
        if self.decided.is_none() {
            self.decided = Said::DECISIONS.into_iter().find(|said| self.count(*said) > 0);
        }
        if self.decided.is_none() {
            self.agree(model, own);
        }
        let Some(decided) = self.decided else { return };
        self.heard[own].add(Said::Signature);
        if self.count(Said::Signature) >= QUORUM {
            self.heard[own].add(Said::Block);
            let leads = decided != Said::Decided2OfFirstBlock;
            if decided.builder() == own && (leads || (!is_go && model.has(Rule::BuilderPublishes))) {
                self.heard[own].add(Said::Payload);
            }
        }
    }

    fn leave(&mut self, own: usize) {
        self.heard[own].add(Said::RoundChange);
        self.round = 2;
    }

    fn second_proposal(&self) -> Option<Said> {
        [Said::Proposal2OfFirstBlock, Said::Proposal2].into_iter().find(|said| self.count(*said) > 0)
    }

    fn agree(&mut self, model: &Rounds, own: usize) {
        let shows_consensus = self.count(Said::Proposal1) > 0
            || self.second_proposal().is_some()
            || self.count(Said::RoundChange) >= PARTIAL_QUORUM;
        if self.round == 0 && shows_consensus && (self.has_asked() || model.has(Rule::JoinWithoutRandao)) {
            self.round = 1;
        }
        if self.round == 1 {
            if own == LEADER && self.has_block {
                self.heard[own].add(Said::Proposal1);
            }
            if self.count(Said::Proposal1) > 0
                && self.vote(own, [Said::Prepare1, Said::Commit1, Said::Decided1])
            {
                return;
            }
            if self.second_proposal().is_some() {
                self.round = 2;
            } else if self.count(Said::RoundChange) >= PARTIAL_QUORUM {
                self.leave(own);
            }
        }
        if self.round != 2 {
            return;
        }
        if own == NEXT_LEADER && self.second_proposal().is_none() && self.count(Said::RoundChange) >= QUORUM {
            if self.heard.iter().any(|words| words.has(Said::RoundChange) && words.has(Said::Commit1)) {
                self.heard[own].add(Said::Proposal2OfFirstBlock);
            } else if self.has_block {
                self.heard[own].add(Said::Proposal2);
            }
        }
        if let Some(proposal) = self.second_proposal() {
            let decided =
                if proposal == Said::Proposal2 { Said::Decided2 } else { Said::Decided2OfFirstBlock };
            self.vote(own, [Said::Prepare2, Said::Commit2, decided]);
        }
    }

    /// The steps of a round whose proposal is accepted. True if it is decided.
    fn vote(&mut self, own: usize, [prepare, commit, decided]: [Said; 3]) -> bool {
        self.heard[own].add(prepare);
        if self.count(prepare) >= QUORUM {
            self.heard[own].add(commit);
        }
        if self.count(commit) >= QUORUM {
            self.heard[own].add(decided);
            self.decided = Some(decided);
        }
        self.decided.is_some()
    }
}
