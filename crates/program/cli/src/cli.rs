//! The command line: parses the arguments and runs the command.

mod case;
mod help;
mod runtime;
mod sites;

use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use futures_util::future::LocalBoxFuture;
use serde_json::json;

use crate::client::{Globals, Refused, Unfinished};
use crate::command::{
    addresses, advise, announce, apply, audit, backup, ca, cache, completions, decrypt, delete,
    dns, drain, explain, function, get, history, import, invalidations, invite, kv, man, move_node,
    purge, recover, reload, renew, restart, restore, retire, rollout, route, run_node, serve,
    service, sign, status, tail, test, token, top, trace, tunnel, warm,
};
use local::demo;
use model::redact;
use sites::SiteDomains;
use terminal::{escape, output};

/// A CDN that you run yourself: a mesh of equal nodes with three cache tiers.
#[derive(Parser)]
#[command(name = "shoal", version, max_term_width = 100)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    globals: Globals,
}

/// What each is for stands at its arguments. `help` puts each into a group.
#[derive(Subcommand)]
enum Command {
    Demo(demo::Arguments),
    Serve(serve::Arguments),
    Folder(serve::add_folder::Arguments),
    Service(service::Arguments),
    Invite(invite::Arguments),
    Move(move_node::Arguments),
    Node(Box<run_node::Arguments>),
    Reload(reload::Arguments),
    Restart(restart::Arguments),
    Ca(ca::Arguments),
    Recover(recover::Arguments),
    Apply(apply::Arguments),
    Rollout(rollout::Arguments),
    Import(import::Arguments),
    Renew(renew::Arguments),
    #[command(visible_alias = "list")]
    Get(get::Arguments),
    Delete(delete::Arguments),
    Function(function::Arguments),
    Kv(kv::Arguments),
    Block(addresses::BlockArguments),
    Unblock(addresses::UnblockArguments),
    Addresses(addresses::Arguments),
    History(history::Arguments),
    Diff(history::DiffArguments),
    Rollback(history::RollbackArguments),
    Token(token::Arguments),
    Tunnel(tunnel::Arguments),
    Audit(audit::Arguments),
    Backup(backup::Arguments),
    Restore(restore::Arguments),
    Purge(purge::Arguments),
    Invalidations(invalidations::Arguments),
    Status(status::Arguments),
    Top(top::Arguments),
    Tail(tail::Arguments),
    Test(test::Arguments),
    Trace(trace::Arguments),
    Warm(warm::Arguments),
    Sign(sign::Arguments),
    Decrypt(decrypt::Arguments),
    Cache(cache::Arguments),
    Explain(explain::Arguments),
    Advise(advise::Arguments),
    Route(route::Arguments),
    Dns(dns::Arguments),
    Retire(retire::Arguments),
    Drain(drain::Arguments),
    Undrain(drain::UndrainArguments),
    Announce(announce::Arguments),
    Completions(completions::Arguments),
    Man(man::Arguments),
}

/// The definition of the command line.
pub fn definition() -> clap::Command {
    help::arranged(case::ignored(Arguments::command()))
}

/// Runs the program. `--version` prints `long_version`, which is an argument so that a new commit
/// does not compile this crate again.
pub fn main(long_version: &'static str) -> ExitCode {
    if let Some(code) = images::run_if_worker() {
        return code;
    }
    let domains = SiteDomains::default();
    let Arguments { command, globals } = match parse(long_version, &domains) {
        Ok(arguments) => arguments,
        Err(ended) => return ended,
    };
    for (at, argument) in std::env::args_os().enumerate() {
        if let Some(problem) = lint::invisible_character(&argument.to_string_lossy()) {
            output::note(format!("warning: argument {at} {problem}"));
        }
    }
    model::test_switches::init(|name| std::env::var(name).ok());
    // In huge pages, a small node takes nearly twice the memory, and is no faster. Old kernels
    // cannot do without them.
    _ = rustix::thread::disable_transparent_huge_pages(true);
    let outcome = match runtime::build(matches!(command, Command::Serve(_) | Command::Node(_))) {
        Ok(runtime) => {
            let outcome = runtime.block_on(async {
                match domains.resolve(&globals.admin).await?.then(|| parse(long_version, &domains))
                {
                    None => run(command, &globals).await,
                    Some(Ok(with_names)) => run(with_names.command, &globals).await,
                    Some(Err(ended)) => Ok(ended),
                }
            });
            // Blocking work (a disk sync, a name look-up) must not hold up the exit.
            runtime.shutdown_background();
            outcome.map_err(node::restart::if_asked)
        }
        Err(error) => Err(error),
    };
    if let Some(unfinished) = outcome.as_ref().err().and_then(|e| e.downcast_ref::<Unfinished>()) {
        return unfinished.report(globals.json);
    }
    match outcome {
        Ok(code) => code,
        Err(error) => {
            let message = redact::credentials(&format!("{error:#}"));
            let refused = error.chain().find_map(|cause| cause.downcast_ref::<Refused>());
            let code = refused.and_then(|refused| refused.code.as_deref()).unwrap_or("failed");
            match globals.json {
                true => output::json(json!({ "error": message, "code": code })),
                false => output::error(&anyhow::anyhow!(message)),
            }
            if error.is::<tunnel::Revoked>() { ExitCode::from(3) } else { ExitCode::FAILURE }
        }
    }
}

