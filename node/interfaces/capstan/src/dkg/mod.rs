//! Tests of the key ceremonies' commands, against servers of [`ceremony`].

pub(crate) mod tests;
