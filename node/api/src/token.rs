//! The token of the routes that change something, and on request of all others.

use std::fmt;
use std::hint::black_box;

use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use crate::http::answer::Refusal;
use crate::view::NodeView;

/// The hash of a token. The secret is not kept, and the time that a comparison takes says nothing about it.
#[derive(Clone, Copy, Eq)]
pub struct Token([u8; 32]);

impl PartialEq for Token {
    fn eq(&self, other: &Self) -> bool {
        self.0.iter().zip(other.0).fold(0, |difference, (a, b)| black_box(difference | (a ^ b))) == 0
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Token").finish_non_exhaustive()
    }
}

impl Token {
    /// The token with this text.
    #[must_use]
    pub fn new(text: &str) -> Self {
        Self(Sha256::digest(text.trim()).into())
    }

    /// Whether a request may read. Browsers, and programs that take only a URL, can send nothing but a login.
    pub(crate) fn admits(self, headers: &HeaderMap) -> bool {
        self.is_bearer(headers) || given(headers, "basic").any(|login| self.is_in_login(login))
    }

    fn is_bearer(self, headers: &HeaderMap) -> bool {
        given(headers, "bearer").any(|token| Self::new(token) == self)
    }

    /// As the password of any user, or as a user without one.
    fn is_in_login(self, encoded: &str) -> bool {
        let login = Zeroizing::new(BASE64_STANDARD.decode(encoded).unwrap_or_default());
        let login = str::from_utf8(&login).ok().and_then(|login| login.split_once(':'));
        login.is_some_and(|(user, password)| {
            Self::new(if password.is_empty() { user } else { password }) == self
        })
    }

    /// The answer to a request that is not admitted. It makes a browser ask for the login.
    pub(crate) fn challenge() -> Response {
        let why = "missing or wrong API token: send that of api.token_file as `Authorization: Bearer TOKEN`, or as the password of any user";
        let mut answer = Refusal::new(StatusCode::UNAUTHORIZED, why).into_response();
        answer
            .headers_mut()
            .append(header::WWW_AUTHENTICATE, header::HeaderValue::from_static("Basic realm=\"Capstan\""));
        answer
    }

    /// Whether a request may change something. No login counts: a browser would add it to another site's form.
    pub(crate) fn authorize(view: &impl NodeView, headers: &HeaderMap) -> Result<(), Refusal> {
        let Some(expected) = view.events().and_then(|events| events.token) else {
            let has_token = headers.contains_key(header::AUTHORIZATION);
            return Err(Refusal::new(
                if has_token { StatusCode::FORBIDDEN } else { StatusCode::UNAUTHORIZED },
                "this route is disabled: set api.token_file and restart the node",
            ));
        };
        let why = "this route requires the token from api.token_file, as `Authorization: Bearer TOKEN`";
        if expected.is_bearer(headers) { Ok(()) } else { Err(Refusal::new(StatusCode::UNAUTHORIZED, why)) }
    }
}

/// What a request gives under this scheme of authorization.
fn given<'a>(headers: &'a HeaderMap, scheme: &'a str) -> impl Iterator<Item = &'a str> {
    let values = headers.get_all(header::AUTHORIZATION).into_iter();
    let values = values.filter_map(|value| value.to_str().ok()?.split_once(' '));
    values.filter(move |(named, _)| named.eq_ignore_ascii_case(scheme)).map(|(_, value)| value.trim())
}
