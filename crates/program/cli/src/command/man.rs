//! `shoal man`: writes the manual pages, one for the program and one for each command, from the
//! definition of the command line.

use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::Command;
use clap_mangen::Man;
use clap_mangen::roff::{Roff, roman};
use serde_json::json;

use crate::client::Globals;

/// Write the manual pages.
///
/// Without --dir, prints the page of the program. For all users: shoal man --dir
/// /usr/local/share/man/man1
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Directory for shoal.1, shoal-purge.1 and all others; created if missing.
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
}

/// Runs the command.
pub(crate) fn run(
    arguments: &Arguments,
    program: Command,
    globals: &Globals,
) -> anyhow::Result<()> {
    let mut program = program.disable_help_subcommand(true);
    program.build();
    let Some(dir) = &arguments.dir else {
        std::io::stdout().write_all(&page(&program)?)?;
        return Ok(());
    };
    std::fs::create_dir_all(dir).with_context(|| dir.display().to_string())?;
    let mut written = Vec::new();
    write(&program, dir, &mut written)?;
    globals.show(&json!({ "pages": written }), || {
        format!("wrote {} pages: man -l {}\n", written.len(), dir.join("shoal.1").display())
    })
}

/// Writes the page of `command`, and those of its commands.
fn write(command: &Command, dir: &Path, written: &mut Vec<PathBuf>) -> anyhow::Result<()> {
    let file = dir.join(Man::new(command.clone()).get_filename());
    std::fs::write(&file, page(command)?).with_context(|| file.display().to_string())?;
    written.push(file);
    let own = command.get_subcommands().filter(|one| !one.is_hide_set());
    own.into_iter().try_for_each(|one| write(one, dir, written))
}

fn page(command: &Command) -> std::io::Result<Vec<u8>> {
    let manual = Man::new(command.clone());
    let name = command.get_display_name().unwrap_or_else(|| command.get_name()).to_uppercase();
    let version = env!("CARGO_PKG_VERSION");
    // Without a date, so that a version always has the same pages. The library would leave the
    // empty argument out.
    let mut page = format!(".TH {name} 1 \"\" \"shoal {version}\" \"Shoal\"\n").into_bytes();
    manual.render_name_section(&mut page)?;
    manual.render_synopsis_section(&mut page)?;
    manual.render_description_section(&mut page)?;
    manual.render_options_section(&mut page)?;
    if command.has_subcommands() {
        manual.render_subcommands_section(&mut page)?;
    }
    if let Some(more) = command.get_after_long_help().or(command.get_after_help()) {
        explained(&more.to_string()).to_writer(&mut page)?;
    }
    Ok(page)
}

/// The text after the options: each paragraph that begins with a word and a colon is a section, and
/// its lines stay as they are.
fn explained(text: &str) -> Roff {
    let mut roff = Roff::new();
    for paragraph in text.split("\n\n") {
        let (heading, lines) = match paragraph.split_once('\n') {
            Some((heading, lines)) if heading.ends_with(':') => {
                (heading.trim_end_matches(':'), lines)
            }
            Some(_) | None => ("Notes", paragraph),
        };
        roff.control("SH", [heading.to_uppercase().as_str()]);
        roff.control("nf", []);
        lines.lines().for_each(|line| {
            roff.text([roman(line)]);
        });
        roff.control("fi", []);
    }
    roff
}
