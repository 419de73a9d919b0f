//! The API token: needed by mutating routes, and by all others where other machines can reach them.

use std::fmt;
use std::hint::black_box;
use std::net::IpAddr;
use std::sync::Arc;

use api_client::ErrorCode;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use tokio_util::sync::CancellationToken;
use zeroize::Zeroizing;

use crate::counters::Counts;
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
    /// Hashes a token's text.
    #[must_use]
    pub fn new(text: &str) -> Self {
        Self(Sha256::digest(text.trim()).into())
    }

    /// Whether a request may read. Basic auth counts too: browsers and URL-only tools can send nothing else.
    pub(crate) fn admits(self, headers: &HeaderMap) -> bool {
        self.is_bearer(headers) || credentials(headers, "basic").any(|login| self.is_in_login(login))
    }

    fn is_bearer(self, headers: &HeaderMap) -> bool {
        credentials(headers, "bearer").any(|token| Self::new(token) == self)
    }

    /// Checks the password, or the user if there is none.
    fn is_in_login(self, encoded: &str) -> bool {
        let login = Zeroizing::new(BASE64_STANDARD.decode(encoded).unwrap_or_default());
        let login = str::from_utf8(&login).ok().and_then(|login| login.split_once(':'));
        login.is_some_and(|(user, password)| {
            Self::new(if password.is_empty() { user } else { password }) == self
        })
    }

    /// The 401 response, which makes a browser prompt for the login, unless a script asked: the node's page
    /// has its own words for that.
    pub(crate) fn challenge(asked: &HeaderMap) -> Response {
        let why = "missing or wrong API token: send that of api.token_file as `Authorization: Bearer TOKEN`, or as the password of any user";
        let mut answer = Refusal::new(StatusCode::UNAUTHORIZED, ErrorCode::Unauthorized, why).into_response();
        if !asked.contains_key("x-requested-with") {
            let basic = header::HeaderValue::from_static("Basic realm=\"Capstan\"");
            answer.headers_mut().append(header::WWW_AUTHENTICATE, basic);
        }
        answer
    }

    /// Authorizes a mutating request. No basic auth: a browser would add it to another site's form.
    pub(crate) fn authorize(view: &impl NodeView, headers: &HeaderMap) -> Result<(), Refusal> {
        let Some(expected) = view.events().and_then(|events| events.token.get()) else {
            let has_token = headers.contains_key(header::AUTHORIZATION);
            return Err(Refusal::new(
                if has_token { StatusCode::FORBIDDEN } else { StatusCode::UNAUTHORIZED },
                ErrorCode::RouteDisabled,
                "this route is disabled: set api.token_file and run `capstan reload`",
            ));
        };
        let why = "this route requires the token from api.token_file, as `Authorization: Bearer TOKEN`";
        if expected.is_bearer(headers) {
            Ok(())
        } else {
            Err(Refusal::new(StatusCode::UNAUTHORIZED, ErrorCode::Unauthorized, why))
        }
    }
}

/// The current API token and counts of refused requests. Clones share both.
#[derive(Debug, Clone, Default)]
pub struct SharedToken(Arc<Mutex<TokenState>>);

#[derive(Debug, Default)]
struct TokenState {
    token: Option<Token>,
    replaced: CancellationToken,
    missing: u64,
    wrong: u64,
}

impl SharedToken {
    /// Replaces the token, and returns whether it changed.
    pub fn replace(&self, token: Option<Token>) -> bool {
        let mut state = self.0.lock();
        let differs = std::mem::replace(&mut state.token, token) != token;
        if differs {
            std::mem::take(&mut state.replaced).cancel();
        }
        differs
    }

    /// The refused requests, by reason.
    #[must_use]
    pub fn refusals(&self) -> Counts {
        let state = self.0.lock();
        Counts::from([("missing_token", state.missing), ("wrong_token", state.wrong)])
    }

    pub(crate) fn get(&self) -> Option<Token> {
        self.0.lock().token
    }

    /// Returns a signal that fires when the API token is replaced.
    pub(crate) fn replaced(&self) -> CancellationToken {
        self.0.lock().replaced.clone()
    }

    /// Counts and logs a refusal; the log merges repeats from any address.
    pub(crate) fn count_refusal(&self, has_token: bool, from: IpAddr) {
        let mut state = self.0.lock();
        let count = if has_token { &mut state.wrong } else { &mut state.missing };
        *count = count.saturating_add(1);
        drop(state);
        if has_token {
            tracing::warn!(%from, "API request refused: wrong token; give the caller that of api.token_file");
        } else {
            tracing::warn!(%from, "API request refused: no token; give the caller that of api.token_file");
        }
    }
}

/// The request's credentials for this authorization scheme.
fn credentials<'a>(headers: &'a HeaderMap, scheme: &'a str) -> impl Iterator<Item = &'a str> {
    let values = headers.get_all(header::AUTHORIZATION).into_iter();
    let values = values.filter_map(|value| value.to_str().ok()?.split_once(' '));
    values.filter(move |(named, _)| named.eq_ignore_ascii_case(scheme)).map(|(_, value)| value.trim())
}
