//! The types that are rare on a local network, against their published schemas. The judge is Ajv; `scripts/setup` installs it.

use std::collections::BTreeSet;

use registry::{Action, Activity, ValidatorSet};
use types::{Address, OperatorId};

use super::contract::activity;
use super::*;
use crate::Cursor;

fn schema_problem(events: &[Event]) -> String {
    let script = "import('./schemas.mjs').then((m) => process.stdout.write(m.schemaProblem(JSON.parse(process.argv[1]))))";
    let ended = std::process::Command::new("node")
        .args(["-e", script, &serde_json::to_string(events).unwrap()])
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../scripts/devnet.d/judge/events"))
        .output()
        .expect("node: run scripts/setup");
    assert!(ended.status.success(), "{}", String::from_utf8_lossy(&ended.stderr));
    String::from_utf8(ended.stdout).unwrap()
}

#[test]
fn rare_events_fit_their_schemas() {
    let mut late = activity(&[(4, 0xa4), (5, 0xa5)]);
    Arc::make_mut(Arc::make_mut(&mut late.entries).values_mut().next().unwrap()).action =
        Action::ClusterReactivated { owner: Address::ZERO, operators: vec![OperatorId(1)] };
    let skipped = Activity { first_block: 150, highest_block: 200, ..activity(&[]) };
    let (journal, full) = (Journal::new(), Journal::keeping(Retention { bytes: 0, ..EVERYTHING }));
    for step in [activity(&[(5, 0xa5)]), activity(&[]), activity(&[(5, 0xa5)]), late, skipped] {
        journal.log.report_contract(&step, None, &ValidatorSet::empty()).unwrap();
    }
    full.append(1);
    let mut events = full.log.read(Start::After(Cursor::default()), &Filter::default(), 1).unwrap().events;
    events.extend(journal.all());
    let kinds: BTreeSet<_> = events.iter().map(|event| event.kind.as_str()).collect();
    assert!(
        kinds.is_superset(&["cluster.reactivated", "event.restored", "log.gap", "registry.repaired"].into())
    );
    assert_eq!(schema_problem(&events), "");
    events[0].data["left_out"] = "one".into();
    assert!(schema_problem(&events).contains("left_out"));
}
