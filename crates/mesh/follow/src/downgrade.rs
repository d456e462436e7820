//! Downgrade: a node stops at a command that it cannot read, so a batch enters the log as a released
//! command, and no command has its actor, until every member is known to read both. Owners are not
//! recorded until every member is known to record them. Purges of images get scopes that all members
//! apply, and a command with any other [`Requirement`] that a member does not meet is refused.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use control::rollouts::Step;
use control::{
    Actor, Batch, Change, Command, CommandId, DowngradeError, Envelope, Fingerprint, State,
};
use model::protocol::{DNS_PROVIDERS_PROTOCOL, IMAGE_URLS_PROTOCOL, Requirement, SHARING};
use model::resource::Document;
use model::{Invalidation, Moment, Scope};
use policy::rules::purges::before_protocol_7;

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
    let mut providers = changes(command).iter().filter_map(|it| it.document()?.as_dns_provider());
    if providers.any(|it| it.credential().is_some()) {
        let reason = "the log takes no credential of a DNS provider: write it with `shoal apply`";
        return Err(SubmitError::Unacceptable(reason.to_owned()));
    }
    let older = with_older_purges(state, command).filter(|_| match state.outcome(&id) {
        // A retry must have the bytes of the first attempt.
        Some(first) => Fingerprint::of(&encode_envelope(id, actor, command)) != first.fingerprint,
        None => needs_older_purges(state, &members()),
    });
    let command = older.as_ref().unwrap_or(command);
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
    for Requirement { protocol, setting } in requirements(state, command) {
        let members = members();
        // Release 0.4 wrote its settings unless a member was known to be older.
        let known: Vec<_> = members.iter().filter(|it| it.protocol.is_some()).cloned().collect();
        let member = match protocol {
            5 if known.is_empty() => None,
            5 => behind(&known, protocol),
            _ => behind(&members, protocol),
        };
        if let Some(member) = member {
            return Err(unsupported(protocol, &setting, member));
        }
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

/// Whether purges must be those of [`before_protocol_7`].
pub fn needs_older_purges(state: &State, members: &[Peer]) -> bool {
    !state.has_path_purges() && behind(members, IMAGE_URLS_PROTOCOL).is_some()
}

/// The `purge` that goes with a change of settings, so that all `members` apply it.
pub fn for_all_members(members: &[Peer], purge: Invalidation) -> Invalidation {
    if behind(members, SHARING).is_some() { purge.without_behaviors() } else { purge }
}

/// `command` with the purges for nodes before protocol 7, if these differ.
fn with_older_purges(state: &State, command: &Command) -> Option<Command> {
    let older = |purge: &Invalidation| {
        before_protocol_7(state.distribution(&purge.distribution).map(AsRef::as_ref), purge)
    };
    let own = purges(command);
    let older: Vec<_> = own.iter().map(older).collect();
    if older == own {
        return None;
    }
    let mut command = command.clone();
    match &mut command {
        Command::Invalidate(purge) | Command::CreateInvalidation { purge, .. } => {
            *purge = older.into_iter().next()?;
        }
        Command::Apply(batch) | Command::Stage { part: batch, .. } => batch.purges = older,
        _ => {}
    }
    Some(command)
}

/// What members must speak to read `command`: one setting for each protocol, the oldest first.
fn requirements(state: &State, command: &Command) -> Vec<Requirement> {
    let mut all = Vec::new();
    if let Command::Rollout(Step::Start { plan, .. }) = command
        && plan.tolerated.iter().any(|signal| signal.needs_protocol_5())
    {
        all.push(Requirement::of_key(5, "tolerate"));
    }
    let is_new = |scope: &&Scope| !(state.has_path_purges() && matches!(scope, Scope::Path { .. }));
    let scopes = purges(command).iter().flat_map(|purge| &purge.scopes);
    all.extend(scopes.filter(is_new).filter_map(Scope::requirement));
    for document in changes(command).iter().filter_map(Change::document) {
        match document {
            Document::Distribution(site) => all.extend(site.requirements()),
            Document::CachePolicy(named) => all.extend(named.policy().requirement()),
            Document::RedirectList(list) => all.extend(list.requirement()),
            Document::Token(it) if it.is_tunnel() => all.push(Requirement::of_key(5, "tunnel")),
            Document::Notification(_) => all.push(Requirement::new(6, "a notification")),
            Document::DnsProvider(_) => {
                all.push(Requirement::new(DNS_PROVIDERS_PROTOCOL, "a DNS provider"));
            }
            _ => {}
        }
    }
    let mut first = BTreeMap::new();
    for requirement in all {
        first.entry(requirement.protocol).or_insert(requirement);
    }
    first.into_values().collect()
}

fn changes(command: &Command) -> &[Change] {
    match command {
        Command::Apply(Batch { changes, .. })
        | Command::Stage { part: Batch { changes, .. }, .. }
        | Command::Rollout(Step::Start { changes, .. }) => changes,
        _ => &[],
    }
}

fn purges(command: &Command) -> &[Invalidation] {
    match command {
        Command::Apply(batch) | Command::Stage { part: batch, .. } => &batch.purges,
        _ => command.as_purge().map_or(&[], std::slice::from_ref),
    }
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
