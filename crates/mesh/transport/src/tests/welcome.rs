//! Which peers are refused, and that both sides learn the reason.

use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use model::limits::{HANDSHAKE, HELLO_BYTES_MAX};
use quinn::crypto::rustls::QuicClientConfig;
use quinn::{ClientConfig, ConnectionError, Endpoint};
use rustls::RootCertStore;
use rustls::version::TLS13;
use wire::hello::{Answer, Kind, Lane, Reason};
use wire::protocol::{MESH_ALPN, PREFIX_BYTES, Prefix, Protocols};

use super::fixture::{
    Mesh, Node, Pair, anywhere, authority, certify, endpoint, now, pair, pair_of, speaking, us,
};
use crate::greet::{introduce, receive};
use crate::identity::COMMON_NAME;
use crate::{Credentials, LinkError, Target, Validity, trust};

const ONE: &str = "shoal://m/eu/one?tiers=edge";
const TWO: &str = "shoal://m/eu/two?tiers=edge";

/// Sends a hello from a bare endpoint, and returns the result.
async fn knock(endpoint: &Endpoint, at: &Target) -> Result<(), ConnectionError> {
    let Target::Seed(address) = *at else {
        panic!("bare endpoints know no names");
    };
    let connection = endpoint.connect(address, COMMON_NAME).unwrap().await?;
    match introduce(&us(TWO, 1), &connection, Lane::Control).await {
        Ok(_) => Ok(()),
        Err(LinkError::Lost(end)) => Err(end),
        Err(other) => panic!("{other}"),
    }
}

fn without_certificate(trusted: &Credentials) -> Endpoint {
    let mut roots = RootCertStore::empty();
    roots.add(trusted.authorities[0].clone()).unwrap();
    let mut config = rustls::ClientConfig::builder_with_provider(trust::provider())
        .with_protocol_versions(&[&TLS13])
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    config.alpn_protocols = vec![MESH_ALPN.to_vec()];
    let mut endpoint = Endpoint::client(anywhere()).unwrap();
    let config = QuicClientConfig::try_from(config).unwrap();
    endpoint.set_default_client_config(ClientConfig::new(Arc::new(config)));
    endpoint
}

#[tokio::test]
async fn nobody_enters_without_a_certificate_of_our_authority() {
    let mesh = Mesh::new();
    let mut one = mesh.node("one");
    let ours = certify(&mesh.authority, TWO);
    knock(&endpoint(&ours), &one.seed()).await.unwrap();

    let refused = knock(&without_certificate(&ours), &one.seed()).await;
    assert!(matches!(refused, Err(ConnectionError::ApplicationClosed(_))), "{refused:?}");

    // It trusts our authority, but has no certificate of it.
    let mut foreign = certify(&authority(), TWO);
    foreign.authorities = ours.authorities;
    let refused = knock(&endpoint(&foreign), &one.seed()).await;
    assert!(matches!(refused, Err(ConnectionError::ConnectionClosed(_))), "{refused:?}");
    assert_eq!(one.past(), []);
}

#[tokio::test]
async fn a_node_does_not_talk_to_a_stranger_at_a_peers_address() {
    let mesh = Mesh::new();
    let one = mesh.node("one");
    let stranger = endpoint(&certify(&authority(), TWO));
    let accepting = stranger.clone();
    let accepted = async move { accepting.accept().await.unwrap().await.map(|_| ()) };
    let at = Target::Seed(stranger.local_addr().unwrap());
    let (refused, accepted) = tokio::join!(one.links.identify(&at), accepted);
    assert!(matches!(refused, Err(LinkError::Unreachable(..))), "{refused:?}");
    assert!(accepted.is_err());
}

