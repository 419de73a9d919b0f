//! Streams a JSON object with one long list, in chunks as the client reads it.
//!
//! **Bound**: a chunk ends after [`PIECE_BYTES`] or [`PIECE_BATCHES`]. A client that does not read holds no
//! thread.

use std::marker::PhantomData;

use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use futures::{StreamExt, stream};
use schemars::{JsonSchema, SchemaGenerator};
use serde::Serialize;
use serde_json::Value;

use crate::http::answer::{Answer, Refusal, Result, json_response};
use crate::http::node::Node;
use crate::view::{NodeView, ViewError};

const PIECE_BYTES: usize = 64 * 1024;
/// Most batches per chunk, so that a narrow filter does not block others.
const PIECE_BATCHES: usize = 16;

/// Source of a streamed list.
pub(crate) trait ListSource<V>: Send + 'static {
    /// Response type.
    type Answer: Serialize;
    /// One list entry.
    type Item: Serialize;
    /// JSON field name of the list.
    const FIELD: &'static str;

    /// The next entries, maybe none; `None` at the end.
    fn batch(&mut self, view: &V) -> Result<Option<Vec<Self::Item>>, ViewError>;

    /// The other response fields, once the list is written.
    fn rest(self) -> Self::Answer;
}

/// A streamed response of type `T`.
pub(crate) struct Streamed<T>(Body, PhantomData<fn() -> T>);

impl<T: Serialize> Streamed<T> {
    /// Sends a complete value.
    pub(crate) fn whole(answer: &T) -> Result<Self> {
        Ok(Self(serde_json::to_vec(answer).map_err(Refusal::internal)?.into(), PhantomData))
    }

    /// Starts streaming. A failure in the first chunk is an error response; a later one breaks the
    /// connection, so clients detect the truncation.
    pub(crate) async fn of<V: NodeView, L: ListSource<V, Answer = T>>(
        node: Node<V>,
        listing: L,
    ) -> Result<Self> {
        let opening = format!("{{\"{}\":[", L::FIELD).into_bytes();
        let writer = Writer { listing, has_items: false };
        let (first, writer) = node.read(|view| writer.piece(view, opening)).await?;
        if writer.is_none() {
            return Ok(Self(first.into(), PhantomData));
        }
        let more = stream::try_unfold((node, writer), |(node, writer)| async move {
            let Some(writer) = writer else { return Ok::<_, Refusal>(None) };
            let (piece, writer) = node.read(|view| writer.piece(view, Vec::new())).await?;
            Ok(Some((piece, (node, writer))))
        });
        Ok(Self(Body::from_stream(stream::iter([Ok(first)]).chain(more)), PhantomData))
    }
}

struct Writer<L> {
    listing: L,
    has_items: bool,
}

impl<L> Writer<L> {
    /// Appends the next chunk to `text`; returns `self` too if there is more.
    fn piece<V>(mut self, view: &V, mut text: Vec<u8>) -> Result<(Vec<u8>, Option<Self>)>
    where
        L: ListSource<V>,
    {
        for _ in 0..PIECE_BATCHES {
            let Some(batch) = self.listing.batch(view)? else {
                text.push(b']');
                let rest = serde_json::to_value(self.listing.rest()).map_err(Refusal::internal)?;
                for (name, value) in
                    rest.as_object().into_iter().flatten().filter(|(name, _)| *name != L::FIELD)
                {
                    text.extend(format!(",\"{name}\":{value}").bytes());
                }
                text.push(b'}');
                return Ok((text, None));
            };
            for item in batch {
                if std::mem::replace(&mut self.has_items, true) {
                    text.push(b',');
                }
                serde_json::to_writer(&mut text, &item).map_err(Refusal::internal)?;
            }
            if text.len() >= PIECE_BYTES {
                break;
            }
        }
        Ok((text, Some(self)))
    }
}

impl<T> IntoResponse for Streamed<T> {
    fn into_response(self) -> Response {
        ([(header::CONTENT_TYPE, "application/json")], self.0).into_response()
    }
}

impl<T: JsonSchema + 'static> Answer for Streamed<T> {
    fn responses(schemas: &mut SchemaGenerator) -> Vec<(&'static str, Value)> {
        vec![("200", json_response::<T>("Success; long responses are streamed", schemas))]
    }
}
