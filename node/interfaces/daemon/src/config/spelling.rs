//! Accepts values in other programs' spellings.

/// Lower-cases a word; maps YAML's and Go's boolean aliases to `true` or `false`, and the Go node's `console`
/// to `text`.
pub(super) fn word(text: &str) -> String {
    match text.trim().to_lowercase().as_str() {
        "t" | "1" | "y" | "yes" | "on" => "true",
        "f" | "0" | "n" | "no" | "off" => "false",
        "console" => "text",
        word => word,
    }
    .to_owned()
}

/// The Go node has three levels above `error`.
pub(super) fn log_level(text: &str) -> &str {
    let is_above = ["dpanic", "panic", "fatal"].iter().any(|level| level.eq_ignore_ascii_case(text.trim()));
    if is_above { "error" } else { text }
}

/// Parses a number. If the key ends with a time unit, also accepts a duration that is a whole number of that
/// unit.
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

/// Parses an integer as Helm and YAML libraries print it: `3.6e+07`. They round from 2^53 on.
pub(super) fn scientific(text: &str) -> Option<u64> {
    let number: f64 = text.parse().ok().filter(|_| text.contains(['e', 'E']))?;
    number.to_string().parse().ok().filter(|number: &u64| *number < 1 << 53)
}

/// Whether `text` has a shell, Kubernetes or template placeholder: `$NAME`, `${NAME}`, `$(NAME)`,
/// `{{ name }}` or `<NAME>`.
pub(super) fn has_placeholder(text: &str) -> bool {
    let begins_name = |letter: char| "{(_".contains(letter) || letter.is_ascii_alphabetic();
    let encloses =
        |(open, close): (&str, &str)| text.split_once(open).is_some_and(|(_, rest)| rest.contains(close));
    text.split('$').skip(1).any(|rest| rest.starts_with(begins_name))
        || [("{{", "}}"), ("<", ">"), ("`", "`")].into_iter().any(encloses)
}

/// Whether a character is a quote or invisible, as is often pasted by mistake from a web page.
pub(super) fn is_stray(letter: char) -> bool {
    letter.is_control() || "\"“”‘\u{a0}\u{200b}\u{200e}\u{2060}\u{feff}".contains(letter)
}

/// Parses `300ms`, `0.5s` or `1m30s`, if it is a whole number of ms.
pub(super) fn millis(text: &str) -> Option<u64> {
    let span: jiff::Span = text.trim().parse().ok()?;
    let duration = span.to_duration(jiff::SpanRelativeTo::days_are_24_hours()).ok()?;
    let duration = std::time::Duration::try_from(duration).ok()?;
    u64::try_from(duration.as_millis()).ok().filter(|_| duration.subsec_nanos().is_multiple_of(1_000_000))
}

/// Strips quotes around the whole text: `docker run --env-file` keeps them as part of the value.
pub(crate) fn unquoted(text: &str) -> &str {
    let text = text.trim();
    let inside = |quote| text.strip_prefix(quote)?.strip_suffix(quote).filter(|inner| !inner.contains(quote));
    inside('"').or_else(|| inside('\'')).unwrap_or(text)
}

/// Strips a trailing comment from an environment file's value: Docker and systemd pass it on.
pub(crate) fn uncommented(text: &str) -> &str {
    let mut prefixes = text.match_indices('#').map(|(at, _)| &text[..at]);
    prefixes.find(|before| before.ends_with([' ', '\t'])).unwrap_or(text).trim()
}
