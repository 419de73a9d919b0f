//! Makes cargo compile each dependency once.
//!
//! Cargo merges the features of the packages that a command selects, so `cargo test -p network` after `cargo test --workspace` would compile
//! much of the tree again. With `-p feature-set` beside it, or `--workspace`, every command gets the same features. No crate depends on
//! this one, so a release gets none of them.

fn main() {}
