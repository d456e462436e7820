//! The help of the program itself: its commands in groups, and what to type first.
//!
//! Flags that choose a node are not listed for commands that ask none.

use clap::{Args, Command};

use crate::client::Admin;

/// Every command, in groups, in the order in which people need them.
const GROUPS: [(&str, &[&str]); 7] = [
    ("Run a mesh", &["serve", "invite", "demo", "node", "reload", "restart", "ca", "recover"]),
    (
        "Serve sites",
        &["apply", "import", "renew", "get", "delete", "function", "kv", "warm", "sign", "decrypt"],
    ),
    (
        "Purge and watch",
        &["purge", "invalidations", "status", "top", "tail", "trace", "cache", "explain", "advise"],
    ),
    ("Protect sites", &["block", "unblock", "addresses"]),
    (
        "Work as a team",
        &["token", "rollout", "history", "diff", "rollback", "audit", "backup", "restore"],
    ),
    ("Route viewers to edges", &["route", "drain", "undrain", "announce"]),
    ("Shell", &["completions", "man"]),
];

/// Commands that ask no node.
const ALONE: [&str; 10] =
    ["serve", "demo", "node", "ca", "recover", "sign", "decrypt", "announce", "completions", "man"];

const EXAMPLES: &str = "\
Examples:
  shoal serve --origin http://127.0.0.1:3000   caches the web server on port 3000
  shoal invite                                 prints how another machine joins
  shoal apply -f site.toml                     tells the mesh what to serve
  shoal purge '/img/*'                         removes content from all caches
  shoal top                                    shows problems, traffic and the top URLs

shoal COMMAND --help explains a command. Any node can be asked; choose it with --admin or
SHOAL_ADMIN.";

/// Adds the help to the definition of the program.
pub(super) fn arranged(program: Command) -> Command {
    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n{}\n{{options}}{{after-help}}",
        groups(&program)
    );
    let program = program.help_template(template).after_help(EXAMPLES);
    ALONE.iter().fold(program, |program, name| program.mut_subcommand(name, without_node))
}

/// The commands with what they are for.
fn groups(program: &Command) -> String {
    let header = program.get_styles().get_header();
    let mut text = String::new();
    for (heading, names) in GROUPS {
        text.push_str(&format!("\n{header}{heading}:{header:#}\n"));
        for name in names {
            let about = program.find_subcommand(name).and_then(Command::get_about);
            let about = about.map(ToString::to_string).unwrap_or_default();
            let literal = program.get_styles().get_literal();
            text.push_str(&format!("  {literal}{name:<15}{literal:#}{about}\n"));
        }
    }
    format!("{text}\n{header}Options:{header:#}")
}

/// Hides the flags that choose a node. They are still accepted.
fn without_node(command: Command) -> Command {
    let all = Admin::augment_args(Command::new("any"));
    let is_new =
        |flag: &&clap::Arg| command.get_arguments().all(|own| own.get_id() != flag.get_id());
    let hidden: Vec<_> =
        all.get_arguments().filter(is_new).map(|flag| flag.clone().hide(true)).collect();
    command.args(hidden)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::definition;

    #[test]
    fn every_command_is_in_one_group() {
        let program = definition();
        let mut known: Vec<&str> = program.get_subcommands().map(Command::get_name).collect();
        let mut grouped: Vec<&str> = GROUPS.iter().flat_map(|(_, names)| *names).copied().collect();
        known.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(known, grouped);
    }

    #[test]
    fn help_fits_the_width_and_shows_what_a_command_uses() {
        let mut program = definition();
        let help = program.render_help().to_string();
        assert!(help.lines().all(|line| line.chars().count() <= 100), "{help}");
        assert!(help.contains("  purge          Remove content"), "{help}");
        program.build();
        let mut help = |name| program.find_subcommand_mut(name).unwrap().render_help().to_string();
        assert!(help("purge").contains("--admin <URL>"));
        assert!(!help("ca").contains("--admin <URL>"));
        assert!(help("node").contains("--admin-token-file <FILE>"));
    }
}
