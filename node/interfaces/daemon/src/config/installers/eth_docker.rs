//! The variables of eth-docker 26.12.1, with the meaning that its own validator clients give them.

use toml::{Table, Value};

use crate::config::go_node::set;
use crate::config::old_node::{OldNode, number};
use crate::config::spelling::{uncommented, word};
use crate::errors::usage;

const GWEI_PER_ETH: f64 = 1e9;
/// How deep the values in `.env` may refer to each other.
const MAX_REFERENCES: u8 = 4;

/// For the builders of `EPBS_BUILDER_URLS`.
pub const UNTRUSTED: &str = "the builders of EPBS_BUILDER_URLS have max_execution_payment_gwei = 0, as in eth-docker, so a payment inside the block counts nothing: to trust them, list them in proposals.builders (INSTALLERS.md#builders-in-eth-docker)";

/// Translates the settings for builders. `variable` gives a value by its name in `.env`, or an empty one.
///
/// # Errors
/// The factor or the minimum bid is no value of eth-docker's.
pub fn proposals(variable: impl Fn(&str) -> String) -> anyhow::Result<OldNode> {
    let mut old = OldNode::default();
    // mev-boost is in use only on the network that has not had Gloas yet.
    let has_mev_boost = variable("MEV_BOOST") == "true" && variable("NETWORK") == "mainnet";
    if !matches!(word(&variable("EPBS_BUILDERS")).as_str(), "" | "true") && !has_mev_boost {
        set(&mut old.settings, "proposals.builder_boost_factor", 0);
        old.warnings.push(
            "EPBS_BUILDERS is not true, so local blocks are preferred, and the other EPBS_ variables are left out: set it to true for builders' blocks".to_owned(),
        );
        return Ok(old);
    }
    if let Some(factor) = build_factor(&variable("EPBS_BUILD_FACTOR"))? {
        set(&mut old.settings, "proposals.builder_boost_factor", factor);
    }
    if let Some(bid) = min_bid_gwei(&variable("EPBS_MIN_BID"))? {
        set(&mut old.settings, "proposals.min_bid_gwei", bid);
    }
    let builders = builders(&variable("EPBS_BUILDER_URLS"));
    if !builders.is_empty() {
        set(&mut old.settings, "proposals.builders", builders);
    }
    Ok(old)
}

fn build_factor(text: &str) -> anyhow::Result<Option<Value>> {
    let factor = match text.trim().to_lowercase().as_str() {
        "" => return Ok(None),
        "local" => 0,
        "maxprofit" => 100,
        "always" => u64::MAX,
        // eth-docker caps a larger number.
        digits if digits.bytes().all(|byte| byte.is_ascii_digit()) => digits.parse().unwrap_or(u64::MAX),
        _ => {
            return Err(usage(
                "EPBS_BUILD_FACTOR is not valid: write local, maxprofit, always or a whole number",
            ));
        }
    };
    Ok(Some(number(&factor.to_string())))
}

/// Rounds as eth-docker does.
fn min_bid_gwei(text: &str) -> anyhow::Result<Option<Value>> {
    if text.trim().is_empty() {
        return Ok(None);
    }
    let eth = text.trim().parse::<f64>().ok().filter(|eth| eth.is_finite() && eth.is_sign_positive());
    let eth = eth.ok_or_else(|| usage("EPBS_MIN_BID is not valid: write an amount of ETH, such as 0.05"))?;
    Ok(Some(number(&format!("{:.0}", eth * GWEI_PER_ETH))))
}

/// `./ethd` writes one address a line, and can turn two relays into the same builder.
fn builders(text: &str) -> Vec<Table> {
    let mut entries = Vec::new();
    for url in common::urls::split_if_list(text) {
        let mut entry = Table::new();
        set(&mut entry, "url", url);
        set(&mut entry, "max_execution_payment_gwei", 0);
        if !entries.contains(&entry) {
            entries.push(entry);
        }
    }
    entries
}

/// The text of eth-docker's `.env`.
#[derive(Clone, Copy)]
pub struct EnvFile<'a>(&'a str);

impl<'a> EnvFile<'a> {
    /// `None` if the text is no such file.
    #[must_use]
    pub fn recognise(text: &'a str) -> Option<Self> {
        let file = Self(text);
        ["CORE_FILES", "EPBS_BUILDERS"].iter().any(|name| file.raw(name).is_some()).then_some(file)
    }

    /// A variable's value with its `${NAME}` filled in; empty if it has none.
    #[must_use]
    pub fn get(self, name: &str) -> String {
        self.expanded(name, MAX_REFERENCES)
    }

    fn expanded(self, name: &str, depth: u8) -> String {
        let raw = self.raw(name).unwrap_or_default();
        let Some(depth) = depth.checked_sub(1) else { return raw.to_owned() };
        let mut pieces = raw.split("${");
        let mut value = pieces.next().unwrap_or_default().to_owned();
        for piece in pieces {
            match piece.split_once('}').filter(|(name, _)| self.raw(name).is_some()) {
                // A value longer than the file refers to itself.
                Some((name, rest)) if value.len() < self.0.len() => {
                    value.extend([self.expanded(name, depth).as_str(), rest]);
                }
                Some(_) | None => value.extend(["${", piece]),
            }
        }
        value
    }

    /// The last value that the file gives. One in quotes may span lines.
    fn raw(self, name: &str) -> Option<&'a str> {
        let begins_line = |at: usize| {
            let before = self.0[..at].rsplit('\n').next().unwrap_or_default();
            matches!(before.trim(), "" | "export")
        };
        let assignment = format!("{name}=");
        let (at, _) = self.0.rmatch_indices(assignment.as_str()).find(|(at, _)| begins_line(*at))?;
        let rest = self.0[at..].split_once('=')?.1;
        let quoted = |quote: char| Some(rest.strip_prefix(quote)?.split_once(quote)?.0);
        quoted('"')
            .or_else(|| quoted('\''))
            .or_else(|| Some(uncommented(rest.lines().next().unwrap_or_default())))
    }
}
