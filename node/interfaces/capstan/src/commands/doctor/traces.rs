//! Checks the receivers of exported traces.

use daemon::config::TracesSection;
use daemon::traces::Receivers;

use super::report::{Finding, Grade};

/// `None` if traces are off.
pub(super) async fn check(section: &TracesSection) -> Option<Finding> {
    Some(match Receivers::read(section).transpose()? {
        Ok(receivers) => Grade::Warning.on_error(
            "traces",
            receivers.probe().await.map(|()| "every receiver responds to an empty export"),
            "check traces.urls, traces.headers_file and the receiver; duties are not affected",
        ),
        Err(error) => Finding::failed("traces", &error, "the node will not start: fix traces.headers_file"),
    })
}
