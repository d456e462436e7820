//! Reads a file of redirects, and names the lines that do not do what they say.

mod netlify;
mod sheet;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use model::limits::rules::REDIRECTS_MAX;
use model::redirect_list::{ListedRedirect, Redirects, Source};
use model::rule::{REDIRECT_STATUSES, Target};
use model::{Host, Path, Url, Wildcard};

/// Warnings that are shown for one file.
const WARNINGS_MAX: usize = 20;
/// Redirects that browsers follow.
const HOPS_MAX: usize = 20;

/// The rows of a file so far.
#[derive(Default)]
struct Rows {
    /// Each with its line, by the shape of its source.
    all: BTreeMap<(Option<Host>, String), (u64, ListedRedirect)>,
    warnings: Vec<(u64, String)>,
    /// Whether the format says that the first of two rows for one source counts.
    is_ordered: bool,
}

/// The redirects in `text` for a site with the aliases `hosts`, and warnings.
pub(super) fn parse(text: &str, hosts: &[String]) -> Result<(Redirects, Vec<String>), String> {
    let mut rows = Rows::default();
    let read = if netlify::is_format_of(text) { netlify::read } else { sheet::read };
    read(text, &mut rows).map_err(|(line, problem)| format!("line {line}: {problem}"))?;
    let Rows { all, mut warnings, .. } = rows;
    if all.is_empty() && warnings.is_empty() {
        // A failed export would remove all redirects.
        return Err("it has no redirect: for an empty list, write redirects = []".into());
    }
    let list = Redirects::from(Vec::from_iter(all.values().map(|(_, row)| row.clone())));
    warnings.extend(all.values().filter_map(|(line, row)| Some((*line, flaw(&list, row, hosts)?))));
    warnings.sort();
    warnings.dedup_by_key(|(line, _)| *line);
    let more = warnings.len().checked_sub(WARNINGS_MAX).filter(|more| *more > 0);
    let shown = warnings.iter().take(WARNINGS_MAX).map(|(line, it)| format!("line {line}: {it}"));
    Ok((list, shown.chain(more.map(|it| format!("and {it} more lines"))).collect()))
}

impl Rows {
    fn add(&mut self, line: u64, row: ListedRedirect) -> Result<(), String> {
        let (host, path) = row.from.shape();
        let (first, known) = self.all.entry((host.cloned(), path)).or_insert((line, row.clone()));
        if (&known.to, known.status) != (&row.to, row.status) {
            let problem = format!("{} has another target in line {first}", row.from);
            if !self.is_ordered {
                return Err(problem);
            }
            self.skip(line, &problem);
        }
        match self.all.len() > REDIRECTS_MAX {
            true => Err("expected at most 200,000 redirects: split the list".into()),
            false => Ok(()),
        }
    }

    fn skip(&mut self, line: u64, reason: &str) {
        self.warnings.push((line, format!("is left out: {reason}")));
    }
}

/// The row with these cells. An error has no target, whatever its format demands there.
fn redirect(from: &str, to: &str, status: &str) -> Result<ListedRedirect, String> {
    let status: u16 = status
        .trim_end_matches(".0")
        .parse()
        .map_err(|_| format!("\"{status:.60}\" is not a status"))?;
    let to = REDIRECT_STATUSES.contains(&status).then(|| Target::parse(to)).transpose();
    // `shop.example/old`, as Cloudflare has it.
    let scheme = if Url::is_absolute(from) && !from.contains("://") { "https://" } else { "" };
    let row = ListedRedirect {
        from: Source::parse(&[scheme, from].concat()).map_err(|error| error.to_string())?,
        to: to.map_err(|error| error.to_string())?,
        status,
        keep_query: true,
        force: false,
    };
    row.check().map(|()| row).map_err(|error| error.to_string())
}

/// Why `row` of `list` does not do what it says.
fn flaw(list: &Redirects, row: &ListedRedirect, hosts: &[String]) -> Option<String> {
    let is_alias = |host: &Host| {
        let overlaps = |it: &String| {
            Wildcard::Star.matches(it, host.as_str()) || Wildcard::Star.matches(host.as_str(), it)
        };
        hosts.iter().any(overlaps)
    };
    if let Some(host) = row.from.host.as_ref().filter(|host| !is_alias(host)) {
        return Some(format!("never matches, since {host} is no domain of a site in this file"));
    } else if let Some(name) = row.unknown_placeholder() {
        return Some(format!(
            "{name} stays in the target as text, since the source gives it no value"
        ));
    }
    let own = row.from.host.as_ref().map(Host::as_str).or(hosts.first().map(String::as_str))?;
    let mut url = (Host::parse(&own.replace('*', "x")).ok()?, row.from.example());
    for hop in 0..HOPS_MAX {
        let location = list.find(&url.0, &url.1)?.location?;
        let next = match location.starts_with('/') {
            true => (url.0.clone(), Path::from_input(&location).ok()?),
            false => Url::parse(&location).ok().map(|it| (it.authority.host, it.path))?,
        };
        // An edge skips a redirect to the same URL. One with a host may change the scheme.
        if next == url {
            let is_futile = hop == 0 && location.starts_with('/');
            return is_futile.then(|| "never matches, since it leads to its own URL".into());
        } else if next.0 != url.0
            && !hosts.iter().any(|it| it != "*" && Wildcard::Star.matches(it, next.0.as_str()))
        {
            return None;
        }
        url = next;
    }
    Some(format!("{} leads into a loop", row.from))
}
