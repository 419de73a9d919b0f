//! Parses server URLs as users type them.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};
use url::Url;
use zeroize::Zeroizing;

/// Characters that end a URL's login and host, but occur in generated passwords.
const ENDS_HOST: [char; 4] = ['/', '?', '#', '\\'];
const ESCAPED_IN_LOGIN: &AsciiSet = &CONTROLS.add(b'/').add(b'?').add(b'#').add(b'\\');

/// Normalises a URL: a bare `host:port` gets `http://`, and a password is escaped where necessary.
#[must_use]
pub fn with_scheme(text: &str) -> String {
    let text = text.trim();
    if let Some((scheme, rest)) = text.split_once("://").filter(|_| has_scheme(text)) {
        return format!("{scheme}://{}", with_escaped_login(rest));
    }
    let rest = with_escaped_login(text);
    match parse_bare(&rest).and_then(|url| url.port()) {
        Some(_) => format!("http://{rest}"),
        None => text.to_owned(),
    }
}

/// Parses with a dummy scheme, so that no default port is dropped.
fn parse_bare(text: &str) -> Option<Url> {
    Url::parse(&format!("any://{text}")).ok()
}

/// Whether a URL without its scheme begins with a host, rather than `user:` and part of a password.
fn has_host(text: &str) -> bool {
    let host = text.split(ENDS_HOST).next().unwrap_or_default();
    !host.ends_with(':') && parse_bare(host).is_some()
}

/// Escapes the login only where necessary: in `host:1/a@b`, `/a@b` is a path.
fn with_escaped_login(text: &str) -> String {
    let Some((login, host)) = text.rsplit_once('@') else { return text.to_owned() };
    let is_path = login.matches(ENDS_HOST).next().is_some_and(|end| "/?".contains(end)) && has_host(login);
    if is_path || !login.contains(':') {
        return text.to_owned();
    }
    let login = if decoded(login).is_some() { login.to_owned() } else { login.replace('%', "%25") };
    format!("{}@{host}", utf8_percent_encode(&login, ESCAPED_IN_LOGIN))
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

/// Splits a list of URLs. The Go node separates them by `;`, other programs by commas or spaces. A password
/// or path may contain these characters too, so they split only where one URL ends and another begins.
#[must_use]
pub fn split(text: &str) -> Vec<&str> {
    let mut rest = text.trim_matches(is_separator);
    let mut addresses = Vec::new();
    while let Some((one, more)) = rest
        .match_indices(is_separator)
        .map(|(at, _)| rest.split_at(at))
        .find(|(before, after)| is_boundary(before, after))
    {
        addresses.push(one);
        rest = more.trim_start_matches(is_separator);
    }
    addresses.extend(Some(rest).filter(|rest| !rest.is_empty()));
    addresses
}

fn is_separator(letter: char) -> bool {
    matches!(letter, ';' | ',') || letter.is_whitespace()
}

/// `after` begins with a separator.
fn is_boundary(before: &str, after: &str) -> bool {
    let before = before.split_once("://").map_or(before, |(_, rest)| rest);
    let next = after.split(is_separator).find(|word| !word.is_empty()).unwrap_or_default();
    if has_scheme(next) {
        // As in `?upstreams=http://a,http://b`.
        let is_in_query = before.split_once('?').is_some_and(|(_, query)| query.contains("://"));
        let ends_password = next.split_once('@').is_some_and(|(login, _)| login.matches(':').count() == 1);
        if ends_password && !before.contains('@') && !has_host(before) {
            return false;
        }
        return !(is_in_query && after.starts_with(&format!(",{next}")) && !next.contains(['?', '@']));
    }
    let has_port = with_scheme(next) != next;
    let is_login_ahead = after.split("://").next().is_some_and(|own| own.contains('@'));
    if is_login_ahead {
        // A login without `:` ends a password.
        let is_whole = next.split_once('@').is_none_or(|(login, _)| login.contains(':'));
        // But after a path, or after a login and a port, it is the next server's API key.
        let has_ended = parse_bare(before)
            .is_some_and(|url| !url.path().is_empty() || before.contains('@') && url.port().is_some());
        return has_port && (is_whole || has_ended) && has_host(&with_escaped_login(before));
    }
    // Host names contain no separators.
    has_port || !before.contains(ENDS_HOST)
}

/// Normalises a setting's single URL.
///
/// # Errors
/// It holds several. The error does not quote them.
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

    #[test]
    fn a_second_login_begins_an_address_and_a_list_in_a_query_does_not() {
        for list in [
            ["http://a:1", "u:p@b:2"],
            ["u:p@a:1", "u:p@b:2"],
            ["http://u:p@a:1", "key@b:2"],
            ["http://a/key", "key@b:2"],
            ["http://a/?to=http://c", "http://u:p@b"],
            ["http://a", "b"],
            ["http://a/?k=1", "http://b"],
        ] {
            assert_eq!(split(&list.join(";")), list);
            assert_eq!(split(&list.join(",")), list);
        }
        for one in [
            "https://a/?to=http://b,http://c",
            "http://me:1;b@a:1",
            "http://me:p@ss;b@a:1",
            "http://me:a/b;c@a:1",
            "http://me:a,http://b@a",
            "http://me:a;b:1;c@a:1",
        ] {
            assert_eq!(split(&format!("{one}, http://d")), [one, "http://d"]);
        }
    }

    #[test]
    fn a_password_may_hold_any_letter() {
        for password in ["a/b+c=", "/a", "a?b", "12#b", "a\\b", "a@b", "a:b", "100%ab", "5%", "a b", "ä"] {
            for scheme in ["http://", ""] {
                let mut url: Url =
                    only(&format!("{scheme}me:{password}@node:80/key")).unwrap().parse().unwrap();
                let expected = format!("Basic {}", BASE64_STANDARD.encode(format!("me:{password}")));
                assert_eq!(*take_login(&mut url).unwrap(), expected, "{password}");
                assert_eq!((take_login(&mut url), url.as_str()), (None, "http://node/key"));
            }
        }
        for same in ["http://node:1/a@b", "http://me:a%2Fb@node/?mail=a@b", "http://[::1]:1/a@b"] {
            assert_eq!(with_scheme(same), same);
        }
    }
}
