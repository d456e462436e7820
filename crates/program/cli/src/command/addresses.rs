//! `shoal addresses`, `shoal block` and `shoal unblock`: the entries of address sets.

mod file;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use clap::Subcommand;
use http::Method;
use machine::Machine;
use manage::view::{AddressSetContent, AddressSets, AddressesReceipt, AddressesRequest};
use model::address_set::BLOCKED;
use model::{DefinitionName, Prefix};
use serde_json::json;
use terminal::output;
use terminal::table::{Fit, Table};
use terminal::units::grouped;

use super::{warnings, when};
use crate::client::{Admin, Change, Globals, Retry, Writer, from_value};

const DEADLINE: Duration = Duration::from_secs(120);
/// Entries in one command, so that a large import delays no purge for long.
const STEP_ENTRIES: usize = 20_000;

/// Read and change the address sets of rules.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    what: What,
}

#[derive(Subcommand)]
enum What {
    /// Show the sets, or the content of one. `blocked` is that of `shoal block`.
    #[command(visible_alias = "list")]
    Get {
        /// The set.
        set: Option<DefinitionName>,
    },
    /// Add addresses. The set is created if it does not exist.
    Add {
        /// The set.
        set: DefinitionName,
        #[command(flatten)]
        added: BlockArguments,
    },
    /// Remove entries.
    Remove {
        /// The set.
        set: DefinitionName,
        #[command(flatten)]
        removed: UnblockArguments,
    },
    /// Add the addresses in a file. If it is interrupted, run it again.
    ///
    /// Each line begins with an address, a prefix or a range; further columns and comments after #
    /// or ; are skipped. Or it is JSON, as Spamhaus, AWS, Cloudflare, Fastly, GitHub, Google and
    /// Bing publish it.
    Import {
        /// The set.
        set: DefinitionName,
        /// The file, or - for standard input.
        file: PathBuf,
        /// Then remove the entries that are not in the file.
        #[arg(long)]
        replace: bool,
        #[command(flatten)]
        lifetime: Lifetime,
        #[command(flatten)]
        retry: Retry,
    },
}

/// Refuse addresses with 403, on all edges and for all sites.
#[derive(clap::Args)]
pub(crate) struct BlockArguments {
    /// Addresses or prefixes, such as 203.0.113.7 or 203.0.113.0/24.
    #[arg(required = true, value_name = "ADDRESS", value_parser = Prefix::parse_or_address)]
    addresses: Vec<Prefix>,
    #[command(flatten)]
    lifetime: Lifetime,
    #[command(flatten)]
    retry: Retry,
}

/// Take back what `shoal block` did.
#[derive(clap::Args)]
pub(crate) struct UnblockArguments {
    /// Addresses or prefixes, as they were added.
    #[arg(required = true, value_name = "ADDRESS", value_parser = Prefix::parse_or_address)]
    addresses: Vec<Prefix>,
    #[command(flatten)]
    retry: Retry,
}

#[derive(clap::Args)]
struct Lifetime {
    /// Until they expire, such as 1h or 7d [default: never]
    #[arg(long = "for", visible_alias = "expires", value_name = "TIME", value_parser = lifetime)]
    seconds: Option<u64>,
}

/// Runs `shoal addresses`.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    match arguments.what {
        What::Get { set: None } => list(globals).await,
        What::Get { set: Some(set) } => show(set.as_str(), globals).await,
        What::Add { set, added } => add(set.as_str(), added, globals).await,
        What::Remove { set, removed } => remove(set.as_str(), removed, globals).await,
        What::Import { set, file, replace, lifetime, retry } => {
            let given = file::read(&file, lifetime.seconds.is_some())?;
            import(set.as_str(), given, replace, lifetime.expires(), &retry, globals).await
        }
    }
}

/// Runs `shoal block`.
pub(crate) async fn block(arguments: BlockArguments, globals: &Globals) -> anyhow::Result<()> {
    add(BLOCKED, arguments, globals).await
}

/// Runs `shoal unblock`.
pub(crate) async fn unblock(arguments: UnblockArguments, globals: &Globals) -> anyhow::Result<()> {
    remove(BLOCKED, arguments, globals).await
}

async fn list(globals: &Globals) -> anyhow::Result<()> {
    let found: AddressSets = globals.admin.get("/v1/address-sets", DEADLINE).await?;
    if found.address_sets.is_empty() && !globals.json {
        output::note("no address sets: create one with shoal addresses add");
        return Ok(());
    }
    let mut table = Table::new(["SET", "FIXED", "ENTRIES"].map(|heading| (heading, Fit)));
    for set in &found.address_sets {
        table.row([set.name.clone(), set.fixed.to_string(), grouped(set.entries as u64)]);
    }
    globals.show(&found, || table)
}

