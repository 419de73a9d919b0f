//! Models of the rules that are hardest to argue in prose. Each is searched exhaustively within stated bounds: see `README.md`.

#![cfg(test)]

mod agreement;
mod floors;
mod handover;
mod rounds;
mod search;
#[path = "../../../rules/duty/tests/common/tag.rs"]
mod tag;
