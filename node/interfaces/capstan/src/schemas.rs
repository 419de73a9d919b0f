//! What each command prints with `--json`. [`crate::output::Output`] prints only the types that are listed
//! here, and `deploy/commands` has their JSON Schemas.

use std::collections::BTreeMap;

use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::Serialize;
use serde_json::{Value, json};

use crate::commands::{
    backup, check, checkpoint, cluster, dkg, doctor, history, import, init, manual, network_key,
    operator_key, operator_register, operator_show, operators, registry, report, standby, trial,
    validator_split, validator_status,
};
use crate::{chain, ledger, output};

/// A type that has a published schema. It gets one by a line in this file's list.
pub trait Published: Serialize + sealed::Listed {}

mod sealed {
    /// Out of other modules' reach, so that they cannot implement [`super::Published`].
    pub trait Listed {}
}

/// Makes the schema of one type, without a reference to itself.
type Describe = fn(&mut SchemaGenerator) -> Schema;

macro_rules! published {
    ($($printed:ty => $($command:literal),+;)+) => {
        $(
            impl sealed::Listed for $printed {}
            impl Published for $printed {}
        )+

        const PRINTED: &[(Describe, &[&str])] = &[$((<$printed>::json_schema, &[$($command),+])),+];
    };
}

published! {
    output::Failure => "error";

    init::Initialized => "init";
    check::Report => "run";
    doctor::diagnosis::Diagnosis => "doctor";
    trial::report::Report => "trial";
    daemon::control::reload::Reloaded => "reload";
    daemon::control::Drained => "drain";
    daemon::control::Released => "release-brake";
    backup::save::Saved<'_> => "backup";
    backup::restore::Restored => "restore";
    import::Imported<'_> => "import ssv", "import anchor";

    operator_key::Shown<'_> => "operator key new", "operator key show";
    operator_register::OperatorRegistration => "operator register";
    operator_show::Shown => "operator show";
    operators::OperatorList => "operators";
    chain::args::CallResult =>
        "operator fee declare", "operator fee reduce", "operator fee execute", "operator fee cancel",
        "operator withdraw", "operator private", "operator public", "operator remove",
        "operator whitelist add", "operator whitelist remove",
        "operator whitelist set-contract", "operator whitelist remove-contract",
        "cluster withdraw", "cluster liquidate", "cluster reactivate", "cluster migrate", "cluster update-balance",
        "account fee-recipient", "account approve";

    validator_split::ValidatorsSplit => "validator split";
    staking::ValidatorsRegistered => "validator register";
    staking::Report => "validator ready";
    staking::Moved => "validator move";
    validator_status::Statuses => "validator status";
    staking::Requested =>
        "validator request exit", "validator request withdrawal",
        "validator request compounding", "validator request consolidation";
    staking::ValidatorsLeft => "validator exit", "validator remove";

    cluster::check::CheckResult => "cluster check";
    cluster::list::Listing<'_> => "cluster list";
    staking::ToppedUp => "cluster deposit";
    cluster::calls::NotDeposited => "cluster deposit";
    cluster::calls::NotWithdrawn => "cluster withdraw";

    dkg::Finished => "dkg init", "dkg resign", "dkg reshare";
    dkg::existing::ToSign => "dkg resign", "dkg reshare";
    dkg::ping::Pinged => "dkg ping";
    network_key::CreatedKey<'_> => "network key new";
    network_key::Shown => "network key show";

    api::Status => "status";
    api::Validators => "validators";
    ledger::report::Report => "duty";
    ledger::digest::Digest => "duties";
    api::Rewards => "rewards";
    events::Event => "events";
    events::delivery::EventsStatus => "events subscribers";
    api::DeadLetters => "events dead-letters";
    api::Resent => "events resend";
    api::TestEvent => "events test";
    report::disks::Written<'_> => "report";

    history::Shown => "history show";
    history::Exported<'_> => "history export";
    history::Imported<'_> => "history import";
    standby::Created => "standby init";
    standby::Dissolved => "standby dissolve";
    registry::Shown => "registry digest";
    registry::digest::NodeDigest => "registry digest";
    registry::verify::Verified => "registry verify";
    registry::snapshot::Written<'_> => "registry snapshot";
    registry::restore::Restored => "registry restore";
    api_client::checkpoints::Offer => "checkpoint write";
    checkpoint::Listed => "checkpoint show";
    manual::Script => "completions";
    manual::Pages => "manpages";
}

/// The schema (draft 2020-12) of each command's result by its words, and that of every error as `error`. Each
/// stands alone, and allows fields that later versions add.
#[must_use]
pub fn schemas() -> BTreeMap<&'static str, Value> {
    let commands = PRINTED.iter().flat_map(|(_, commands)| commands.iter().copied());
    commands.map(|command| (command, schema_of(command))).collect()
}

fn schema_of(command: &str) -> Value {
    let mut generator = SchemaSettings::draft2020_12().for_serialize().into_generator();
    let printed = PRINTED.iter().filter(|(_, commands)| commands.contains(&command));
    let mut forms: Vec<_> = printed.map(|(describe, _)| describe(&mut generator)).collect();
    if command == "events" {
        forms = vec![generator.subschema_for::<events::Event>()];
    }
    events::describe_data(&mut generator);
    let mut root = match <[Schema; 1]>::try_from(forms) {
        Ok([only]) => only,
        Err(forms) => schemars::json_schema!({ "anyOf": forms }),
    };
    let definitions = generator.take_definitions(false);
    if !definitions.is_empty() {
        root.insert("$defs".into(), definitions.into());
    }
    let mut root = root.to_value();
    root["$schema"] = json!(generator.settings().meta_schema);
    root["title"] = json!(format!("capstan {command}"));
    api::simplify_schemas(&mut root);
    root.sort_all_objects();
    root
}
