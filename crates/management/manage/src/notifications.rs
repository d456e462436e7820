//! Records when a problem begins and when it ends, and sends a message to each notification.
//!
//! The live node with the first name is the *sender*. That needs neither a leader nor a quorum, and
//! each side of a partition has one. It tells all nodes what it has sent, so the next one goes on
//! without repeating that. A message that it cannot deliver is tried through other nodes.

pub(crate) mod incidents;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::Duration;

use follow::join_all;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::resource::{Document, Key, Kind};
use model::sort;
use model::{DistributionName, NodeName, Notification};
use wire::incidents::{Deliver, DeliveryError, Message, ProblemIds, SyncIncidents};
use wire::report::{GetReport, Json, Section};

use crate::diagnosis::Diagnosis;
use crate::error::Error;
use crate::session::{Manager, Session};
use crate::view::NotificationTest;
use incidents::{Incidents, Tracker};

const ROUND: Duration = Duration::from_secs(10);
/// With the wait for the next round, that is a minute.
const HEARTBEAT_SECONDS: u64 = 55;
const BACKOFF_SECONDS_MAX: u64 = 300;
const RETRY_AFTER_SECONDS_MAX: u64 = 3_600;
/// For so long after a scrape of its metrics, a node keeps its list of problems current.
const SCRAPED_SECONDS: u64 = 330;
/// After so many failures in a row, a notification is a problem itself.
const FAILURES_REPORTED: u32 = 3;

/// What a node knows while it is the sender.
#[derive(Default)]
struct Sender {
    tracker: Tracker,
    /// What these nodes are known to have.
    synced: (Incidents, Vec<NodeName>),
    /// By the name of a notification, and the key of its URL.
    attempts: BTreeMap<(String, &'static str), Attempts>,
}

/// The deliveries to one URL.
struct Attempts {
    to: Notification,
    /// Chooses the node, and grows with each failure.
    turn: usize,
    failures: u32,
    cause: String,
    next_at: u64,
}

impl Manager {
    /// Records problems and sends notifications whenever this node is the sender.
    pub fn notify(&self) -> BoxFuture<'static, ()> {
        let session = self.own_session();
        Box::pin(async move {
            let mut sender = Sender::default();
            loop {
                session.host.sleep(ROUND).await;
                let all = session.notifications();
                let nodes = session.senders();
                match nodes.first() == Some(&session.me.name) {
                    true => sender.run_round(&session, &all, &nodes).await,
                    false => {
                        sender = Sender::default();
                        session.update_problems(nodes.first()).await;
                    }
                }
                session.observed().failed_deliveries = sender.problems();
            }
        })
    }

    /// The problems as of the last round, for metrics. A call has the next rounds look for them.
    pub fn last_problems(&self) -> ProblemIds {
        let mut observed = self.0.observed();
        observed.problems_wanted_at = Some(self.0.process.date().as_secs());
        observed.problems.clone()
    }
}

impl Session {
    /// Has the sender deliver a test message and a heartbeat.
    pub async fn test_notification(&self, name: &str) -> Result<NotificationTest, Error> {
        let key = Key::new(Kind::Notification, name)?;
        let found = self.notifications().into_iter().find(|it| it.name.as_str() == name);
        let to = found.ok_or(control::Refusal::NoSuchResource(key))?;
        let node = self.senders().into_iter().next().unwrap_or_else(|| self.me.name.clone());
        let mut tested = Vec::new();
        for (key, url, message) in [
            ("url", to.url, Message::Test),
            ("heartbeat_url", to.heartbeat_url, Message::Heartbeat),
        ] {
            if url.is_some() {
                let failed = |it: DeliveryError| {
                    Error::Unacceptable(format!(
                        "{node} cannot deliver to the {key} of {name}: {}",
                        it.cause
                    ))
                };
                self.deliver(&node, name, message).await.map_err(failed)?;
                tested.push(key.to_owned());
            }
        }
        Ok(NotificationTest { node: node.into(), tested })
    }

    fn notifications(&self) -> Vec<Notification> {
        self.state()
            .documents(Kind::Notification)
            .filter_map(Document::as_notification)
            .cloned()
            .collect()
    }

    /// Takes the problems from the `sender` if metrics need them, so that only one node asks all.
    async fn update_problems(&self, sender: Option<&NodeName>) {
        let now = self.process.date().as_secs();
        if self.observed().problems_wanted_at.is_none_or(|at| at.abs_diff(now) > SCRAPED_SECONDS) {
            return self.observed().problems.clear();
        }
        if let Some(sender) = sender.filter(|it| **it != self.me.name)
            && let Ok(Json(report)) =
                self.nodes.ask(sender, &GetReport::of(&[Section::LastProblems])).await
        {
            self.observed().problems = report.last_problems;
        } else {
            self.diagnose_for_all(Vec::new()).await;
        }
    }

    async fn diagnose_for_all(&self, watched: Vec<DistributionName>) -> Diagnosis {
        let diagnosis = self.diagnosis(watched).boxed().await;
        let ids = diagnosis.problems.iter().map(|it| (it.id.clone(), it.distribution.clone()));
        self.observed().problems = ids.collect();
        diagnosis
    }

    /// Whether the site of the problem `id` is gone, or its origin is asked without viewers too.
    fn needs_no_viewers(&self, id: &str) -> bool {
        let mut parts = id.splitn(3, '/').skip(1);
        let state = self.state();
        let site = parts.next().and_then(|name| state.distribution(&name.parse().ok()?));
        let Some(site) = site else { return true };
        parts
            .next()
            .is_some_and(|id| site.origin_called(id).is_none_or(|it| it.health_check.is_some()))
    }

