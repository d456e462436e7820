//! `shoal backup`: writes everything that operators have put into the mesh to one encrypted file.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{Read, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, ensure};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use keys::encrypted::{self, Identity};
use manage::view::{Backup, BackupRequest, BackupResponse};
use model::resource::Kind;
use serde_json::json;
use terminal::{output, units};

use crate::client::{Globals, LARGE_TIMEOUT};
use crate::command::warnings;

/// A backup can be attacked offline.
const PASSPHRASE_CHARS_MIN: usize = 12;

/// Save all resources, secrets and keys to one encrypted file.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The file to write. An earlier backup there is replaced once the new one is complete.
    file: PathBuf,
    #[command(flatten)]
    passphrase: Passphrase,
    /// Leave out the private keys of certificates, of the ACME account and of the mesh's CA.
    #[arg(long)]
    without_keys: bool,
}

/// The flag for the passphrase of a backup.
#[derive(clap::Args)]
pub(super) struct Passphrase {
    /// File with the passphrase, on one line; `-` reads standard input.
    #[arg(long, value_name = "FILE")]
    pub(super) passphrase_file: PathBuf,
}

impl Passphrase {
    pub(super) fn read(&self) -> anyhow::Result<String> {
        let content = text::read_or_stdin(&self.passphrase_file, text::SECRET_BYTES_MAX)
            .map_err(|error| anyhow!("--passphrase-file {error}"))?;
        let line = content.trim_end_matches(['\r', '\n']);
        ensure!(!line.is_empty() && !line.contains('\n'), "--passphrase-file: expected one line");
        Ok(line.to_owned())
    }
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    let Arguments { file, passphrase, without_keys } = arguments;
    let passphrase = passphrase.read()?;
    ensure!(
        passphrase.chars().count() >= PASSPHRASE_CHARS_MIN,
        "--passphrase-file: expected at least {PASSPHRASE_CHARS_MIN} characters, such as the \
         output of `openssl rand -base64 24`"
    );
    check_replaceable(&file)?;
    let identity = Identity::generate();
    let request = BackupRequest { recipient: (!without_keys).then(|| identity.recipient()) };
    let BackupResponse { mut backup, encrypted_private_keys, warnings } =
        globals.admin.post("/v1/backup", &request, LARGE_TIMEOUT).await?;
    if let Some(keys) = encrypted_private_keys {
        let keys = identity.open(&BASE64_STANDARD.decode(keys)?);
        let keys = keys.map_err(|_| anyhow!("the private keys from the edge cannot be opened"))?;
        backup.private_keys.append(&mut serde_json::from_slice(&keys)?);
    }
    output::progress("encrypting");
    let content = encrypted::with_passphrase(&passphrase, &serde_json::to_vec(&backup)?);
    output::progress("");
    replace(&file, &content).with_context(|| file.display().to_string())?;
    if !globals.json {
        warnings::print(&warnings);
    }
    let counts = count(backup.resources.iter().map(|resource| resource.kind));
    let result = json!({
        "file": file,
        "bytes": content.len(),
        "mesh": backup.mesh,
        "log_position": backup.log_position,
        "resources": counts,
        "private_keys": backup.private_keys.len(),
        "ca": backup.ca.is_some(),
        "warnings": warnings,
    });
    globals.show(&result, || {
        let size = units::size(content.len() as u64);
        format!(
            "saved the mesh {} to {} ({size})\n{}",
            backup.mesh,
            file.display(),
            summary(&backup, &counts)
        )
    })
}

/// How many there are of each kind.
pub(super) fn count(kinds: impl Iterator<Item = Kind>) -> BTreeMap<Kind, u64> {
    let mut counts = BTreeMap::new();
    kinds.for_each(|kind| *counts.entry(kind).or_default() += 1);
    counts
}

/// One line for each kind.
pub(super) fn lines(counts: &BTreeMap<Kind, u64>) -> String {
    let line =
        |(kind, count): (&Kind, &u64)| format!("  {}: {}\n", kind.noun(), units::grouped(*count));
    // A backup has only the digest of that.
    counts.iter().filter(|(kind, _)| **kind != Kind::Countries).map(line).collect()
}

fn summary(backup: &Backup, counts: &BTreeMap<Kind, u64>) -> String {
    let resources = lines(counts);
    let ca = if backup.ca.is_some() { "  the mesh's CA\n" } else { "" };
    format!("{resources}  private keys: {}\n{ca}", backup.private_keys.len())
}

/// With swapped arguments, the backup would replace its own passphrase.
fn check_replaceable(file: &Path) -> anyhow::Result<()> {
    let name = file.display();
    ensure!(file != Path::new("-"), "expected the name of a file to write");
    let Ok(metadata) = fs::metadata(file) else { return Ok(()) };
    ensure!(metadata.is_file(), "{name}: expected the name of a regular file");
    let mut start = Vec::new();
    File::open(file)?.take(encrypted::MAGIC.len() as u64).read_to_end(&mut start)?;
    ensure!(
        start.is_empty() || start == encrypted::MAGIC,
        "{name} exists and is no backup: remove it, or choose another name"
    );
    Ok(())
}

/// Writes the file in one step, for its owner only.
fn replace(file: &Path, content: &[u8]) -> std::io::Result<()> {
    text::replace(file, 0o600, &mut |opened| opened.write_all(content))
}