async fn show(set: &str, globals: &Globals) -> anyhow::Result<()> {
    let content = read(set, &globals.admin).await?;
    globals.show(&content, || {
        let fixed = content.fixed.iter().map(|prefix| format!("{prefix} # in its definition\n"));
        let entries = content.entries.iter().map(|entry| match entry.expires {
            Some(_) => format!("{} #{}\n", entry.address, until(entry.expires)),
            None => format!("{}\n", entry.address),
        });
        fixed.chain(entries).collect::<String>()
    })
}

async fn add(set: &str, arguments: BlockArguments, globals: &Globals) -> anyhow::Result<()> {
    let (add, expires) = (texts(&arguments.addresses), arguments.lifetime.expires());
    let place = if set == BLOCKED { "blocked".to_owned() } else { format!("in {set}") };
    let text = format!("{}: {place} on all edges{}\n", add.join(", "), until(expires));
    let request = AddressesRequest { add, expires, remove: Vec::new() };
    let done = change(set, &request, &mut arguments.retry.writer(&globals.admin)).await?;
    globals.show(&done, || text)
}

async fn remove(set: &str, arguments: UnblockArguments, globals: &Globals) -> anyhow::Result<()> {
    let request = AddressesRequest { remove: texts(&arguments.addresses), ..Default::default() };
    let done = change(set, &request, &mut arguments.retry.writer(&globals.admin)).await?;
    if !globals.json {
        warnings::print(&done.warnings);
    }
    globals.show(&done, || match done.warnings.is_empty() {
        true => format!("{}: removed from {set} on all edges\n", request.remove.join(", ")),
        false => String::new(),
    })
}

/// Sends only what differs from the set, in steps.
async fn import(
    set: &str,
    given: Vec<Prefix>,
    replaces: bool,
    expires: Option<u64>,
    retry: &Retry,
    globals: &Globals,
) -> anyhow::Result<()> {
    let admin = &globals.admin;
    let AddressSets { address_sets } = admin.get("/v1/address-sets", DEADLINE).await?;
    let mut known = BTreeMap::new();
    if address_sets.iter().any(|one| one.name == set) {
        known.extend(read(set, admin).await?.entries.iter().map(|it| (it.address, it.expires)));
    }
    let added: Vec<_> =
        given.iter().copied().filter(|it| known.remove(it) != Some(expires)).collect();
    let removed: Vec<_> = known.into_keys().filter(|_| replaces).collect();
    let adding = added.chunks(STEP_ENTRIES).map(|it| (texts(it), Vec::new()));
    let removing = removed.chunks(STEP_ENTRIES).map(|it| (Vec::new(), texts(it)));
    let (mut done, total) = (0, added.len() + removed.len());
    let mut writer = retry.writer(admin);
    for (add, remove) in adding.chain(removing) {
        done += add.len() + remove.len();
        change(set, &AddressesRequest { add, expires, remove }, &mut writer).await?;
        if done < total && done % (5 * STEP_ENTRIES) < STEP_ENTRIES && !globals.json {
            output::note(format!("{} of {}", grouped(done as u64), grouped(total as u64)));
        }
    }
    let counts = [added.len(), removed.len(), given.len() - added.len()].map(|it| it as u64);
    let result = json!({ "added": counts[0], "removed": counts[1], "unchanged": counts[2] });
    let [added, removed, unchanged] = counts.map(grouped);
    globals.show(&result, || {
        format!("{set}: {added} added, {removed} removed, {unchanged} unchanged\n")
    })
}

async fn read(set: &str, admin: &Admin) -> anyhow::Result<AddressSetContent> {
    admin.get(&format!("/v1/address-sets/{set}"), DEADLINE).await
}

async fn change(
    set: &str,
    request: &AddressesRequest,
    writer: &mut Writer<'_>,
) -> anyhow::Result<AddressesReceipt> {
    let change = Change::new(Method::POST, &format!("/v1/address-sets/{set}?wait=applied"));
    let written = writer.send_fenced(&change.json(request)?, "use the old entries").await?;
    match written.is_earlier {
        true => Ok(AddressesReceipt { receipt: written.receipt()?, warnings: Vec::new() }),
        false => Ok(from_value(&written.answer)?),
    }
}

impl Lifetime {
    fn expires(&self) -> Option<u64> {
        self.seconds.map(|seconds| Machine.since_1970().as_secs() + 1 + seconds)
    }
}

fn lifetime(given: &str) -> Result<u64, String> {
    match model::duration::seconds(given).map_err(|error| error.to_string())? {
        seconds @ 1..=315_360_000 => Ok(seconds),
        _ => Err("expected 1s to 10y; without --for, they never expire".into()),
    }
}

fn texts(prefixes: &[Prefix]) -> Vec<String> {
    prefixes.iter().map(Prefix::to_string).collect()
}

fn until(expires: Option<u64>) -> String {
    let date = |seconds| format!(" until {} UTC", when::date(Duration::from_secs(seconds)));
    expires.map(date).unwrap_or_default()
}
