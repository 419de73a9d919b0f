//! NodeInfo: what two nodes tell each other first, as JSON inside the signed envelope.
//!
//! One member `Entries` with three strings: an empty one (once the fork version), the network id (`0x` and
//! the domain in hex) and the metadata, itself JSON in a string. Source: ssv
//! `network/records/{node_info,metadata}.go`.

use serde::Serialize;
use types::DomainType;

use super::json::Object;
use crate::subnets::SubnetBits;

/// A handshake's content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct NodeInfo {
    /// `0x` and eight hex digits. Kept as text, since it is compared as text.
    pub network_id: String,
    /// `None` if the peer sent none; its subnets are then unknown.
    pub metadata: Option<Metadata>,
}

/// Versions, subnets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Metadata {
    pub node_version: String,
    pub execution_node: String,
    pub consensus_node: String,
    pub subnets: SubnetBits,
}

/// Why a payload is not a NodeInfo. All of them are the peer's fault.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InfoError {
    #[error("invalid NodeInfo JSON: {0}")]
    Json(#[from] serde_json::Error),
    #[error("invalid NodeInfo: expected at least 2 entries, got {0}")]
    TooFewEntries(usize),
}

#[derive(Serialize)]
struct WireInfo {
    #[serde(rename = "Entries")]
    entries: Vec<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct WireMetadata {
    node_version: String,
    execution_node: String,
    consensus_node: String,
    subnets: String,
}

/// The network id of a domain: `0x` and eight lower-case hex digits.
pub(crate) fn network_id(domain: DomainType) -> String {
    format!("0x{}", hex::encode(domain.0))
}

impl NodeInfo {
    /// The bytes that are signed.
    pub(crate) fn encode(&self) -> Result<Vec<u8>, InfoError> {
        let mut entries = vec![String::new(), self.network_id.clone()];
        if let Some(metadata) = &self.metadata {
            entries.push(serde_json::to_string(&WireMetadata {
                node_version: metadata.node_version.clone(),
                execution_node: metadata.execution_node.clone(),
                consensus_node: metadata.consensus_node.clone(),
                subnets: metadata.subnets.to_hex(),
            })?);
        }
        Ok(serde_json::to_vec(&WireInfo { entries })?)
    }

    /// Parses a payload. Extra entries are ignored.
    pub(crate) fn decode(payload: &[u8]) -> Result<Self, InfoError> {
        let entries = Object::read(&String::from_utf8_lossy(payload))?.texts("Entries")?;
        let [_, network_id, rest @ ..] = entries.as_slice() else {
            return Err(InfoError::TooFewEntries(entries.len()));
        };
        let metadata = rest.first().map(|text| Metadata::decode(text)).transpose()?;
        Ok(Self { network_id: network_id.clone(), metadata })
    }

    /// The peer's subnets; none if it sent no metadata.
    pub(crate) fn subnets(&self) -> SubnetBits {
        self.metadata.as_ref().map_or_else(SubnetBits::default, |metadata| metadata.subnets)
    }
}

impl Metadata {
    /// Parses metadata. As in ssv 2.3, bad subnet hex means no subnets.
    fn decode(text: &str) -> Result<Self, InfoError> {
        let object = Object::read(text)?;
        Ok(Self {
            node_version: object.text("NodeVersion")?,
            execution_node: object.text("ExecutionNode")?,
            consensus_node: object.text("ConsensusNode")?,
            subnets: SubnetBits::from_hex(&object.text("Subnets")?).unwrap_or_default(),
        })
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// The content of the worked example.
    pub(crate) fn example_a() -> NodeInfo {
        NodeInfo {
            network_id: network_id(DomainType([0, 0, 0, 1])),
            metadata: Some(Metadata {
                node_version: "v1.0.0".into(),
                execution_node: String::new(),
                consensus_node: String::new(),
                subnets: crate::subnets::tests::bits(&[114]),
            }),
        }
    }

    #[test]
    fn the_payload_has_the_documented_bytes() {
        let expected = concat!(
            r#"{"Entries":["","0x00000001","{\"NodeVersion\":\"v1.0.0\",\"ExecutionNode\":\"\","#,
            r#"\"ConsensusNode\":\"\",\"Subnets\":\"00000000000000000000000000000400\"}"]}"#
        );
        assert_eq!(example_a().encode().unwrap(), expected.as_bytes());
        assert_eq!(NodeInfo::decode(expected.as_bytes()).unwrap(), example_a());
    }

    #[test]
    fn metadata_is_optional_and_two_entries_are_not() {
        let info = NodeInfo::decode(br#"{"Entries":["","0x00000001"]}"#).unwrap();
        assert_eq!((info.metadata.clone(), info.subnets()), (None, SubnetBits::default()));
        assert!(matches!(NodeInfo::decode(br#"{"Entries":[""]}"#), Err(InfoError::TooFewEntries(1))));
        assert!(matches!(NodeInfo::decode(b"{}"), Err(InfoError::TooFewEntries(0))));
        assert!(matches!(NodeInfo::decode(b"\xff"), Err(InfoError::Json(_))));
    }

    #[test]
    fn subnets_that_cannot_be_read_are_none() {
        for subnets in ["", "ff", &"f".repeat(31), &"f".repeat(34), &"g".repeat(32)] {
            let metadata = format!(r#"{{\"NodeVersion\":\"\",\"Subnets\":\"{subnets}\"}}"#);
            let payload = format!(r#"{{"Entries":["","0x00000001","{metadata}"]}}"#);
            assert_eq!(NodeInfo::decode(payload.as_bytes()).unwrap().subnets(), SubnetBits::default());
        }
    }
}
