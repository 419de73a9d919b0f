//! Finds the node that is asked which operators it hears.

use staking::chain::Registry;
use staking::chain::nodes::{Listener, MAX_ANSWER_BYTES};

use super::args::{ChainArgs, ListenerArgs};
use crate::ledger::endpoint::Endpoint;
use crate::output::Output;

impl ListenerArgs {
    /// Gives `registry` the node of `--api-url`, or else that of the configuration.
    pub(crate) fn add_to(
        &self,
        registry: Registry,
        chain: &ChainArgs,
        out: Output,
    ) -> anyhow::Result<Registry> {
        if let Some(url) = self.url()? {
            return Ok(registry.with_listener(Listener::Named(url)));
        }
        let Some(config) = chain.configuration()? else { return Ok(registry) };
        match Endpoint::configured(&config.api).and_then(|node| node.client(None, MAX_ANSWER_BYTES)) {
            Ok(client) => Ok(registry.with_listener(Listener::Configured(client))),
            Err(error) => {
                out.note(format_args!("warning: judging the operators without a node: {error:#}"));
                Ok(registry)
            }
        }
    }
}
