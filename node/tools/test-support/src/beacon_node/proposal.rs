//! What a client has of one block and its payload, and how its habits make it answer for them.

use std::collections::BTreeMap;

use serde_json::Value;
use types::Root;

use super::habits::refusal;
use super::{Answer, PATH_PAYLOADS, PATH_PUBLISH};

type Habits = BTreeMap<&'static str, &'static Value>;

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub enum BlockState {
    #[default]
    Unknown,
    /// A copy has come by gossip. It stays so until the test or a publication ends the import.
    Importing,
    Imported,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub enum PayloadState {
    #[default]
    Unknown,
    /// Passed on without its blobs, so that nobody can build on it.
    WithoutBlobs,
    Whole,
}

/// Every block and payload that is published counts as this one.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Proposal {
    /// The root by which its header and its payload are asked for. The script answers once they are there.
    pub root: Root,
    pub block: BlockState,
    pub payload: PayloadState,
}

impl Proposal {
    /// The client's own answer, where it does not leave that to the script.
    pub(super) fn answer(&mut self, path: &str, habits: &Habits) -> Option<Answer> {
        match path {
            PATH_PUBLISH => self.take_block(habits),
            PATH_PAYLOADS => self.take_payload(habits),
            _ => self.lacks(path).then(|| Answer::Json(404, r#"{"code":404,"message":"Not found"}"#.into())),
        }
    }

    fn lacks(&self, path: &str) -> bool {
        let is_header = path == format!("/eth/v1/beacon/headers/{}", self.root);
        let is_payload = path == format!("{PATH_PAYLOADS}/{}", self.root);
        (is_header && self.block != BlockState::Imported)
            || (is_payload && self.payload != PayloadState::Whole)
    }

    fn take_block(&mut self, habits: &Habits) -> Option<Answer> {
        match self.block {
            BlockState::Imported => return habits.get("known_block").copied().map(refusal),
            BlockState::Importing if habits.contains_key("answers_while_importing") => {}
            BlockState::Unknown | BlockState::Importing => self.block = BlockState::Imported,
        }
        None
    }

    fn take_payload(&mut self, habits: &Habits) -> Option<Answer> {
        if self.block != BlockState::Imported {
            let early = habits["early_payload"];
            if early["keeps"] == true {
                self.payload = PayloadState::WithoutBlobs;
            }
            return Some(refusal(early));
        }
        let known = habits.get("known_payload").copied().filter(|_| self.payload != PayloadState::Unknown);
        if known.is_none_or(|habit| habit["drops_blobs"] != true) {
            self.payload = PayloadState::Whole;
        }
        known.map(refusal)
    }
}
