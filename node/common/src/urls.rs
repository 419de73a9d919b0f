//! Addresses of servers as people type them.

use url::Url;

/// An address as it is asked for: `host:port` alone means http.
#[must_use]
pub fn with_scheme(text: &str) -> String {
    let text = text.trim();
    let http = format!("http://{text}");
    // The parser drops the scheme's own port.
    let has_port = || Url::parse(&format!("any://{text}")).is_ok_and(|url| url.port().is_some());
    if !has_scheme(text) && has_port() { http } else { text.to_owned() }
}

/// The addresses in one text. The Go node separates them by `;`, other programs by commas or blanks. A password or a path may hold these
/// letters too, so they separate only where another address begins.
#[must_use]
pub fn split(text: &str) -> Vec<&str> {
    let separates = |letter: char| matches!(letter, ';' | ',') || letter.is_whitespace();
    let mut rest = text.trim_matches(separates);
    let mut addresses = Vec::new();
    loop {
        let begins_next = |at: &usize| {
            let next = rest[*at..].split(separates).find(|word| !word.is_empty()).unwrap_or_default();
            // Without a scheme, a login is the end of a password.
            has_scheme(next) || !next.contains('@') && with_scheme(next) != next
        };
        let Some(at) = rest.match_indices(separates).map(|(at, _)| at).find(begins_next) else { break };
        addresses.push(&rest[..at]);
        rest = rest[at..].trim_start_matches(separates);
    }
    addresses.extend(Some(rest).filter(|rest| !rest.is_empty()));
    addresses
}

/// The address of a setting that takes one.
///
/// # Errors
/// There are several. The text is not repeated.
pub fn only(text: &str) -> Result<String, &'static str> {
    match split(text).as_slice() {
        [] => Ok(String::new()),
        [one] => Ok(with_scheme(one)),
        _ => Err("there are several addresses: give one"),
    }
}

fn has_scheme(text: &str) -> bool {
    text.split_once("://")
        .is_some_and(|(scheme, _)| scheme.chars().all(|letter| letter.is_ascii_alphabetic()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_and_port_alone_mean_http() {
        for text in ["node:5052", "node:80", "127.0.0.1:8545/key", "[::1]:8545", "me:word@node:5052"] {
            assert_eq!(with_scheme(&format!(" {text}\r")), format!("http://{text}"));
        }
        for text in ["node", "/data/geth.ipc", "ws://node:8546", "node:port", ""] {
            assert_eq!(with_scheme(text), text);
        }
    }

    #[test]
    fn a_list_is_split_where_an_address_begins() {
        for separator in [";", "; ", ",", " ", ";;", "\r\n"] {
            for list in [["https://a/key", "ws://b"], ["a:1", "b:2"], ["http://a", "http://me:word@b"]] {
                assert_eq!(split(&format!("{}{separator}", list.join(separator))), list);
            }
        }
        for one in ["http://me:a;b,c d@node", "http://me:a;b:c@node:5052", "https://node/path;key=1?ids=1,2"]
        {
            assert_eq!(split(one), [one]);
        }
        assert!(split(" ; ").is_empty() && only("a:1;b:2").is_err());
        assert_eq!(only("a:1;").as_deref(), Ok("http://a:1"));
    }
}
