//! Sends the changes of one command so that a retry applies each at most once, and tells a refusal
//! (exit code 1) from an unknown or partial outcome (exit code 2).
//!
//! A command has one idempotency key. Each of its changes enters the log under a hash of that key
//! and of the change, so a command may have several, and a key cannot swallow another change.
//! A node cannot always build the same log entry again (it has a date, or a freshly sealed key).
//! The log refuses such a retry, and the outcome of the first attempt is looked up instead.

use std::time::Duration;

use admin::Problem;
use bytes::Bytes;
use http::Method;
use http_client::Answer;
use manage::view::Receipt;
use model::limits::{ADMIN_WAIT_MAX, IDEMPOTENCY_KEY_CHARS_MAX};
use serde::Serialize;
use serde_json::Value;
use terminal::{output, units};

use super::unfinished::{Stage, Unfinished};
use super::{Admin, NoAnswer, Refused, fact, from_value};

/// Longer than a node waits for any level by default.
const TIMEOUT: Duration = Duration::from_secs(35);
/// The same for a large change, which enters the log in many parts.
pub(crate) const LARGE_TIMEOUT: Duration = Duration::from_secs(600);
const LARGE_BYTES: usize = 1 << 20;
/// How often and with which pause a node is asked for an outcome that its leader already has.
const LOOKUPS_MAX: u32 = 50;
const LOOKUP_PAUSE: Duration = Duration::from_millis(100);

/// The flag of every command that changes the mesh.
#[derive(clap::Args)]
pub(crate) struct Retry {
    /// The key of an earlier run that ended with exit code 2, to repeat it safely.
    #[arg(long, value_name = "KEY", global = true, value_parser = parse_key)]
    pub(crate) idempotency_key: Option<String>,
}

impl Retry {
    /// The key that was given, or a new one.
    pub(crate) fn key(&self) -> String {
        self.idempotency_key.clone().unwrap_or_else(|| format!("{:032x}", rand::random::<u128>()))
    }

    /// The writer for a command that asks `admin`.
    pub(crate) fn writer<'a>(&self, admin: &'a Admin) -> Writer<'a> {
        let is_retry = self.idempotency_key.is_some();
        Writer { admin, key: self.key(), is_retry, is_key_sent: true, has_written: false }
    }
}

fn parse_key(given: &str) -> Result<String, String> {
    let is_valid = (1..=IDEMPOTENCY_KEY_CHARS_MAX).contains(&given.chars().count());
    let expected = || format!("expected 1 to {IDEMPOTENCY_KEY_CHARS_MAX} characters");
    is_valid.then(|| given.to_owned()).ok_or_else(expected)
}

/// A request that becomes one entry of the log.
pub(crate) struct Change {
    method: Method,
    target: String,
    body: Bytes,
    /// The same for a change and its retry.
    identity: Identity,
}

impl Change {
    /// A request without a body.
    pub(crate) fn new(method: Method, target: &str) -> Change {
        let identity = Identity(blake3::hash(format!("{method} {target}").as_bytes()));
        Change { method, target: target.to_owned(), body: Bytes::new(), identity }
    }

    /// Adds the body.
    pub(crate) fn json(self, body: &impl Serialize) -> anyhow::Result<Change> {
        let identity = Identity::of(&(self.identity.0.as_bytes(), body))?;
        Ok(Change { body: serde_json::to_vec(body)?.into(), identity, ..self })
    }

    /// Adds a body that is a file.
    pub(crate) fn bytes(self, body: Bytes) -> Change {
        Change {
            identity: Identity(blake3::keyed_hash(self.identity.0.as_bytes(), &body)),
            body,
            ..self
        }
    }

    /// For a body that depends on what the mesh has, and so may differ in a retry.
    pub(crate) fn identified_by(self, identity: Identity) -> Change {
        Change { identity, ..self }
    }
}

/// A hash of what the operator asked for.
#[derive(Clone, Copy)]
pub(crate) struct Identity(blake3::Hash);

impl Identity {
    /// The identity of `input`.
    pub(crate) fn of(input: &impl Serialize) -> anyhow::Result<Identity> {
        Ok(Identity(blake3::hash(&serde_json::to_vec(input)?)))
    }
}

