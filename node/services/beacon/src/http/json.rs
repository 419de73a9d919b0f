//! Encodes JSON requests, and decodes JSON and SSZ responses.

use crate::http::call::Call;
use crate::http::error::{BeaconError, CallError, Result};
use crate::http::{Encoding, Reply};
use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use types::Decode;

/// A response's `data` wrapper.
#[derive(Deserialize)]
pub(crate) struct Data<T> {
    pub data: T,
}

/// A signed object, without its signature.
#[derive(Deserialize)]
pub(crate) struct Signed<T> {
    pub message: T,
}

/// Parses a JSON body.
pub(crate) fn read_json<T: DeserializeOwned>(reply: &Reply) -> Result<T, CallError> {
    if reply.encoding != Encoding::Json {
        return Err(CallError::Malformed("got SSZ, requested JSON".into()));
    }
    serde_json::from_slice(&reply.body).map_err(CallError::malformed)
}

/// Parses an SSZ body.
pub(crate) fn read_ssz<T: Decode>(reply: &Reply) -> Result<T, CallError> {
    T::from_ssz_bytes(&reply.body).map_err(|error| CallError::Malformed(format!("not valid SSZ: {error:?}")))
}

/// Reads one object, in SSZ or as the `data` of JSON.
pub(crate) fn read_object<T: Decode + DeserializeOwned>(reply: &Reply) -> Result<T, CallError> {
    match reply.encoding {
        Encoding::Ssz => read_ssz(reply),
        Encoding::Json => Ok(read_json::<Data<T>>(reply)?.data),
    }
}

/// Encodes a JSON body.
pub(crate) fn encode<T: Serialize + ?Sized>(call: Call, value: &T) -> Result<Bytes> {
    serde_json::to_vec(value).map(Bytes::from).map_err(|_| unencodable(call))
}

pub(crate) const fn unencodable(call: Call) -> BeaconError {
    BeaconError::Unsendable { call, why: "the request cannot be encoded" }
}
