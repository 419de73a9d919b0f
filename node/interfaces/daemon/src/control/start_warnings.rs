//! The warnings that a start would give of a configuration, for a reload to give them too.

use types::NetworkRules;

use crate::config::{Layers, Loaded};
use crate::events::{mode_warning, subscribers};
use crate::{api_access, certificates, setup};

/// Reads files, and so blocks.
pub(super) fn of(layers: &Layers, loaded: &Loaded, rules: &NetworkRules) -> Vec<String> {
    let config = &loaded.config;
    let mut lines = layers.warnings(loaded);
    match setup::warnings(config, rules) {
        Ok(warnings) => lines.extend(warnings),
        Err(error) => lines.push(format!("the next start will fail: {error:#}")),
    }
    lines.extend(api_access::warnings(config));
    lines.extend(certificates::reasons().iter().map(ToString::to_string));
    lines.extend(config.events.subscribers_file.as_deref().into_iter().flat_map(subscribers::warnings));
    let secrets = [&config.operator.password_file, &config.api.token_file, &config.traces.headers_file];
    let secrets = secrets.into_iter().flatten().chain([&config.p2p.key_file]);
    lines.extend(secrets.filter_map(|path| mode_warning(path)));
    lines
}
