//! The judge of payloads, against cases that were worked out on paper. Operator 1 has the payload, which is signed about 0.6 s into the slot.

use anyhow::{Result, bail, ensure};

use super::blocks::{START_MS, committee};
use crate::history;
use crate::injection::Injection;
use crate::invariants::Invariant;
use crate::scenario::{
    Activation, BeaconClient, Client, Fault, Incident, Outage, OutageKind, Publisher, SLOT_MS, Scenario,
};

const CLIENTS: [BeaconClient; 4] =
    [BeaconClient::Lighthouse, BeaconClient::Prysm, BeaconClient::Teku, BeaconClient::Nimbus];

/// What must become of the payload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Expected {
    OwedAndOut,
    OwedAndLost,
    ExcusedAndLost,
}

fn node(client: BeaconClient, import_ms: u64) -> Publisher {
    Publisher { operator: 1, client, import_ms, ..Publisher::default() }
}

fn out(client: BeaconClient, kind: OutageKind, until_ms: u64) -> Publisher {
    Publisher { outage: Some(Outage { kind, ms: 0..until_ms }), ..node(client, 300) }
}

fn day(publishers: Vec<Publisher>) -> Scenario {
    let committee = committee(Activation::Before, Client::Capstan, 100);
    Scenario { publishers, ..committee.with_setup(1, |setup| setup.builds_locally = true) }
}

fn judge(name: &str, scenario: &Scenario, injection: Injection, expected: Expected) -> Result<()> {
    scenario.validate()?;
    let history = history::run(scenario, injection);
    let broken = history.violation.as_ref().map(|violation| violation.invariant);
    let fates: Vec<_> = history.totals.payloads.keys().map(|fate| (fate.is_owed, fate.is_on_chain)).collect();
    let found = match (fates.as_slice(), broken) {
        ([(true, true)], None) => Expected::OwedAndOut,
        ([(true, false)], Some(Invariant::Payloads)) => Expected::OwedAndLost,
        ([(false, false)], None) => Expected::ExcusedAndLost,
        _ => bail!("{name}: {:?}, {:?}", history.totals.payloads, history.violation),
    };
    ensure!(found == expected, "{name}: {found:?} in place of {expected:?}");
    Ok(())
}

/// A payload is owed for as long as one node can take it, and an early one is lost at the clients that drop its blobs.
pub fn fates() -> Result<()> {
    use Expected::{ExcusedAndLost, OwedAndLost, OwedAndOut};
    use OutageKind::{Down, Hung};
    for client in CLIENTS {
        let restart = Incident {
            fault: Fault::BeaconRestart,
            operators: vec![1],
            ms: START_MS + 500..START_MS + 3_000,
        };
        let cases = [
            ("an import", day(vec![node(client, 300)]), OwedAndOut),
            ("a long import", day(vec![node(client, 4_700)]), OwedAndOut),
            ("too long an import", day(vec![node(client, 5_500)]), ExcusedAndLost),
            ("beside a hung node", day(vec![out(client, Hung, SLOT_MS), node(client, 300)]), OwedAndOut),
            ("beside one that is down", day(vec![out(client, Down, SLOT_MS), node(client, 300)]), OwedAndOut),
            ("hung for a while", day(vec![out(client, Hung, 4_600)]), OwedAndOut),
            ("back in time", day(vec![out(client, Down, 4_600)]), OwedAndOut),
            ("back too late", day(vec![out(client, Down, 5_800)]), ExcusedAndLost),
            ("a restart", Scenario { incidents: vec![restart], ..day(vec![node(client, 300)]) }, OwedAndOut),
        ];
        for (name, scenario, expected) in cases {
            judge(&format!("{client:?}, {name}"), &scenario, Injection::NONE, expected)?;
        }
        let drops_blobs = matches!(client, BeaconClient::Teku | BeaconClient::Nimbus);
        judge(
            &format!("{client:?}, sent at once"),
            &day(vec![node(client, 300)]),
            Injection::of(&["payload-sent-with-its-block"]),
            if drops_blobs { OwedAndLost } else { OwedAndOut },
        )?;
    }
    Ok(())
}
