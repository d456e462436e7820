//! Invitations, certificates that the mesh issues, and their revocation.

use model::limits::INVITES_MAX;

use super::*;
use crate::invites::Invitation;

fn invitation(secret: &str, name: Option<&str>) -> Invitation {
    Invitation {
        secret: Digest::of(secret.as_bytes()),
        name: name.map(|name| name.parse().unwrap()),
        region: "eu".parse().unwrap(),
        tiers: Tiers::ALL,
        made: 100,
        expires: 200,
    }
}

fn enrol(secret: &str, key: &str, now: u64) -> Command {
    let [secret, key] = [secret, key].map(|text| Digest::of(text.as_bytes()));
    Command::Enrol { secret, key, now }
}

#[test]
fn an_invitation_is_good_for_one_key_until_it_expires() {
    let mut log = Log::formed();
    log.say(Command::Invite(invitation("s", None))).unwrap();
    assert_eq!(log.say(enrol("other", "k", 150)), Err(Refusal::NoSuchInvite));
    assert_eq!(log.say(enrol("s", "k", 200)), Err(Refusal::NoSuchInvite));
    assert_eq!(log.say(enrol("s", "k", 150)), Ok(()));
    assert_eq!(log.say(enrol("s", "k", 160)), Ok(()), "the answer may have been lost");
    assert_eq!(log.say(enrol("s", "thief", 160)), Err(Refusal::InviteUsed));
    let invited = log.state.invited(&Digest::of(b"s")).unwrap();
    assert_eq!((invited.name.as_str(), log.state.issued(&invited.name)), ("node-1", Some(150)));
}

#[test]
fn a_new_node_gets_a_name_that_nobody_has_or_had() {
    let mut log = Log::formed();
    log.say(Command::Join { member: member("node-1", 2), replaces: None }).unwrap();
    log.say(Command::Invite(invitation("a", Some("node-2")))).unwrap();
    log.say(Command::Revoke { name: "node-3".parse().unwrap(), issued_before: 1 }).unwrap();
    log.say(Command::Invite(invitation("b", None))).unwrap();
    assert_eq!(log.state.invited(&Digest::of(b"b")).unwrap().name.as_str(), "node-4");
}

#[test]
fn name_that_a_site_still_uses_is_not_chosen() {
    let mut log = Log::formed();
    assert_eq!(log.state.name_outside_via(), None);
    let mut shop = distribution("shop", &["shop.example"]);
    shop.origins[0].via = ["node-1", "node-2"].map(|name| name.parse().unwrap()).into();
    log.say(Command::put(shop)).unwrap();
    assert_eq!(log.state.name_outside_via().unwrap().as_str(), "node-3");
}

#[test]
fn expired_invitations_make_room() {
    let mut log = Log::formed();
    for number in 0..INVITES_MAX {
        log.say(Command::Invite(invitation(&number.to_string(), Some("x")))).unwrap();
    }
    let full = Err(Refusal::InvitesFull(INVITES_MAX as u64));
    assert_eq!(log.say(Command::Invite(invitation("more", None))), full);
    let later = Invitation { made: 200, expires: 300, ..invitation("later", None) };
    assert_eq!(log.say(Command::Invite(later)), Ok(()));
    assert_eq!(log.state.invites.len(), 1);
}

#[test]
fn a_revocation_covers_what_the_mesh_issued_before_it_whatever_the_clocks_say() {
    let mut log = Log::formed();
    let name: NodeName = "a".parse().unwrap();
    let renew = |instance, now| {
        let (node, instance) = ("a".parse().unwrap(), Instance(instance));
        Command::Renew { node, instance, now }
    };
    assert_eq!(log.say(renew(2, 500)), Err(Refusal::NoSuchNode(name.clone())));
    log.say(renew(1, 500)).unwrap();
    log.say(Command::Revoke { name: name.clone(), issued_before: 400 }).unwrap();
    assert!(log.state.is_revoked(&name, 500), "the node with the fast clock issued it earlier");
    assert!(log.say(renew(1, 600)).is_err(), "a revoked node gets no certificate");
    // A later invitation to the name is good, even if a slow clock dates it.
    log.say(Command::Invite(invitation("s", Some("a")))).unwrap();
    log.say(enrol("s", "k", 150)).unwrap();
    assert!(!log.state.is_revoked(&name, log.state.issued(&name).unwrap()));
}