#[tokio::test]
async fn both_sides_learn_why_they_refuse_each_other() {
    let authority = authority();
    let elsewhere = "shoal://n/eu/one?tiers=edge";
    let twin = "shoal://m/eu/two?tiers=edge";
    for (certified, claims, expected, text) in [
        (elsewhere, elsewhere, Reason::Mesh, "two belongs to mesh m, one to mesh n"),
        (ONE, elsewhere, Reason::Mesh, "two belongs to mesh m, one asks for n"),
        (
            ONE,
            "shoal://m/eu/three?tiers=edge",
            Reason::Name,
            "one calls itself three, but its certificate says one",
        ),
        (
            twin,
            twin,
            Reason::Twin,
            "two nodes call themselves two, 0000000000000002 and 0000000000000001: stop one",
        ),
    ] {
        let Pair { dialler, acceptor, .. } = &pair_of(&authority, [certified, TWO]).await;
        let (us_dialling, us_accepting) = (us(claims, 1), us(TWO, 2));
        let (dialled, accepted) = tokio::join!(
            introduce(&us_dialling, dialler, Lane::Bulk),
            receive(&us_accepting, acceptor),
        );
        for outcome in [dialled, accepted] {
            let Err(LinkError::Unwelcome { reason, text: heard, .. }) = outcome else {
                panic!("{claims} is not welcome: {outcome:?}");
            };
            assert_eq!((reason, heard.as_str()), (expected, text));
        }
    }
}

#[tokio::test]
async fn another_mesh_of_the_same_authority_is_turned_away_by_a_whole_node() {
    let mesh = Mesh::new();
    let one = mesh.node("one");
    let other = certify(&mesh.authority, "shoal://n/eu/two?tiers=edge");
    let mut two = mesh.bind(other, 1, anywhere()).unwrap();
    let refused = one.links.identify(&two.seed()).await;
    let Err(LinkError::Unwelcome { reason: Reason::Mesh, text, .. }) = refused else {
        panic!("meshes do not mix: {refused:?}");
    };
    assert_eq!(text, "two belongs to mesh n, one to mesh m");
    assert_eq!(two.past(), []);
}

#[tokio::test]
async fn a_revoked_node_is_refused_and_loses_its_connections() {
    let mesh = Mesh::new();
    let (one, two) = (mesh.node("one"), mesh.node("two"));
    let call = async |from: &Node, to: &str, kind| {
        from.links.call(&Target::Node(to.parse().unwrap()), kind, "x".into(), HANDSHAKE).await
    };
    call(&one, "two", Kind::Submit).await.unwrap();
    call(&two, "one", Kind::Submit).await.unwrap();
    two.links.prepare(&one.seed()).await.unwrap();
    mesh.book.revoked.lock().push("two".into());
    one.links.review();
    for (from, to) in [(&one, "two"), (&two, "one")] {
        loop {
            // Until the end of the connection is noticed, calls fail because of it.
            match call(from, to, Kind::Submit).await {
                Err(LinkError::Unwelcome { reason: Reason::Revoked, text, .. }) => {
                    assert_eq!(text, "two was revoked");
                    break;
                }
                Ok(_) | Err(LinkError::Lost(_) | LinkError::Broken) => {}
                Err(other) => panic!("{other}"),
            }
        }
    }
    let body = two.links.prepare(&one.seed()).await;
    assert!(matches!(body, Err(LinkError::Unwelcome { reason: Reason::Revoked, .. })), "{body:?}");
}

#[tokio::test]
async fn a_certificate_says_when_it_was_issued() {
    let before = now();
    let Validity { from, lasts } = certify(&authority(), ONE).validity();
    let seconds = |moment: SystemTime| moment.duration_since(UNIX_EPOCH).unwrap().as_secs();
    assert!((seconds(before)..=seconds(now())).contains(&seconds(from)), "{from:?}");
    assert_eq!(lasts, Validity::of_node(before).lasts);
}

#[tokio::test]
async fn accepted_peers_know_each_others_identity() {
    let Pair { dialler, acceptor, .. } = &pair().await;
    let (one, two) = (us(ONE, 1), us(TWO, 2));
    let (dialled, accepted) =
        tokio::join!(introduce(&one, dialler, Lane::Bulk), receive(&two, acceptor));
    let (dialled, accepted) = (dialled.unwrap(), accepted.unwrap());
    assert_eq!((dialled.peer.name.as_str(), dialled.peer.instance.0), ("two", 2));
    assert_eq!((accepted.peer.name.as_str(), accepted.peer.instance.0), ("one", 1));
    assert_eq!(accepted.lane, Lane::Bulk);
}

