//! Untrusted text, from a peer, a server or another operator.

/// At most `max_chars` characters of `text`, with `replacement` in place of each control character, which
/// could otherwise forge log lines or drive a terminal.
#[must_use]
pub fn printable(text: &str, replacement: &str, max_chars: usize) -> String {
    text.replace(char::is_control, replacement).chars().take(max_chars).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_replaced_before_the_text_is_cut() {
        assert_eq!(printable("a\n\u{1b}\u{9b}éz", "", 2), "aé");
        assert_eq!(printable("a\r\nb", " ", usize::MAX), "a  b");
    }
}
