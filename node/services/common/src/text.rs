//! Reads text files in UTF-8, with or without a BOM, or in UTF-16. Other encodings are rejected, never
//! altered.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use zeroize::{Zeroize, Zeroizing};

/// The BOM that some editors put before UTF-8 text.
const UTF8_BOM: [u8; 3] = [0xef, 0xbb, 0xbf];
/// Enough for a system's CA bundle.
pub const MAX_PEM: u64 = 16 << 20;
/// So many bytes tell binary data from text, before the rest is read.
const START: usize = 4096;

/// Why a file cannot be read as text. The user must fix it or name another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NotText {
    /// A single-byte encoding, or binary data.
    #[error("not UTF-8 text (first invalid byte at {0}): save the file as UTF-8")]
    Utf8(usize),
    /// Broken UTF-16, or binary data.
    #[error("invalid UTF-16 text: save the file as UTF-8")]
    Utf16,
    /// Zeros, as from a device or an empty disk image.
    #[error("expected text, found binary data: check the path")]
    Binary,
    /// An archive, or a compressed file.
    #[error("file is compressed with {0}: unpack it first")]
    Packed(&'static str),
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

/// Decodes bytes as text, dropping any BOM. The input is wiped unless the result reuses its buffer.
///
/// # Errors
/// [`NotText`]
pub fn decode(mut bytes: Zeroizing<Vec<u8>>) -> Result<Zeroizing<String>, NotText> {
    if let Some(packer) = packer(&bytes) {
        return Err(NotText::Packed(packer));
    }
    if let Some(word) = utf16_order(&bytes) {
        return decode_utf16_text(&bytes, word);
    }
    if bytes.starts_with(&UTF8_BOM) {
        bytes.drain(..UTF8_BOM.len());
    }
    String::from_utf8(std::mem::take(&mut *bytes)).map(Zeroizing::new).map_err(|error| {
        let position = error.utf8_error().valid_up_to();
        error.into_bytes().zeroize();
        NotText::Utf8(position)
    })
}

/// Detects an archive format from a file's first bytes.
#[must_use]
pub fn packer(start: &[u8]) -> Option<&'static str> {
    match start {
        [0x1f, 0x8b, ..] => Some("gzip"),
        [b'P', b'K', 3, 4, ..] => Some("zip"),
        [0x28, 0xb5, 0x2f, 0xfd, ..] => Some("zstd"),
        [0xfd, b'7', b'z', b'X', b'Z', ..] => Some("xz"),
        [b'B', b'Z', b'h', _, b'1', b'A', b'Y', b'&', b'S', b'Y', ..] => Some("bzip2"),
        [b'7', b'z', 0xbc, 0xaf, ..] => Some("7-Zip"),
        // Tar's magic bytes: POSIX, then GNU.
        _ => matches!(start.get(257..265)?, b"ustar\x0000" | b"ustar  \0").then_some("tar"),
    }
}

/// Detects UTF-16 and its byte order. PowerShell and Notepad write a BOM; without one, a zero byte at the
/// start reveals it.
fn utf16_order(start: &[u8]) -> Option<fn([u8; 2]) -> u16> {
    match start {
        [0xff, 0xfe, ..] => Some(u16::from_le_bytes),
        [0xfe, 0xff, ..] => Some(u16::from_be_bytes),
        [first, 0, ..] if *first != 0 => Some(u16::from_le_bytes),
        [0, second, ..] if *second != 0 => Some(u16::from_be_bytes),
        _ => None,
    }
}

fn decode_utf16_text(bytes: &[u8], word: fn([u8; 2]) -> u16) -> Result<Zeroizing<String>, NotText> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    // A code unit needs at most three bytes, so the buffer never reallocates and leaves no copy.
    let mut text = Zeroizing::new(String::with_capacity(pairs.len().saturating_mul(3)));
    for letter in char::decode_utf16(pairs.iter().map(|pair| word(*pair))) {
        match letter {
            Ok('\u{feff}') if text.is_empty() => {}
            Ok('\0') | Err(_) => return Err(NotText::Utf16),
            Ok(letter) => text.push(letter),
        }
    }
    if rest.is_empty() { Ok(text) } else { Err(NotText::Utf16) }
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
    decode(bytes).map_err(invalid_data)
}

/// Reads the first bytes, and refuses what cannot be the start of a text.
fn read_start(file: &File) -> io::Result<Zeroizing<Vec<u8>>> {
    let mut start = Zeroizing::new(Vec::with_capacity(START));
    file.take(START as u64).read_to_end(&mut start)?;
    let invalid = str::from_utf8(&start).err().filter(|error| error.error_len().is_some());
    let fault = match (packer(&start), utf16_order(&start)) {
        (Some(packer), _) => Some(NotText::Packed(packer)),
        (None, Some(_)) => None,
        (None, None) if start.starts_with(&[0, 0]) => Some(NotText::Binary),
        (None, None) => invalid.map(|error| NotText::Utf8(error.valid_up_to())),
    };
    fault.map_or(Ok(start), |fault| Err(invalid_data(fault)))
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
    if utf16_order(&start).is_some() {
        read_rest(file, &mut start, limit)?;
        return Ok(Box::new(io::Cursor::new(std::mem::take(&mut *decode(start).map_err(invalid_data)?))));
    }
    let start = start.strip_prefix(&UTF8_BOM).unwrap_or(&start).to_vec();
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
/// concatenated files that each had a BOM or lacked the final newline.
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
        decode(Zeroizing::new(bytes.to_vec())).map(|text| text.to_string())
    }

    #[test]
    fn every_way_to_save_a_text_gives_the_same_text() {
        let text = "name = \"Köln 🔑\"\r\n";
        let units: Vec<u16> = text.encode_utf16().collect();
        let little: Vec<u8> = units.iter().flat_map(|unit| unit.to_le_bytes()).collect();
        let big: Vec<u8> = units.iter().flat_map(|unit| unit.to_be_bytes()).collect();
        for bytes in [
            text.as_bytes().to_vec(),
            [&UTF8_BOM, text.as_bytes()].concat(),
            [&[0xff, 0xfe], little.as_slice()].concat(),
            [&[0xfe, 0xff], big.as_slice()].concat(),
            little,
            big,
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
        assert_eq!(decoded(b"K\xf6ln"), Err(NotText::Utf8(1)));
        assert_eq!(decoded(b"\xff\xfea"), Err(NotText::Utf16), "half a letter");
        assert_eq!(decoded(b"\xff\xfe\0\xd8a\0"), Err(NotText::Utf16), "half a pair");
        assert_eq!(decoded(b"\xff\xfe\0\0a\0\0\0"), Err(NotText::Utf16), "UTF-32");
    }

    #[test]
    fn a_packed_file_is_told_by_its_packer() {
        let tar = |magic: &[u8]| [&[b'a'; 257][..], magic].concat();
        for (bytes, packer) in [
            (b"\x1f\x8b\x08\0".to_vec(), "gzip"),
            (b"PK\x03\x04\x14\0".to_vec(), "zip"),
            (b"BZh91AY&SY".to_vec(), "bzip2"),
            (tar(b"ustar  \0"), "tar"),
            (tar(b"ustar\x0000"), "tar"),
        ] {
            assert_eq!(decoded(&bytes), Err(NotText::Packed(packer)));
        }
        assert!(decoded(b"BZh9 and PK may begin a password").is_ok());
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
