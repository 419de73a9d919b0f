//! `capstan operator key`: the RSA key that is the operator's identity.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use clap::{Args, Subcommand};
use common::files::write_new_secret;
use crypto::keystore::encrypt_operator_key;
use crypto::rsa::{OperatorPrivateKey, OperatorPublicKey};
use daemon::keys::operator_key::parse;
use daemon::keys::password;
use schemars::JsonSchema;
use serde::Serialize;

use crate::output::Output;

/// `capstan operator key ...`
#[derive(Debug, Subcommand)]
pub enum OperatorKeyCommand {
    /// Create a new operator key in an encrypted file
    New(NewArgs),
    /// Show the public key of an operator key file, as it is registered
    Show(ShowArgs),
}

/// `capstan operator key new`
#[derive(Debug, Args)]
#[command(after_long_help = "\
The file uses the same encrypted format as other SSV clients. It is written with mode 0600 and
never overwrites an existing file. Keep a copy: the shares of your validators are encrypted to this
key, and it cannot be replaced.

Examples:
  capstan operator key new --out operator.json
      asks for a password
  capstan operator key new --out operator.json --password-file operator.pass --json
      takes it from a file, for scripts")]
pub struct NewArgs {
    /// Where to write the key file
    #[arg(long, value_name = "FILE")]
    pub out: PathBuf,
    /// File with the password; prompted for if omitted
    #[arg(long, value_name = "FILE")]
    pub password_file: Option<PathBuf>,
}

/// `capstan operator key show`
#[derive(Debug, Args)]
#[command(after_long_help = "\
Encrypted files include their public key, so no password is needed. With a password the file is
also decrypted and checked. Files from older clients that lack the public key need the password.

Examples:
  capstan operator key show --key operator.json
  capstan operator key show --key operator.json --password-file operator.pass --json")]
pub struct ShowArgs {
    /// The key file: encrypted JSON, PEM, or base64 of PEM
    #[arg(long, value_name = "FILE")]
    pub key: PathBuf,
    /// File with the password, to decrypt and check the key file
    #[arg(long, value_name = "FILE")]
    pub password_file: Option<PathBuf>,
}

/// The result of both commands.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Shown<'a> {
    file: &'a Path,
    public_key: String,
    public_key_sha256: String,
    opened: bool,
}

/// Runs the command.
///
/// # Errors
/// A file cannot be read or written, or the password is wrong.
pub fn run(command: OperatorKeyCommand, out: Output) -> Result<()> {
    match command {
        OperatorKeyCommand::New(args) => new(&args, out),
        OperatorKeyCommand::Show(args) => show(&args, out),
    }
}

fn new(args: &NewArgs, out: Output) -> Result<()> {
    let what = args.out.display().to_string();
    let password = password::fresh(args.password_file.as_deref(), &what, "--password-file", out)?;
    let key = OperatorPrivateKey::generate()?;
    let text = encrypt_operator_key(&key, &password, &mut rand::rng())?;
    write_new_secret(&args.out, format!("{text}\n").as_bytes())?;
    print_public_key(&args.out, key.public_key(), true, out)
}

fn show(args: &ShowArgs, out: Output) -> Result<()> {
    let file = parse(&args.key)?;
    let stated = file.public_key();
    if let (Some(public), None) = (&stated, &args.password_file) {
        return print_public_key(&args.key, public, false, out);
    }
    let what = args.key.display().to_string();
    let password = password::existing(args.password_file.as_deref(), &what, "--password-file", out)?;
    let key = file.open(Some(&password)).with_context(|| format!("operator key file {what}"))?;
    print_public_key(&args.key, key.public_key(), true, out)
}

fn print_public_key(file: &Path, public: &OperatorPublicKey, opened: bool, out: Output) -> Result<()> {
    let shown = Shown {
        file,
        public_key: public.to_base64(),
        public_key_sha256: format!("0x{}", hex::encode(public.fingerprint())),
        opened,
    };
    let text = format!(
        "file         {}\nfingerprint  {}\npublic key   {}",
        file.display(),
        shown.public_key_sha256,
        shown.public_key
    );
    out.result(&shown, text)
}