/// Parses the command line. For `--help` and mistakes, prints the text and returns the exit code: 1
/// for mistakes, and not 2 as usual, since that means that something may have changed.
fn parse(long_version: &'static str, domains: &SiteDomains) -> Result<Arguments, ExitCode> {
    let parsed = domains.accepted_by(definition()).version(long_version).try_get_matches();
    let parsed = parsed.and_then(|found| Arguments::from_arg_matches(&found));
    parsed.map_err(|error| {
        let is_json = std::env::args_os().any(|argument| argument == "--json");
        // clap quotes the argument that it refuses.
        let quoting = error.to_string();
        let text = redact::credentials(&quoting);
        match (error.use_stderr(), is_json) {
            (true, true) => {
                let text = text.trim_start_matches("error: ").split("\n\n").next();
                output::json(json!({ "error": text, "code": "usage" }));
            }
            (true, false) if escape::lines(&text) != quoting => output::note(text.trim_end()),
            (true, false) | (false, _) => drop(error.print()),
        }
        if error.use_stderr() { ExitCode::FAILURE } else { ExitCode::SUCCESS }
    })
}

/// Each command is boxed: as parts of one future, they are inlined into one very large function.
fn run(command: Command, globals: &Globals) -> Running<'_> {
    if matches!(command, Command::Serve(_) | Command::Node(_)) {
        runtime::keep_one_thread();
    }
    match command {
        // These choose their exit code.
        Command::Demo(arguments) => demo::run(arguments),
        Command::Service(arguments) => Box::pin(service::run(arguments, globals)),
        Command::Drain(arguments) => Box::pin(drain::run(arguments, globals)),
        Command::Restart(arguments) => Box::pin(restart::run(arguments, globals)),
        Command::Apply(arguments) => Box::pin(apply::run(arguments, globals)),
        Command::Rollout(arguments) => Box::pin(rollout::run(arguments, globals)),
        Command::Function(arguments) => Box::pin(function::run(arguments, globals)),
        Command::Purge(arguments) => Box::pin(purge::run(arguments, globals)),
        Command::Invalidations(arguments) => Box::pin(invalidations::run(arguments, globals)),
        Command::Trace(arguments) => Box::pin(trace::run(arguments, globals)),
        Command::Warm(arguments) => Box::pin(warm::run(arguments, globals)),
        Command::Cache(arguments) => Box::pin(cache::run(arguments, globals)),
        Command::Route(arguments) => Box::pin(route::run(arguments, globals)),
        Command::Serve(arguments) => done(serve::run(arguments, globals)),
        Command::Invite(arguments) => done(invite::run(arguments, globals)),
        Command::Move(arguments) => done(move_node::run(arguments, globals)),
        Command::Node(arguments) => done(run_node::run(*arguments, globals)),
        Command::Folder(arguments) => done(serve::add_folder::run(arguments, globals)),
        Command::Reload(reload::Arguments {}) => done(reload::run(globals)),
        Command::Ca(arguments) => done(async move { ca::run(&arguments, globals).await }),
        Command::Recover(arguments) => done(recover::run(arguments, globals)),
        Command::History(arguments) => done(history::run(arguments, globals)),
        Command::Diff(arguments) => done(history::diff(arguments, globals)),
        Command::Rollback(arguments) => done(history::rollback(arguments, globals)),
        Command::Token(arguments) => done(token::run(arguments, globals)),
        Command::Tunnel(arguments) => done(tunnel::run(arguments, globals)),
        Command::Audit(arguments) => done(audit::run(arguments, globals)),
        Command::Backup(arguments) => done(backup::run(arguments, globals)),
        Command::Restore(arguments) => done(restore::run(arguments, globals)),
        Command::Import(arguments) => done(import::run(arguments, globals)),
        Command::Renew(arguments) => done(renew::run(arguments, globals)),
        Command::Get(arguments) => done(get::run(arguments, globals)),
        Command::Delete(arguments) => done(delete::run(arguments, globals)),
        Command::Kv(arguments) => done(kv::run(arguments, globals)),
        Command::Block(arguments) => done(addresses::block(arguments, globals)),
        Command::Unblock(arguments) => done(addresses::unblock(arguments, globals)),
        Command::Addresses(arguments) => done(addresses::run(arguments, globals)),
        Command::Status(arguments) => done(status::run(arguments, globals)),
        Command::Top(arguments) => done(top::run(arguments, globals)),
        Command::Test(arguments) => done(test::run(arguments, globals)),
        Command::Tail(arguments) => done(tail::run(arguments, globals)),
        Command::Sign(arguments) => done(async move { sign::run(&arguments, globals) }),
        Command::Decrypt(arguments) => done(async move { decrypt::run(&arguments, globals) }),
        Command::Explain(arguments) => done(explain::run(arguments, globals)),
        Command::Advise(arguments) => done(advise::run(arguments, globals)),
        Command::Retire(arguments) => done(retire::run(arguments, globals)),
        Command::Dns(arguments) => done(dns::run(arguments, globals)),
        Command::Undrain(arguments) => done(drain::undrain(arguments, globals)),
        Command::Announce(arguments) => done(announce::run(arguments)),
        Command::Completions(arguments) => {
            done(async move { completions::run(&arguments, definition()) })
        }
        Command::Man(arguments) => done(async move { man::run(&arguments, definition(), globals) }),
    }
}

