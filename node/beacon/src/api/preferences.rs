//! What a proposer tells the network and its builders ahead of its slot, from Gloas on. It takes the place of builder registrations.
//!
//! Sources: beacon-APIs `submitProposerPreferences` (404 at a node that does not have Gloas yet), `submitBuilderPreferences`.

use crate::ask::broadcast::Submission;
use crate::http::call::Call;
use crate::http::error::Result;
use crate::http::quoted::Quoted;
use crate::nodes::BeaconNodes;
use serde::{Serialize, Serializer};
use types::beacon::gloas::preferences::{SignedBuilderRequestAuth, SignedProposerPreferences};
use types::{BeaconFork, PublicKeyBytes};

/// What one proposer asks of one builder that it deals with directly.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct BuilderPreferences {
    /// The proposer's key.
    pub proposer_pubkey: PublicKeyBytes,
    /// Where the builder is reached.
    pub url: String,
    /// The proposer's signed authorisation of requests to it.
    pub auth: SignedBuilderRequestAuth,
    /// The most that the builder may pay in the payload instead of in its bid, in Gwei.
    #[serde(serialize_with = "quoted")]
    pub max_execution_payment: u64,
}

fn quoted<S: Serializer>(number: &u64, serializer: S) -> Result<S::Ok, S::Error> {
    Quoted(*number).serialize(serializer)
}

impl BeaconNodes {
    /// Submits signed preferences to every node. Those that a node has already count as taken. If one node does not take them,
    /// [`Self::uninformed`] counts up.
    ///
    /// # Errors
    /// See [`BeaconError`](crate::BeaconError). A batch that is accepted in part is no error: look at [`Submission::refused`].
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
