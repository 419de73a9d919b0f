//! Values as the users of other programs spell them.

/// Units of time in milliseconds, `ms` before `m`.
const UNITS: [(&str, u64); 5] = [("ms", 1), ("s", 1_000), ("m", 60_000), ("h", 3_600_000), ("d", 86_400_000)];

/// `true` or `false` for their other names in YAML and Go, `text` for the Go node's `console`, and any word in lower case.
pub(super) fn word(text: &str) -> String {
    match text.trim().to_lowercase().as_str() {
        "t" | "1" | "y" | "yes" | "on" => "true",
        "f" | "0" | "n" | "no" | "off" => "false",
        "console" => "text",
        word => word,
    }
    .to_owned()
}

/// What a value of eth-docker's `.env` means for `key`; empty if it leaves the key unset. A compose file cannot translate values.
pub(super) fn of_eth_docker<'a>(key: &str, text: &'a str) -> &'a str {
    match (key, text.strip_prefix("eth-docker:")) {
        ("proposals.builder_boost_factor", Some("100")) => "18446744073709551615",
        ("p2p.listen_ipv6", Some(is_on)) if word(is_on) == "true" => "::",
        ("p2p.listen_ipv6", Some(_)) => "",
        ("proposals.builder_boost_factor", Some(factor)) => factor,
        _ => text,
    }
}

/// The Go node has three levels above `error`.
pub(super) fn log_level(text: &str) -> &str {
    let is_above = ["dpanic", "panic", "fatal"].iter().any(|level| level.eq_ignore_ascii_case(text.trim()));
    if is_above { "error" } else { text }
}

/// The value of a key. Where its name ends with a unit of time, that may be a duration which is a whole number of that unit.
pub(super) fn number(key: &str, text: &str) -> Option<u64> {
    let text = text.trim().replace('_', "");
    text.parse().ok().or_else(|| scientific(&text)).or_else(|| {
        let unit = match key.rsplit('_').next()? {
            "ms" => 1,
            "s" => 1_000,
            "days" => 86_400_000,
            _ => return None,
        };
        millis(&text).filter(|millis| millis.is_multiple_of(unit)).map(|millis| millis / unit)
    })
}

/// A whole number as Helm and YAML libraries print it: `3.6e+07`. From 2^53 on they have rounded it.
pub(super) fn scientific(text: &str) -> Option<u64> {
    let number: f64 = text.parse().ok().filter(|_| text.contains(['e', 'E']))?;
    number.to_string().parse().ok().filter(|number: &u64| *number < 1 << 53)
}

/// Whether it holds what a shell, Kubernetes or a template was to fill in: `$NAME`, `${NAME}`, `$(NAME)`, `{{ name }}` or `<NAME>`.
pub(super) fn has_placeholder(text: &str) -> bool {
    let begins_name = |letter: char| "{(_".contains(letter) || letter.is_ascii_alphabetic();
    let encloses =
        |(open, close): (&str, &str)| text.split_once(open).is_some_and(|(_, rest)| rest.contains(close));
    text.split('$').skip(1).any(|rest| rest.starts_with(begins_name))
        || [("{{", "}}"), ("<", ">"), ("`", "`")].into_iter().any(encloses)
}

/// Whether a letter comes along unseen or by mistake when a value is copied from a page or a chat.
pub(super) fn is_stray(letter: char) -> bool {
    letter.is_control() || "\"“”‘\u{a0}\u{200b}\u{200e}\u{2060}\u{feff}".contains(letter)
}

/// A duration such as `300ms`, `0.5s` or `1m30s`.
pub(super) fn millis(text: &str) -> Option<u64> {
    let (mut rest, mut sum) = (text.trim(), 0_u64);
    loop {
        let (amount, after) = rest.split_at(rest.find(|letter: char| letter.is_ascii_alphabetic())?);
        let (name, unit) = UNITS.into_iter().find(|(name, _)| after.starts_with(name))?;
        let (whole, fraction) = amount.trim().split_once('.').unwrap_or((amount.trim(), ""));
        let scale = 10_u64.checked_pow(u32::try_from(fraction.len()).ok()?)?;
        let scaled = format!("{whole}{fraction}").parse::<u64>().ok()?.checked_mul(unit)?;
        sum = sum.checked_add(scaled.is_multiple_of(scale).then_some(scaled / scale)?)?;
        rest = &after[name.len()..];
        if rest.is_empty() {
            return Some(sum);
        }
    }
}

/// Without the quotes that stand around the whole text: `docker run --env-file` takes them for a part of the value.
pub(crate) fn unquoted(text: &str) -> &str {
    let text = text.trim();
    let inside = |quote| text.strip_prefix(quote)?.strip_suffix(quote).filter(|inner| !inner.contains(quote));
    inside('"').or_else(|| inside('\'')).unwrap_or(text)
}

/// Without the comment that follows it in a file of variables, which Docker and systemd hand on too.
pub(crate) fn uncommented(text: &str) -> &str {
    let mut marks = text.match_indices('#').map(|(at, _)| &text[..at]);
    marks.find(|before| before.ends_with([' ', '\t'])).unwrap_or(text).trim()
}
