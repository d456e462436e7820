//! Advice in words.

use std::fmt;
use std::time::Duration;

use model::evidence::{KeyPart, Obstacle};

use crate::change::Change;
use crate::lifetimes::Steadiness;
use crate::purges::{Purge, Repetition};
use crate::search::{Advice, Gain, Reason};

impl fmt::Display for Gain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Gain::Hits(points) => write!(f, "+{points:.0} points"),
            Gain::Errors(some, all) => write!(f, "-{} % errors", percent(*some, *all)),
            Gain::Requests(some, all) => {
                write!(f, "-{} % origin requests", percent(*some, *all))
            }
        }
    }
}

fn percent(some: usize, all: usize) -> usize {
    100 * some / all.max(1)
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Change::Ignore { parts, cookies, .. } => {
                let mut names: Vec<String> = parts.iter().map(name).collect();
                names.extend(cookies.then(|| "all cookies".to_owned()));
                write!(f, "leave {} out of the key", listed(&names))
            }
            Change::Lifetime { time, is_stated: true, .. } => {
                write!(f, "min_ttl_seconds = {}", time.as_secs())
            }
            Change::Lifetime { time, is_stated: false, .. } => {
                write!(f, "default_ttl_seconds = {}", time.as_secs())
            }
            Change::Share { obstacle, time, .. } => {
                f.write_str(match obstacle {
                    Obstacle::Private => "keep what the origin calls private",
                    Obstacle::SetCookie => {
                        "strip the Set-Cookie that keeps responses out of the cache"
                    }
                    Obstacle::Cookie | Obstacle::Other => "send no cookies to the origin",
                })?;
                time.iter().try_for_each(|time| write!(f, ", for {}", span(*time)))
            }
            Change::Room { times, is_disk } => {
                let times = if *times == 2 { "twice".to_owned() } else { format!("{times} times") };
                write!(f, "{times} the {}", if *is_disk { "room on disks" } else { "memory" })
            }
            Change::StaleIfError { time, .. } => {
                write!(f, "stale_if_error_seconds = {}", time.as_secs())
            }
            Change::Shield { .. } => f.write_str("shield = \"auto\" for the origin"),
            Change::RememberError { status, time, .. } => {
                write!(f, "keep errors with status {status} for {}", span(*time))
            }
        }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reason::Same(pairs) => {
                let share = 100.0 * (1.0 - pairs.differing());
                write!(f, "same content in {share:.1} % of {} pairs", pairs.all())
            }
            Reason::SameForAll(pairs) => {
                write!(f, "the same for all viewers in {} pairs", pairs.all())
            }
            Reason::Steady(Steadiness::ChangesEvery(time)) => {
                write!(f, "answers changed every {} at most", span(*time))
            }
            Reason::Steady(Steadiness::SameFor(time)) => {
                write!(f, "no answer changed in {}", span(*time))
            }
            Reason::Full => f.write_str("objects are evicted that are asked for again"),
            Reason::Failing(failures) => {
                write!(f, "{} requests failed, most with {}", failures.all, failures.status)
            }
        }
    }
}

impl Advice {
    /// What shows that it does no harm.
    pub fn reason(&self) -> String {
        self.reason.to_string()
    }
}

impl fmt::Display for Repetition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Repetition::Path(Purge { path, .. }, count) => {
                write!(f, "{path} was purged {count} times: put its version into its name")
            }
            Repetition::Directory(Purge { path, .. }, count) => {
                write!(f, "{count} paths in {path} were purged: purge {path}* instead")
            }
        }
    }
}

fn name(part: &KeyPart) -> String {
    match part {
        KeyPart::Query(name) => name.clone(),
        KeyPart::Cookie(name) => format!("the cookie {name}"),
        KeyPart::Header(name) | KeyPart::Vary(name) => format!("the header {name}"),
        KeyPart::Rest => "the rest".to_owned(),
    }
}

/// `a`, `a and b`, `a, b and c`.
fn listed(names: &[String]) -> String {
    match names {
        [] => String::new(),
        [one] => one.clone(),
        [others @ .., last] => format!("{} and {last}", others.join(", ")),
    }
}

fn span(time: Duration) -> String {
    model::duration::format(time, [120, 120, u64::MAX])
}
