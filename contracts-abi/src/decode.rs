//! Decodes logs into events.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use alloy_primitives::{Address, B256, U256};
use ethers_core::abi::{Event, Token};

use crate::abi;
use crate::cluster::Cluster;
use crate::convert::{from_ethers_address, from_ethers_u256};
use crate::event::RegistryEvent;
use crate::operator_key;
use crate::read::{self, Fault};

/// A log with the topic of a known event, but with malformed other topics or data.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("undecodable {event}: {fault}")]
pub struct DecodeError {
    /// The event's name.
    pub event: &'static str,
    /// The defect.
    pub fault: Fault,
}

static EVENTS: LazyLock<BTreeMap<B256, &'static Event>> = LazyLock::new(|| {
    let all = abi::all().into_iter().flat_map(ethers_core::abi::Abi::events);
    all.map(|event| (B256::from(event.signature().0), event)).collect()
});

/// First topic and name of every event of v1 and v2.
pub fn known_topics() -> impl Iterator<Item = (B256, &'static str)> {
    EVENTS.iter().map(|(topic, event)| (*topic, event.name.as_str()))
}

/// Whether a log with this first topic is an event of v1 or v2.
#[must_use]
pub fn is_known_topic(topic: &B256) -> bool {
    EVENTS.contains_key(topic)
}

/// The first topic of the event with this name. `None` if there is none, or (one case:
/// `OperatorMaximumFeeUpdated`) if the generations disagree.
#[must_use]
pub fn topic(name: &str) -> Option<B256> {
    let mut found = known_topics().filter(|(_, known)| *known == name).map(|(topic, _)| topic);
    found.next().filter(|_| found.next().is_none())
}

/// The first topics of the events that carry a cluster tuple; all of them have the owner as their second
/// topic.
#[must_use]
pub fn topics_with_cluster() -> Vec<B256> {
    const NAMES: [&str; 8] = [
        "ValidatorAdded",
        "ValidatorRemoved",
        "ClusterLiquidated",
        "ClusterReactivated",
        "ClusterDeposited",
        "ClusterWithdrawn",
        "ClusterMigratedToETH",
        "ClusterBalanceUpdated",
    ];
    NAMES.iter().filter_map(|name| topic(name)).collect()
}

/// Reads a log of the registry. `None` if it is none of its events.
///
/// # Errors
/// The log has the topic of a known event, but the other topics or the data do not fit. Such a log is skipped
/// by every node alike, without any effect.
pub fn decode(topics: &[B256], data: &[u8]) -> Result<Option<RegistryEvent>, DecodeError> {
    let Some(event) = topics.first().and_then(|topic| EVENTS.get(topic)) else { return Ok(None) };
    decode_event(event, topics, data)
        .map(Some)
        .map_err(|fault| DecodeError { event: event.name.as_str(), fault })
}

fn decode_event(event: &'static Event, topics: &[B256], data: &[u8]) -> Result<RegistryEvent, Fault> {
    // Decoded lazily, so that an ignored event is never undecodable.
    let fields = || Fields::read(event, topics, data);
    macro_rules! cluster_event {
        ($variant:ident) => {{
            let e = fields()?;
            let (owner, operator_ids, cluster) = (e.address("owner")?, e.operator_ids()?, e.cluster()?);
            RegistryEvent::$variant { owner, operator_ids, cluster }
        }};
    }
    Ok(match event.name.as_str() {
        "OperatorAdded" => {
            let e = fields()?;
            RegistryEvent::OperatorAdded {
                operator_id: e.operator_id()?,
                owner: e.address("owner")?,
                public_key: operator_key::unwrap(&e.bytes("publicKey")?)?,
                fee: e.number("fee")?,
            }
        }
        "OperatorRemoved" => RegistryEvent::OperatorRemoved { operator_id: fields()?.operator_id()? },
        "OperatorFeeDeclared" => {
            let e = fields()?;
            RegistryEvent::OperatorFeeDeclared {
                operator_id: e.operator_id()?,
                owner: e.address("owner")?,
                fee: e.number("fee")?,
            }
        }
        "OperatorFeeExecuted" => {
            let e = fields()?;
            RegistryEvent::OperatorFeeExecuted {
                operator_id: e.operator_id()?,
                owner: e.address("owner")?,
                fee: e.number("fee")?,
            }
        }
        "ValidatorAdded" => {
            let e = fields()?;
            RegistryEvent::ValidatorAdded {
                owner: e.address("owner")?,
                operator_ids: e.operator_ids()?,
                public_key: e.bytes("publicKey")?,
                shares: e.bytes("shares")?,
                cluster: e.cluster()?,
            }
        }
        "ValidatorRemoved" => {
            let e = fields()?;
            RegistryEvent::ValidatorRemoved {
                owner: e.address("owner")?,
                operator_ids: e.operator_ids()?,
                public_key: e.bytes("publicKey")?,
                cluster: e.cluster()?,
            }
        }
        "ValidatorExited" => {
            let e = fields()?;
            RegistryEvent::ValidatorExited {
                owner: e.address("owner")?,
                operator_ids: e.operator_ids()?,
                public_key: e.bytes("publicKey")?,
            }
        }
        "FeeRecipientAddressUpdated" => {
            let e = fields()?;
            RegistryEvent::FeeRecipientAddressUpdated {
                owner: e.address("owner")?,
                recipient: e.address("recipientAddress")?,
            }
        }
        "ClusterLiquidated" => cluster_event!(ClusterLiquidated),
        "ClusterReactivated" => cluster_event!(ClusterReactivated),
        "ClusterDeposited" => cluster_event!(ClusterDeposited),
        "ClusterWithdrawn" => cluster_event!(ClusterWithdrawn),
        "ClusterMigratedToETH" => cluster_event!(ClusterMigratedToEth),
        "ClusterBalanceUpdated" => cluster_event!(ClusterBalanceUpdated),
        name => RegistryEvent::Ignored { name },
    })
}

