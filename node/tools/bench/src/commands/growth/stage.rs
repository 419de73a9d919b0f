//! The scripted world of one size, and the commands that are measured in it.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use bench::main_network::cache;
use crypto::rsa::OperatorPrivateKey;
use rayon::prelude::*;
use tempfile::TempDir;
use tokio::runtime::Runtime;
use types::Slot;
use url::Url;

use super::meter::{self, Cost, Done};
use super::table::Column;
use crate::commands::checkpoint::client;
use crate::commands::checkpoint::history::{History, Others};
use crate::commands::committee::beacon_chain::{BeaconChain, SECONDS_PER_SLOT, SLOTS_PER_EPOCH};
use crate::commands::committee::beacon_node::World;
use crate::commands::committee::cluster::{Cluster, OWNER, register};
use crate::commands::committee::node::Site;
use crate::commands::registry::corpus;
use crate::commands::support::unix_seconds;

/// The epoch in which a stage begins: the chain is more than a year old.
pub const EPOCH: u64 = 90_000;
/// Validators in each of the owner's clusters.
pub const IN_A_CLUSTER: usize = 10;

/// All inputs are in proportion to the operator's validators.
#[derive(Clone, Copy)]
pub struct Size {
    pub validators: usize,
    /// Validators of other owners.
    pub strangers: usize,
    /// Whether the beacon node knows the strangers' validators too, and sees all attest.
    pub is_at_work: bool,
}

impl Size {
    pub const fn of(validators: usize) -> Self {
        Self { validators, strangers: validators * 15, is_at_work: false }
    }

    const fn operators(self) -> usize {
        self.validators * 2 / 3
    }

    /// The operators of each validator.
    pub fn committees(self) -> Vec<[u64; 4]> {
        (4..).flat_map(|last| [[1, 2, 3, last]; IN_A_CLUSTER]).take(self.validators).collect()
    }
}

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} validators in {} clusters, ", self.validators, self.validators / IN_A_CLUSTER)?;
        write!(f, "beside {} of others; {} operators", self.strangers, self.operators())
    }
}

pub struct Stage<'a> {
    pub size: Size,
    pub cluster: Cluster,
    pub site: Site,
    pub beacon: Url,
    /// Unix seconds of slot 0.
    pub genesis: u64,
    /// The process id of the node, while it runs.
    pub node: Option<u32>,
    pub column: Column<'a>,
    pub runtime: Runtime,
    world: Arc<World>,
    _folder: TempDir,
}

impl<'a> Stage<'a> {
    pub fn new(program: &Path, size: Size, column: Column<'a>) -> Result<Self> {
        // Gigabytes, for which the folder of temporary files may be too small.
        let folder =
            tempfile::Builder::new().prefix("commands-").tempdir_in(cache::folder()?.canonicalize()?)?;
        let committees = size.committees();
        let mut cluster = cluster(&committees)?;
        let strangers = corpus::open(size.strangers)?;
        let known = strangers.iter().filter(|_| size.is_at_work).map(|one| one.key);
        let known = cluster.validators.iter().copied().chain(known).collect();
        let others = Others { strangers, last_operator: size.operators().try_into()?, full: 1 };
        let history = Arc::new(History::new(&mut cluster, &committees, &others)?);
        let runtime = Runtime::new()?;
        let execution = runtime.block_on(client::serve(history, u64::MAX, Duration::ZERO))?;

        let slot = EPOCH * SLOTS_PER_EPOCH;
        let genesis = unix_seconds()? - slot * SECONDS_PER_SLOT;
        let mut chain = BeaconChain::new(genesis, known);
        // They stay active but get no duties, whose cost would be counted with that of the commands.
        chain.validators.clear();
        let world = if size.is_at_work { World::at_work(chain) } else { World::new(chain) };
        world.chain.propose(Slot(slot - 1))?;
        runtime.spawn(Arc::clone(&world).produce_blocks());
        let beacon = runtime.block_on(world.serve(0))?;

        let site = Site { has_builder: false, ..Site::of(program.to_owned(), folder.path(), execution) };
        site.write_network()?;
        Ok(Self { size, cluster, site, beacon, genesis, node: None, column, runtime, world, _folder: folder })
    }

    /// So far.
    pub fn beacon_requests(&self) -> usize {
        self.world.records().traffic.values().map(|traffic| traffic.requests).sum()
    }

    /// What `capstan` with the words of `line` costs.
    pub fn cost(&self, line: &str, done: Done<'_>) -> Result<Cost> {
        let work = || meter::command(&self.site.program, line, &self.site.folder, done);
        self.node.map_or_else(work, |pid| meter::with_node(pid, work))
    }

    /// Makes a row of that. It must end with 0, and print `expected`.
    pub fn command(&mut self, name: &str, line: &str, expected: &str) {
        self.row(name, line, Done::Prints(expected));
    }

    pub fn row(&mut self, name: &str, line: &str, done: Done<'_>) {
        let cost = self.cost(line, done);
        self.column.add(name, cost);
    }
}

/// Only the first four operators have keys: nobody opens the shares of the others.
fn cluster(committees: &[[u64; 4]]) -> Result<Cluster> {
    let Cluster { operators, mut logs, .. } = Cluster::new(1)?;
    logs.truncate(operators.len());
    let keys: BTreeMap<u64, _> = (1..).zip(operators.iter().map(OperatorPrivateKey::public_key)).collect();
    let key_of = |id: u64| keys.get(&id.min(4)).copied();
    let registered =
        committees.par_iter().enumerate().map(|(nonce, ids)| register(OWNER, nonce, ids, key_of));
    let (validators, added): (Vec<_>, Vec<_>) = registered.collect::<Result<Vec<_>>>()?.into_iter().unzip();
    logs.extend(added);
    Ok(Cluster { operators, validators, logs })
}
