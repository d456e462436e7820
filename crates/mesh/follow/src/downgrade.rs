//! Downgrade: a node stops at a command that it cannot read, so a batch enters the log as a released
//! command, and no command has its actor, until every member is known to read both. Owners are not
//! recorded until every member is known to record them.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use control::rollouts::Step;
use control::shields::SHIELDS_PROTOCOL;
use control::{
    Actor, Batch, Change, Command, CommandId, DowngradeError, Envelope, Fingerprint, State,
};
use model::Moment;
use model::origin::ShieldChoice;
use model::resource::Document;

use crate::Follow;
use crate::encoding::encode_envelope;
use crate::error::SubmitError;
use crate::leader::RETRY;
use crate::ports::Peer;

/// How long gossip may take to tell the protocol of a node that has just started.
const GOSSIP_WAIT: Duration = Duration::from_secs(3);
/// The first protocol whose nodes all know [`Command::Apply`] and actors.
const BATCH_PROTOCOL: u16 = 4;
/// The first protocol whose nodes know [`Command::Owners`].
pub const OWNERS_PROTOCOL: u16 = 5;

/// Whether the leader must log [`Command::Owners`] before `commands`. It waits for the first
/// command that protocol 5 applies differently: one of a site's token, since until then the mesh
/// owns everything anyway, or the start of a rollout, whose salts differ.
pub(crate) fn begins_owners(
    state: &State,
    members: impl FnOnce() -> Vec<Peer>,
    commands: &[Envelope],
) -> bool {
    let needs_protocol_5 = |one: &Envelope| {
        state.is_site_token(one.actor.as_ref())
            || matches!(one.command, Command::Rollout(Step::Start { .. }))
    };
    !state.has_owners()
        && commands.iter().any(needs_protocol_5)
        && behind(&members(), OWNERS_PROTOCOL).is_none()
}

/// Encodes `command` with its `id`, so that all members can read it.
pub(crate) async fn encode(
    node: &Follow,
    (id, actor): (CommandId, Option<&Actor>),
    command: &Command,
    deadline: Moment,
) -> Result<Bytes, SubmitError> {
    let deadline = deadline.min(node.host.now().plus(GOSSIP_WAIT));
    let is_unheard = |peer: &Peer| peer.alive && peer.protocol.is_none();
    loop {
        let (state, may_wait) = (Arc::clone(&node.replica.state()), node.host.now() < deadline);
        // Otherwise a change in the first second of a mesh would have no author.
        // Likewise, what a site's token creates would have no owner.
        let is_early = matches!(command, Command::Apply(_))
            && (!state.has_batches() || (!state.has_owners() && state.is_site_token(actor)))
            && node.members.peers().iter().any(is_unheard);
        match encode_for(&state, || node.members.peers(), (id, actor), command) {
            Err(SubmitError::Unacceptable(_)) if may_wait => {}
            Ok(_) if is_early && may_wait => {}
            encoded => return encoded,
        }
        node.host.sleep(RETRY).await;
    }
}

/// A member that is down counts too: it would stop when it comes back.
fn encode_for(
    state: &State,
    members: impl Fn() -> Vec<Peer>,
    (id, actor): (CommandId, Option<&Actor>),
    command: &Command,
) -> Result<Bytes, SubmitError> {
    let current = || encode_envelope(id, actor, command);
    let plain = |command: &Command| encode_envelope(id, None, command);
    let released = || match command {
        Command::Apply(batch) => {
            let date = actor.map_or(0, |actor| actor.time);
            state.downgrade(batch, date).map(|command| plain(&command))
        }
        Command::Stage { .. } | Command::Commit { .. } => {
            Err(DowngradeError::Unsupported("a change of more than 4 MiB".to_owned()))
        }
        Command::CreateInvalidation { .. } => {
            Err(DowngradeError::Unsupported("CloudFront's API".to_owned()))
        }
        Command::Rollout(_) => Err(DowngradeError::Unsupported("a rollout".to_owned())),
        _ => Ok(plain(command)),
    };
    // A retry must have the bytes of the first attempt, even if the upgrade has ended since.
    if let (Command::Apply(_), Some(first)) = (command, state.outcome(&id))
        && let Ok(released) = released()
        && Fingerprint::of(&released) == first.fingerprint
    {
        return Ok(released);
    }
    if matches!(command, Command::Owners(_))
        && !state.has_owners()
        && let Some(member) = behind(&members(), OWNERS_PROTOCOL)
    {
        return Err(unsupported(OWNERS_PROTOCOL, "a backup with owners", member));
    }
    if let Some(key) = key_of_protocol_5(command)
        && let Some(member) = members().iter().find(|it| it.protocol.is_some_and(|it| it < 5))
    {
        return Err(unsupported(5, &format!("the key {key}"), member.name.as_str()));
    }
    if let Some(setting) = documents(command).find_map(setting_of_protocol_6)
        && let Some(member) = behind(&members(), SHIELDS_PROTOCOL)
    {
        return Err(unsupported(SHIELDS_PROTOCOL, setting, member));
    }
    if state.has_batches() || (actor.is_none() && !matches!(command, Command::Apply(_))) {
        return Ok(current());
    }
    let members = members();
    let Some(member) = behind(&members, BATCH_PROTOCOL) else { return Ok(current()) };
    released().map_err(|error| match error {
        DowngradeError::Refused(refusal) => SubmitError::Refused(refusal),
        DowngradeError::Unsupported(what) => unsupported(BATCH_PROTOCOL, &what, member),
    })
}

