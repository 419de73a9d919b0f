//! Reads a slashing protection file (EIP-3076) as the validator clients write it.
//!
//! Only the highest epochs and slot of each entry count, so only these are kept: the history of years takes
//! no more memory than a minimal one.

use std::fmt;
use std::io::{BufReader, Cursor, Read};
use std::path::Path;

use common::{parse_errors, text};
use serde::Deserialize;
use serde::de::{self, DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_utils::quoted_u64::MaybeQuoted;
use types::{Epoch, PublicKeyBytes, Root, Slot};
use vault::interchange::{Entry, Interchange, Metadata, SignedAttestation, SignedBlock};

use crate::errors::usage;

/// Maximum file size; the full history of some ten thousand keys fits.
const MAX_DOCUMENT: u64 = 1 << 30;
/// Files up to this size are read whole, so that they can also be tried as a key manager's response.
const READ_WHOLE: u64 = 16 << 20;
const NOT_DELETED: &str = "the validator client failed to delete a key, so it may still sign and its slashing protection data may be missing: delete all keys \
 again, and import that response";

/// Reads the file, keeping at most one block and attestation per entry.
///
/// # Errors
/// The file cannot be read, or holds something else.
pub fn read(path: &Path) -> anyhow::Result<Interchange> {
    let shown = path.display();
    let unreadable = |error| usage(format!("cannot read {shown}: {error}"));
    let mut stream = text::stream(path, MAX_DOCUMENT).map_err(unreadable)?;
    // A pipe has no length, so only reading tells whether the file is small.
    let mut start = Vec::new();
    stream.by_ref().take(READ_WHOLE).read_to_end(&mut start).map_err(unreadable)?;
    let document = if (start.len() as u64) < READ_WHOLE {
        parse(&text::decode(&start).map_err(|why| usage(format!("cannot read {shown}: {why}")))?)
    } else {
        let all = BufReader::new(Cursor::new(start).chain(stream));
        serde_json::from_reader(all).map_err(|error| parse_errors::json(&error))
    };
    let Document { metadata, data } =
        document.map_err(|why| usage(format!("{shown} is not an EIP-3076 interchange file: {why}")))?;
    let metadata = Metadata {
        interchange_format_version: metadata.interchange_format_version.value.to_string(),
        genesis_validators_root: metadata.genesis_validators_root,
    };
    Ok(Interchange { metadata, data: data.unwrap_or_default().into_iter().map(Into::into).collect() })
}

fn parse(text: &str) -> Result<Document, String> {
    /// A key manager's response to a request to delete keys.
    #[derive(Deserialize)]
    struct Deleted {
        #[serde(default)]
        data: Vec<Outcome>,
        slashing_protection: String,
    }
    #[derive(Deserialize)]
    struct Outcome {
        status: String,
    }
    serde_json::from_str(text).or_else(|error| match serde_json::from_str(text) {
        Ok(Deleted { data, .. }) if data.iter().any(|key| key.status.eq_ignore_ascii_case("error")) => {
            Err(NOT_DELETED.to_owned())
        }
        Ok(Deleted { slashing_protection: text, .. }) => {
            serde_json::from_str(&text).map_err(|error| parse_errors::json(&error))
        }
        Err(_) => Err(parse_errors::json(&error)),
    })
}

/// Here and below, a list may be `null`, as Go writes an empty one. It may not be missing: its name could be
/// mistyped.
#[derive(Deserialize)]
struct Document {
    metadata: Head,
    #[serde(deserialize_with = "Option::deserialize")]
    data: Option<Vec<Signed>>,
}

#[derive(Deserialize)]
struct Head {
    interchange_format_version: MaybeQuoted<u64>,
    genesis_validators_root: Root,
}

#[derive(Deserialize)]
struct Signed {
    pubkey: PublicKeyBytes,
    #[serde(deserialize_with = "highest_slot")]
    signed_blocks: Option<[u64; 1]>,
    #[serde(deserialize_with = "highest_epochs")]
    signed_attestations: Option<[u64; 2]>,
}

impl From<Signed> for Entry {
    fn from(signed: Signed) -> Self {
        let block = |[slot]: [u64; 1]| SignedBlock { slot: Slot(slot), signing_root: None };
        let vote = |[source, target]: [u64; 2]| SignedAttestation {
            source_epoch: Epoch(source),
            target_epoch: Epoch(target),
            signing_root: None,
        };
        Self {
            pubkey: signed.pubkey,
            signed_blocks: signed.signed_blocks.map(block).into_iter().collect(),
            signed_attestations: signed.signed_attestations.map(vote).into_iter().collect(),
        }
    }
}

/// The fields of a signed block or attestation.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(field_identifier, rename_all = "snake_case")]
enum Field {
    Slot,
    SourceEpoch,
    TargetEpoch,
    /// The signing root is unused, so it may be anything.
    #[serde(other)]
    Other,
}

/// The numbers that an item must have, with their names.
type Wanted<const N: usize> = [(Field, &'static str); N];

fn highest_slot<'de, D: Deserializer<'de>>(from: D) -> Result<Option<[u64; 1]>, D::Error> {
    from.deserialize_any(Highest([(Field::Slot, "slot")]))
}

fn highest_epochs<'de, D: Deserializer<'de>>(from: D) -> Result<Option<[u64; 2]>, D::Error> {
    from.deserialize_any(Highest([
        (Field::SourceEpoch, "source_epoch"),
        (Field::TargetEpoch, "target_epoch"),
    ]))
}

/// Reads each number's maximum over a list; `None` if it is empty.
struct Highest<const N: usize>(Wanted<N>);

impl<'de, const N: usize> Visitor<'de> for Highest<N> {
    type Value = Option<[u64; N]>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list")
    }

    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok(None)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Self::Value, A::Error> {
        let mut highest = None;
        while let Some(item) = items.next_element_seed(Item(self.0))? {
            let Some(numbers) = item else { continue };
            for (high, number) in highest.get_or_insert([0; N]).iter_mut().zip(numbers) {
                *high = number.max(*high);
            }
        }
        Ok(highest)
    }
}

/// Reads one item's numbers without an allocation: a file has millions of items. `None` for `{}`, which older
/// versions of Teku write for a validator that has never attested.
struct Item<const N: usize>(Wanted<N>);

impl<'de, const N: usize> DeserializeSeed<'de> for Item<N> {
    type Value = Option<[u64; N]>;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<Self::Value, D::Error> {
        from.deserialize_map(self)
    }
}

impl<'de, const N: usize> Visitor<'de> for Item<N> {
    type Value = Option<[u64; N]>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a signed block or attestation")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<Self::Value, A::Error> {
        let mut found = [None; N];
        let mut has_others = false;
        while let Some(field) = fields.next_key::<Field>()? {
            let mut places = self.0.iter().zip(&mut found);
            let Some(((_, name), place)) = places.find(|((wanted, _), _)| *wanted == field) else {
                fields.next_value::<IgnoredAny>()?;
                has_others = true;
                continue;
            };
            if place.replace(fields.next_value::<Option<MaybeQuoted<u64>>>()?).is_some() {
                return Err(de::Error::duplicate_field(name));
            }
        }
        let found = found.map(Option::flatten);
        if !has_others && found.iter().all(Option::is_none) {
            return Ok(None);
        }
        let mut numbers = [0; N];
        for ((number, found), (_, name)) in numbers.iter_mut().zip(found).zip(self.0) {
            *number = found.ok_or_else(|| de::Error::missing_field(name))?.value;
        }
        Ok(Some(numbers))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn document(blocks: &Value, votes: &Value) -> Value {
        let metadata =
            json!({ "interchange_format_version": "5", "genesis_validators_root": Root::repeat_byte(7) });
        let entry = json!({ "pubkey": PublicKeyBytes([9; 48]), "signed_blocks": blocks, "signed_attestations": votes });
        json!({ "metadata": metadata, "data": [entry] })
    }

    fn read_text(text: &str) -> anyhow::Result<Interchange> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, text).unwrap();
        read(file.path())
    }

    #[test]
    fn every_clients_export_gives_the_same_watermarks() {
        let clean =
            document(&json!([{ "slot": "90" }]), &json!([{ "source_epoch": "4", "target_epoch": "8" }]));
        let expected: Interchange = serde_json::from_value(clean.clone()).unwrap();
        let unordered = document(
            &json!([{ "slot": 90, "signing_root": "" }, { "slot": "7", "signing_root": null }]),
            &json!([{}, { "source_epoch": "1", "target_epoch": "8", "signing_root": "0x" }, { "source_epoch": 4, "target_epoch": 5 }]),
        );
        let deleted = json!({ "data": [{ "status": "deleted" }], "slashing_protection": clean.to_string() });
        let long = format!("\u{feff}{unordered}{}", " ".repeat(usize::try_from(READ_WHOLE).unwrap()));
        for text in
            [unordered.to_string(), deleted.to_string(), clean.to_string().replace("\"5\"", "5"), long]
        {
            assert_eq!(read_text(&text).unwrap(), expected);
        }
        let idle = read_text(&document(&Value::Null, &json!([{}])).to_string()).unwrap();
        assert!(idle.data[0].signed_blocks.is_empty() && idle.data[0].signed_attestations.is_empty());
    }

    #[test]
    fn nothing_that_may_be_a_watermark_is_passed_over() {
        let with = |votes| document(&json!([]), &votes).to_string();
        let statuses = json!([{ "status": "deleted" }, { "status": "error", "message": "locked" }]);
        for (text, told) in [
            (json!({ "data": statuses, "slashing_protection": with(json!([])) }).to_string(), "still sign"),
            (with(json!([{ "target_epoch": "8" }])), "source_epoch"),
            (with(json!([{ "sourceEpoch": "4", "targetEpoch": "8" }])), "source_epoch"),
            (with(json!({ "source_epoch": "4", "target_epoch": "8" })), "a list"),
            (with(json!([])).replace("signed_attestations", "attestations"), "signed_attestations"),
            (with(json!([])).replace("\"data\"", "\"entries\""), "data"),
        ] {
            let error = read_text(&text).unwrap_err().to_string();
            assert!(error.contains(told), "{error}");
        }
    }
}
