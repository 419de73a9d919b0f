//! Probes a web3signer for Gloas support. It reports no version, but it parses a request and checks the root
//! before it looks up the key: so a payload attestation for an impossible key gets "not found" only if it
//! supports Gloas.

use std::time::{Duration, Instant};

use parking_lot::Mutex;
use reqwest::StatusCode;
use types::beacon::gloas::payload_attestation::PayloadAttestationData;
use types::{BeaconFork, ChainRules, PublicKeyBytes, Root, Signable};
use vault::{Request, SignerId};

use super::api::{Reply, Web3Api};
use super::body::{NO_ENVELOPE, body};

/// How often a lack of Gloas support is rechecked: a proxy can hide an upgrade's outage.
const RECHECK_INTERVAL: Duration = Duration::from_secs(60);
/// A key that no signer holds.
const NO_KEY: PublicKeyBytes = PublicKeyBytes([0; 48]);

#[derive(Default)]
enum State {
    #[default]
    Unknown,
    Signs,
    Lacks(Instant, String),
}

#[derive(Default)]
pub(super) struct GloasSupport(Mutex<State>);

impl GloasSupport {
    /// Probes if Gloas is scheduled and the result may be stale.
    pub(super) async fn check(&self, api: &Web3Api, chain: &ChainRules, was_down: bool) {
        let is_due = match &*self.0.lock() {
            State::Unknown => true,
            State::Signs => was_down,
            State::Lacks(asked, _) => was_down || asked.elapsed() >= RECHECK_INTERVAL,
        };
        let Some(epoch) = chain.beacon.forks.epoch_of(BeaconFork::Gloas).filter(|_| is_due) else { return };
        let slot = chain.network.first_slot(epoch);
        let data = PayloadAttestationData {
            beacon_block_root: Root::ZERO,
            slot,
            payload_present: false,
            blob_data_available: false,
        };
        let signer = SignerId { validator: NO_KEY, share: NO_KEY };
        let Ok(body) = body(&Request { signer, slot, object: Signable::PayloadAttestation(data) }, chain)
        else {
            return;
        };
        let cause = match api.sign(NO_KEY, &body).await {
            Ok(Reply::Signed(_) | Reply::NoKey) => {
                tracing::info!("web3signer supports Gloas, with one exception: {NO_ENVELOPE}");
                *self.0.lock() = State::Signs;
                return;
            }
            Ok(Reply::Refused(StatusCode::BAD_REQUEST)) => {
                "it is too old for Gloas: upgrade it to 26.9.0 or newer".to_owned()
            }
            Ok(Reply::Refused(status)) => format!(
                "it returns {status} to a Gloas request: check that its --network has the fork, which may need a newer release"
            ),
            Err(error) => format!("it did not respond to a Gloas request ({error})"),
        };
        let why = format!(
            "from epoch {epoch} on web3signer cannot sign aggregates, payload attestations and proposer preferences, and perhaps blocks; {cause}"
        );
        if was_down || self.missing_support().is_some_and(|old| old != why) {
            tracing::warn!("{why}");
        }
        *self.0.lock() = State::Lacks(Instant::now(), why);
    }

    /// Describes missing support.
    pub(super) fn missing_support(&self) -> Option<String> {
        if let State::Lacks(_, why) = &*self.0.lock() { Some(why.clone()) } else { None }
    }
}
