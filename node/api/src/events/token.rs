//! The bearer token of the routes that change something.

use axum::http::{HeaderMap, StatusCode, header};
use sha2::{Digest, Sha256};

use crate::http::answer::Refusal;
use crate::view::NodeView;

/// The hash of a token. The secret is not kept, and the time that a comparison takes says nothing about it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Token([u8; 32]);

impl Token {
    /// The token with this text.
    #[must_use]
    pub fn new(text: &str) -> Self {
        Self(Sha256::digest(text.trim()).into())
    }

    pub(crate) fn authorize(view: &impl NodeView, headers: &HeaderMap) -> Result<(), Refusal> {
        let Some(expected) = view.events().and_then(|events| events.token) else {
            let has_token = headers.contains_key(header::AUTHORIZATION);
            return Err(Refusal::new(
                if has_token { StatusCode::FORBIDDEN } else { StatusCode::UNAUTHORIZED },
                "this route is disabled: set api.token_file and restart the node",
            ));
        };
        let given = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok()?.split_once(' '));
        match given {
            Some((scheme, token))
                if scheme.eq_ignore_ascii_case("bearer") && Self::new(token) == expected =>
            {
                Ok(())
            }
            _ => Err(Refusal::new(
                StatusCode::UNAUTHORIZED,
                "this route requires the token from api.token_file, as `Authorization: Bearer TOKEN`",
            )),
        }
    }
}
