//! Who is answered at a port.

use axum::extract::Request;
use axum::response::{IntoResponse, Response};

use super::hosts;
use crate::probes;
use crate::token::Token;

#[derive(Debug, Default)]
pub(super) struct Access {
    pub allowed_hosts: Vec<String>,
    pub token: Option<Token>,
    /// That port is for a Prometheus that is not given the token.
    pub is_for_metrics: bool,
}

impl Access {
    /// Lets `route` answer whom it may. Others are refused by their head alone, and so take no turn.
    pub(super) async fn guard<F: Future<Output = Response>>(
        &self,
        request: Request,
        route: impl FnOnce(Request) -> F,
    ) -> Response {
        if let Err(refusal) = hosts::check(&request, &self.allowed_hosts) {
            return refusal.into_response();
        }
        let is_admitted = self.token.is_none_or(|token| token.admits(request.headers()));
        if !(is_admitted || self.is_for_metrics || probes::is_probe(request.uri().path())) {
            return Token::challenge();
        }
        let hides_reasons = !is_admitted && request.uri().path() == "/readyz";
        let answer = route(request).await;
        if hides_reasons { probes::without_reasons(answer) } else { answer }
    }
}
