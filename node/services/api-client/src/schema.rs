//! JSON Schemas for types of other libraries, to name in `#[schemars(with = "…")]`.

use schemars::JsonSchema;

/// An Ethereum address.
#[derive(Debug, JsonSchema)]
#[schemars(inline)]
pub struct Address(#[schemars(pattern("^0x[0-9a-fA-F]{40}$"))] pub String);

/// A hash of 32 bytes.
#[derive(Debug, JsonSchema)]
#[schemars(inline)]
pub struct Hash(#[schemars(pattern("^0x[0-9a-f]{64}$"))] pub String);

/// A whole number as text, since it may be too large for a JSON number.
#[derive(Debug, JsonSchema)]
#[schemars(inline)]
pub struct Decimal(#[schemars(pattern("^[0-9]+$"))] pub String);