/// A change that is in the log.
pub(crate) struct Written {
    /// The node's answer; only the receipt if an earlier run made the change.
    pub(crate) answer: Value,
    /// Whether the answer is the receipt of an earlier run.
    pub(crate) is_earlier: bool,
}

impl Written {
    /// The receipt in the answer.
    pub(crate) fn receipt(&self) -> serde_json::Result<Receipt> {
        from_value(self.answer.get("receipt").unwrap_or(&self.answer))
    }
}

/// Sends the changes of one command.
pub(crate) struct Writer<'a> {
    admin: &'a Admin,
    key: String,
    is_retry: bool,
    /// False once the node has turned out to be too old for a key.
    is_key_sent: bool,
    has_written: bool,
}

impl Writer<'_> {
    /// Makes `change`, unless an earlier run with this key did.
    pub(crate) async fn send(&mut self, change: &Change) -> anyhow::Result<Written> {
        let written = match self.request(change).await {
            Err(refused) if self.is_retry && refused.is::<Refused>() => {
                self.instead_of(refused, change.identity).await
            }
            written => written,
        };
        self.conclude(written)
    }

    /// The same for a route that recognises every retry by itself.
    pub(crate) async fn send_repeatable(&mut self, change: &Change) -> anyhow::Result<Written> {
        let written = self.request(change).await;
        self.conclude(written)
    }

    /// The same for a change that must be fenced before the command succeeds. `risk` is what some
    /// nodes may do until then.
    pub(crate) async fn send_fenced(
        &mut self,
        change: &Change,
        risk: &str,
    ) -> anyhow::Result<Written> {
        match self.send(change).await? {
            Written { is_earlier: true, .. } => self.fence_earlier(change.identity, risk).await,
            written => self.require_level(written, risk),
        }
    }

    /// Waits until the change that an earlier run has made is fenced.
    pub(crate) async fn fence_earlier(
        &self,
        identity: Identity,
        risk: &str,
    ) -> anyhow::Result<Written> {
        let target = format!("/v1/invalidations/{}?wait=fenced", self.id(identity));
        let answer = self.exchange(Method::GET, &target, Bytes::new()).await;
        let answer = answer.map_err(|error| self.failed(error))?;
        self.require_level(Written { answer, is_earlier: true }, risk)
    }

    fn require_level(&self, written: Written, risk: &str) -> anyhow::Result<Written> {
        let Receipt { level, wanted, .. } = written.receipt()?;
        if level < wanted {
            let reason = format!("the change is {level}, but some nodes may still {risk}");
            return Err(self.unfinished(Stage::Committed(written.answer), reason));
        }
        Ok(written)
    }

    /// The change that an earlier run with this key made, as far as the node knows.
    pub(crate) async fn earlier(&mut self, identity: Identity) -> anyhow::Result<Option<Written>> {
        let found = if self.is_retry { self.look_up(identity).await.transpose() } else { None };
        found.map(|written| self.conclude(written)).transpose()
    }

    /// Turns `error` into exit code 2 if the command has changed something before.
    pub(crate) fn failed(&self, error: anyhow::Error) -> anyhow::Error {
        if !self.has_written || error.is::<Unfinished>() {
            return error;
        }
        let reason = format!("the first part of the command took effect, but then: {error:#}");
        self.unfinished(Stage::Partial(Value::Null), reason)
    }

    async fn request(&mut self, change: &Change) -> anyhow::Result<Written> {
        let Change { method, target, body, identity } = change;
        let separator = if target.contains('?') { '&' } else { '?' };
        let mut keyed = format!("{target}{separator}idempotency_key={}", self.id(*identity));
        if body.len() > LARGE_BYTES {
            keyed += &format!("&timeout_ms={}", ADMIN_WAIT_MAX.as_millis());
            output::note(format!("sending {}", units::size(body.len() as u64)));
        }
        let mut answer = self.exchange(method.clone(), &keyed, body.clone()).await;
        let is_too_old =
            |error: &anyhow::Error| error.to_string().contains("unknown field `idempotency_key`");
        if answer.as_ref().is_err_and(is_too_old) {
            anyhow::ensure!(
                !self.is_retry,
                "this node is too old for --idempotency-key with this command: ask an upgraded one"
            );
            self.is_key_sent = false;
            answer = self.exchange(method.clone(), target, body.clone()).await;
        }
        Ok(Written { answer: answer?, is_earlier: false })
    }

    /// A retry may be refused because the first attempt took effect: then that outcome counts.
    async fn instead_of(
        &self,
        refused: anyhow::Error,
        identity: Identity,
    ) -> anyhow::Result<Written> {
        for _ in 0..LOOKUPS_MAX {
            match self.look_up(identity).await {
                Ok(Some(written)) => return Ok(written),
                Ok(None) if Refused::code_of(&refused) != Some("key-reused") => {
                    return Err(refused);
                }
                Ok(None) => tokio::time::sleep(LOOKUP_PAUSE).await,
                Err(error) if error.is::<Refused>() => return Err(error),
                Err(error) => return Err(self.unfinished(Stage::Unknown, format!("{error:#}"))),
            }
        }
        let reason = "the log has the first attempt, but this node is behind: ask another one";
        Err(self.unfinished(Stage::Unknown, reason.to_owned()))
    }

    async fn look_up(&self, identity: Identity) -> anyhow::Result<Option<Written>> {
        // This route has the outcome of any command, not only of purges.
        let target = format!("/v1/invalidations/{}?wait=applied", self.id(identity));
        match self.exchange(Method::GET, &target, Bytes::new()).await {
            Ok(answer) => Ok(Some(Written { answer, is_earlier: true })),
            Err(error) if Refused::code_of(&error) == Some("no-such-invalidation") => Ok(None),
            Err(error) => Err(error),
        }
    }

    async fn exchange(&self, method: Method, target: &str, body: Bytes) -> anyhow::Result<Value> {
        let unknown = |reason| self.unfinished(Stage::Unknown, reason);
        let timeout = if body.len() > LARGE_BYTES { LARGE_TIMEOUT } else { TIMEOUT };
        match self.admin.call(method, target, body, timeout).await {
            Ok(answer) if answer.status.is_success() => Ok(self.admin.read(&answer)?),
            Ok(answer) => {
                Err(doubt(&answer).map_or_else(|| self.admin.refused(&answer).into(), unknown))
            }
            Err(error) if error.is::<NoAnswer>() => Err(unknown(format!("{error:#}"))),
            Err(error) => Err(error),
        }
    }

    fn conclude(&mut self, written: anyhow::Result<Written>) -> anyhow::Result<Written> {
        let mut written = written.map_err(|error| self.failed(error))?;
        self.has_written = true;
        if written.is_earlier {
            output::note("an earlier run with this key made the change: it is not made again");
        }
        // What people read is the key that the command accepts.
        for place in ["/idempotency_key", "/receipt/idempotency_key"] {
            if let Some(key) = written.answer.pointer_mut(place).filter(|_| self.is_key_sent) {
                *key = self.key.as_str().into();
            }
        }
        // The outcome is known, and scripts rely on exit code 0 while a node is down.
        if let Ok(Receipt { level, wanted, pending, silent, .. }) = written.receipt()
            && level < wanted
        {
            let late = [pending, silent].concat().join(", ");
            output::note(format!(
                "the change is {level} and spreads by itself, but is not {wanted} yet. Nodes that \
                 may still work without it: {late}"
            ));
        }
        Ok(written)
    }

    /// The id of a change in the log.
    fn id(&self, identity: Identity) -> String {
        blake3::keyed_hash(identity.0.as_bytes(), self.key.as_bytes()).to_hex()[..32].to_owned()
    }

    fn unfinished(&self, stage: Stage, reason: String) -> anyhow::Error {
        Unfinished { stage, reason, key: self.is_key_sent.then(|| self.key.clone()) }.into()
    }
}

/// Why an error leaves it open whether the request took effect; `None` if it surely did not.
fn doubt(answer: &Answer) -> Option<String> {
    match serde_json::from_slice::<Problem>(&answer.body) {
        Ok(problem) if problem.code() == "no-leader" => {
            Some("the change is in the log, but no leader can say which nodes have it".to_owned())
        }
        Ok(problem) if problem.status >= 500 && !matches!(problem.code(), "busy" | "no-lease") => {
            Some(fact(&problem).trim_start_matches("unknown: ").to_owned())
        }
        Ok(_) => None,
        // A proxy may have lost the node's answer.
        Err(_) => matches!(answer.status.as_u16(), 500 | 502..=504)
            .then(|| format!("the answer was {}, and not from a node", answer.status)),
    }
}
