//! The versions of the contract whose source this program was checked against.

/// The last version of the first generation. Those before it have a subset of its events.
const LAST_OF_V1: [u32; 3] = [1, 2, 0];
const NEWEST: [u32; 3] = [2, 0, 0];

/// Whether this result of `getVersion`, such as `v2.0.0` or `v2.0.0-dev`, is a version that this program
/// knows. Even a patch may change what a call costs or what nodes accept.
#[must_use]
pub fn is_known_version(version: &str) -> bool {
    let release = version.trim_start_matches('v').split('-').next().unwrap_or_default();
    let numbers: Option<Vec<u32>> = release.split('.').map(|number| number.parse().ok()).collect();
    let numbers = numbers.and_then(|numbers| <[u32; 3]>::try_from(numbers).ok());
    numbers.is_some_and(|numbers| ([1, 0, 0]..=LAST_OF_V1).contains(&numbers) || numbers == NEWEST)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_later_version_is_unknown() {
        for known in ["v1.1.1", "v1.2.0", "v2.0.0", "v2.0.0-dev"] {
            assert!(is_known_version(known), "{known}");
        }
        for unknown in ["v1.3.0", "v2.0.1", "v2.1.0", "v3.0.0", "v2.0", "v2.0.0.1", "v0.3.0", ""] {
            assert!(!is_known_version(unknown), "{unknown}");
        }
    }
}