type Running<'a> = LocalBoxFuture<'a, anyhow::Result<ExitCode>>;

/// A command that exits with 0 unless it fails.
fn done<'a>(command: impl Future<Output = anyhow::Result<()>> + 'a) -> Running<'a> {
    Box::pin(async move { command.await.map(|()| ExitCode::SUCCESS) })
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    fn parsed(words: &str) -> Arguments {
        let found = definition().try_get_matches_from(words.split(' ')).unwrap();
        Arguments::from_arg_matches(&found).unwrap()
    }

    #[test]
    fn every_command_says_what_it_is_for() {
        let mut program = definition();
        program.build();
        for command in program.get_subcommands() {
            let name = command.get_name();
            assert!(command.get_about().is_some(), "{name}");
            assert!(command.get_subcommands().all(|one| one.get_about().is_some()), "{name}");
        }
    }

    #[test]
    fn every_kind_of_resource_can_be_read_and_deleted() {
        for kind in model::resource::Kind::ALL {
            let [one, all] = [kind.name(), kind.plural()].map(|name| name.replace('_', "-"));
            for words in [format!("shoal get {all}"), format!("shoal get {one} default --json")] {
                assert!(matches!(parsed(&words).command, Command::Get(_)), "{words}");
            }
            let words = format!("shoal delete {one} default --if-version 0123456789abcdef");
            assert!(matches!(parsed(&words).command, Command::Delete(_)), "{words}");
        }
        for words in ["shoal delete key-group a/b", "shoal delete key a --if-version 3"] {
            assert!(definition().try_get_matches_from(words.split(' ')).is_err(), "{words}");
        }
    }

    #[test]
    fn global_flags_stand_anywhere() {
        for words in [
            "shoal --json --admin-token-file t status",
            "shoal status --json --admin-token-file t",
            "shoal --json get distributions --admin-token-file t",
            "shoal --admin-token-file t get --json sites",
        ] {
            let Globals { admin, json } = parsed(words).globals;
            assert!(json && admin.token_file().is_some_and(|file| file == Path::new("t")));
        }
    }

    #[test]
    fn a_nodes_own_token_file_has_the_same_flag() {
        for words in ["shoal --admin-token-file t node", "shoal node --admin-token-file t"] {
            let Command::Node(node) = parsed(words).command else { panic!("{words}") };
            assert_eq!(node.admin_token_file.as_deref(), Some(Path::new("t")), "{words}");
        }
    }
}
