//! Parses server URLs as users type them.
//!
//! A comma, a semicolon or a space ends a URL, and `/?#\` end a login. Wherever they mean something else,
//! the user percent-encodes them.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use percent_encoding::percent_decode_str;
use url::Url;
use zeroize::Zeroizing;

const AT_AFTER_HOST: &str = "a URL has an @ after its host: percent-encode / ? # and \\ in a password (/ is %2F), and @ in a path (%40)";
const CUT_LOGIN: &str = "a login in a list has no scheme before it: begin each URL with its scheme, and percent-encode , ; and spaces in a password";

/// Gives a bare `host:port` the scheme `http://`.
#[must_use]
pub fn with_scheme(text: &str) -> String {
    let text = text.trim();
    // A dummy scheme has no default port to drop.
    let has_port = Url::parse(&format!("any://{text}")).is_ok_and(|url| url.port().is_some());
    if has_port { format!("http://{text}") } else { text.to_owned() }
}

/// Whether what reads as `host:port` may be a user and the start of a password, as in `me:12/ab@host`.
fn has_at_after_host(text: &str) -> bool {
    let rest = text.split_once("://").map_or(text, |(_, rest)| rest);
    rest.split_once(['/', '?', '#', '\\'])
        .is_some_and(|(host, path)| host.contains(':') && path.contains('@'))
}

/// Whether a piece has a login, and no scheme before it. Later in a list, that may be the rest of a password,
/// as `ab:cd@host` is in `me:12,ab:cd@host`.
fn has_bare_login(piece: &str) -> bool {
    piece.split_once('@').is_some_and(|(login, _)| !login.contains("://"))
}

/// Percent-decodes `text`. `None` if the result is not UTF-8, which means that each `%` is literal.
#[must_use]
pub fn decoded(text: &str) -> Option<String> {
    percent_decode_str(text).decode_utf8().ok().map(Into::into)
}

/// Removes the URL's login and returns it as an `Authorization` header value.
pub fn take_login(url: &mut Url) -> Option<Zeroizing<String>> {
    let login = Zeroizing::new(format!("{}:{}", url.username(), url.password().unwrap_or_default()));
    url.set_password(None).and_then(|()| url.set_username("")).ok().filter(|()| *login != ":")?;
    let mut header = Zeroizing::new("Basic ".to_owned());
    BASE64_STANDARD.encode_string(Zeroizing::new(Vec::from_iter(percent_decode_str(&login))), &mut header);
    Some(header)
}

/// Splits a list of URLs. ssv 2.5 separates them by `;`, other programs by commas or spaces.
///
/// # Errors
/// A part of a password could be taken for a host. The error does not quote it.
pub fn split(text: &str) -> Result<Vec<&str>, &'static str> {
    let is_separator = |letter: char| matches!(letter, ';' | ',') || letter.is_whitespace();
    let pieces: Vec<_> = text.split(is_separator).filter(|url| !url.is_empty()).collect();
    if pieces.iter().copied().any(has_at_after_host) {
        Err(AT_AFTER_HOST)
    } else if pieces.iter().copied().skip(1).any(has_bare_login) {
        Err(CUT_LOGIN)
    } else {
        Ok(pieces)
    }
}

/// Like [`split`], but a text with a piece that is no URL stays whole. For hiding secrets: such a piece may
/// be the rest of a password or of a webhook's path.
#[must_use]
pub fn split_if_list(text: &str) -> Vec<&str> {
    let are_urls = |pieces: &Vec<&str>| pieces.iter().all(|piece| with_scheme(piece).contains("://"));
    split(text).ok().filter(are_urls).unwrap_or_else(|| vec![text])
}

/// Normalises a setting's single URL.
///
/// # Errors
/// It holds several, or its host is uncertain. The error does not quote it.
pub fn only(text: &str) -> Result<String, &'static str> {
    match split(text)?.as_slice() {
        [] => Ok(String::new()),
        [one] => Ok(with_scheme(one)),
        _ => Err("there are several URLs: give one, and percent-encode , ; and spaces in it"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_and_port_alone_mean_http() {
        for text in ["node:5052", "node:80", "127.0.0.1:8545/key", "[::1]:8545", "me:word@node:5052"] {
            assert_eq!(with_scheme(&format!(" {text}\r")), format!("http://{text}"));
        }
        for text in ["node", "/data/geth.ipc", "ws://node:8546", "http://me:word@node:1", "node:port", ""] {
            assert_eq!(with_scheme(text), text);
        }
    }

    #[test]
    fn a_list_is_split_at_every_separator() {
        for separator in [";", "; ", ",", " ", ";;", "\r\n"] {
            for list in [["https://a/key", "ws://b"], ["u:p@a:1", "b:2"], ["http://a", "http://me:word@b"]] {
                let text = format!("{}{separator}", list.join(separator));
                assert_eq!(split(&text).unwrap(), list);
                assert_eq!(split_if_list(&text), list);
            }
        }
        assert!(split(" ; ").unwrap().is_empty() && only("a:1;b:2").is_err());
        assert_eq!(only("a:1;").as_deref(), Ok("http://a:1"));
    }

    #[test]
    fn a_password_may_hold_any_letter_once_it_is_encoded() {
        for (typed, password) in [
            ("a%2Fb+c=", "a/b+c="),
            ("12%23%3F%5C", "12#?\\"),
            ("a%3Bb%2Cc%20d", "a;b,c d"),
            ("a@b:c", "a@b:c"),
            ("5%", "5%"),
            ("ä", "ä"),
        ] {
            for scheme in ["http://", ""] {
                let mut url: Url = only(&format!("{scheme}me:{typed}@node:80/key")).unwrap().parse().unwrap();
                let expected = format!("Basic {}", BASE64_STANDARD.encode(format!("me:{password}")));
                assert_eq!(*take_login(&mut url).unwrap(), expected, "{password}");
                assert_eq!((take_login(&mut url), url.as_str()), (None, "http://node/key"));
            }
        }
    }

    #[test]
    fn a_password_that_is_not_encoded_is_refused_with_the_remedy_and_hidden_whole() {
        for password in
            ["a/b", "/a", "a?b", "12#b", "a\\b", "p@ss/b", "a;b,c", "a b", "12,b", "12,ab:cd", "a@b;c"]
        {
            let text = format!("http://me:{password}@node:1");
            assert!(only(&text).unwrap_err().contains("percent-encode"), "{password}");
            assert_eq!(split_if_list(&text), [text.as_str()]);
        }
        assert_eq!(only("https://node/a@b").as_deref(), Ok("https://node/a@b"));
    }
}