    /// The live nodes that can send, the sender first.
    fn senders(&self) -> Vec<NodeName> {
        let able = self.members.peers().into_iter().filter(|it| it.alive);
        let mut names = Vec::from_iter(able.map(|peer| peer.name));
        names.sort();
        names
    }

    async fn deliver(
        &self,
        node: &NodeName,
        name: &str,
        message: Message,
    ) -> Result<(), DeliveryError> {
        let response = self.nodes.ask(node, &Deliver(name.to_owned(), message)).await;
        response
            .map_err(|error| DeliveryError { cause: error.to_string(), retry_after_seconds: 0 })?
    }
}

/// Whether `diagnosis` would have the problem `id`, which was first seen at the time `first`, if it
/// lasted. A node must answer for that, and a site's origin must have answered since.
fn would_show(
    id: &str,
    first: u64,
    diagnosis: &Diagnosis,
    needs_no_viewers: impl Fn() -> bool,
) -> bool {
    match Vec::from_iter(id.splitn(3, '/'))[..] {
        ["history" | "log" | "disk", node, ..] => !diagnosis.silent.iter().any(|it| it == node),
        ["origin" | "errors", site, ..] => {
            let has_answered = diagnosis.answering.get(site).is_some_and(|at| *at >= first);
            has_answered && !diagnosis.doubtful.contains(site) || needs_no_viewers()
        }
        _ => true,
    }
}

impl Sender {
    async fn run_round(&mut self, session: &Session, all: &[Notification], nodes: &[NodeName]) {
        self.sync(session, nodes).await;
        // A restart forgets which tokens were used.
        let tokens =
            self.tracker.incidents.open().filter_map(|id| id.strip_prefix("expiry/token/"));
        session.observed().used_tokens.extend(tokens.map(str::to_owned));
        let sites =
            self.tracker.incidents.open().filter_map(|id| id.split('/').nth(1)?.parse().ok());
        let diagnosis = session.diagnose_for_all(sort::distinct(sites)).await;
        let now = session.process.date().as_secs();
        let receivers =
            Vec::from_iter(all.iter().filter(|it| it.url.is_some()).map(|it| it.name.as_str()));
        self.tracker.observe(
            &diagnosis,
            |id, first| would_show(id, first, &diagnosis, || session.needs_no_viewers(id)),
            &receivers,
            now,
        );

        self.attempts.retain(|_, attempts| all.contains(&attempts.to));
        let mut deliveries = Vec::new();
        for to in all {
            let news =
                to.url.as_ref().and_then(|_| self.tracker.incidents.next_message(to.name.as_str()));
            let heartbeat = to.heartbeat_url.as_ref().map(|_| Message::Heartbeat);
            for (url, message) in [("url", news), ("heartbeat_url", heartbeat)] {
                let key = (to.name.to_string(), url);
                let new = || Attempts {
                    to: to.clone(),
                    turn: 0,
                    failures: 0,
                    cause: String::new(),
                    next_at: 0,
                };
                let attempts = self.attempts.entry(key.clone()).or_insert_with(new);
                let Some(message) = message.filter(|_| attempts.is_due(now)) else { continue };
                let node = &nodes[attempts.turn % nodes.len()];
                deliveries.push(async move {
                    (session.deliver(node, &key.0, message.clone()).await, key, message)
                });
            }
        }
        for (result, key, message) in join_all(deliveries).await {
            if result.is_ok() {
                self.tracker.incidents.note_delivered(&key.0, &message);
            }
            self.attempts.entry(key).and_modify(|attempts| attempts.note(&message, result, now));
        }
        self.sync(session, nodes).await;
    }

    /// Exchanges the incidents with all nodes, if either have changed.
    async fn sync(&mut self, session: &Session, nodes: &[NodeName]) {
        let all = &self.tracker.incidents;
        let shared =
            if session.log.leased_state().is_some() { all.clone() } else { all.delivered() };
        if self.synced.0 == shared && self.synced.1 == nodes {
            return;
        }
        let responses = session.nodes.ask_all(&SyncIncidents(shared.to_vec())).await;
        self.synced = (shared, Vec::new());
        for (node, response) in responses {
            let Ok(theirs) = response else { continue };
            self.tracker.incidents.merge(theirs);
            self.synced.1.push(node);
        }
    }

    fn problems(&self) -> BTreeMap<String, String> {
        let failing = self.attempts.iter().filter(|(_, it)| it.failures >= FAILURES_REPORTED);
        let problem = |((name, url), it): (&(String, &str), &Attempts)| {
            (
                format!("notification/{name}/{url}"),
                format!("the {url} of the notification {name} fails: {}", it.cause),
            )
        };
        failing.map(problem).collect()
    }
}

impl Attempts {
    /// It is also due if the clock was set back.
    fn is_due(&self, now: u64) -> bool {
        self.next_at <= now || self.next_at > now + RETRY_AFTER_SECONDS_MAX
    }

    fn note(&mut self, message: &Message, result: Result<(), DeliveryError>, now: u64) {
        let is_heartbeat = *message == Message::Heartbeat;
        let Err(DeliveryError { cause, retry_after_seconds }) = result else {
            self.failures = 0;
            self.next_at = now + if is_heartbeat { HEARTBEAT_SECONDS } else { 0 };
            return;
        };
        let longest = if is_heartbeat { HEARTBEAT_SECONDS } else { BACKOFF_SECONDS_MAX };
        let [first, longest] = [5, longest].map(Duration::from_secs);
        let backoff = model::duration::back_off(first, self.failures, longest).as_secs();
        self.next_at = now + retry_after_seconds.clamp(backoff, RETRY_AFTER_SECONDS_MAX);
        self.failures += 1;
        self.turn += 1;
        self.cause = cause;
    }
}
