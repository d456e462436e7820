//! `shoal completions`: generates a completion script from the definition of the command line.

use std::io::Write;

use clap_complete::Shell;

/// Print a completion script for a shell.
///
/// For bash: shoal completions bash > /etc/bash_completion.d/shoal
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The shell.
    shell: Shell,
}

/// Prints the script.
pub(crate) fn run(arguments: &Arguments, mut program: clap::Command) -> anyhow::Result<()> {
    let mut script = Vec::new();
    clap_complete::generate(arguments.shell, &mut program, "shoal", &mut script);
    std::io::stdout().write_all(&script)?;
    Ok(())
}
