//! The route table. A handler's types also generate its OpenAPI entry, so the two cannot differ.

use std::sync::Arc;

use api_client::ErrorCode;
use axum::body::{Body, Bytes, to_bytes};
use axum::extract::rejection::{JsonRejection, QueryRejection};
use axum::extract::{DefaultBodyLimit, Query, State};
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::routing::{get, post};
use axum::{Json, Router};

use crate::http::answer::{Answer, Refusal};
use crate::http::body;
use crate::http::node::Node;
use crate::http::openapi::Document;
use crate::http::params::{NoParams, Params, checked};
use crate::page;
use crate::token::Token;
use crate::view::NodeView;

/// Request body limit in bytes: about 10,000 validator keys.
pub(crate) const MAX_BODY: usize = 1024 * 1024;

pub(crate) struct RouteTable<V> {
    router: Router<Node<V>>,
    document: Document,
}

impl<V: NodeView> RouteTable<V> {
    pub(crate) fn new() -> Self {
        Self { router: Router::new(), document: Document::new() }
    }

    /// A route whose parameters are in the query, or in a JSON body.
    pub(crate) fn get<Q: Params, A: Answer, F: Future<Output = Result<A, Refusal>> + Send>(
        self,
        path: &'static str,
        summary: &str,
        handler: impl FnOnce(Node<V>, Q) -> F + Clone + Send + Sync + 'static,
    ) -> Self {
        self.get_with_headers(path, summary, |node, params, _| handler(node, params))
    }

    /// Like `get`, with request headers too.
    pub(crate) fn get_with_headers<Q: Params, A: Answer, F: Future<Output = Result<A, Refusal>> + Send>(
        mut self,
        path: &'static str,
        summary: &str,
        handler: impl FnOnce(Node<V>, Q, HeaderMap) -> F + Clone + Send + Sync + 'static,
    ) -> Self {
        self.document.get::<Q, A>(path, summary);
        let answer = move |State(node), headers: HeaderMap, uri: Uri, body: Body| async move {
            handler(node, params_of_get(&uri, body).await?, headers).await
        };
        self.router = self.router.route(path, get(answer));
        self
    }

    /// A route whose parameters are a JSON body.
    pub(crate) fn post<Q: Params, A: Answer, F: Future<Output = Result<A, Refusal>> + Send>(
        mut self,
        path: &'static str,
        summary: &str,
        handler: impl FnOnce(Node<V>, Q) -> F + Clone + Send + Sync + 'static,
    ) -> Self {
        self.document.post::<Q, A>(path, summary);
        let answer = move |State(node),
                           query: Result<Query<NoParams>, QueryRejection>,
                           params: Result<Json<Q>, JsonRejection>| async move {
            checked(query.map(|Query(query)| query))?;
            handler(node, checked(params.map(|Json(params)| params))?).await
        };
        self.router = self.router.route(path, post(answer));
        self
    }

    /// A route that changes something: a POST with the bearer token, whose parameters are in the query.
    pub(crate) fn action<Q: Params, A: Answer, F: Future<Output = Result<A, Refusal>> + Send>(
        mut self,
        path: &'static str,
        summary: &str,
        handler: impl FnOnce(Node<V>, Q) -> F + Clone + Send + Sync + 'static,
    ) -> Self {
        self.document.action::<Q, A>(path, summary);
        let answer = move |State(node): State<Node<V>>,
                           headers: HeaderMap,
                           params: Result<Query<Q>, QueryRejection>,
                           body: Body| async move {
            Token::authorize(&*node.view, &headers)?;
            // Reject a body, or a filter in it would be ignored.
            let no_body =
                |_| Refusal::bad_request("this route takes its parameters in the query, and no body");
            to_bytes(body, 0).await.map_err(no_body)?;
            handler(node, checked(params.map(|Query(params)| params))?).await
        };
        self.router = self.router.route(path, post(answer));
        self
    }

    /// Adds the operator's page, and the OpenAPI document of the routes so far.
    pub(crate) fn with_page_and_document(mut self) -> Self {
        let text = Bytes::from(format!("{:#}\n", self.document.to_json()));
        let answer = move || async move { ([(header::CONTENT_TYPE, "application/json")], text) };
        self.router = page::serve(self.router).route("/openapi.json", get(answer));
        self
    }

    pub(crate) fn into_router(self, view: Arc<V>) -> Router {
        let known = format!("unknown route; available routes: {}", self.document.paths().join(", "));
        let wrong_method = "method not allowed: the Allow header lists this route's methods";
        self.router
            .fallback(
                move || async move { Refusal::new(StatusCode::NOT_FOUND, ErrorCode::UnknownRoute, known) },
            )
            .method_not_allowed_fallback(move || async move {
                Refusal::new(StatusCode::METHOD_NOT_ALLOWED, ErrorCode::MethodNotAllowed, wrong_method)
            })
            .layer(DefaultBodyLimit::max(MAX_BODY))
            .with_state(Node::new(view))
    }
}

/// Parses the query, and any filter in the body.
async fn params_of_get<Q: Params>(uri: &Uri, body: Body) -> Result<Q, Refusal> {
    let unread = |error| {
        Refusal::bad_request(format!("cannot read the request body: {error}; the limit is {MAX_BODY} bytes"))
    };
    let bytes = if Q::READS_BODY { to_bytes(body, MAX_BODY).await.map_err(unread)? } else { Bytes::new() };
    if matches!(bytes.trim_ascii(), b"" | b"null") {
        return checked(Query::try_from_uri(uri).map(|Query(params)| params));
    }
    body::with_query(uri.query().unwrap_or_default(), &bytes)
}
