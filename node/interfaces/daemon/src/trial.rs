//! A trial: an observer in the place of an operator whose own node goes on working
//! (`decisions/0141-trial.md`).
//!
//! [`RunningNode`] reads that node's configuration, [`folder`] keeps the trial's files separate, and [`run`]
//! starts the observer and watches it for some epochs.

mod anchor;
pub mod folder;
mod running;
mod usage;
mod validators;
mod watch;

use std::sync::{Arc, OnceLock};

use anyhow::Result;
use common::Reporter;
use operator::dry_run::DryRun;
use tokio_util::sync::CancellationToken;
use types::OperatorId;

pub use self::running::{Client, RunningNode};
pub use self::usage::Usage;
pub use self::validators::Comparison;
pub use self::watch::{Seen, Start, Trip};
use crate::config::{Layers, Loaded};
use crate::control::reload::Reloader;
use crate::control::server::ControlSignals;
use crate::lifecycle::stop_on_signals;
use crate::setup::Setup;
use crate::view::View;
use crate::{logging, wire};

/// Trial options.
#[derive(Debug, Clone)]
pub struct Order {
    /// The operator id.
    pub operator: OperatorId,
    /// Its node.
    pub node: RunningNode,
    /// For how many epochs duties are judged.
    pub epochs: u64,
    /// Whether the beacon nodes are asked for a block.
    pub asks_block: bool,
}

/// The trial state that the node's wiring needs.
pub(crate) struct Trial {
    pub dry_run: Arc<DryRun>,
    view: OnceLock<Arc<View>>,
}

impl Trial {
    /// Lets the trial see the node.
    pub(crate) fn set_view(&self, view: &Arc<View>) {
        self.view.get_or_init(|| Arc::clone(view));
    }
}

/// Runs the observer of this configuration until the epochs are over, it fails, or a signal comes.
///
/// # Errors
/// It cannot start. Later failures are in [`Seen::failure`].
pub async fn run(order: &Order, layers: Layers, loaded: Loaded, out: impl Reporter + Copy) -> Result<Seen> {
    let filter = logging::start(&loaded.config.log)?;
    // A signal stops the watch first, as it still has to query the node.
    let (interrupt, stop) = (stop_on_signals()?, CancellationToken::new());
    let signals = ControlSignals::catch()?;
    let starting = wire::begin(&loaded.config, stop.clone()).await;
    let mut setup = Setup::open(loaded.config.clone(), stop.clone(), out)?;
    let dry_run = Arc::new(DryRun::new(order.operator, setup.proposals(), order.asks_block));
    let trial = Arc::new(Trial { dry_run, view: OnceLock::new() });
    setup.trial = Some(Arc::clone(&trial));
    let config = loaded.config.clone();
    let reloader = Reloader::new(layers, loaded, Arc::clone(&setup.rules), filter)?;
    let watch = async {
        let seen = watch::watch(&trial, order, &config, [&interrupt, &stop], &out).await;
        stop.cancel();
        seen
    };
    let node = wire::run(starting, setup, reloader, signals, |_| (1, api_client::ErrorCode::Failed));
    let (ended, mut seen) = tokio::join!(Box::pin(node), Box::pin(watch));
    seen.failure = ended.err().map(|error| format!("{error:#}")).or(seen.failure);
    Ok(seen)
}