/// A key in `command` at which nodes before protocol 5 would stop.
fn key_of_protocol_5(command: &Command) -> Option<&'static str> {
    if let Command::Rollout(Step::Start { plan, .. }) = command
        && plan.tolerated.iter().any(|signal| signal.needs_protocol_5())
    {
        return Some("tolerate");
    }
    if matches!(command, Command::Invalidate(purge) if purge.scopes.contains(&model::Scope::Pages))
    {
        return Some("pages");
    }
    documents(command).find_map(|document| match document {
        Document::Distribution(site) => site.key_of_protocol_5(),
        Document::RedirectList(list) => list.key_of_protocol_5(),
        Document::Token(token) => token.is_tunnel().then_some("tunnel"),
        _ => None,
    })
}

fn setting_of_protocol_6(document: &Document) -> Option<&'static str> {
    if document.as_notification().is_some() {
        return Some("a notification");
    }
    let site = document.as_distribution()?;
    let mut checks = site.origins.iter().flat_map(|origin| &origin.health_check);
    let mut keys = site.rules.iter().flat_map(|rule| &rule.jwt).flat_map(|jwt| &jwt.jwks);
    if site.origins.iter().any(|origin| origin.shield == Some(ShieldChoice::All)) {
        Some("shield = \"*\"")
    } else if site.origins.iter().any(|origin| !origin.adaptive_concurrency) {
        Some("the key adaptive_concurrency")
    } else if checks.any(|check| check.timeout_seconds.is_some()) {
        Some("the key health_check.timeout_seconds")
    } else if site.request_log_seconds.is_some() {
        Some("the key request_log_seconds")
    } else if site.servers().any(|origin| origin.local().is_some()) {
        Some("a folder or socket as an origin")
    } else if site.aliases.len() > 100 {
        Some("more than 100 domains")
    } else if site.rules.iter().any(|rule| rule.mode == model::rule::Mode::Off) {
        Some("mode = \"off\"")
    } else if !site.images.is_off() {
        Some("the key images")
    } else if !site.pages.is_empty() {
        Some("the key pages")
    } else {
        keys.any(|key| key.0.contains_key("issuer")).then_some("a key in jwks with an issuer")
    }
}

/// The documents that `command` writes.
fn documents(command: &Command) -> impl Iterator<Item = &Document> {
    let changes = match command {
        Command::Apply(Batch { changes, .. })
        | Command::Stage { part: Batch { changes, .. }, .. }
        | Command::Rollout(Step::Start { changes, .. }) => &changes[..],
        _ => &[],
    };
    changes.iter().filter_map(Change::document)
}

/// A member that is not known to speak `protocol`.
fn behind(members: &[Peer], protocol: u16) -> Option<&str> {
    match members.iter().find(|member| member.protocol < Some(protocol)) {
        Some(member) => Some(member.name.as_str()),
        // A node that has not received the log yet knows nothing about the others.
        None => members.is_empty().then_some("every node"),
    }
}

fn unsupported(protocol: u16, what: &str, member: &str) -> SubmitError {
    SubmitError::Unacceptable(format!(
        "all nodes must speak protocol {protocol} for {what}: start {member} with this version and \
         without `mesh.protocol`, or remove it with `shoal delete node`"
    ))
}

#[cfg(test)]
mod tests;
