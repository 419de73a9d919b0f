//! Beacon blocks from Capella on: full and blinded, with their blobs, and signed.
//!
//! * [`operations`], [`payload`], [`body`]: the parts, fork by fork;
//! * [`contents`]: blocks, block contents and their signed forms, generic over the body;
//! * [`proposal`], [`any_proposal`]: the block of a proposal in any layout, and how consensus data are
//!   decoded;
//! * [`bytes`], [`preset_list`]: their basic types.
//!
//! The parts that Gloas changed are in [`super::gloas`].
//!
//! Source: consensus-specs `specs/{capella,deneb,electra,fulu}/beacon-chain.md`; blinded forms:
//! builder-specs; block contents: beacon-APIs `types/{deneb,electra,fulu}/block_contents.yaml`, limits as in
//! `go-eth2-client`.

pub mod any_proposal;
pub mod body;
pub mod bytes;
pub mod contents;
pub mod operations;
pub mod payload;
pub mod preset_list;
pub mod proposal;

#[cfg(test)]
mod tests;
