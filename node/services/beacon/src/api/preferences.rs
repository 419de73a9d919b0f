//! Proposer and builder preferences, sent ahead of the slot. From Gloas on they replace builder
//! registrations.
//!
//! Sources: beacon-APIs `submitProposerPreferences` (404 at a node that does not have Gloas yet),
//! `submitBuilderPreferences`.

use crate::ask::broadcast::Submission;
use crate::http::call::Call;
use crate::http::error::Result;
use crate::http::quoted::Quoted;
use crate::nodes::BeaconNodes;
use serde::{Serialize, Serializer};
use types::beacon::gloas::preferences::{SignedBuilderRequestAuth, SignedProposerPreferences};
use types::{BeaconFork, PublicKeyBytes};

/// A proposer's preferences for one builder that it uses directly.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct BuilderPreferences {
    /// The proposer's key.
    pub proposer_pubkey: PublicKeyBytes,
    /// The builder's URL.
    pub url: String,
    /// The proposer's signed authorisation of bid requests.
    pub auth: SignedBuilderRequestAuth,
    /// The most that the builder may pay in the payload instead of in its bid, in Gwei.
    #[serde(serialize_with = "quoted")]
    pub max_execution_payment: u64,
}

fn quoted<S: Serializer>(number: &u64, serializer: S) -> Result<S::Ok, S::Error> {
    Quoted(*number).serialize(serializer)
}

impl BeaconNodes {
    /// Submits signed preferences to every beacon node. Duplicates count as accepted. If a node does not
    /// accept them, [`Self::uninformed`] is incremented.
    ///
    /// # Errors
    /// See [`BeaconError`](crate::BeaconError). A batch that is accepted in part is no error: look at
    /// [`Submission::refused`].
    pub async fn submit_proposer_preferences(
        &self,
        preferences: &[SignedProposerPreferences],
    ) -> Result<Submission> {
        let path = "/eth/v1/validator/proposer_preferences";
        self.submit_batch(Call::SubmitPreferences, path, Some(BeaconFork::Gloas), preferences).await
    }

    /// Tells every node which builders to ask for which proposer.
    ///
    /// # Errors
    /// As [`Self::submit_proposer_preferences`].
    pub async fn submit_builder_preferences(&self, preferences: &[BuilderPreferences]) -> Result<Submission> {
        let path = "/eth/v1/validator/builder_preferences";
        self.submit_batch(Call::SubmitBuilderPreferences, path, Some(BeaconFork::Gloas), preferences).await
    }
}
