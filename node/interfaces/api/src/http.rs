//! What all routes share: the table that serves and documents them, parameters, responses, and node access.

pub(crate) mod answer;
mod body;
pub(crate) mod node;
pub(crate) mod openapi;
pub(crate) mod params;
pub(crate) mod stream;
pub(crate) mod table;
pub(crate) mod values;
