//! What the contract said of strangers: as logs for a first start, or as the registry of a node that has read
//! them.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use alloy_primitives::{hex, keccak256};
use anyhow::{Context, Result};
use bench::main_network::{Strangers, cache};
use crypto::rsa::OperatorPrivateKey;
use rand_chacha::ChaCha20Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};
use rayon::prelude::*;
use registry::{BlockRef, Member, OperatorRow, OwnerRow, ValidatorRow};
use ssz::Encode;
use store::{Batch, RegistryDb, RegistryTable};
use types::{Address, PublicKeyBytes};

use crate::commands::registry::chain::{Log, hash, operator, validator};
use crate::commands::registry::corpus::{self, PER_OWNER, Registration};

/// The block of the contract's deployment, and the last that a written registry has.
const FIRST_BLOCK: u64 = 1;
/// Blocks over which strangers register. That is denser than on the main network, so that a reading by blocks
/// takes more at once.
const REGISTERING: usize = 26_000;
/// Blocks without logs after those, in which Glamsterdam begins. A first start ends in the second stretch of
/// them.
const FORKING: u64 = 400;
const STARTING: u64 = 1_000;
/// Rows in one commit.
const TOGETHER: usize = 10_000;

/// The chain before operator 1's validators were registered.
#[derive(Default)]
pub struct Past {
    /// By block.
    pub logs: BTreeMap<u64, Vec<Log>>,
    /// The validators of strangers, in the order of their indices on the beacon chain.
    pub validators: Vec<PublicKeyBytes>,
    /// Validators that are on the beacon chain already, and register with operator 1 later.
    pub coming: Vec<PublicKeyBytes>,
    /// The data folder that operator 1 begins with.
    pub data: Option<PathBuf>,
    /// The chain is that of the main network after its fork. Only operator 1 is served these logs, since the
    /// other nodes would take minutes to read them.
    pub is_forked: bool,
}

impl Past {
    /// With [`own_operators`], and `count` signed registrations from before Glamsterdam.
    pub fn to_be_read(strangers: &Strangers, count: usize) -> Result<Self> {
        let own = (1..).zip(own_operators()?).map(|(id, key)| operator(id, &key.public_key().to_base64()));
        let others = strangers.operators().map(|(id, key)| operator(id.get(), &key.to_base64()));
        let logs = [(FIRST_BLOCK, own.chain(others).collect()), (last_registering()? + FORKING, Vec::new())];
        let mut past = Self { logs: logs.into(), is_forked: true, ..Self::default() };
        let registrations = corpus::open(count)?;
        let log = |(number, registration): (usize, &Registration)| {
            let committee = strangers.committee_of(number).context("a stranger without a committee")?;
            let members: Vec<_> = committee.operators.iter().map(|id| id.get()).collect();
            Ok(validator(registration.owner(), &members, &registration.key, registration.shares(&members)?))
        };
        let logs = registrations.par_iter().enumerate().map(log).collect::<Result<Vec<_>>>()?;
        for (number, (registration, log)) in registrations.iter().zip(logs).enumerate() {
            let block = FIRST_BLOCK + 1 + u64::try_from(number * REGISTERING / count)?;
            past.logs.entry(block).or_default().push(log);
            past.validators.push(registration.key);
        }
        Ok(past)
    }

    /// What follows [`Self::to_be_read`] for a node that has read it into this data folder.
    pub fn read_into(data: PathBuf, validators: Vec<PublicKeyBytes>) -> Result<Self> {
        let logs = [(last_registering()? + FORKING + STARTING, Vec::new())].into();
        Ok(Self { logs, validators, data: Some(data), is_forked: true, ..Self::default() })
    }

    /// With `count` validators that operator 1 has in its registry from the start. The rows are written
    /// directly, once, and kept: to verify their registrations would take minutes, and with ten times the
    /// main network's a third of an hour.
    pub fn read_already(strangers: &Strangers, count: usize) -> Result<Self> {
        let validators: Vec<_> = (0..count).map(Strangers::key_of).collect();
        let data = cache::folder()?.join(format!("read-registry-{count}-{}", fingerprint(strangers)));
        if !data.exists() {
            let partial = tempfile::tempdir_in(cache::folder()?)?;
            write_registry(&RegistryDb::open(partial.path())?, strangers, &validators)?;
            fs::rename(partial.path(), &data)?;
        }
        Ok(Self { validators, data: Some(data), ..Self::default() })
    }
}

