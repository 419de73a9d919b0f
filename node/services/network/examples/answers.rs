//! Capstan's side of `scripts/fuzz-go`: answers each line of its input, such as `read 1200`, with one line.

use std::io::{Error, Write, stdin, stdout};

fn main() -> Result<(), Error> {
    for question in stdin().lines() {
        let answer = network::strangers::answer(&question?);
        writeln!(
            stdout(),
            "{}",
            answer.ok_or_else(|| Error::other("usage: read|hear|handshake|record HEX"))?
        )?;
    }
    Ok(())
}
