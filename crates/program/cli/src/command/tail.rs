//! `shoal tail`: requests of viewers on all nodes, as they end.

use std::fmt::{self, Display};
use std::time::Duration;

use manage::view::{EndedRequest, Requests};
use model::percent;
use terminal::output::{self, BAD, DIM, GOOD, paint};
use terminal::units::{count, size};

use crate::client::Globals;
use crate::command::when;

const DEADLINE: Duration = Duration::from_secs(10);
/// How often nodes are asked.
const PAUSE: Duration = Duration::from_millis(500);

/// Show requests of viewers on all nodes, as they end.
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
}

/// Runs the command, until somebody ends it.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    let Arguments { status, slower, path } = arguments;
    let mut target = format!("/v1/requests?watch={}", rand::random::<u64>());
    let slower = slower.map(|slower| slower.as_millis().to_string());
    for (key, value) in [("status", status), ("slower_ms", slower), ("path", path)] {
        if let Some(value) = value {
            target.push_str(&format!("&{key}={}", percent::component(&value)));
        }
    }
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
        if self.0.rules.is_empty() {
            Ok(())
        } else {
            write!(f, " rules={}", self.0.rules.join(","))
        }
    }
}
