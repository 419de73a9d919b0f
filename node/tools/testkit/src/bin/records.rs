//! Prints every vote and block in the signing history of a stopped node, one JSON line each, so that the histories of several machines can be compared.
//!
//! ```text
//! records DATA_DIR
//! ```

use std::error::Error;
use std::io::{Write, stdout};
use std::path::Path;

use store::{HistoryDb, HistoryTable};
use types::{PublicKeyBytes, Root};

fn print(key: &[u8], value: &[u8]) -> Result<(), Box<dyn Error>> {
    let (share, rest) = key.split_first_chunk().ok_or("a short key")?;
    let (number, root) = rest.split_first_chunk().ok_or("a short key")?;
    let (share, number, root) = (PublicKeyBytes(*share), u64::from_be_bytes(*number), Root::try_from(root)?);
    let source = value
        .first_chunk()
        .map_or_else(|| "null".to_owned(), |source| u64::from_le_bytes(*source).to_string());
    Ok(writeln!(
        stdout(),
        r#"{{"share":"{share}","source":{source},"target_or_slot":{number},"root":"{root}"}}"#
    )?)
}

fn main() -> Result<(), Box<dyn Error>> {
    let history = HistoryDb::open_existing(Path::new(&std::env::args().nth(1).ok_or("name a data folder")?))?;
    history.visit(HistoryTable::Attestations, &[], print)?;
    history.visit(HistoryTable::Proposals, &[], print)
}
