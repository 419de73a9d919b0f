//! Access control for a port.

use std::net::IpAddr;

use axum::body::Body;
use axum::extract::Request;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use futures::StreamExt;

use super::hosts;
use crate::probes;
use crate::token::{SharedToken, Token};

#[derive(Debug, Default)]
pub(super) struct Access {
    pub allowed_hosts: Vec<String>,
    pub token: SharedToken,
    /// Whether reading needs the token too.
    pub requires_token: bool,
    /// Whether this is the metrics port, which needs no token.
    pub is_for_metrics: bool,
}

impl Access {
    /// Calls `route` if the request is allowed. Others are refused by headers alone, with no permit.
    pub(super) async fn guard<F: Future<Output = Response>>(
        &self,
        request: Request,
        from: IpAddr,
        route: impl FnOnce(Request) -> F,
    ) -> Response {
        if let Err(refusal) = hosts::check(&request, &self.allowed_hosts) {
            return refusal.into_response();
        }
        let (replaced, headers, path) = (self.token.replaced(), request.headers(), request.uri().path());
        let is_admitted = !self.requires_token || self.token.get().is_some_and(|token| token.admits(headers));
        let (has_token, hides_reasons) =
            (headers.contains_key(header::AUTHORIZATION), !is_admitted && path == "/readyz");
        let is_answered = is_admitted || self.is_for_metrics || probes::is_probe(path);
        let answer = if is_answered { route(request).await } else { Token::challenge() };
        if answer.status() == StatusCode::UNAUTHORIZED {
            self.token.count_refusal(has_token, from);
        }
        let is_stream =
            answer.headers().get(header::CONTENT_TYPE).is_some_and(|kind| kind == "text/event-stream");
        if is_stream && self.requires_token {
            // End the stream when a (leaked) token is replaced.
            let until_replaced = |body: Body| body.into_data_stream().take_until(replaced.cancelled_owned());
            return answer.map(|body| Body::from_stream(until_replaced(body)));
        }
        if hides_reasons { probes::without_reasons(answer) } else { answer }
    }
}
