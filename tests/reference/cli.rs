//! The page of the command line, from its definition for clap.

use anyhow::Result;
use clap::builder::StyledStr;
use clap::{Arg, Command};

use super::compare_page;
use super::markdown::{anchor, code, paragraphs, sentence, table};

#[test]
fn cli_is_current() -> Result<()> {
    let mut program = cli::definition().disable_help_subcommand(true);
    program.build();
    let overview = subcommands(&program).map(|command| {
        let link = format!("[{}](#{})", code(command.get_name()), anchor(name(command)));
        [link, plain(command.get_about())]
    });
    let mut page = table(["command", "summary"], &overview.collect::<Vec<_>>());
    page += &format!("## Global options\n\n{}", arguments(program.get_arguments()));
    page.extend(subcommands(&program).map(|command| section(command, "##")));
    compare_page("cli.md", &page)
}

fn section(command: &Command, level: &str) -> String {
    let usage = command.clone().render_usage().to_string();
    let usage = usage.trim_start_matches("Usage: ").replace("\n       ", "\n");
    let mut text = format!("{level} {}\n\n", code(name(command)));
    text += &paragraphs(&plain(command.get_long_about().or(command.get_about())));
    let aliases: Vec<_> = command.get_all_aliases().map(code).collect();
    if !aliases.is_empty() {
        text += &format!("Also called {}.\n\n", aliases.join(" or "));
    }
    text += &format!("```text\n{usage}\n```\n\n");
    text += &arguments(command.get_arguments().filter(|argument| !argument.is_global_set()));
    if let Some(more) = command.get_after_help() {
        text += &format!("```text\n{more}\n```\n\n");
    }
    text.extend(subcommands(command).map(|inner| section(inner, "###")));
    text
}

fn arguments<'a>(all: impl Iterator<Item = &'a Arg>) -> String {
    let shown = all.filter(|argument| !argument.is_hide_set() && argument.get_id() != "help");
    let rows: Vec<_> = shown.map(row).collect();
    table(["argument", "variable", "default", "description"], &rows)
}

fn row(argument: &Arg) -> [String; 4] {
    let short = argument.get_short().map(|short| format!("-{short}, ")).unwrap_or_default();
    let variable = argument.get_env().map(|name| code(name.to_string_lossy()));
    let mut help = sentence(&plain(argument.get_long_help().or(argument.get_help())));
    let mut default = String::new();
    if argument.get_action().takes_values() {
        let values = argument.get_default_values().iter();
        let values = values.filter(|_| !argument.is_hide_default_value_set());
        default.extend(values.map(|value| code(value.to_string_lossy())));
        let choices = argument.get_possible_values();
        for choice in choices.iter().filter(|choice| !choice.is_hide_set()) {
            let meaning = choice.get_help().map(|help| format!(": {help}")).unwrap_or_default();
            help += &format!(" {}{meaning}.", code(choice.get_name()));
        }
    }
    for alias in argument.get_all_aliases().into_iter().flatten() {
        help += &format!(" Also `--{alias}`.");
    }
    // Defaults that clap does not know stand in the help.
    if let Some((before, rest)) = help.split_once(" [default: ")
        && let Some((value, after)) = rest.split_once(']')
    {
        (default, help) = (value.to_owned(), format!("{before}{after}"));
    }
    [code(format!("{short}{argument}")), variable.unwrap_or_default(), default, help]
}

fn subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    let mut shown: Vec<_> = command.get_subcommands().filter(|one| !one.is_hide_set()).collect();
    shown.sort_by(|one, other| one.get_name().cmp(other.get_name()));
    shown.into_iter()
}

fn name(command: &Command) -> &str {
    command.get_bin_name().unwrap_or(command.get_name())
}

fn plain(text: Option<&StyledStr>) -> String {
    text.map(ToString::to_string).unwrap_or_default()
}
