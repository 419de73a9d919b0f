//! JSON Schemas of the ids, for the documents that describe the API and the events.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};

use crate::{CommitteeId, CommitteeIndex, Epoch, OperatorId, PublicKeyBytes, Round, Slot, ValidatorIndex};

macro_rules! described {
    ($($name:ident),+ => $schema:tt) => {$(
        impl JsonSchema for $name {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!($schema)
            }
        }
    )+};
}

described!(Slot, Epoch, Round, OperatorId, ValidatorIndex, CommitteeIndex => { "type": "integer", "minimum": 0 });
described!(PublicKeyBytes => { "type": "string", "pattern": "^0x[0-9a-f]{96}$" });
described!(CommitteeId => { "type": "string", "pattern": "^0x[0-9a-f]{64}$" });
