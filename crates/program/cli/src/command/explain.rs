//! `shoal explain`: shows everything that the caches of all nodes have of a URL, and whether it
//! will be served.

use std::fmt::{self, Display};
use std::net::IpAddr;
use std::time::Duration;

use manage::view::{
    CachedEntries, CachedEntry, EvictedEntry, Handling, VersionedReport, VersionedSite,
};
use model::explanation::{Decision, ForwardedRequest, NotCached, Step};
use model::{percent, tag};
use ports::HITS_MAX;
use serde::Serialize;
use terminal::output::{BAD, BOLD, DIM, GOOD, paint};
use terminal::units::{count, size};

use crate::client::Globals;

const DEADLINE: Duration = Duration::from_secs(90);

/// Show how a request for a URL is handled, and what the caches have of it.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The URL, as viewers use it.
    url: String,
    /// A request header, such as `Cookie: session=1`. Some may be in the cache key.
    #[arg(short = 'H', value_name = "HEADER")]
    header: Vec<String>,
    /// The method [default: GET]
    #[arg(short = 'X', long)]
    method: Option<String>,
    /// The viewer's address, for rules and countries.
    #[arg(long)]
    address: Option<IpAddr>,
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    let (url, fields) = (&arguments.url, arguments.header.join("\n"));
    let (url_value, fields) = (percent::component(url), percent::component(&fields));
    let mut target = format!("/v1/handling?url={url_value}&fields={fields}");
    target.extend(arguments.method.map(|it| format!("&method={}", percent::component(it))));
    target.extend(arguments.address.map(|address| format!("&address={address}")));
    let handling: Handling = globals.admin.get(&target, DEADLINE).await?;
    let found = ask(handling.rewritten_url.as_ref().unwrap_or(url), false, globals).await?;
    let versioned_files = versioned_files(&handling, &found, globals).await?;
    let explained = Explained { handling: &handling, found: &found, versioned_files };
    globals.show(&explained, || &explained)
}

/// The site's counts, if the URL is a versioned file.
async fn versioned_files(
    handling: &Handling,
    found: &CachedEntries,
    globals: &Globals,
) -> anyhow::Result<Option<VersionedSite>> {
    if !found.entries.iter().flat_map(|entry| &entry.tag_names).any(|tag| tag == tag::VERSIONED) {
        return Ok(None);
    }
    let report: VersionedReport = globals.admin.get("/v1/versioned-files", DEADLINE).await?;
    Ok(report.sites.into_iter().find(|site| site.distribution == handling.distribution))
}

/// Asks for all entries of `url`, or of all URLs that begin with it.
pub(super) async fn ask(
    url: &str,
    is_prefix: bool,
    globals: &Globals,
) -> anyhow::Result<CachedEntries> {
    let target = format!("/v1/caches/entries?url={}&prefix={is_prefix}", percent::component(url));
    globals.admin.get(&target, DEADLINE).await
}

#[derive(Serialize)]
struct Explained<'a> {
    #[serde(flatten)]
    handling: &'a Handling,
    #[serde(flatten)]
    found: &'a CachedEntries,
    #[serde(skip_serializing_if = "Option::is_none")]
    versioned_files: Option<VersionedSite>,
}

impl Display for Explained<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Handling { distribution, behavior, key, advice, steps, .. } = self.handling;
        let CachedEntries { entries, evicted, .. } = self.found;
        let [site, covered, hashed] = ["site", "behavior", "key"].map(|word| paint(DIM, word));
        writeln!(f, "{site} {distribution}  {covered} {behavior}  {hashed} {}", key.join(", "))?;
        write_steps(f, steps)?;
        if let Some(request) = &self.handling.origin_request {
            write_origin_request(f, request)?;
        }
        advice.iter().try_for_each(|advice| writeln!(f, "{}  {advice}", paint(DIM, "advice")))?;
        match (&self.handling.not_cached, entries.is_empty()) {
            (Some(why), true) => write_not_cached(f, "not cached on any node", why)?,
            (Some(why), false) => write_not_cached(f, "not always cached", why)?,
            (None, true) if self.handling.decision == Some(Decision::Lookup) => {
                writeln!(f, "not cached on any node")?;
                writeln!(
                    f,
                    "  `shoal trace` asks the origin, and says whether the response is stored"
                )?;
            }
            (None, true) => writeln!(f, "not cached on any node")?,
            (None, false) => {}
        }
        let mut node = None;
        for entry in entries {
            if node != Some(&entry.node) {
                writeln!(f, "{}", paint(BOLD, &entry.node))?;
                node = Some(&entry.node);
            }
            write_entry(f, entry)?;
        }
        for EvictedEntry { node, seconds, hits } in evicted {
            let or_more = if *hits >= HITS_MAX { " or more" } else { "" };
            let hits = count(u64::from(*hits), "hit", "hits") + or_more;
            writeln!(f, "{}  evicted {seconds} s ago, after {hits}", paint(BOLD, node))?;
        }
        self.versioned_files.iter().try_for_each(|site| write_versioned_files(f, site))?;
        write_gaps(f, self.found)
    }
}