/// An event's fields, by their names in its signature. [`read::values`] has range-checked every number, so
/// taking the low bits loses nothing.
struct Fields(Vec<(&'static str, Token)>);

impl Fields {
    fn read(event: &'static Event, topics: &[B256], data: &[u8]) -> Result<Self, Fault> {
        let indexed = event.inputs.iter().filter(|field| field.indexed).count();
        if topics.len() != indexed + 1 {
            return Err(Fault::TopicCount { expected: indexed + 1, found: topics.len() });
        }
        let in_data: Vec<_> = event.inputs.iter().filter(|f| !f.indexed).map(|f| f.kind.clone()).collect();
        let mut from_data = read::values(&in_data, data)?.into_iter();
        let mut from_topics = topics[1..].iter();
        let mut fields = Vec::with_capacity(event.inputs.len());
        for field in &event.inputs {
            let token = if field.indexed {
                let topic = from_topics.next().ok_or(Fault::UnknownType)?;
                read::values(std::slice::from_ref(&field.kind), topic.as_slice())?.pop()
            } else {
                from_data.next()
            };
            fields.push((field.name.as_str(), token.ok_or(Fault::UnknownType)?));
        }
        Ok(Self(fields))
    }

    fn get(&self, name: &str) -> Option<Token> {
        self.0.iter().find(|(known, _)| *known == name).map(|(_, token)| token.clone())
    }

    fn address(&self, name: &str) -> Result<Address, Fault> {
        self.get(name).and_then(Token::into_address).map(from_ethers_address).ok_or(Fault::UnknownType)
    }

    fn number(&self, name: &str) -> Result<U256, Fault> {
        self.get(name).and_then(Token::into_uint).map(from_ethers_u256).ok_or(Fault::UnknownType)
    }

    fn bytes(&self, name: &str) -> Result<Vec<u8>, Fault> {
        self.get(name).and_then(Token::into_bytes).ok_or(Fault::UnknownType)
    }

    fn operator_id(&self) -> Result<u64, Fault> {
        self.get("operatorId").and_then(Token::into_uint).map(|id| id.low_u64()).ok_or(Fault::UnknownType)
    }

    fn operator_ids(&self) -> Result<Vec<u64>, Fault> {
        read::ids(self.get("operatorIds")).ok_or(Fault::UnknownType)
    }

    fn cluster(&self) -> Result<Cluster, Fault> {
        use Token::{Bool, Uint};
        match self.get("cluster").and_then(Token::into_tuple).as_deref() {
            Some([Uint(count), Uint(fee_index), Uint(index), Bool(active), Uint(balance)]) => Ok(Cluster {
                validator_count: count.low_u32(),
                network_fee_index: fee_index.low_u64(),
                index: index.low_u64(),
                active: *active,
                balance: from_ethers_u256(*balance),
            }),
            _ => Err(Fault::UnknownType),
        }
    }
}

#[cfg(test)]
mod tests;