#[tokio::test]
async fn peers_without_a_common_protocol_learn_what_both_support() {
    let Pair { dialler, acceptor, .. } = &pair().await;
    let newer = async {
        let (mut send, mut receive) = dialler.open_bi().await.unwrap();
        send.write_all(b"SHOAL\x63\x00\x03\x00\x62\x00!").await.unwrap();
        let mut prefix = [0; PREFIX_BYTES];
        receive.read_exact(&mut prefix).await.unwrap();
        let prefix = Prefix::decode(&prefix).unwrap();
        let mut content = vec![0; prefix.body_bytes];
        receive.read_exact(&mut content).await.unwrap();
        dialler.close(0u32.into(), b"");
        let (protocols, body) = Protocols::read(prefix, &content).unwrap();
        assert_eq!(protocols, Protocols::ALL);
        Answer::decode(body).unwrap()
    };
    let us_accepting = us(TWO, 2);
    let (answer, accepted) = tokio::join!(newer, receive(&us_accepting, acceptor));
    let advice = "or later: upgrade two to 0.97, or remove its `mesh.protocol`";
    let text = format!("two speaks {}, and one needs 98 {advice}", Protocols::ALL);
    assert_eq!(answer, Answer::Refused { reason: Reason::Protocol, text: text.clone() });
    let Err(LinkError::Unwelcome { reason: Reason::Protocol, text: heard, .. }) = accepted else {
        panic!("protocols do not mix: {accepted:?}");
    };
    assert_eq!(heard, text);

    let Pair { dialler, acceptor, .. } = &pair().await;
    let newer = async {
        let (mut send, mut receive) = acceptor.accept_bi().await.unwrap();
        send.write_all(b"SHOAL\x63\x00\x03\x00\x62\x00!").await.unwrap();
        let _ = receive.read_to_end(HELLO_BYTES_MAX * 2).await;
    };
    let us_dialling = us(ONE, 1);
    let (dialled, ()) = tokio::join!(introduce(&us_dialling, dialler, Lane::Control), newer);
    let Err(LinkError::Unwelcome { reason: Reason::Protocol, text, .. }) = dialled else {
        panic!("protocols do not mix: {dialled:?}");
    };
    assert!(
        text.starts_with(&format!("one speaks {}, and two needs 98", Protocols::ALL)),
        "{text}"
    );
}

#[tokio::test]
async fn two_nodes_use_the_highest_protocol_that_both_support() {
    let range = |oldest, newest| Protocols::between(oldest, newest).unwrap();
    for (one, two, spoken) in [
        (range(7, 8), range(7, 8), Some(8)),
        (range(2, 7), range(7, 8), Some(7)),
        (range(7, 8), range(7, 7), Some(7)),
        (range(7, 8), range(8, 9), Some(8)),
        (range(7, 8), range(2, 6), None),
        (range(2, 6), range(7, 8), None),
    ] {
        let Pair { dialler, acceptor, .. } = &pair().await;
        let (us_dialling, us_accepting) = (speaking(ONE, 1, one), speaking(TWO, 2, two));
        let (dialled, accepted) = tokio::join!(
            introduce(&us_dialling, dialler, Lane::Control),
            receive(&us_accepting, acceptor),
        );
        for outcome in [dialled, accepted] {
            match (outcome, spoken) {
                (Ok(met), Some(spoken)) => assert_eq!(met.peer.protocol, spoken, "{one}, {two}"),
                (Err(LinkError::Unwelcome { reason: Reason::Protocol, text, .. }), None) => {
                    assert!(text.contains("needs 7 or later") && text.contains("to 0.6"), "{text}");
                }
                (other, _) => panic!("{one} and {two}: {other:?}"),
            }
        }
    }
}

#[tokio::test]
async fn what_is_not_a_hello_ends_the_connection() {
    for bytes in [
        b"GET / HTTP/1.1\r\n\r\n".as_slice(),
        b"SHOAL\x02\x00\x01\x04",
        b"SHOAL\x08\x00\x05\x00\x07\x00new",
    ] {
        let Pair { dialler, acceptor, .. } = &pair().await;
        let (mut send, _receive) = dialler.open_bi().await.unwrap();
        send.write_all(bytes).await.unwrap();
        let refused = receive(&us(TWO, 2), acceptor).await;
        assert!(matches!(refused, Err(LinkError::Malformed)), "{refused:?}");
        let end = dialler.closed().await;
        assert!(matches!(end, ConnectionError::ApplicationClosed(_)), "{end:?}");
    }
}
