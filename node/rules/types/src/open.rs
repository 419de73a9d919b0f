//! States and kinds in a node's answers, to which a newer node may have added values.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::Named;

/// A value of the enum `T`, or one that only a newer node knows. In JSON it is its name, so a client passes
/// on what it does not know. It compares with a `T`, and sorts by name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Open<T> {
    /// A value that this version knows.
    Known(T),
    /// Any other name. It equals no `T`, so it is never taken for a good state.
    Other(Box<str>),
}

impl<T: Named> Open<T> {
    /// The value, if this version knows it.
    #[must_use]
    pub const fn known(&self) -> Option<T> {
        match self {
            Self::Known(value) => Some(*value),
            Self::Other(_) => None,
        }
    }

    /// The name, for output. Decide by [`Self::known`] or `==`.
    #[must_use]
    pub fn name(&self) -> &str {
        match self {
            Self::Known(value) => value.name(),
            Self::Other(name) => name,
        }
    }
}

/// No value.
impl<T> Default for Open<T> {
    fn default() -> Self {
        Self::Other(Box::default())
    }
}

impl<T: Named> From<T> for Open<T> {
    fn from(value: T) -> Self {
        Self::Known(value)
    }
}

impl<T: Named> From<&str> for Open<T> {
    fn from(name: &str) -> Self {
        T::all().find(|value| value.name() == name).map_or_else(|| Self::Other(name.into()), Self::Known)
    }
}

impl<T: Named> PartialEq<T> for Open<T> {
    fn eq(&self, other: &T) -> bool {
        self.known() == Some(*other)
    }
}

impl<T: Named> Ord for Open<T> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.name().cmp(other.name())
    }
}

impl<T: Named> PartialOrd for Open<T> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<T: Named> fmt::Display for Open<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl<T: Named> Serialize for Open<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

impl<'de, T: Named> Deserialize<'de> for Open<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer).map(|name| name.as_str().into())
    }
}

/// The names are examples and no `enum`: a client that is generated from the schema must read a newer node.
impl<T: Named> JsonSchema for Open<T> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        std::any::type_name::<Self>().into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let names: Vec<_> = T::all().map(T::name).collect();
        json_schema!({ "type": "string", "examples": names })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::status::ValidatorCondition::{self, Exiting, Ready};

    #[test]
    fn the_value_of_a_newer_node_is_passed_on_and_is_no_known_one() {
        let json = r#"{"exiting":"ready","paused":"Ready","ready":"exiting"}"#;
        let read: BTreeMap<Open<ValidatorCondition>, Open<ValidatorCondition>> =
            serde_json::from_str(json).unwrap();
        assert_eq!(read[&Open::Known(Exiting)], Ready);
        assert_eq!(read[&Open::Other("paused".into())].known(), None);
        assert_eq!(serde_json::to_string(&read).unwrap(), json);
    }

    #[test]
    fn the_schema_names_the_values_and_admits_others() {
        let schema = SchemaGenerator::default().subschema_for::<Open<ValidatorCondition>>();
        let names = ValidatorCondition::ALL.map(ValidatorCondition::name);
        assert_eq!(schema, json_schema!({ "type": "string", "examples": names }));
    }
}