fn write_versioned_files(f: &mut fmt::Formatter<'_>, site: &VersionedSite) -> fmt::Result {
    let heading = paint(DIM, format!("versioned files of {}", site.distribution));
    let kept = count(site.kept_responses, "old file", "old files");
    let deltas = count(site.delta_responses, "delta", "deltas");
    writeln!(f, "{heading}  {kept} and {deltas} served, {} saved", size(site.saved_bytes))
}

/// One line for each step.
pub(super) fn write_steps(f: &mut fmt::Formatter<'_>, steps: &[Step]) -> fmt::Result {
    steps.iter().try_for_each(|Step { step, effect }| writeln!(f, "{} {effect}", paint(DIM, step)))
}

/// The cause after `heading`, and the remedy below it.
pub(super) fn write_not_cached(
    f: &mut fmt::Formatter<'_>,
    heading: &str,
    NotCached { reason, cause, remedy }: &NotCached,
) -> fmt::Result {
    writeln!(f, "{}: {cause} ({reason})", paint(BOLD, heading))?;
    remedy.iter().try_for_each(|remedy| writeln!(f, "  to cache it: {remedy}"))
}

fn write_origin_request(f: &mut fmt::Formatter<'_>, request: &ForwardedRequest) -> fmt::Result {
    let ForwardedRequest { method, server, host, target, headers, cookies } = request;
    writeln!(f, "{} {method} {server}{target} with Host {host}", paint(DIM, "origin"))?;
    for (class, names) in [("headers", headers), ("cookies", cookies)] {
        if !names.is_empty() {
            writeln!(f, "  {} {}", paint(DIM, class), names.join(", "))?;
        }
    }
    Ok(())
}

fn write_entry(f: &mut fmt::Formatter<'_>, entry: &CachedEntry) -> fmt::Result {
    let CachedEntry { kind, status, bytes, age, ttl, etag, as_of, tags, .. } = entry;
    let place = entry.directory.as_deref().unwrap_or("memory");
    let verdict = match (&entry.purged, entry.softened, ttl) {
        (Some(position), ..) => paint(BAD, format!("never served again: purged at {position}")),
        (None, true, _) => paint(DIM, "revalidated before it is served: a soft purge"),
        (None, false, ..0) => paint(DIM, format!("stale for {} s", -ttl)),
        (None, false, _) => paint(GOOD, format!("fresh for {ttl} s")),
    };
    writeln!(f, "  {kind} in {place}: {verdict}")?;
    let tags = count(u64::from(*tags), "tag", "tags");
    let etag = if etag.is_empty() { "no ETag" } else { etag };
    let bytes = size(*bytes);
    writeln!(f, "    status {status}, {bytes}, {age} s old, {etag}, {tags}, as of {as_of}")?;
    match &entry.tag_names[..] {
        [] => Ok(()),
        names => {
            let more = (entry.tags as usize).saturating_sub(names.len());
            let more = if more > 0 { format!(" and {more} more") } else { String::new() };
            writeln!(f, "    {} {}{more}", paint(DIM, "tags"), names.join(", "))
        }
    }
}

/// Names the nodes whose entries are not all listed.
pub(super) fn write_gaps(f: &mut fmt::Formatter<'_>, found: &CachedEntries) -> fmt::Result {
    for (nodes, gap) in [
        (&found.truncated, "more entries are not shown"),
        (&found.disks_not_searched, "a disk fails or is loading, and was not searched"),
    ] {
        if !nodes.is_empty() {
            writeln!(f, "{}", paint(BAD, format!("{gap}: {}", nodes.join(", "))))?;
        }
    }
    write_silent(f, &found.silent)
}

/// Names the nodes that did not answer.
pub(super) fn write_silent(f: &mut fmt::Formatter<'_>, silent: &[String]) -> fmt::Result {
    match silent {
        [] => Ok(()),
        silent => writeln!(f, "{}", paint(BAD, format!("no answer from {}", silent.join(", ")))),
    }
}
