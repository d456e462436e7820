//! Join: which commands a node may send through another one.
//!
//! A node outside the roster may only join, under its own name and with the region and tiers in its
//! certificate. It may take over the name of a dead node: a node that lost its disk comes back as
//! another instance.
//!
//! Members may forward operators' commands. Pure edges, which often run on untrusted sites, may not
//! decide who belongs to the mesh: a stolen one cannot remove the others.

use std::fmt::Display;

use control::acme::Change;
use control::{Command, Envelope};
use model::limits::COMMAND_BYTES_MAX;
use model::{Instance, Member, NodeName, Region, Tiers};
use wire::codec;
use wire::log::Submission;

use crate::Follow;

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

/// Checks a submission from `speaker`. If a node joins under the name of a dead one, this adds
/// which instance it replaces, since only a member can confirm that.
pub fn vet(node: &Follow, speaker: &Speaker, submission: Submission) -> Result<Submission, String> {
    let entry: Envelope = codec::decode(&submission.command, COMMAND_BYTES_MAX).map_err(|_| {
        format!(
            "the version of shoal on {} does not know this command: upgrade it first",
            node.name
        )
    })?;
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
            let command = codec::encode(&Envelope { id: entry.id, command });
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
        Command::Join { member, .. } => lives(node, &member.name).then_some(&member.name),
        Command::Leave { name: other, .. } | Command::Revoke { name: other, .. } => Some(other),
        Command::Start { node: other, .. } | Command::Stop { node: other, .. } => Some(other),
        Command::Announce { node: other, .. } => Some(other),
        Command::Form { founder, .. } => Some(&founder.name),
        Command::DrawVault(new) => Some(&new.drawn.by),
        Command::Acme(Change::Claim { by, .. }) => Some(&by.node),
        Command::ShareVault { .. }
        | Command::PutSecret { .. }
        | Command::DeleteSecret(_)
        | Command::PutCertificate { .. }
        | Command::DeleteCertificate(_)
        | Command::Acme(_)
        | Command::PlaceShields { .. }
        | Command::PutSite { .. }
        | Command::DeleteDefinition(_)
        | Command::PutDistribution(_)
        | Command::PutDistributions { .. }
        | Command::DeleteDistribution(_)
        | Command::Invalidate(_)
        | Command::Change(_)
        | Command::Drain(_)
        | Command::Undrain(_)
        | Command::ServeZone(_)
        | Command::Functions(_)
        | Command::Apply(_) => None,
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
mod tests {
    use bytes::Bytes;
    use control::{CommandId, Times};
    use model::{Level, LogPosition, PublicKey, Secret, SignedKey};
    use wire::log::Entry;

    use super::*;
    use crate::tests::quiet;

    fn member(name: &str, instance: u64, tiers: &str) -> Member {
        Member {
            name: name.parse().unwrap(),
            instance: Instance(instance),
            region: "eu".parse().unwrap(),
            tiers: tiers.parse().unwrap(),
            capacity: 100,
            address: "127.0.0.1:7000".parse().unwrap(),
        }
    }

    fn encoded(command: Command) -> Bytes {
        codec::encode(&Envelope { id: CommandId(7), command })
    }

    #[test]
    fn who_may_say_what_depends_on_the_roster_and_on_its_tiers() {
        let node = quiet();
        let founder = member("mid", 1, "regional");
        let secret = Secret::default();
        let form = Command::Form { mesh: "m".into(), founder, times: Times::default(), secret };
        let edge = Command::Join { member: member("edge", 2, "edge"), replaces: None };
        for (index, command) in [(1, form.clone()), (2, edge.clone())] {
            let command = codec::encode(&Envelope { id: CommandId(index.into()), command });
            node.replica
                .apply(LogPosition::new(0, index), &[Entry(vec![command]).encode()])
                .unwrap();
        }
        let join = |name| Command::Join { member: member(name, 9, "edge"), replaces: None };
        let delete = || Command::DeleteDistribution("shop".parse().unwrap());
        let leave = |name: &str, instance| Command::Leave {
            name: name.parse().unwrap(),
            instance: Instance(instance),
        };
        let stop = |name: &str| Command::Stop { node: name.parse().unwrap(), incarnation: 1 };
        let revoke = || Command::Revoke { name: "mid".parse().unwrap(), issued_before: 1 };
        let renew = |name: &str| Command::Renew {
            node: name.parse().unwrap(),
            instance: Instance(2),
            now: 1,
        };
        let key = SignedKey { key: PublicKey([1; 32]), certificate: vec![], signature: vec![] };
        let announce = |name: &str| Command::Announce {
            node: name.parse().unwrap(),
            instance: Instance(2),
            key: key.clone(),
        };
        for (speaker, command, expect) in [
            (member("mid", 1, "regional"), delete(), ""),
            (member("mid", 1, "regional"), leave("edge", 2), ""),
            (member("mid", 1, "regional"), revoke(), ""),
            (member("mid", 8, "regional"), delete(), "not in the roster"),
            (member("edge", 2, "edge"), delete(), ""),
            (member("edge", 2, "edge"), Command::Change(Vec::new()), ""),
            (member("edge", 2, "edge"), join("new"), ""),
            (member("edge", 2, "edge"), leave("edge", 2), ""),
            (member("edge", 2, "edge"), leave("mid", 1), "is an edge"),
            (member("edge", 2, "edge"), stop("edge"), ""),
            (member("edge", 2, "edge"), stop("mid"), "is an edge"),
            (member("edge", 2, "edge"), revoke(), "is an edge"),
            (member("edge", 2, "edge"), form, "is an edge"),
            (member("edge", 2, "edge"), renew("edge"), "is an edge"),
            (member("edge", 2, "edge"), announce("edge"), ""),
            (member("edge", 2, "edge"), announce("mid"), "is an edge"),
            (member("mid", 1, "regional"), renew("edge"), ""),
            (member("new", 9, "edge"), join("new"), ""),
            (member("new", 9, "regional"), join("new"), "is not what its certificate says"),
            (member("new", 9, "edge"), join("other"), "not in the roster"),
            (member("new", 9, "edge"), delete(), "not in the roster"),
            (member("new", 9, "edge"), Command::Change(Vec::new()), "not in the roster"),
        ] {
            let Member { name, instance, region, tiers, .. } = speaker;
            let speaker = Speaker { name, instance, region, tiers };
            let level = Level::Committed;
            let command = encoded(command);
            let submission = Submission { command, level, patience_ms: 1, hops: 1 };
            let vetted = vet(&node, &speaker, submission).map(drop);
            let words = vetted.err().unwrap_or_default();
            assert_eq!(words.is_empty(), expect.is_empty(), "{speaker:?}: {words}");
            assert!(words.contains(expect), "{speaker:?}: {words}");
        }
    }
}
