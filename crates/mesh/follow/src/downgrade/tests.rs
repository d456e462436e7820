//! Which form a batch takes in meshes of old and new nodes.

use control::{Change, Envelope, Refusal, Times};
use model::limits::COMMAND_BYTES_MAX;
use model::{
    Distribution, Instance, LogPosition, Member, Right, Secret, Tiers, Token, TokenSecret,
};
use wire::codec;
use wire::log::Entry;

use super::*;
use crate::apply::{Replica, read_outcome, split_outcomes};

fn formed() -> Replica {
    let founder = Member {
        name: "node-0".parse().unwrap(),
        instance: Instance(1),
        region: "eu".parse().unwrap(),
        tiers: Tiers::ALL,
        capacity: 100,
        address: "127.0.0.1:7000".parse().unwrap(),
    };
    let (times, secret) = (Times::default(), Secret::default());
    let command = Command::Form { mesh: "m".into(), founder, times, secret };
    let replica = Replica::default();
    append(&replica, codec::encode(&Envelope::new(CommandId(1), command))).unwrap();
    replica
}

fn append(replica: &Replica, command: Bytes) -> Result<LogPosition, Refusal> {
    let position = LogPosition::new(0, replica.applied().index() + 1);
    let outcomes = replica.apply(position, &[Entry(vec![command]).encode()]).unwrap();
    read_outcome(&split_outcomes(&outcomes[0]).unwrap()[0]).unwrap()
}

fn put() -> Change {
    Change::put(Distribution::of_origin("shop".parse().unwrap(), "http://app").unwrap())
}

fn peers(protocols: &[Option<u16>]) -> Vec<Peer> {
    let peer = |(number, protocol): (u64, &Option<u16>)| Peer {
        name: format!("node-{number}").parse().unwrap(),
        instance: Instance(number),
        region: "eu".parse().unwrap(),
        tiers: Tiers::ALL,
        alive: protocol.is_some(),
        votes: false,
        leads: None,
        protocol: *protocol,
    };
    (0..).zip(protocols).map(peer).collect()
}

fn encode_with(
    replica: &Replica,
    protocols: &[Option<u16>],
    (id, time): (u128, u64),
    change: Change,
) -> Result<Bytes, SubmitError> {
    let members = || peers(protocols);
    let (name, node) = ("ops".parse().unwrap(), "node-0".parse().unwrap());
    let actor = Actor { name, token: None, address: None, node, time };
    let command = Command::Apply(vec![change].into());
    encode_for(&replica.state(), members, (CommandId(id), Some(&actor)), &command)
}

fn is_batch(command: &Bytes) -> bool {
    let envelope: Envelope = codec::decode(command, COMMAND_BYTES_MAX).unwrap();
    matches!(envelope.command, Command::Apply(_))
}

#[test]
fn key_of_protocol_5_is_refused_while_a_member_is_known_to_be_older() {
    let mut site = Distribution::of_origin("shop".parse().unwrap(), "http://app").unwrap();
    site.default_cache_behavior.esi_continue_on_error = true;
    let encode = |protocols| encode_with(&formed(), protocols, (2, 0), Change::put(site.clone()));
    let error = encode(&[Some(5), Some(4)]).unwrap_err().to_string();
    assert!(error.contains("the key esi_continue_on_error: start node-1"), "{error}");
    assert!(encode(&[Some(5), Some(5)]).is_ok());
}

#[test]
fn a_batch_is_written_only_when_every_member_is_known_to_read_it() {
    let replica = formed();
    for (protocols, expect) in [
        (&[Some(4), Some(5)][..], true),
        (&[Some(4), Some(3)], false),
        (&[Some(4), None], false),
        (&[], false),
    ] {
        let command = encode_with(&replica, protocols, (2, 0), put()).unwrap();
        assert_eq!(is_batch(&command), expect, "{protocols:?}");
    }
    append(&replica, encode_with(&replica, &[Some(4)], (2, 0), put()).unwrap()).unwrap();
    assert!(is_batch(&encode_with(&replica, &[Some(4), None], (3, 0), put()).unwrap()));
}

#[test]
fn what_released_commands_cannot_do_is_refused_with_the_node_to_upgrade() {
    let tagged = put().with_tags(Some([("team".to_owned(), "web".to_owned())].into()));
    let error =
        encode_with(&formed(), &[Some(4), Some(3)], (2, 0), tagged).unwrap_err().to_string();
    assert!(error.contains("tags") && error.contains("start node-1 with this version"), "{error}");
}

