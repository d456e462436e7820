//! Join: which commands a node may send through another one.
//!
//! A node outside the roster may only join, under its own name and with the region and tiers in its
//! certificate. It may take over the name of a dead node: a node that lost its disk comes back as
//! another instance.
//!
//! Members may forward operators' commands. Pure edges, which often run on untrusted sites, may not
//! decide who belongs to the mesh: a stolen one cannot remove the others. If the mesh
//! requires tokens, they may change nothing else either, unless they show their caller's token.

use std::fmt::Display;

use control::acme::Change;
use control::{Command, Envelope, State};
use model::token::RESERVED_NAMES;
use model::{Instance, Member, NodeName, Region, Tiers, TokenSecret};
use wire::log::Submission;

use crate::encoding::{decode_envelope, encode_envelope};
use crate::{Denied, Follow};

/// The node that sends a submission, according to its certificate.
#[derive(Clone, Debug)]
pub struct Speaker {
    /// Its name.
    pub name: NodeName,
    /// The identity of its data directory.
    pub instance: Instance,
    /// Its region.
    pub region: Region,
    /// The tiers that it may serve.
    pub tiers: Tiers,
}

/// Why a node does not take a submission.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// No node would, for this reason.
    Refused(String),
    /// Another node may, or this one later.
    AskAnother,
}

/// Checks a submission from `speaker` at `date`, in seconds since 1970.
pub fn vet(
    node: &Follow,
    speaker: &Speaker,
    submission: Submission,
    date: u64,
) -> Result<Submission, Rejection> {
    let entry = decode_envelope(&submission.command).map_err(|_| {
        let name = &node.name;
        Rejection::Refused(format!(
            "the version of shoal on {name} does not know this command: upgrade it first"
        ))
    })?;
    let token = submission.token;
    let submission =
        check_membership(node, speaker, &entry, submission).map_err(Rejection::Refused)?;
    if speaker.tiers.may_vote() {
        return Ok(submission);
    }
    let is_own = is_own_business(speaker, &entry.command);
    // Only a node with a lease surely knows the setting, and which tokens are revoked.
    let state = match node.leased_state() {
        Some(state) => state,
        None if is_own && token.is_none() => return Ok(submission),
        None => return Err(Rejection::AskAnother),
    };
    match &entry.command {
        _ if !state.mesh_settings().require_tokens => Ok(submission),
        // The new node then asks a regional or shield itself.
        Command::Join { .. } if !is_own => Err(Rejection::AskAnother),
        _ => check_caller(&state, speaker, &entry, token, date).map(|()| submission).map_err(
            |reason| {
                let (actor, request) = (Some(speaker.name.to_string()), entry.command.settings());
                let request = request.unwrap_or_else(|| "a command".to_owned());
                node.denials.record(Denied {
                    time: date,
                    actor,
                    address: None,
                    request,
                    reason: reason.clone(),
                });
                Rejection::Refused(reason)
            },
        ),
    }
}

/// Whether an edge needs no token for `command`: it concerns its membership, certificate orders
/// or cached content.
fn is_own_business(speaker: &Speaker, command: &Command) -> bool {
    match command {
        Command::Join { member, .. } => member.name == speaker.name,
        Command::Drain(name) | Command::Undrain(name) => *name == speaker.name,
        Command::Acme(change) => !matches!(change, Change::Use { .. } | Change::Stop { .. }),
        // `hand_on` has checked that these concern the speaker.
        Command::Leave { .. }
        | Command::Start { .. }
        | Command::Stop { .. }
        | Command::Announce { .. }
        | Command::DrawVault(_) => true,
        Command::ShareVault { .. } | Command::Invalidate(_) | Command::Change(_) => true,
        _ => false,
    }
}

/// Checks that an edge has the token which the command names, or needs none. The leader checks the
/// rights of that token.
fn check_caller(
    state: &State,
    speaker: &Speaker,
    entry: &Envelope,
    token: Option<TokenSecret>,
    date: u64,
) -> Result<(), String> {
    let (name, actor) = (&speaker.name, entry.actor.as_ref());
    if actor.is_some_and(|actor| actor.node != *name) {
        return Err(format!("{name} is an edge, and cannot send the commands of other nodes"));
    }
    let is_allowed = match (actor, token) {
        (Some(actor), Some(secret)) => {
            state.authenticate(secret, date).map_err(|error| error.to_string())?.digest
                == actor.token
        }
        (Some(actor), None) if !RESERVED_NAMES.contains(&actor.name.as_str()) => false,
        _ => is_own_business(speaker, &entry.command),
    };
    is_allowed.then_some(()).ok_or_else(|| {
        format!(
            "{name} is an edge, and this mesh requires tokens: use a token from `shoal token \
             create`, or send this to a regional or shield"
        )
    })
}

