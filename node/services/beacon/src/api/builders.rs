//! A proposer's builder settings, from Gloas on.

use crate::http::quoted::Quoted;
use reqwest::header::HeaderValue;
use serde::Serialize;
use std::fmt;
use types::PublicKeyBytes;
use types::beacon::gloas::preferences::SignedBuilderRequestAuth;
use url::Url;

/// The builders that a beacon node asks for bids, and the minimum that a bid must pay.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BuilderConfig {
    /// Minimum for gossiped bids, in gwei.
    pub min_bid: u64,
    /// Builders that are asked directly.
    pub builders: Vec<BuilderEntry>,
}

/// One builder that a beacon node asks directly.
#[derive(Clone, PartialEq, Eq)]
pub struct BuilderEntry {
    /// The builder's URL.
    pub url: String,
    /// The proposer's authorisation to request a bid.
    pub auth: SignedBuilderRequestAuth,
    /// Keys that may sign the builder's bids; any if empty.
    pub public_keys: Vec<PublicKeyBytes>,
    /// Cap on how much of a promised execution payment counts, in gwei.
    pub max_execution_payment: u64,
    /// The builder's minimum bid, in gwei.
    pub min_bid: u64,
    /// Weight of the bid against the local payload, in percent.
    pub boost: u64,
}

/// Hides URL and auth, which may hold access tokens.
impl fmt::Debug for BuilderEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BuilderEntry").finish_non_exhaustive()
    }
}

/// How a bid is weighed against other blocks.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BidTerms {
    /// Its weight, in percent.
    pub boost: u64,
    /// How much of a promised payment counts, in gwei.
    pub max_execution_payment: u64,
}

/// The body of the request for a block (beacon-APIs `BuilderConfig`).
#[derive(Serialize)]
pub(crate) struct Body<'a> {
    min_bid: Quoted,
    builder_boost_factor: Quoted,
    builders: Vec<EntryBody<'a>>,
}

#[derive(Serialize)]
struct EntryBody<'a> {
    url: &'a str,
    auth: &'a SignedBuilderRequestAuth,
    builder_pubkeys: &'a [PublicKeyBytes],
    max_execution_payment: Quoted,
    min_bid: Quoted,
    builder_boost_factor: Quoted,
}

impl BuilderConfig {
    /// Returns the terms of a bid from one of these builders, for which a beacon node has sent `named` as
    /// `Eth-Builder-Url`. `None` if there is no builder.
    ///
    /// Several entries may have that URL, as relays behind one sidecar do, and any may be meant if none has
    /// it. The bid then gets the lowest of their terms.
    pub(crate) fn terms_of(&self, named: Option<&HeaderValue>) -> Option<BidTerms> {
        // Lighthouse 9.0.0 returns the URL as it has parsed it, which adds a slash after the host.
        let named = named.and_then(|url| Url::parse(url.to_str().ok()?).ok());
        let is_named = |entry: &&BuilderEntry| named.is_some() && Url::parse(&entry.url).ok() == named;
        let mut possible: Vec<_> = self.builders.iter().filter(is_named).collect();
        if possible.is_empty() {
            possible.extend(&self.builders);
        }
        Some(BidTerms {
            boost: possible.iter().map(|entry| entry.boost).min()?,
            max_execution_payment: possible.iter().map(|entry| entry.max_execution_payment).min()?,
        })
    }

    /// Builds the request body. `boost` is the weight of gossiped bids.
    pub(crate) fn body(&self, boost: u64) -> Body<'_> {
        let builders = self.builders.iter().map(|entry| EntryBody {
            url: &entry.url,
            auth: &entry.auth,
            builder_pubkeys: &entry.public_keys,
            max_execution_payment: Quoted(entry.max_execution_payment),
            min_bid: Quoted(entry.min_bid),
            builder_boost_factor: Quoted(entry.boost),
        });
        Body {
            min_bid: Quoted(self.min_bid),
            builder_boost_factor: Quoted(boost),
            builders: builders.collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use types::beacon::gloas::preferences::BuilderRequestAuth;
    use types::{ByteList, SignatureBytes, Slot};

    #[test]
    fn a_builder_is_sent_with_the_fields_of_the_api_and_never_printed() {
        let auth = BuilderRequestAuth { data: ByteList::new(b"ab".to_vec()).unwrap(), slot: Slot(30) };
        let entry = BuilderEntry {
            url: "https://secret@builder.example".into(),
            auth: auth.sign(SignatureBytes([9; 96])),
            public_keys: vec![PublicKeyBytes([5; 48])],
            max_execution_payment: 1,
            min_bid: 2,
            boost: u64::MAX,
        };
        let config = BuilderConfig { min_bid: 4, builders: vec![entry] };
        let expected = json!({ "min_bid": "4", "builder_boost_factor": "90", "builders": [{
            "url": "https://secret@builder.example",
            "auth": { "message": { "data": "0x6162", "slot": "30" }, "signature": format!("0x{}", "09".repeat(96)) },
            "builder_pubkeys": [format!("0x{}", "05".repeat(48))],
            "max_execution_payment": "1", "min_bid": "2", "builder_boost_factor": "18446744073709551615",
        }] });
        assert_eq!(serde_json::to_value(config.body(90)).unwrap(), expected);
        assert!(!format!("{config:?}").contains("secret"));
    }
}
