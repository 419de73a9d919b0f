//! Undoes URL, JSON and HTML escapes in a text, tracking each byte's original position.

use std::ops::Range;

/// Max layers of escapes to undo: a URL in a query, in JSON, in a proxy's page.
const MAX_LAYERS: usize = 4;
const ENTITIES: [(&str, u8); 5] =
    [("&amp;", b'&'), ("&quot;", b'"'), ("&apos;", b'\''), ("&lt;", b'<'), ("&gt;", b'>')];

pub(super) struct Unescaped {
    pub bytes: Vec<u8>,
    /// Each byte's offset in the original text, then its length.
    starts: Vec<usize>,
}

impl Unescaped {
    /// Yields the text itself, then the text after each further layer of escapes is undone.
    pub(super) fn all(text: &str) -> impl Iterator<Item = Self> {
        let first = Self { bytes: text.as_bytes().to_vec(), starts: (0..=text.len()).collect() };
        std::iter::successors(Some(first), Self::unescaped).take(MAX_LAYERS + 1)
    }

    /// Maps a byte range to the original text.
    pub(super) fn origin(&self, bytes: Range<usize>) -> Range<usize> {
        let start = |at: usize| self.starts.get(at).or(self.starts.last()).copied().unwrap_or_default();
        start(bytes.start)..start(bytes.end)
    }

    fn unescaped(&self) -> Option<Self> {
        if !self.bytes.iter().any(|byte| b"%\\&".contains(byte)) {
            return None;
        }
        let (mut next, mut at) = (Self { bytes: Vec::new(), starts: Vec::new() }, 0);
        while let Some(rest @ [first, ..]) = self.bytes.get(at..) {
            let (bytes, length) = decode_escape(rest).unwrap_or_else(|| (vec![*first], 1));
            next.starts.extend(std::iter::repeat_n(*self.starts.get(at)?, bytes.len()));
            next.bytes.extend(bytes);
            at = at.saturating_add(length);
        }
        next.starts.extend(self.starts.last());
        (next.bytes != self.bytes).then_some(next)
    }
}

/// Decodes a leading escape; also returns its length.
fn decode_escape(text: &[u8]) -> Option<(Vec<u8>, usize)> {
    let utf8 = |letter: char| letter.to_string().into_bytes();
    match text {
        [b'%', rest @ ..] => Some((vec![u8::try_from(parse_number(rest.get(..2)?, 16)?).ok()?], 3)),
        [b'\\', byte @ (b'"' | b'\'' | b'/' | b'\\'), ..] => Some((vec![*byte], 2)),
        [b'\\', ..] => {
            let unit = |six: &[u8]| u16::try_from(parse_number(six.strip_prefix(b"\\u")?, 16)?).ok();
            let letter = char::decode_utf16(text.chunks(6).take(2).map_while(unit)).next()?.ok()?;
            Some((utf8(letter), letter.len_utf16().saturating_mul(6)))
        }
        [b'&', b'#', rest @ ..] => {
            let digits = rest.get(..rest.iter().take(8).position(|byte| *byte == b';')?)?;
            let code = digits
                .strip_prefix(b"x")
                .map_or_else(|| parse_number(digits, 10), |hex| parse_number(hex, 16))?;
            Some((utf8(char::from_u32(code)?), digits.len().saturating_add(3)))
        }
        [b'&', ..] => {
            let (name, byte) = ENTITIES.into_iter().find(|(name, _)| text.starts_with(name.as_bytes()))?;
            Some((vec![byte], name.len()))
        }
        _ => None,
    }
}

fn parse_number(digits: &[u8], radix: u32) -> Option<u32> {
    // Rejects a leading `+`.
    u32::from_str_radix(str::from_utf8(digits).ok().filter(|digits| !digits.starts_with('+'))?, radix).ok()
}
