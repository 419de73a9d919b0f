//! The files with the node's keys, and their passwords.

pub mod network_key;
pub mod operator_key;
pub mod password;

/// Error text for [`is_key_itself`].
pub(crate) const NO_FILE: &str =
    "is a key, but a file path is expected: put the key in a file and give its path";

/// Whether a key file's name is really a key, in a form that ssv 2.3 takes: PEM, PEM in base64, JSON or
/// hex.
pub(crate) fn is_key_itself(name: &str) -> bool {
    let digits = name.trim_start_matches("0x");
    ["-----BEGIN", "LS0tLS1CRUdJT", "{\""].iter().any(|start| name.starts_with(start))
        || digits.len() == 64 && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
}
