//! `shoal decrypt`: shows what a reader of encrypted fields sees, to try out field-level
//! encryption.

use std::path::PathBuf;

use anyhow::{Context, ensure};
use keys::PrivateKey;
use policy::encryption::opened;
use terminal::output::inline;

use crate::client::Globals;

/// Bytes of a body: far more than an edge encrypts.
const BODY_BYTES_MAX: usize = 64 << 20;

/// Decrypt the fields of a form or of JSON that an origin has received.
///
/// Reads the body from standard input, and prints it with clear text. Applications read fields with
/// the AWS Encryption SDK: see docs/guides/access.md.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// File with the private RSA key in PEM.
    #[arg(long, value_name = "FILE")]
    private_key: PathBuf,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, globals: &Globals) -> anyhow::Result<()> {
    let named = || arguments.private_key.display().to_string();
    let key = text::pem::read(&arguments.private_key)?;
    let key = PrivateKey::read(&key).with_context(named)?;
    let body = text::read_stdin(BODY_BYTES_MAX)?;
    let fields = opened(body.trim(), &|field| key.decrypt(field));
    ensure!(!fields.is_empty(), "standard input has no field that is encrypted for this key");
    globals.show(&fields, || {
        let lines = fields.iter().map(|(name, text)| inline(format!("{name}: {text}")) + "\n");
        lines.collect::<String>()
    })
}