/// The first block after these.
pub fn end_of(logs: &BTreeMap<u64, Vec<Log>>) -> u64 {
    logs.last_key_value().map_or(FIRST_BLOCK, |(block, _)| *block) + 1
}

fn last_registering() -> Result<u64> {
    Ok(FIRST_BLOCK + u64::try_from(REGISTERING)?)
}

/// The operators whose ids the strangers leave to real nodes. They are kept, like the registries that have
/// them.
pub fn own_operators() -> Result<Vec<OperatorPrivateKey>> {
    cache::keys_in(&cache::folder()?.join("own-operators.pem"), Strangers::LAST_OWN_OPERATOR)
}

/// Tells these strangers from those of another version of this program.
pub fn fingerprint(strangers: &Strangers) -> String {
    let mut bytes: Vec<u8> = strangers.operators().flat_map(|(_, key)| key.fingerprint()).collect();
    for committee in strangers.committees() {
        bytes.extend(committee.id.0);
        bytes.extend(committee.validators.iter().take(1).flat_map(|(index, _)| index.get().to_le_bytes()));
        bytes.extend(committee.validators.len().to_le_bytes());
    }
    hex::encode(&keccak256(bytes)[..4])
}

/// The layout is that of `migrations/registry`.
fn write_registry(db: &RegistryDb, strangers: &Strangers, validators: &[PublicKeyBytes]) -> Result<()> {
    let (mut batch, mut rng) = (Batch::new(), ChaCha20Rng::seed_from_u64(3));
    for (id, key) in strangers.operators() {
        let row = OperatorRow { id, owner: Address::repeat_byte(0xee), public_text: key.to_base64().into() };
        batch.put(RegistryTable::Operators, id.get().to_be_bytes(), row.as_ssz_bytes());
    }
    for (number, key) in validators.iter().copied().enumerate() {
        let operators = &strangers.committee_of(number).context("a stranger without a committee")?.operators;
        let members = operators.iter().map(|operator| {
            let mut share = PublicKeyBytes([0; 48]);
            rng.fill_bytes(&mut share.0);
            Member { operator: *operator, share }
        });
        let owner = corpus::owner(number);
        let row = ValidatorRow { key, owner, committee: members.collect(), liquidated: false };
        batch.put(RegistryTable::Validators, key.0, row.as_ssz_bytes());
        let row =
            OwnerRow { owner, fee_recipient: owner, next_nonce: u16::try_from(number % PER_OWNER + 1)? };
        batch.put(RegistryTable::Owners, owner.as_slice(), row.as_ssz_bytes());
        if batch.len() >= TOGETHER {
            db.commit(std::mem::replace(&mut batch, Batch::new()))?;
        }
    }
    let block = BlockRef { number: FIRST_BLOCK, hash: hash(FIRST_BLOCK) };
    for cursor in ["", "proven"] {
        batch.put(RegistryTable::Cursor, cursor, block.to_bytes());
    }
    // Otherwise the node would check the made-up share keys, and drop these validators.
    let recipients = serde_json::json!({ "known_from": 0, "spared": {}, "replaced": [] });
    let reading = serde_json::json!({ "has_checked_keys": true, "is_exact": true, "recipients": recipients });
    batch.put(RegistryTable::Cursor, "reading", serde_json::to_vec(&(block.hash, reading))?);
    db.commit(batch)?;
    Ok(())
}

/// Copies a folder with all below it, and waits until that is on the disk: otherwise it would be written
/// while votes wait for the disk.
pub fn copy(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to)?;
    fs::set_permissions(to, fs::metadata(from)?.permissions())?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        if from.is_dir() {
            copy(&from, &to)?;
        } else {
            fs::copy(&from, &to)?;
            fs::File::open(&to)?.sync_all()?;
        }
    }
    Ok(())
}
