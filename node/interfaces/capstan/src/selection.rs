//! The one way to name validators: by key, by index, in a file, or by their cluster.
//!
//! [`names`] reads lists and files. [`on_chain`] finds the validators for the staking commands, and
//! [`at_node`] for the commands that ask a node.

pub(crate) mod at_node;
mod names;
mod on_chain;

use std::collections::BTreeSet;
use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

use alloy_primitives::Address;
use anyhow::Context;
use clap::Args;
use common::words::listed;
use common::{address, text};
use staking::chain::committee;
use types::OperatorId;

pub use self::names::{Name, Names};
pub use self::on_chain::SelectionArgs;
pub(crate) use self::on_chain::{Selection, key_of};
use crate::exit::usage;

/// The keyshares of 30,000 validators with four operators fit.
const MAX_FILE: u64 = 256 << 20;

/// The flags that name validators, in every command that takes any.
#[derive(Debug, Clone, Default, Args)]
pub struct NamingArgs {
    /// Validators, by public key or by index
    #[arg(long, visible_alias = "public-key", value_name = "KEY|INDEX,..")]
    validator: Vec<Names>,
    /// File with keys or indices: a list, a table with a header, deposit data, or what --json printed
    #[arg(long, value_name = "FILE")]
    validator_file: Vec<PathBuf>,
    /// The validators that a cluster has now, by its owner and its operators
    #[arg(long, value_name = "[OWNER:]ID,ID,..", conflicts_with_all = ["validator", "validator_file"])]
    cluster: Option<Cluster>,
}

/// What the flags name.
#[derive(Debug, Clone)]
pub(crate) enum Named {
    /// No flag was given.
    Nothing,
    /// At least one, each once, in the order given.
    List(Vec<Name>),
    Cluster(Cluster),
}

impl NamingArgs {
    pub(crate) const fn is_given(&self) -> bool {
        !self.validator.is_empty() || !self.validator_file.is_empty() || self.cluster.is_some()
    }

    /// Reads the files.
    pub(crate) fn read(&self) -> anyhow::Result<Named> {
        if let Some(cluster) = &self.cluster {
            return Ok(Named::Cluster(cluster.clone()));
        }
        let mut all: Vec<_> = self.validator.iter().flat_map(|names| names.0.iter().copied()).collect();
        for file in &self.validator_file {
            let flag = format!("--validator-file {}", file.display());
            let text = text::read(file, MAX_FILE).with_context(|| flag.clone())?;
            all.extend(names::parse_file(&text).map_err(|why| usage(format!("{flag}: {why}")))?);
        }
        let mut seen = BTreeSet::new();
        all.retain(|name| seen.insert(*name));
        Ok(if all.is_empty() { Named::Nothing } else { Named::List(all) })
    }
}

/// A cluster, also as `observer.clusters` writes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cluster {
    owner: Option<Address>,
    operators: Vec<OperatorId>,
}

impl Cluster {
    /// As the parameters of `/v1/validators`.
    pub(crate) fn parameters(&self) -> [(&'static str, Option<String>); 2] {
        [("owners", self.owner.map(|owner| owner.to_string())), ("clusters", Some(listed(&self.operators)))]
    }

    /// The cluster of `--owner`, which must not contradict its own.
    pub(crate) fn of(self, owner: Option<Address>) -> anyhow::Result<Self> {
        if self.owner.zip(owner).is_some_and(|(own, given)| own != given) {
            return Err(usage("--cluster and --owner name different owners: omit --owner"));
        }
        Ok(Self { owner: self.owner.or(owner), ..self })
    }
}

impl FromStr for Cluster {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const FORM: &str = "expected operator ids, such as 1,2,3,4 or 0xOWNER:1,2,3,4";
        let (owner, ids) = match text.split_once(':') {
            Some((owner, ids)) => (Some(address::parse(owner)?), ids),
            None => (None, text),
        };
        let ids: Result<Vec<_>, _> = ids.split([',', '-']).map(|id| id.trim().parse()).collect();
        let operators = committee(&ids.map_err(|_| FORM)?).map_err(|why| why.to_string())?;
        Ok(Self { owner, operators })
    }
}

impl fmt::Display for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cluster {}", listed(&self.operators))?;
        self.owner.iter().try_for_each(|owner| write!(f, " of {owner}"))
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::cli::Cli;

    /// The name and the long flags of every command.
    fn commands(command: &clap::Command, path: &str) -> Vec<(String, BTreeSet<String>)> {
        let name = format!("{path} {}", command.get_name());
        let flags = command.get_arguments().filter_map(clap::Arg::get_long).map(str::to_owned).collect();
        let inner = command.get_subcommands().flat_map(|inner| commands(inner, &name));
        inner.chain([(name.clone(), flags)]).collect()
    }

    /// How many commands have one of the `signs`. Each of them must have all `flags`.
    fn count_with(signs: &[&str], flags: &[&str]) -> usize {
        let mut all = commands(&Cli::command(), "");
        all.retain(|(_, own)| signs.iter().any(|sign| own.contains(*sign)));
        for (name, own) in &all {
            assert!(flags.iter().all(|flag| own.contains(*flag)), "{name} lacks one of {flags:?}");
        }
        all.len()
    }

    #[test]
    fn every_command_that_takes_validators_takes_them_in_every_way() {
        assert!(count_with(&["validator", "public-key"], &["validator", "validator-file", "cluster"]) >= 14);
    }

    #[test]
    fn every_contract_command_takes_the_same_clients() {
        let flags = ["config", "network", "execution-url", "beacon-url", "node-url", "checkpoint"];
        assert!(count_with(&["calldata", "node-url"], &flags) >= 35);
    }

    #[test]
    fn a_cluster_is_read_as_an_observer_names_it_too() {
        let owner = Address::repeat_byte(0x11);
        let operators = [1, 2, 3, 4].map(OperatorId).to_vec();
        assert_eq!("4, 2,3,1".parse(), Ok(Cluster { owner: None, operators: operators.clone() }));
        assert_eq!(format!("{owner}:1-2-3-4").parse(), Ok(Cluster { owner: Some(owner), operators }));
        for wrong in ["", "1-4", "1,2,3,x", "0x11:1,2,3,4"] {
            assert!(wrong.parse::<Cluster>().is_err(), "{wrong}");
        }
    }
}
