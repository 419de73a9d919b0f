//! The operator's web page: embedded files that call the other routes.

use axum::Router;
use axum::body::Bytes;
use axum::http::header;
use axum::routing::get;

const HTML: &str = "text/html; charset=utf-8";
const STYLE: &str = "text/css; charset=utf-8";
const SCRIPT: &str = "text/javascript; charset=utf-8";

/// Content security policy: no external or inline content, no framing. Untrusted names stay plain text.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; base-uri 'none'; \
                      form-action 'none'; frame-ancestors 'none'";

/// The page and its style, and the scripts of these names.
macro_rules! files {
    ($($name:literal)*) => {
        &[
            ("/", HTML, include_str!("../page/index.html")),
            ("/page.css", STYLE, include_str!("../page/page.css")),
            $((concat!("/", $name, ".mjs"), SCRIPT, include_str!(concat!("../page/", $name, ".mjs"))),)*
        ]
    };
}

const FILES: &[(&str, &str, &str)] = files!(
    "accounts" "address" "answers" "banner" "beacon" "blocks" "causes" "chart" "clusters" "committees"
    "directory" "duty" "elements" "facts" "failures" "grid" "latency" "machine" "matching" "node" "outage"
    "page" "participation" "parts" "peers" "proposals" "range" "reading" "records" "results" "rewards" "score"
    "search" "slots" "token" "trends" "upcoming" "validators" "view-duty" "view-epochs" "view-outage"
    "view-owner" "view-slot" "view-validator" "views" "words" "working"
);

/// Whether a path is a file of the page. These are the same at every node, and tell nothing about it.
pub(crate) fn is_file(path: &str) -> bool {
    FILES.iter().any(|file| file.0 == path)
}

/// Strips indentation, empty lines and whole-line comments. `scripts/page.d/server.mjs` does the same, so
/// that the page is checked as it is served.
fn compact(text: &str) -> String {
    let is_comment = |line: &str| {
        line.starts_with("//")
            || (line.starts_with("/*") && line.split_once("*/").is_some_and(|(_, rest)| rest.is_empty()))
    };
    let lines = text.lines().map(|line| line.trim_start_matches(' '));
    lines.filter(|line| !line.is_empty() && !is_comment(line)).flat_map(|line| [line, "\n"]).collect()
}

/// Adds the routes of the page.
pub(crate) fn serve<S: Clone + Send + Sync + 'static>(mut router: Router<S>) -> Router<S> {
    for &(path, kind, text) in FILES {
        // Never cached: an upgrade must not mix old files with new ones.
        let headers = [
            (header::CONTENT_TYPE, kind),
            (header::CONTENT_SECURITY_POLICY, POLICY),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
            (header::CACHE_CONTROL, "no-cache"),
        ];
        let body = Bytes::from(compact(text));
        router = router.route(path, get(move || async move { (headers, body) }));
    }
    router
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `scripts/page check` serves the directory, and would not miss a file that the node lacks.
    #[test]
    fn every_script_is_served() {
        for entry in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/page")).unwrap() {
            let path = format!("/{}", entry.unwrap().file_name().display());
            assert!(!path.ends_with(".mjs") || is_file(&path), "{path}");
        }
    }

    /// `scripts/page check` holds its copy of the rule to the same two files.
    #[test]
    fn only_comment_lines_and_indentation_are_left_out() {
        assert_eq!(compact(include_str!("../page/test/source.txt")), include_str!("../page/test/served.txt"));
    }
}
