//! The help of the program itself: its commands in groups, and what to type first.
//!
//! Flags that choose a node are not listed for commands that ask none.

use clap::{Args, Command};
use terminal::output::DIM;

use crate::client::Admin;

/// The commands that most people need, each with an example.
const EVERYDAY: [(&str, &str); 12] = [
    ("serve", "--origin localhost:3000 --domain shop.example"),
    ("apply", "site.toml --dry-run"),
    ("get", "sites"),
    ("purge", "'/img/*' --site shop"),
    ("status", "--watch"),
    ("top", "--last 30d --by country"),
    ("tail", "--status 5xx"),
    ("trace", "https://shop.example/cart"),
    ("advise", ""),
    ("block", "203.0.113.7 --for 1d"),
    ("rollback", "site shop"),
    ("invite", ""),
];

/// The other commands, in groups, in the order in which people need them.
const GROUPS: [(&str, &[&str]); 7] = [
    (
        "Run a mesh",
        &[
            "demo", "service", "node", "reload", "restart", "move", "retire", "ca", "recover",
            "test",
        ],
    ),
    (
        "Serve sites",
        &[
            "folder", "tunnel", "import", "renew", "delete", "function", "kv", "warm", "sign",
            "decrypt",
        ],
    ),
    ("Inspect caches", &["explain", "cache", "invalidations"]),
    ("Protect sites", &["unblock", "addresses"]),
    ("Work as a team", &["token", "rollout", "history", "diff", "audit", "backup", "restore"]),
    ("Route viewers to edges", &["dns", "route", "drain", "undrain", "announce"]),
    ("Shell", &["completions", "man"]),
];

/// Commands that ask no node.
const ALONE: [&str; 11] = [
    "serve",
    "service",
    "demo",
    "node",
    "ca",
    "recover",
    "sign",
    "decrypt",
    "announce",
    "completions",
    "man",
];

const AFTER: &str = "\
shoal COMMAND --help explains a command. Any node can be asked; choose it with --admin or
SHOAL_ADMIN.";

/// Adds the help to the definition of the program.
pub(super) fn arranged(program: Command) -> Command {
    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n{}\n{{options}}{{after-help}}",
        groups(&program)
    );
    let program = program.help_template(template).after_help(AFTER);
    ALONE.iter().fold(program, |program, name| program.mut_subcommand(name, without_node))
}

/// The commands with what they are for.
fn groups(program: &Command) -> String {
    let header = program.get_styles().get_header();
    let literal = program.get_styles().get_literal();
    let line = |name: &str| {
        let about = program.find_subcommand(name).and_then(Command::get_about);
        let about = about.map(ToString::to_string).unwrap_or_default();
        format!("  {literal}{name:<15}{literal:#}{about}\n")
    };
    let mut text = format!("\n{header}Everyday commands:{header:#}\n");
    for (name, arguments) in EVERYDAY {
        let example = format!("shoal {name} {arguments}");
        text += &format!("{}{:19}{DIM}{}{DIM:#}\n", line(name), "", example.trim_end());
    }
    for (heading, names) in GROUPS {
        text += &format!("\n{header}{heading}:{header:#}\n");
        text.extend(names.iter().map(|name| line(name)));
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
        grouped.extend(EVERYDAY.map(|(name, _)| name));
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

    #[test]
    fn examples_and_other_spellings_are_accepted() {
        let examples =
            EVERYDAY.map(|(name, arguments)| format!("{name} {arguments}").replace('\'', ""));
        let spellings = [
            "list sites",
            "addresses list",
            "token get",
            "cache list",
            "delete site a",
            "delete distribution a",
            "purge --all --dry-run --site a",
            "purge --all --plan -d a",
            "serve --http 80 --https :443 --admin-listen 7481 --memory 1G --disk 1T",
        ];
        for line in examples.iter().map(String::as_str).chain(spellings) {
            let words = ["shoal"].into_iter().chain(line.split_whitespace());
            definition()
                .try_get_matches_from(words)
                .unwrap_or_else(|error| panic!("{line}: {error}"));
        }
    }
}
