//! The tasks of the node, wired in the order in which they need each other.
//!
//! The API opens first, so that a node which waits for a beacon node says so; it closes last, and so also
//! reports the shutdown. Blocking work (databases, arming, parsing keys) runs on separate threads.

mod opening;
mod parts;

use std::sync::{Arc, OnceLock};

use futures::TryFutureExt;
use tokio_util::sync::CancellationToken;

use self::parts::{Reloadable, Wiring};
use crate::config::NodeConfig;
use crate::control::reload::Reloader;
use crate::control::server::{ControlServer, ControlSignals, ExitCodeOf};
use crate::lifecycle::Tasks;
use crate::ports::Ports;
use crate::setup::Setup;
use crate::tasks::{schedule_change, status_log};
use crate::{events, expected_fork, slashings};

/// A node that has opened nothing but its HTTP ports.
pub struct Starting {
    tasks: Tasks,
    ports: Ports,
}

/// The first startup step, before [`Setup::open`]: logs the start and opens the HTTP ports.
pub async fn begin(config: &NodeConfig, stop: CancellationToken) -> Starting {
    tracing::info!(version = env!("CARGO_PKG_VERSION"), "starting");
    let (mut tasks, mut ports) = (Tasks::new(stop), Ports::default());
    // A port that is taken is tried again after the databases: if two nodes share a data directory, that is
    // the error to report.
    let _taken = ports.listen(config, &mut tasks).await;
    Starting { tasks, ports }
}

/// Starts the tasks one after the other and waits until the node is stopped.
///
/// # Errors
/// A task cannot be started, or ended by itself; see [`crate::errors`] for errors that a restart does not
/// fix.
pub async fn run(
    Starting { mut tasks, ports }: Starting,
    setup: Setup,
    reloader: Reloader,
    signals: ControlSignals,
    exit_code: ExitCodeOf,
) -> anyhow::Result<()> {
    match Box::pin(start_tasks(ports, setup, reloader, signals, exit_code, &mut tasks)).await {
        Ok(()) => tasks.run().await,
        Err(error) => tasks.close(Err(error)).await,
    }
}

/// Starts the tasks; they are stopped in the opposite order. Ends early, without an error, when the node is
/// stopped meanwhile.
async fn start_tasks(
    ports: Ports,
    setup: Setup,
    reloader: Reloader,
    signals: ControlSignals,
    exit_code: ExitCodeOf,
    tasks: &mut Tasks,
) -> anyhow::Result<()> {
    // Tasks that need no beacon node.
    let opened = opening::open(&setup, ports, tasks).await?;
    let node = &opened.node;
    tasks.start("events", |stop| events::run(Arc::clone(node), stop));
    tasks.start_cancellable("status log", status_log::run(Arc::clone(node)));
    let reloadable = Reloadable::of(&reloader);
    let control = Arc::new(ControlServer {
        node: Arc::clone(node),
        reloader: reloader.into(),
        vault: OnceLock::new(),
        history_at_start: opened.history_at_start,
        exit_code,
    });
    tasks.start("control", |stop| Arc::clone(&control).run(opened.socket, signals, stop));

    // Signing, once the chain is known.
    let Some(spec) = setup.stop.run_until_cancelled(node.beacon.wait_for_chain()).await else {
        return Ok(());
    };
    let spec = spec?;
    let fork_is_known = expected_fork::wait_until_known(&node.beacon, &setup.rules, &spec);
    let Some(()) = Box::pin(setup.stop.run_until_cancelled(fork_is_known)).await.transpose()? else {
        return Ok(());
    };
    let mut wiring = Wiring::new(&setup, node, spec, reloadable, tasks)?;
    let keys = wiring.open_vault(opened.history, opened.signer, &control.vault).await?;
    wiring
        .tasks
        .start("slashings", |stop| slashings::watch::run(Arc::clone(node), wiring.clock.clone(), stop));
    let Some(signing) = setup.stop.run_until_cancelled(wiring.prepare_signing(keys.vault)).await else {
        return Ok(());
    };
    let signing = signing?;

    // Duties' inputs.
    let (registry, follower) = wiring.open_registry(keys.remote.clone(), signing.as_ref()).await?;
    crate::retired::discard_shares(&setup.config.data_dir, keys.remote.as_deref());
    let (checkpoints, follower) = wiring.start_checkpoints(&registry, follower)?;
    let journal = wiring.start_journal(&registry, opened.receivers);
    let p2p = wiring.start_network(journal.exporter).await?;
    let known =
        wiring.start_monitors(&registry, &p2p.network, keys.remote, checkpoints, journal.dropped_traces);
    wiring.tasks.start_cancellable("registry", follower.run().err_into());
    let restart =
        schedule_change::run(node.beacon.clone(), Arc::clone(wiring.clock.rules()), registry.sets());
    wiring.tasks.start_cancellable("fork watch", restart);
    wiring.start_bookkeeping(&known, opened.stakes);
    if let Some(signing) = &signing {
        wiring.start_justified_epoch_loop(signing);
    }
    wiring.shut_down_at_stop(p2p.network.clone());

    // The duties.
    match signing {
        None => wiring.start_observer(registry, p2p, journal.log),
        Some(signing) => {
            wiring.start_ceremonies(opened.ceremonies, &registry);
            wiring.start_operator(signing, registry, p2p, journal.log);
        }
    }
    Ok(())
}
