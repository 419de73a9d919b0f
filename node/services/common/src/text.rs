//! Reads text files in UTF-8, or in UTF-16 with a BOM. Other encodings are rejected, never altered.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use encoding_rs::{DecoderResult, Encoding, UTF_8};
use zeroize::Zeroizing;

/// Enough for a system's CA bundle.
pub const MAX_PEM: u64 = 16 << 20;
/// So many bytes tell binary data from text, before the rest is read.
const START: usize = 4096;

/// Why a file cannot be read as text. The user must fix it or name another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NotText {
    /// A single-byte encoding, an archive, or other binary data.
    #[error(
        "not {0} text (first invalid byte at {1}): save the file as UTF-8, or unpack it if it is an archive"
    )]
    Invalid(&'static str, usize),
    /// Zeros, as from a device or an empty disk image, or in UTF-16 without a BOM.
    #[error(
        "found binary data, or UTF-16 without a byte order mark: check the path, or save the file as UTF-8"
    )]
    Binary,
    /// Directory.
    #[error("expected a file, found a directory")]
    Folder,
    /// Over this size limit, in bytes.
    #[error("file too large (limit {0} bytes): check the path")]
    Long(u64),
}

/// A file that the user named is missing or out of reach.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct Unopened(io::Error);

/// Marks the error of opening a file that the user named, if the name or the permissions are at fault.
#[must_use]
pub fn unopened(error: io::Error) -> io::Error {
    use io::ErrorKind::{InvalidFilename, NotADirectory, NotFound, PermissionDenied};
    match matches!(error.kind(), NotFound | PermissionDenied | NotADirectory | InvalidFilename) {
        true => io::Error::new(error.kind(), Unopened(error)),
        false => error,
    }
}

/// Decodes bytes as text, dropping any BOM.
///
/// # Errors
/// [`NotText`]
pub fn decode(bytes: &[u8]) -> Result<Zeroizing<String>, NotText> {
    decode_start(bytes, true)
}

/// Decodes the start of a file. Unless it `is_whole`, it may end within a character.
fn decode_start(bytes: &[u8], is_whole: bool) -> Result<Zeroizing<String>, NotText> {
    let encoding = Encoding::for_bom(bytes).map_or(UTF_8, |(encoding, _)| encoding);
    let mut decoder = encoding.new_decoder_with_bom_removal();
    // The decoder writes into this buffer alone, so no copy of a secret is left.
    let room = decoder.max_utf8_buffer_length_without_replacement(bytes.len()).unwrap_or_default();
    let mut text = Zeroizing::new(String::with_capacity(room));
    let (result, read) = decoder.decode_to_string_without_replacement(bytes, &mut text, is_whole);
    // UTF-16 without a BOM can be valid UTF-8. Later zeros are allowed: `/proc/PID/cmdline` has them.
    if text.chars().take(2).any(|letter| letter == '\0') {
        return Err(NotText::Binary);
    }
    match result {
        DecoderResult::InputEmpty => Ok(text),
        DecoderResult::Malformed(bad, after) => {
            let position = read.saturating_sub(usize::from(bad) + usize::from(after));
            Err(NotText::Invalid(encoding.name(), position))
        }
        DecoderResult::OutputFull => Err(NotText::Long(room as u64)),
    }
}

/// Reads a text file of at most `limit` bytes.
///
/// # Errors
/// It is unreadable, a directory, too large or not text.
pub fn read(path: &Path, limit: u64) -> io::Result<Zeroizing<String>> {
    let (file, length) = open(path, limit)?;
    let start = read_start(&file)?;
    // With room to see the end, so that the buffer never moves and leaves no copy of a secret.
    let room = usize::try_from(length).unwrap_or_default().saturating_add(1).max(START);
    let mut bytes = Zeroizing::new(Vec::with_capacity(room));
    bytes.extend_from_slice(&start);
    read_rest(file, &mut bytes, limit)?;
    decode(&bytes).map_err(invalid_data)
}

