//! Whether the receiver of traces takes them.

use daemon::config::TracesSection;
use daemon::traces::Receivers;

use super::report::{Finding, Grade};

/// `None` if traces are off.
pub(super) async fn check(section: &TracesSection) -> Option<Finding> {
    Some(match Receivers::read(section).transpose()? {
        Ok(receivers) => Grade::Warning.on_error(
            "traces",
            receivers.probe().await.map(|()| "the receiver takes OTLP over HTTP"),
            "check traces.urls, traces.headers_file and the receiver; duties do not depend on it",
        ),
        Err(error) => Grade::Failed.of(
            "traces",
            format!("{error:#}"),
            "the node does not start like this: correct traces.headers_file",
        ),
    })
}
