//! Sends a message when a problem begins, and when it ends.
//!
//! The live node with the first name is the *sender*. That needs neither a leader nor a quorum, and
//! each side of a partition has one. It tells all nodes what it has sent, so the next one goes on
//! without repeating that. A message that it cannot deliver is tried through other nodes.

pub(crate) mod incidents;

use std::collections::BTreeMap;
use std::time::Duration;

use follow::join_all;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::resource::{Document, Key, Kind};
use model::sort::{self, CollectTree};
use model::traffic::Rank;
use model::{NodeName, Notification};
use wire::incidents::{Deliver, DeliveryError, INCIDENTS_PROTOCOL, Message, SyncIncidents};

use crate::error::Error;
use crate::session::{Manager, Session};
use crate::view::{NotificationTest, Traffic, TrafficQuery};
use incidents::{Incidents, Tracker};

const ROUND: Duration = Duration::from_secs(10);
/// With the wait for the next round, that is a minute.
const HEARTBEAT_SECONDS: u64 = 55;
const BACKOFF_SECONDS_MAX: u64 = 300;
const RETRY_AFTER_SECONDS_MAX: u64 = 3_600;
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
    /// Sends notifications whenever this node is the sender.
    pub fn notify(&self) -> BoxFuture<'static, ()> {
        let session = self.own_session();
        Box::pin(async move {
            let mut sender = Sender::default();
            loop {
                session.host.sleep(ROUND).await;
                let all = session.notifications();
                let nodes = session.senders();
                match !all.is_empty() && nodes.first() == Some(&session.me.name) {
                    true => sender.run_round(&session, &all, &nodes).await,
                    false => sender = Sender::default(),
                }
                session.observed().failed_deliveries = sender.problems();
            }
        })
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

    /// Whether `traffic` would have the problem `id` if it lasted. A node must answer for that, and an
    /// origin must be asked.
    fn would_show(&self, id: &str, traffic: &Traffic) -> bool {
        match Vec::from_iter(id.splitn(3, '/'))[..] {
            ["history" | "log", node] => !traffic.silent.iter().any(|it| it == node),
            ["origin", name, origin] => {
                let state = self.state();
                let site = state.distributions().find(|site| site.name.as_str() == name);
                let origin = site.and_then(|site| site.origin_called(origin));
                origin.is_none_or(|it| it.health_check.is_some())
                    || traffic
                        .distributions
                        .iter()
                        .any(|it| it.name == name && it.requests > it.hits + it.errors)
            }
            _ => true,
        }
    }

    /// The live nodes that can send, the sender first.
    fn senders(&self) -> Vec<NodeName> {
        let able = self
            .members
            .peers()
            .into_iter()
            .filter(|it| it.alive && it.protocol >= Some(INCIDENTS_PROTOCOL));
        let mut names = Vec::from_iter(able.map(|peer| peer.name));
        sort::ascending(&mut names);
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

impl Sender {
    async fn run_round(&mut self, session: &Session, all: &[Notification], nodes: &[NodeName]) {
        self.sync(session, nodes).await;
        // A restart forgets which tokens were used.
        let tokens =
            self.tracker.incidents.open().filter_map(|id| id.strip_prefix("expiry/token/"));
        session.observed().used_tokens.extend(tokens.map(str::to_owned));
        let query = TrafficQuery { minutes: 2, by: Rank::Errors, distribution: None };
        let Ok(traffic) = session.traffic(query).boxed().await else { return };
        let now = session.process.date().as_secs();
        let receivers =
            Vec::from_iter(all.iter().filter(|it| it.url.is_some()).map(|it| it.name.as_str()));
        self.tracker.observe(
            &traffic.troubles,
            |id| session.would_show(id, &traffic),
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
        failing.map(problem).collect_tree()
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
        let backoff = (5 << self.failures.min(10)).min(if is_heartbeat {
            HEARTBEAT_SECONDS
        } else {
            BACKOFF_SECONDS_MAX
        });
        self.next_at = now + retry_after_seconds.clamp(backoff, RETRY_AFTER_SECONDS_MAX);
        self.failures += 1;
        self.turn += 1;
        self.cause = cause;
    }
}
