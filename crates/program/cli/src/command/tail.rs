//! `shoal tail`: requests of viewers on all nodes, as they end or from the request log.

use std::fmt::{self, Display};
use std::time::Duration;

use manage::view::{EndedRequest, RequestLog, Requests};
use model::percent;
use terminal::output::{self, BAD, DIM, GOOD, paint};
use terminal::units::{count, size};

use crate::client::Globals;
use crate::command::when;

const DEADLINE: Duration = Duration::from_secs(10);
/// How often nodes are asked.
const PAUSE: Duration = Duration::from_millis(500);

/// Show requests of viewers on all nodes, as they end.
///
/// With --last or --id, search the errors, refusals and slow requests of the last three days.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Only those with this status, such as 404 or 5xx.
    #[arg(long)]
    status: Option<String>,
    /// Only those that took at least this long, such as 1s.
    #[arg(long, value_name = "TIME", value_parser = model::duration::parse)]
    slower: Option<Duration>,
    /// Only those whose path matches this, such as '/img/*'.
    #[arg(long, value_name = "PATTERN")]
    path: Option<String>,
    /// Only those of this site.
    #[arg(long, alias = "distribution", value_name = "NAME|DOMAIN")]
    site: Option<model::DistributionName>,
    /// Only those from this address or prefix.
    #[arg(long)]
    address: Option<String>,
    /// Only those that have met this rule.
    #[arg(long, value_name = "NAME")]
    rule: Option<String>,
    /// Search this time, up to 3d.
    #[arg(long, visible_alias = "since", value_name = "TIME", value_parser = |given: &str| when::minutes(given, 3))]
    last: Option<u32>,
    /// Search for the request with this id.
    #[arg(long, allow_hyphen_values = true)]
    id: Option<String>,
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    let Arguments { status, slower, path, site, address, rule, last, id } = arguments;
    let is_live = last.is_none() && id.is_none();
    let parameters = [
        ("watch", is_live.then(|| rand::random::<u64>().to_string())),
        ("status", status),
        ("slower_ms", slower.map(|slower| slower.as_millis().to_string())),
        ("path", path),
        ("distribution", site.map(|it| it.to_string())),
        ("address", address),
        ("rule", rule),
        ("minutes", last.map(|it| it.to_string())),
        ("id", id),
    ];
    let given = parameters
        .into_iter()
        .filter_map(|(key, value)| Some(format!("{key}={}", percent::component(value?))));
    let query = Vec::from_iter(given).join("&");
    if is_live { watch(&query, globals).await } else { search(&query, globals).await }
}

async fn search(query: &str, globals: &Globals) -> anyhow::Result<()> {
    let log: RequestLog = globals.admin.get(&format!("/v1/request-log?{query}"), DEADLINE).await?;
    for request in &log.requests {
        let day = model::date::utc(Duration::from_millis(request.at_ms)).date();
        globals.show(request, || output::inline(format!("{day} {}", Line(request))) + "\n")?;
    }
    if log.requests.is_empty() {
        output::note(
            "none found: edges keep only errors, refusals and slow requests, for up to three days",
        );
    }
    if log.truncated {
        output::note(paint(DIM, "these are the newest 1,000: add a filter to see older ones"));
    }
    if log.unrecorded > 0 {
        output::note(paint(
            DIM,
            format!("{} came too fast to be kept", count(log.unrecorded, "request", "requests")),
        ));
    }
    if !log.silent.is_empty() {
        output::note(paint(BAD, format!("no answer from {}", log.silent.join(", "))));
    }
    Ok(())
}

/// Runs until somebody ends it.
async fn watch(query: &str, globals: &Globals) -> anyhow::Result<()> {
    let target = format!("/v1/requests?{query}");
    let (mut silent, mut busy) = (Vec::new(), Vec::new());
    loop {
        let found: Requests = globals.admin.get(&target, DEADLINE).await?;
        for request in &found.requests {
            globals.show(request, || output::inline(Line(request)) + "\n")?;
        }
        if found.missed > 0 {
            output::note(paint(DIM, format!("{} not shown", count(found.missed, "more", "more"))));
        }
        if found.silent != silent && !found.silent.is_empty() {
            output::note(paint(BAD, format!("no answer from {}", found.silent.join(", "))));
        }
        if found.busy != busy && !found.busy.is_empty() {
            let nodes = found.busy.join(", ");
            let note = format!("nothing is shown of {nodes}: too many tails are running; end one");
            output::note(paint(BAD, note));
        }
        (silent, busy) = (found.silent, found.busy);
        tokio::time::sleep(PAUSE).await;
    }
}

struct Line<'a>(&'a EndedRequest);

impl Display for Line<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let EndedRequest { node, viewer, method, url, status, outcome, detail, .. } = self.0;
        let date = when::date(Duration::from_millis(self.0.at_ms));
        let time = date.rsplit(' ').next().unwrap_or_default();
        let status = paint(if *status < 500 { GOOD } else { BAD }, status);
        let (bytes, took) = (size(self.0.bytes), self.0.took_ms);
        write!(f, "{time} {node} {viewer} {method} {url} {status} {bytes} {took:.1} ms {outcome}")?;
        if !detail.is_empty() {
            write!(f, " {detail}")?;
        }
        if !self.0.id.is_empty() {
            write!(f, " id={}", self.0.id)?;
        }
        if self.0.rules.is_empty() {
            Ok(())
        } else {
            write!(f, " rules={}", self.0.rules.join(","))
        }
    }
}