/// Reads the first bytes, and refuses what cannot be the start of a text.
fn read_start(file: &File) -> io::Result<Zeroizing<Vec<u8>>> {
    let mut start = Zeroizing::new(Vec::with_capacity(START));
    file.take(START as u64).read_to_end(&mut start)?;
    decode_start(&start, false).map_err(invalid_data)?;
    Ok(start)
}

/// Reads to the end. A pipe has no length, so the buffer grows, but never beyond the limit.
fn read_rest(mut file: impl Read, bytes: &mut Vec<u8>, limit: u64) -> io::Result<()> {
    let most = usize::try_from(limit).unwrap_or(usize::MAX);
    while bytes.len() <= most {
        if bytes.len() == bytes.capacity() {
            bytes.reserve_exact(bytes.len().min(most.saturating_sub(bytes.len())).saturating_add(1));
        }
        let room = bytes.capacity().saturating_sub(bytes.len());
        if file.by_ref().take(room as u64).read_to_end(bytes)? == 0 {
            return Ok(());
        }
    }
    Err(too_long(limit))
}

/// Streams a large file without secrets as UTF-8, which the caller must validate. A UTF-16 file is read into
/// memory whole.
///
/// # Errors
/// As [`read`].
pub fn stream(path: &Path, limit: u64) -> io::Result<Box<dyn Read>> {
    let (file, _) = open(path, limit)?;
    let mut start = read_start(&file)?;
    let (encoding, bom_length) = Encoding::for_bom(&start).unwrap_or((UTF_8, 0));
    if encoding != UTF_8 {
        read_rest(file, &mut start, limit)?;
        return Ok(Box::new(io::Cursor::new(std::mem::take(&mut *decode(&start).map_err(invalid_data)?))));
    }
    let start = start.split_off(bom_length);
    Ok(Box::new(io::Cursor::new(start).chain(file).take(limit)))
}

/// Returns the open file and its length. Rejects an oversized file before reading it.
fn open(path: &Path, limit: u64) -> io::Result<(File, u64)> {
    let file = File::open(path).map_err(|error| unopened(crate::credentials::with_advice(path, error)))?;
    let metadata = file.metadata()?;
    if metadata.is_dir() {
        return Err(io::Error::new(io::ErrorKind::IsADirectory, NotText::Folder));
    }
    if metadata.len() > limit { Err(too_long(limit)) } else { Ok((file, metadata.len())) }
}

fn too_long(limit: u64) -> io::Error {
    io::Error::new(io::ErrorKind::FileTooLarge, NotText::Long(limit))
}

fn invalid_data(error: NotText) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

