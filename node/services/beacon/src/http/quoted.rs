//! Integers as the Beacon API writes them: quoted decimal strings. Bare numbers are accepted too, as some
//! nodes send them.

use serde::{Deserialize, Serialize};

/// An unsigned integer as a JSON string.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Quoted(#[serde(with = "serde_utils::quoted_u64")] pub u64);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_strings_and_numbers_and_writes_strings() {
        assert_eq!(serde_json::from_str::<Quoted>("\"18446744073709551615\"").unwrap(), Quoted(u64::MAX));
        assert_eq!(serde_json::from_str::<Quoted>("7").unwrap(), Quoted(7));
        assert_eq!(serde_json::to_string(&Quoted(u64::MAX)).unwrap(), "\"18446744073709551615\"");
        for wrong in ["\"-1\"", "\"\"", "\"18446744073709551616\"", "-1", "1.5", "null", "\"0x1\""] {
            assert!(serde_json::from_str::<Quoted>(wrong).is_err(), "{wrong}");
        }
    }
}
