//! Access control for a port.

use std::net::IpAddr;

use axum::body::Body;
use axum::extract::Request;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use futures::StreamExt;

use super::hosts::{self, OwnHosts};
use crate::token::{SharedToken, Token};
use crate::{page, probes};

/// Which callers need the token for reading, while there is one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum TokenFor {
    /// Every caller.
    Everybody,
    /// Those that come through a proxy: for a port that other machines cannot reach otherwise.
    #[default]
    Proxied,
    /// No caller.
    Nobody,
}

#[derive(Debug, Default)]
pub(super) struct Access {
    pub hosts: OwnHosts,
    pub token: SharedToken,
    pub token_for: TokenFor,
    /// Whether this is the metrics port, where even local callers need the token for `/readyz`'s reasons.
    pub is_for_metrics: bool,
}

impl Access {
    /// Calls `route` if the request is allowed. Others are refused by headers alone, with no permit. The
    /// probes answer everybody, but without their reasons.
    pub(super) async fn guard<F: Future<Output = Response>>(
        &self,
        request: Request,
        from: IpAddr,
        route: impl FnOnce(Request) -> F,
    ) -> Response {
        let replaced = self.token.replaced();
        let headers = request.headers();
        let path = request.uri().path();
        let is_own_host = self.hosts.admit(headers);
        let is_guarded = self.is_guarded(&request);
        let lacks_token = self.token.get().is_some_and(|token| !token.admits(headers));
        let is_admitted = is_own_host && !(is_guarded && lacks_token);
        let has_token = headers.contains_key(header::AUTHORIZATION);
        let guards_reasons = self.is_for_metrics && self.token_for != TokenFor::Nobody;
        let hides_reasons = path == "/readyz" && (!is_admitted || (guards_reasons && lacks_token));
        let answer = if is_admitted || probes::is_probe(path) {
            route(request).await
        } else if is_own_host {
            Token::challenge(headers)
        } else {
            OwnHosts::refusal().into_response()
        };
        if answer.status() == StatusCode::UNAUTHORIZED {
            self.token.count_refusal(has_token, from);
        }
        let is_stream =
            answer.headers().get(header::CONTENT_TYPE).is_some_and(|kind| kind == "text/event-stream");
        if is_stream && is_guarded {
            // End the stream when a (leaked) token is replaced, or a first one is set.
            let until_replaced = |body: Body| body.into_data_stream().take_until(replaced.cancelled_owned());
            return answer.map(|body| Body::from_stream(until_replaced(body)));
        }
        if hides_reasons { probes::without_reasons(answer) } else { answer }
    }

    fn is_guarded(&self, request: &Request) -> bool {
        // The page must load in order to ask for the token.
        if !self.is_for_metrics && page::is_file(request.uri().path()) {
            return false;
        }
        match self.token_for {
            TokenFor::Everybody => true,
            TokenFor::Proxied => hosts::is_proxied(request.headers(), request.version()),
            TokenFor::Nobody => false,
        }
    }
}
