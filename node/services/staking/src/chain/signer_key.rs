//! Reads the signing account's key: 32 bytes in hex, in a file only its owner may read.

use std::path::Path;

use common::files::{FileError, Secret, read_secret};
use common::hex_key;
use contracts_abi::Signer;

/// Reads the key; what was read is wiped from memory afterwards.
///
/// # Errors
/// The file cannot be read, others can read it too, or it holds something else.
pub fn read(path: &Path) -> Result<Signer, FileError> {
    let file = read_secret(path).map_err(|error| match error {
        FileError::Io { what, source } => FileError::Io { what: format!("signer key file: {what}"), source },
        FileError::Unusable(_) => error,
    })?;
    let shown = path.display();
    file.check_mode(path, Secret::AccountKey)?;
    let key = hex_key::parse(&file.text)
        .map_err(|why| FileError::Unusable(format!("signer key file {shown}: {why}")))?;
    Signer::from_key(&key).map_err(|error| FileError::Unusable(format!("signer key file {shown}: {error}")))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    fn file(content: &str, mode: u32) -> (tempfile::TempDir, std::path::PathBuf) {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("signer.key");
        fs::write(&path, content).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
        (dir, path)
    }

    #[test]
    fn reads_hex_with_and_without_prefix() {
        let digits = "46".repeat(32);
        for content in [digits.clone(), format!("0x{digits}\n")] {
            let (_dir, path) = file(&content, 0o600);
            let address = read(&path).unwrap().address();
            assert_eq!(address.to_string(), "0x9d8A62f656a8d1615C1294fd71e9CFb3E4855A4F");
        }
    }

    #[test]
    fn refuses_what_others_can_read_and_what_is_no_key_without_showing_it() {
        let digits = "46".repeat(32);
        for (content, mode, expected) in [
            (digits.as_str(), 0o640, "chmod 600"),
            (&digits[1..], 0o600, "32 bytes in hex"),
            (&"00".repeat(32), 0o600, "not a secp256k1"),
            (&"46".repeat(200), 0o600, "32 bytes in hex"),
        ] {
            let (_dir, path) = file(content, mode);
            let message = format!("{:#}", read(&path).unwrap_err());
            assert!(message.contains(expected) && !message.contains("4646"), "{message}");
        }
        assert!(format!("{:#}", read(Path::new("/nowhere/key")).unwrap_err()).contains("signer key file"));
    }
}
