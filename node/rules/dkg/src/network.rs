//! Which requests an operator serves: of what chain and contract, and in what version at what time.

use types::rules::{LayoutSchedule, ShareLayout};
use types::{ForkVersion, NetworkRules};

use crate::protocol::Protocol;
use crate::refusal::Refusal;
use crate::terms::{Agreement, chain_of};

/// What an operator knows of its network. By default nothing: a request for a public network is then held to
/// that network's rules, and one for a private network is served in either version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Network {
    /// The genesis fork version of its beacon chain.
    pub fork: Option<ForkVersion>,
    /// Its contract, and the time of the fork Glamsterdam.
    pub layouts: Option<LayoutSchedule>,
}

impl Network {
    /// The version that is served at this time, if the network or the execution client's chain is known.
    pub(crate) fn protocol(&self, chain_id: Option<u64>, unix_seconds: u64) -> Option<Protocol> {
        let layouts = self.layouts.or_else(|| public(|rules| Some(rules.chain_id) == chain_id))?;
        Some(Protocol::of_layout(layouts.at(unix_seconds)))
    }

    /// Refuses to make shares that this network's nodes would skip.
    pub(crate) fn check(&self, agreement: &Agreement, unix_seconds: u64) -> Result<(), Refusal> {
        let fork = agreement.terms.fork;
        if let Some(ours) = self.fork.filter(|ours| *ours != fork) {
            return Err(Refusal::Chain { theirs: fork, ours });
        }
        let layouts = self.layouts.or_else(|| public(|rules| chain_of(&rules.name) == Some(fork)));
        let Some(layouts) = layouts else { return Ok(()) };
        match (agreement.layout, layouts.at(unix_seconds)) {
            (theirs, ours) if theirs == ours => Ok(()),
            (ShareLayout::Proven(theirs), ShareLayout::Proven(ours)) => {
                Err(Refusal::Deployment { theirs, ours })
            }
            (_, ours) => Err(Refusal::Protocol(Protocol::of_layout(ours))),
        }
    }
}

/// The layouts of the built-in network that fits.
fn public(fits: impl Fn(&NetworkRules) -> bool) -> Option<LayoutSchedule> {
    let mut networks = NetworkRules::builtin_names().filter_map(|name| NetworkRules::builtin(name).ok());
    networks.find(|rules| fits(rules))?.layouts().ok()
}
