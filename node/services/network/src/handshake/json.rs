//! Parses a JSON object as Go's `encoding/json` does, which is more lenient than serde.
//!
//! Names match in any case. A member may be missing, or repeated; then the last counts, but `null` leaves a
//! string as it was. Half a surrogate pair is replaced, not refused.

use std::fmt;

use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

/// A JSON object, in order.
pub(super) struct Object<'a>(Vec<(Text, &'a RawValue)>);

impl<'a> Object<'a> {
    pub(super) fn read(json: &'a str) -> serde_json::Result<Self> {
        serde_json::from_str(json)
    }

    /// Values of the members called `name`. Go folds case by Unicode: the long s is an s, the Kelvin sign a k
    /// (no name here has one).
    fn values<T: Deserialize<'a>>(&self, name: &str) -> impl Iterator<Item = serde_json::Result<Option<T>>> {
        let members = self
            .0
            .iter()
            .filter(move |(Text(key), _)| key.replace('\u{17f}', "s").eq_ignore_ascii_case(name));
        members.map(|&(_, value)| serde_json::from_str(value.get()))
    }

    /// A string member; empty if absent.
    pub(super) fn text(&self, name: &str) -> serde_json::Result<String> {
        self.values::<Text>(name)
            .try_fold(String::new(), |before, value| Ok(value?.map_or(before, |text| text.0)))
    }

    /// A string list member. Go decodes a repeated list over the earlier one, so a `null` in it keeps the
    /// earlier element.
    pub(super) fn texts(&self, name: &str) -> serde_json::Result<Vec<String>> {
        let (mut texts, mut length) = (Vec::new(), 0);
        for list in self.values::<Vec<Option<Text>>>(name) {
            let list = list?.unwrap_or_default();
            length = list.len();
            texts.resize(if length == 0 { 0 } else { length.max(texts.len()) }, String::new());
            for (place, value) in texts.iter_mut().zip(list) {
                if let Some(Text(text)) = value {
                    *place = text;
                }
            }
        }
        texts.truncate(length);
        Ok(texts)
    }
}

impl<'a> Deserialize<'a> for Object<'a> {
    fn deserialize<D: Deserializer<'a>>(deserializer: D) -> Result<Self, D::Error> {
        struct Members;
        impl<'de> Visitor<'de> for Members {
            type Value = Object<'de>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Object<'de>, A::Error> {
                std::iter::from_fn(|| map.next_entry().transpose()).collect::<Result<_, _>>().map(Object)
            }
        }
        deserializer.deserialize_map(Members)
    }
}

/// A string parsed as bytes, so that `serde_json` accepts half a surrogate pair.
struct Text(String);

impl<'de> Deserialize<'de> for Text {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Lossy;
        impl Visitor<'_> for Lossy {
            type Value = Text;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a string")
            }

            fn visit_bytes<E>(self, bytes: &[u8]) -> Result<Text, E> {
                Ok(Text(String::from_utf8_lossy(bytes).into_owned()))
            }
        }
        deserializer.deserialize_bytes(Lossy)
    }
}
