//! Warnings of settings that do not do what they say, and the flag that makes them errors.

use anyhow::ensure;
use terminal::output::{self, BAD, inline, paint};

/// The flag `--strict`.
#[derive(clap::Args)]
pub(super) struct Strict {
    /// Fail if there are warnings, such as of settings that have no effect.
    #[arg(long)]
    strict: bool,
}

impl Strict {
    /// Fails with all `warnings` if the flag is set.
    pub(super) fn check(&self, warnings: &[String]) -> anyhow::Result<()> {
        let is_accepted = !self.strict || warnings.is_empty();
        let lines: Vec<_> = warnings.iter().map(inline).collect();
        ensure!(is_accepted, "--strict allows no warnings:\n  {}", lines.join("\n  "));
        Ok(())
    }
}

/// Prints `warnings` for people, on standard error.
pub(super) fn print(warnings: &[String]) {
    for warning in warnings {
        output::note(format!("{}: {}", paint(BAD, "warning"), inline(warning)));
    }
}