/// Reads certificates or a key in PEM. Tolerates indented lines, as when copied from YAML or a web page, and
/// concatenated files that each had a BOM or lacked the final newline. `rustls` would skip such
/// certificates in silence.
///
/// # Errors
/// As [`read`].
pub fn read_pem(path: &Path) -> io::Result<Zeroizing<String>> {
    let text = read(path, MAX_PEM)?;
    // Reserves room for added newlines, so that no reallocation leaves a copy of a key.
    let mut pem = Zeroizing::new(String::with_capacity(text.len().saturating_mul(2)));
    for line in text.lines().flat_map(|line| line.split('\u{feff}')).map(str::trim) {
        match line.split_once("----------BEGIN") {
            Some((end, begin)) => pem.extend([end, "-----\n-----BEGIN", begin, "\n"]),
            None => pem.extend([line, "\n"]),
        }
    }
    Ok(pem)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decoded(bytes: &[u8]) -> Result<String, NotText> {
        decode(bytes).map(|text| text.to_string())
    }

    #[test]
    fn every_way_to_save_a_text_gives_the_same_text() {
        let text = "name = \"Köln 🔑\"\r\n";
        let units: Vec<u16> = text.encode_utf16().collect();
        let little: Vec<u8> = units.iter().flat_map(|unit| unit.to_le_bytes()).collect();
        let big: Vec<u8> = units.iter().flat_map(|unit| unit.to_be_bytes()).collect();
        for bytes in [
            text.as_bytes().to_vec(),
            [&[0xef, 0xbb, 0xbf], text.as_bytes()].concat(),
            [&[0xff, 0xfe], little.as_slice()].concat(),
            [&[0xfe, 0xff], big.as_slice()].concat(),
        ] {
            assert_eq!(decoded(&bytes).as_deref(), Ok(text), "{bytes:x?}");
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&file, &bytes).unwrap();
            assert_eq!(io::read_to_string(stream(file.path(), 100).unwrap()).unwrap(), text, "{bytes:x?}");
        }
        assert_eq!(decoded(b"").as_deref(), Ok(""));
    }

    #[test]
    fn other_encodings_are_refused_and_nothing_is_altered() {
        assert_eq!(decoded(b"K\xf6ln"), Err(NotText::Invalid("UTF-8", 1)));
        assert_eq!(decoded(b"\x1f\x8b\x08\0"), Err(NotText::Invalid("UTF-8", 1)), "gzip");
        // Half a letter, and half a pair.
        for broken in [b"\xff\xfea".as_slice(), b"\xff\xfe\0\xd8a\0"] {
            assert!(matches!(decoded(broken), Err(NotText::Invalid("UTF-16LE", _))), "{broken:x?}");
        }
        // UTF-16 without a BOM, and UTF-32.
        for wide in [b"a\0b\0".as_slice(), b"\0a\0b", b"K\0\xf6\0", b"\xff\xfe\0\0a\0\0\0"] {
            assert_eq!(decoded(wide), Err(NotText::Binary), "{wide:x?}");
        }
        assert_eq!(decoded(b"anchor\0node\0").as_deref(), Ok("anchor\0node\0"));
    }

    /// No machine has the memory to read this one first.
    #[test]
    fn a_file_over_the_limit_is_refused_by_its_length() {
        let file = tempfile::NamedTempFile::new().unwrap();
        file.as_file().set_len((1 << 40) + 1).unwrap();
        assert_eq!(read(file.path(), 1 << 40).unwrap_err().kind(), io::ErrorKind::FileTooLarge);
        assert!(stream(file.path(), 1 << 40).is_err());
    }

    #[test]
    fn a_device_is_refused_by_its_first_bytes() {
        let why = |error: io::Error| *error.get_ref().unwrap().downcast_ref::<NotText>().unwrap();
        let zeros = Path::new("/dev/zero");
        assert_eq!(why(read(zeros, 1 << 20).unwrap_err()), NotText::Binary);
        assert_eq!(why(stream(zeros, 1 << 20).err().unwrap()), NotText::Binary);
        assert_ne!(why(read(Path::new("/dev/urandom"), 1 << 20).unwrap_err()), NotText::Long(1 << 20));
    }

    #[test]
    fn text_without_a_length_takes_no_more_memory_than_the_limit() {
        let mut bytes = Vec::with_capacity(START);
        let error = read_rest(io::repeat(b'a'), &mut bytes, 1 << 16).unwrap_err();
        assert_eq!((error.kind(), bytes.capacity()), (io::ErrorKind::FileTooLarge, (1 << 16) + 1));
        // A letter may lie across the end of the first bytes.
        let text = format!("a{}", "ö".repeat(START));
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, &text).unwrap();
        assert_eq!(*read(file.path(), 1 << 16).unwrap(), text);
    }

    #[test]
    fn indented_pem_is_read_like_the_clean_file() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "\u{feff}  -----BEGIN X----- \r\n\tAAAA\r\n\u{a0}-----END X-----").unwrap();
        assert_eq!(read_pem(file.path()).unwrap().as_str(), "-----BEGIN X-----\nAAAA\n-----END X-----\n");
    }

    #[test]
    fn directories_and_large_files_are_named_as_such() {
        let dir = tempfile::tempdir().unwrap();
        let error = read(dir.path(), 10).unwrap_err();
        assert!(error.to_string().contains("directory"), "{error}");
        let path = dir.path().join("text");
        std::fs::write(&path, "12345678901").unwrap();
        assert_eq!(read(&path, 10).unwrap_err().kind(), io::ErrorKind::FileTooLarge);
        assert_eq!(read(&path, 11).unwrap().as_str(), "12345678901");
    }
}
