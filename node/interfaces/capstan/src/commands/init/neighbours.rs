//! Detects a local Go node or Anchor, whose operator probably wants a trial or a move, not a new key.

use std::path::{Path, PathBuf};
use std::{fmt, fs};

use common::text;
use daemon::config::go_node;
use schemars::JsonSchema;
use serde::Serialize;

/// Where the Go node's manual, ssv-stack and eth-docker keep its settings.
const GO_FILES: [&str; 3] = ["config.yaml", "ssv.env", "ssv-config/config.yaml"];
const MAX_FILE: u64 = 64 * 1024;

/// Another SSV client.
#[derive(Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub(super) struct Neighbour {
    /// `ssv` or `anchor`.
    client: &'static str,
    /// The client's settings file for `capstan trial`, if found.
    file: Option<PathBuf>,
}

/// Looks at the running processes, and for the Go node's files in the working directory and in `directory`.
pub(super) fn find(directory: &Path) -> Vec<Neighbour> {
    let mut files =
        [Path::new(""), directory].into_iter().flat_map(|place| GO_FILES.map(|name| place.join(name)));
    let go_file = files.find(|file| text::read(file, MAX_FILE).is_ok_and(|text| go_node::is_its_file(&text)));
    let mut found: Vec<_> =
        go_file.map(|file| Neighbour { client: "ssv", file: Some(file) }).into_iter().collect();
    for process in fs::read_dir("/proc").into_iter().flatten().flatten() {
        let file = process.path().join("cmdline");
        let running =
            fs::read(&file).ok().and_then(|words| parse_cmdline(&String::from_utf8_lossy(&words), file));
        if let Some(one) = running.filter(|one| found.iter().all(|known| known.client != one.client)) {
            found.push(one);
        }
    }
    found
}

/// Recognises an SSV client by `words`, read from its `cmdline` `file`.
fn parse_cmdline(words: &str, file: PathBuf) -> Option<Neighbour> {
    let mut words = words.split('\0');
    match Path::new(words.next()?).file_name()?.to_str()? {
        "ssvnode" if words.any(|word| word == "start-node") => Some(Neighbour { client: "ssv", file: None }),
        "anchor" if words.any(|word| word == "node") => {
            Some(Neighbour { client: "anchor", file: Some(file) })
        }
        _ => None,
    }
}

impl fmt::Display for Neighbour {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = if self.client == "ssv" { "a Go node" } else { "an Anchor" };
        let file = self.file.as_deref().unwrap_or(Path::new("ITS-CONFIG.yaml")).to_string_lossy();
        let file = common::escape::line(&file);
        writeln!(f, "found {name} on this machine. A trial runs Capstan beside it, without its key:")?;
        writeln!(f, "  capstan trial {file} --operator ID --data-dir /var/tmp/capstan-trial")?;
        write!(
            f,
            "To move its operator to Capstan, follow SWITCHING.md in the manual. Its files are left alone."
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_running_node_counts() {
        let client =
            |words: &str| parse_cmdline(&words.replace(' ', "\0"), PathBuf::new()).map(|one| one.client);
        assert_eq!(client("/go/bin/ssvnode start-node --config=/config/config.yaml"), Some("ssv"));
        assert_eq!(client("anchor node --network hoodi"), Some("anchor"));
        assert_eq!(["anchor build", "vi ssvnode start-node", ""].map(client), [None; 3]);
    }
}