#[test]
fn a_retry_gets_the_first_outcome_at_a_later_time_and_after_the_upgrade() {
    for first_protocol in [3, 4] {
        let replica = formed();
        let send = |protocol, time, change| {
            append(&replica, encode_with(&replica, &[Some(protocol)], (2, time), change).unwrap())
        };
        let first = send(first_protocol, 10, put()).unwrap();
        assert_eq!(send(4, 20, put()), Ok(first));
        assert_eq!(send(4, 20, Change::delete(put().key())), Err(Refusal::KeyReused));
    }
}

#[test]
fn owners_are_recorded_only_when_every_member_is_known_to_record_them() {
    let replica = formed();
    let digest = Some(TokenSecret::new([1, 2]).digest());
    let token = Token {
        name: "team".parse().unwrap(),
        can: [Right::Write].into(),
        distributions: Some(["shop".parse().unwrap()].into()),
        expires: None,
        digest,
        access_key_id: None,
    };
    let name = token.name.clone();
    let node = "node-0".parse().unwrap();
    append(&replica, encode_with(&replica, &[Some(4)], (2, 0), Change::put(token)).unwrap())
        .unwrap();
    let actor = Some(Actor { name, token: digest, address: None, node, time: 0 });
    let of_mesh = Envelope::new(CommandId(3), Command::Apply(vec![put()].into()));
    let of_site = [Envelope { actor, ..of_mesh.clone() }];
    let state = replica.state();
    let owners = Command::Owners(Vec::new());
    for (protocols, expect) in [
        (&[Some(5), Some(6)][..], true),
        (&[Some(5), Some(4)], false),
        (&[Some(5), None], false),
        (&[], false),
    ] {
        assert_eq!(begins_owners(&state, || peers(protocols), &of_site), expect, "{protocols:?}");
        let encoded = encode_for(&state, || peers(protocols), (CommandId(4), None), &owners);
        assert_eq!(encoded.is_ok(), expect, "{protocols:?}");
    }
    assert!(!begins_owners(&state, || peers(&[Some(5)]), &[of_mesh]));
    let plan = model::rollout::Plan {
        stages: vec![model::rollout::Stage::Header],
        stage_seconds: 1,
        requests_min: 1,
        tolerated: Default::default(),
        is_manual: true,
    };
    let start = Command::Rollout(Step::Start { changes: vec![put()], plan });
    assert!(begins_owners(&state, || peers(&[Some(5)]), &[Envelope::new(CommandId(5), start)]));
}

#[test]
fn all_shields_can_be_named_once_every_member_reads_that() {
    let Some(Document::Distribution(site)) = put().document().cloned() else { panic!("a site") };
    let mut site = model::Distribution::clone(&site);
    site.origins[0].shield = Some("*".to_owned().try_into().unwrap());
    for (other, expect) in [(Some(6), true), (Some(5), false), (None, false)] {
        let encoded = encode_with(&formed(), &[Some(6), other], (2, 0), Change::put(site.clone()));
        assert_eq!(encoded.is_ok(), expect, "{other:?}");
    }
}

#[test]
fn purge_of_every_query_becomes_a_pattern_beside_older_nodes() {
    let path = model::Path::parse("/a.png").unwrap();
    let scopes = vec![Scope::Path { host: None, path }];
    let purge =
        Invalidation { distribution: "shop".parse().unwrap(), scopes, effect: model::Effect::Hard };
    let command = Command::Invalidate(purge.clone());
    let older = ["/a.png", "/a.png?*"].map(|it| Scope::parse(it).unwrap());
    let replica = formed();
    append(&replica, encode_with(&replica, &[Some(6)], (2, 0), put()).unwrap()).unwrap();
    let logged = |id, other| {
        let members = || peers(&[Some(7), other]);
        let bytes = encode_for(&replica.state(), members, (CommandId(id), None), &command).unwrap();
        append(&replica, bytes.clone()).unwrap();
        let envelope: Envelope = codec::decode(&bytes, COMMAND_BYTES_MAX).unwrap();
        envelope.command.as_purge().unwrap().scopes.clone()
    };
    assert_eq!(logged(3, Some(6)), older);
    assert_eq!(logged(4, None), older);
    assert_eq!(logged(3, Some(7)), older, "a retry after the upgrade");
    assert_eq!(logged(5, Some(7)), purge.scopes);
    assert_eq!(logged(6, None), purge.scopes, "the log has shown that all members read it");
}
