//! Filter values in the format of ssv 2.3's API: hex with or without `0x`, comma-separated lists.

use std::borrow::Cow;
use std::collections::BTreeSet;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer};

/// Whether two texts are the same hex, whatever their letter case and prefix.
pub(crate) fn is_same_hex(one: &str, other: &str) -> bool {
    one.trim_start_matches("0x").eq_ignore_ascii_case(other.trim_start_matches("0x"))
}

/// Whether `name` is this validator's index or public key.
pub(crate) fn names_validator(name: &str, index: Option<u64>, public_key: &str) -> bool {
    index.is_some_and(|index| name == index.to_string()) || is_same_hex(name, public_key)
}

/// A value that is written as text.
pub(crate) trait Value: Sized + Ord {
    /// Separates the values in a list.
    const SEPARATOR: char = ',';

    /// A regular expression of the texts that [`Value::read`] takes.
    fn pattern() -> String;

    /// Parses `text`, or says what was expected.
    fn read(text: &str) -> Result<Self, String>;
}

impl Value for u64 {
    fn pattern() -> String {
        "[0-9]{1,19}".to_owned()
    }

    fn read(text: &str) -> Result<Self, String> {
        let is_digits = text.len() <= 19 && text.bytes().all(|byte| byte.is_ascii_digit());
        text.parse().ok().filter(|_| is_digits).ok_or_else(|| format!("{text:?} is not a number"))
    }
}

impl<const N: usize> Value for [u8; N] {
    fn pattern() -> String {
        format!("(0[xX])?[0-9a-fA-F]{{{}}}", N * 2)
    }

    fn read(text: &str) -> Result<Self, String> {
        let digits = text.strip_prefix("0x").or_else(|| text.strip_prefix("0X")).unwrap_or(text);
        let mut bytes = [0; N];
        hex::decode_to_slice(digits, &mut bytes)
            .map_err(|_| format!("{text:?} is not {} hex digits", N * 2))?;
        Ok(bytes)
    }
}

/// A set of operators.
impl Value for BTreeSet<u64> {
    const SEPARATOR: char = ' ';

    fn pattern() -> String {
        format!("{0}(,{0})*", u64::pattern())
    }

    fn read(text: &str) -> Result<Self, String> {
        text.split(',').map(u64::read).collect()
    }
}

/// One value, as a JSON string.
pub(crate) struct One<T>(pub T);

/// A filter that lets these values pass, or all if it has none.
#[derive(Clone)]
pub(crate) struct AnyOf<T>(pub BTreeSet<T>);

impl<T: Value> AnyOf<T> {
    pub(crate) fn admits(&self, value: &T) -> bool {
        self.0.is_empty() || self.0.contains(value)
    }

    /// Like `admits`, for a costly value that may be unknown.
    pub(crate) fn admits_with(&self, value: impl FnOnce() -> Option<T>) -> bool {
        self.0.is_empty() || value().is_some_and(|value| self.0.contains(&value))
    }

    pub(crate) fn admits_any(&self, values: &[T]) -> bool {
        self.0.is_empty() || values.iter().any(|value| self.0.contains(value))
    }
}

impl<T> Default for AnyOf<T> {
    fn default() -> Self {
        Self(BTreeSet::new())
    }
}

impl<T: Value> From<Vec<One<T>>> for AnyOf<T> {
    fn from(values: Vec<One<T>>) -> Self {
        Self(values.into_iter().map(|One(value)| value).collect())
    }
}

impl<'de, T: Value> Deserialize<'de> for One<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        T::read(&String::deserialize(from)?).map(Self).map_err(serde::de::Error::custom)
    }
}

impl<'de, T: Value> Deserialize<'de> for AnyOf<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let text = String::deserialize(from)?;
        if text.is_empty() {
            return Ok(Self::default());
        }
        let values: Result<_, _> = text.split(T::SEPARATOR).map(T::read).collect();
        values.map(Self).map_err(serde::de::Error::custom)
    }
}

impl<T: Value> JsonSchema for One<T> {
    fn schema_name() -> Cow<'static, str> {
        std::any::type_name::<Self>().into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "string", "pattern": format!("^{}$", T::pattern()) })
    }
}

impl<T: Value> JsonSchema for AnyOf<T> {
    fn schema_name() -> Cow<'static, str> {
        std::any::type_name::<Self>().into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "string", "pattern": format!("^({0}({1}{0})*)?$", T::pattern(), T::SEPARATOR) })
    }
}
