//! Writes into a duty's records how long it waited for whom.

use std::time::Duration;

use journal::{Party, Wait};
use tokio::time::Instant;

use crate::clock::unix_micros;
use crate::committee::context::Context;
use crate::ledger::scope::Scope;
use crate::safety::slowness::micros;

impl Context {
    /// Times a request to the beacon nodes for the duty's data. What the duty waits for by plan must be over.
    pub(crate) async fn time_beacon_request<T>(&self, scope: Scope, request: impl Future<Output = T>) -> T {
        let (began, asked) = (Instant::now(), self.clock.micros_into(scope.slot, unix_micros()));
        self.ledger.update_records(scope, |record| record.micros.asked = record.micros.asked.or(Some(asked)));
        let answer = request.await;
        self.note_wait(scope, Party::BeaconNode, began.elapsed());
        answer
    }

    /// Notes one call.
    pub(crate) fn note_wait(&self, scope: Scope, party: Party, took: Duration) {
        self.ledger.update_records(scope, |record| record.waits.note(Wait { party, micros: micros(took) }));
    }

    /// Notes how long disk, etcd, remote signer and processor took within this time. Duties share their calls, so these are the node's.
    pub(crate) fn note_signing_times(&self, scope: Scope, within: Duration) {
        let waited = self.signer.times.within(within, self.guards.lag());
        self.ledger.update_records(scope, |record| waited.all().for_each(|wait| record.waits.note(wait)));
    }
}
