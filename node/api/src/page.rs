//! The operator's page: files that are part of the program, which ask the other routes.

use axum::Router;
use axum::http::header;
use axum::routing::get;

const HTML: &str = "text/html; charset=utf-8";
const STYLE: &str = "text/css; charset=utf-8";
const SCRIPT: &str = "text/javascript; charset=utf-8";

/// Nothing from elsewhere, nothing inline, and in nobody's frame: what strangers call themselves stays text.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; base-uri 'none'; \
                      form-action 'none'; frame-ancestors 'none'";

const FILES: [(&str, &str, &str); 8] = [
    ("/", HTML, include_str!("../page/index.html")),
    ("/page.css", STYLE, include_str!("../page/page.css")),
    ("/page.mjs", SCRIPT, include_str!("../page/page.mjs")),
    ("/answers.mjs", SCRIPT, include_str!("../page/answers.mjs")),
    ("/clusters.mjs", SCRIPT, include_str!("../page/clusters.mjs")),
    ("/elements.mjs", SCRIPT, include_str!("../page/elements.mjs")),
    ("/duty.mjs", SCRIPT, include_str!("../page/duty.mjs")),
    ("/words.mjs", SCRIPT, include_str!("../page/words.mjs")),
];

/// Adds the routes of the page.
pub(crate) fn serve<S: Clone + Send + Sync + 'static>(mut router: Router<S>) -> Router<S> {
    for (path, kind, text) in FILES {
        // Asked for anew each time: an upgrade must not mix old files with new ones.
        let headers = [
            (header::CONTENT_TYPE, kind),
            (header::CONTENT_SECURITY_POLICY, POLICY),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
            (header::CACHE_CONTROL, "no-cache"),
        ];
        router = router.route(path, get(move || async move { (headers, text) }));
    }
    router
}
