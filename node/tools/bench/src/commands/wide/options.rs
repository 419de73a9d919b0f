//! The command line of `scripts/bench wide`.

use std::fmt;
use std::num::NonZero;
use std::path::PathBuf;

use anyhow::{Context, Result, bail};
use types::SsvFork;

use crate::commands::committee::anchor;

const USAGE: &str = "usage: scripts/bench wide [relay | first-start | public | committees | large | strangers | scale]... [--boole] [--apart] [--slots N] [--quiet N] \
    [--warm-up N] [--slot-seconds N] [--validators N] [--strangers N] [--subnets N] [--peers N] [--program CAPSTAN] \
    [--folder FOLDER]";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    Relay,
    FirstStart,
    Public,
    Committees,
    Large,
    Strangers,
    Scale,
}

impl Part {
    const ALL: [Self; 7] = [
        Self::Relay,
        Self::FirstStart,
        Self::Public,
        Self::Committees,
        Self::Large,
        Self::Strangers,
        Self::Scale,
    ];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Relay => "relay",
            Self::FirstStart => "first-start",
            Self::Public => "public",
            Self::Committees => "committees",
            Self::Large => "large",
            Self::Strangers => "strangers",
            Self::Scale => "scale",
        }
    }
}

/// The program that operator 1 runs.
#[derive(Debug, PartialEq, Eq)]
pub enum Client {
    Capstan,
    Anchor(PathBuf),
}

impl fmt::Display for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if *self == Self::Capstan { "Capstan" } else { "Anchor" })
    }
}

const STRANGERS: usize = 130_000;
const SUBNETS: usize = 88;
const PEERS: usize = 60;

/// Where a number is `None`, each part has its own.
pub struct Options {
    pub parts: Vec<Part>,
    pub fork: SsvFork,
    /// In a part with gossip, all peers share the last core, and operator 1 has the others to itself.
    pub apart: bool,
    /// Slots that are measured; in a part with gossip, the loud ones.
    pub slots: Option<u64>,
    /// Slots that are measured before the strangers speak.
    pub quiet: Option<u64>,
    /// Slots in which the nodes must become ready.
    pub warm_up: Option<u64>,
    /// The length of a slot in the part `strangers`.
    pub slot_seconds: Option<u64>,
    /// Of operator 1.
    pub validators: Option<usize>,
    /// Validators of strangers.
    pub strangers: usize,
    pub subnets: usize,
    pub peers: usize,
    /// Instead of the `capstan` of this build.
    pub program: Option<PathBuf>,
    /// What `first-start` and `public` compare it with.
    pub anchor: Option<Client>,
    /// Where the nodes' folders, with their logs, are made and left.
    pub folder: Option<PathBuf>,
}

impl Options {
    pub fn read(mut arguments: impl Iterator<Item = String>) -> Result<Self> {
        let mut options = Self {
            parts: Vec::new(),
            fork: SsvFork::Alan,
            apart: false,
            slots: None,
            quiet: None,
            warm_up: None,
            slot_seconds: None,
            validators: None,
            strangers: STRANGERS,
            subnets: SUBNETS,
            peers: PEERS,
            program: None,
            anchor: std::env::var_os(anchor::VARIABLE)
                .map(std::path::absolute)
                .transpose()?
                .map(Client::Anchor),
            folder: None,
        };
        while let Some(name) = arguments.next() {
            let mut value = || arguments.next().with_context(|| format!("{name} needs a value"));
            let mut count = || -> Result<usize> {
                let count = value()?.parse::<NonZero<usize>>();
                Ok(count.with_context(|| format!("{name} needs a whole number from 1 on"))?.get())
            };
            match name.as_str() {
                "--boole" => options.fork = SsvFork::Boole,
                "--apart" => options.apart = true,
                "--slots" => options.slots = Some(count()?.try_into()?),
                "--quiet" => options.quiet = Some(count()?.try_into()?),
                "--warm-up" => options.warm_up = Some(count()?.try_into()?),
                "--slot-seconds" => options.slot_seconds = Some(count()?.try_into()?),
                "--validators" => options.validators = Some(count()?),
                "--strangers" => options.strangers = count()?,
                "--subnets" => options.subnets = count()?,
                "--peers" => options.peers = count()?,
                "--program" => options.program = Some(std::path::absolute(value()?)?),
                "--folder" => options.folder = Some(std::path::absolute(value()?)?),
                other => match Part::ALL.into_iter().find(|part| part.name() == other) {
                    Some(part) => options.parts.push(part),
                    None => bail!(USAGE),
                },
            }
        }
        if options.parts.is_empty() {
            options.parts = Part::ALL.into();
        }
        Ok(options)
    }

    /// Returns `true` if no option changes the size of the network or the slots, for which the goals are set.
    fn has_default_size(&self) -> bool {
        (self.validators, self.strangers, self.subnets, self.peers) == (None, STRANGERS, SUBNETS, PEERS)
            && [self.slots, self.quiet, self.slot_seconds] == [None; 3]
    }

    /// Returns `true` if a part's other nodes or peers would starve operator 1 on slow cores.
    pub fn needs_fast_cores(&self) -> bool {
        self.has_default_size() && self.parts.iter().any(|part| matches!(part, Part::Large | Part::Scale))
    }

    /// Returns `true` if the figures can be compared with the recorded ones.
    pub fn is_default(&self) -> bool {
        self.has_default_size()
            && self.fork == SsvFork::Alan
            && !self.apart
            && self.warm_up.is_none()
            && self.program.is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> Result<Options> {
        Options::read(line.split_whitespace().map(str::to_owned))
    }

    #[test]
    fn all_parts_run_unless_some_are_named() {
        assert_eq!(read("--boole").unwrap().parts, Part::ALL);
        let options = read("large --slots 3 relay").unwrap();
        assert_eq!((options.parts, options.slots), (vec![Part::Large, Part::Relay], Some(3)));
    }

    #[test]
    fn only_the_default_options_are_compared() {
        assert!(read("relay --folder logs").unwrap().is_default());
        let counts =
            ["validators", "strangers", "subnets", "peers", "slots", "quiet", "slot-seconds", "warm-up"];
        for line in counts.map(|name| format!("--{name} 9")) {
            assert!(!read(&line).unwrap().is_default(), "{line}");
        }
        for line in ["--boole", "--apart", "--program capstan"] {
            assert!(!read(line).unwrap().is_default(), "{line}");
        }
    }

    #[test]
    fn two_parts_need_fast_cores_at_their_default_size() {
        let lines = [
            "",
            "large",
            "relay scale --boole",
            "relay first-start committees strangers",
            "large --slots 12",
        ];
        assert_eq!(
            lines.map(|line| read(line).unwrap().needs_fast_cores()),
            [true, true, true, false, false]
        );
    }

    #[test]
    fn what_would_measure_nothing_is_refused() {
        for line in ["relay --slots 0", "relay --quiet", "rely", "--peers many"] {
            assert!(read(line).is_err(), "{line}");
        }
    }
}