/// If a node joins under the name of a dead one, this adds which instance it replaces, since only a
/// member can confirm that.
fn check_membership(
    node: &Follow,
    speaker: &Speaker,
    entry: &Envelope,
    submission: Submission,
) -> Result<Submission, String> {
    match &entry.command {
        Command::Join { member, replaces } if member.name == speaker.name => {
            if member.region != speaker.region || member.tiers != speaker.tiers {
                return Err(format!("{} is not what its certificate says", member.name));
            }
            if replaces.is_some() {
                return Err(format!("whom {} replaces is for others to say", member.name));
            }
            let Some(holder) = dead_holder(node, member) else { return Ok(submission) };
            let command = Command::Join { member: member.clone(), replaces: Some(holder) };
            let command = encode_envelope(entry.id, None, &command);
            Ok(Submission { command, ..submission })
        }
        command => hand_on(node, speaker, command).map(|()| submission),
    }
}

/// Checks whether `speaker` may send `command`, which is not about joining itself.
fn hand_on(node: &Follow, speaker: &Speaker, command: &Command) -> Result<(), String> {
    let Speaker { name, instance, tiers, .. } = speaker;
    let listed = node.replica.state().member(name).map(|member| member.instance);
    if listed != Some(*instance) {
        return Err(format!("{name} is not in the roster, and may do nothing but join"));
    }
    let refuse = |whom: &dyn Display| {
        Err(format!(
            "{name} is an edge, and cannot change the membership of {whom}: send this to a \
             regional or shield"
        ))
    };
    let concerns = match command {
        _ if tiers.may_vote() => return Ok(()),
        Command::Invite(_) | Command::Enrol { .. } => return refuse(&"a new node"),
        Command::Renew { node: other, .. } => return refuse(other),
        Command::AppliedByAll(_) => return refuse(&"other nodes"),
        Command::Dns(change) if !change.is_by_operator => return refuse(&"other nodes"),
        Command::DnsUpdate(control::dns::Update::Agree(_)) => None,
        Command::DnsUpdate(_) => return refuse(&"other nodes"),
        Command::Join { member, .. } => lives(node, &member.name).then_some(&member.name),
        Command::Leave { name: other, .. } | Command::Revoke { name: other, .. } => Some(other),
        Command::Start { node: other, .. } | Command::Stop { node: other, .. } => Some(other),
        Command::Announce { node: other, .. } => Some(other),
        Command::Form { founder, .. } => Some(&founder.name),
        Command::DrawVault(new) => Some(&new.drawn.by),
        Command::Acme(Change::Claim { by, .. }) => Some(&by.node),
        Command::ShareVault { .. }
        | Command::PutSecret { .. }
        | Command::DeleteSecret { .. }
        | Command::PutCertificate { .. }
        | Command::DeleteCertificate { .. }
        | Command::Acme(_)
        | Command::PlaceShields { .. }
        | Command::PutSite { .. }
        | Command::DeleteDefinition { .. }
        | Command::PutDistribution { .. }
        | Command::PutDistributions { .. }
        | Command::DeleteDistribution { .. }
        | Command::Invalidate(_)
        | Command::CreateInvalidation { .. }
        | Command::Change(_)
        | Command::Drain(_)
        | Command::Undrain(_)
        | Command::ServeZone(_)
        | Command::Dns(_)
        | Command::Functions { .. }
        | Command::Apply(_)
        | Command::Rollout(_)
        | Command::Owners(_)
        | Command::Stage { .. }
        | Command::Commit { .. } => None,
    };
    match concerns.filter(|other| *other != name) {
        None => Ok(()),
        Some(other) => refuse(other),
    }
}

/// Whether the node with that name seems alive.
fn lives(node: &Follow, name: &NodeName) -> bool {
    node.members.peers().iter().any(|peer| peer.name == *name && peer.alive)
}

/// The instance that has the member's name, if it is another one and seems dead.
fn dead_holder(node: &Follow, member: &Member) -> Option<Instance> {
    let holder = node.replica.state().member(&member.name)?.instance;
    let peers = node.members.peers();
    let alive = peers.iter().any(|peer| peer.instance == holder && peer.alive);
    (holder != member.instance && !alive).then_some(holder)
}

#[cfg(test)]
mod tests;
