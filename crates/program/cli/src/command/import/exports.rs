//! `shoal import cloudfront`: prints a site file for what aws-cli has exported.

use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use cloudfront::import::{Imported, import, is_export};
use model::DistributionName;
use model::limits::COMMAND_BYTES_MAX;
use serde_json::{Value, json};
use sitefile::{Mesh, Spelling, print};
use terminal::output;

use crate::client::Globals;
use crate::command::warnings;

const EXAMPLES: &str = "\
Examples:
  aws cloudfront get-distribution-config --id E2QWRUHAPOMQZL --output json > shop.json
  aws cloudfront get-cache-policy --id ID --output json > policy.json
  shoal import cloudfront shop.json policy.json --name shop > imported.toml";

/// Print a site file for CloudFront distributions, and list what it lacks. No node is needed.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct Arguments {
    /// JSON from get-distribution or get-distribution-config, and from get-cache-policy,
    /// get-origin-request-policy, get-response-headers-policy, get-key-group and get-public-key for
    /// what they use. `-` is standard input.
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    /// The distribution's name. By default its id, or else its first alias, or the file's name.
    #[arg(long)]
    name: Option<DistributionName>,
}

pub(super) fn run(arguments: &Arguments, globals: &Globals) -> anyhow::Result<()> {
    let files =
        arguments.files.iter().map(|path| read(path)).collect::<anyhow::Result<Vec<_>>>()?;
    let Imported { documents, left_out, warnings } = import(&files, arguments.name.as_ref())?;
    // Text from a file must not end the comment that it stands in.
    let left_out: Vec<_> = left_out.iter().map(output::inline).collect();
    let sections = documents.iter().map(|it| print(it, Spelling::Distribution, &Mesh::default()));
    let comments: String =
        left_out.iter().map(|line| format!("# Not carried over: {line}\n")).collect();
    let gap = if comments.is_empty() { "" } else { "\n" };
    let site = [&comments, gap, &sections.collect::<Result<Vec<_>, _>>()?.join("\n")].concat();
    if !globals.json {
        warnings::print(&warnings);
        left_out.iter().for_each(|line| output::note(format!("not carried over: {line}")));
    }
    let result = json!({ "site_file": site, "left_out": left_out, "warnings": warnings });
    globals.show_content(&result, site)
}

fn read(path: &Path) -> anyhow::Result<(String, Value)> {
    let text = text::read_or_stdin(path, COMMAND_BYTES_MAX)?;
    let name = if path == Path::new("-") { text::STDIN.into() } else { path.display().to_string() };
    let json: Value = serde_json::from_str(&text).with_context(|| {
        format!("{name}: expected JSON, as aws-cli prints it with --output json")
    })?;
    ensure!(
        is_export(&json),
        "{name} has no distribution, policy, key group or public key: see `shoal import \
         cloudfront --help`"
    );
    Ok((name, json))
}
