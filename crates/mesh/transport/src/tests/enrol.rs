//! How a machine without a certificate gets one, and how a node replaces its own.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::limits::ENROLMENT_PAUSE;
use model::{Instance, NodeName};
use wire::codec;
use wire::enrol::{Enrolment, Issued, JoinToken, Short};
use wire::hello::Kind;
use wire::protocol::Protocols;

use super::fixture::{Nobody, anywhere, authority, certify, identity, now, wall};
use crate::join::message::{self, Request};
use crate::join::secret;
use crate::{
    Authority, Channel, Credentials, JoinListener, JoinRequest, JoinResponse, JoinSecret,
    LinkError, Links, Local, NewKey, PeerIdentity, Refused, Service, Target, Validity, enrol, tls,
};

const ONE: &str = "shoal://m/eu/one?tiers=edge";
const TWO: &str = "shoal://m/eu/two?tiers=edge";
const SECRET: Short = Short([7; 16]);

/// Issues a certificate for `two` to whoever knows the secret, and answers no calls.
struct Issuer(Arc<Authority>);

impl Service for Issuer {
    fn admit(&self, _: &PeerIdentity, _: Kind) -> Result<(), Refused> {
        Err(Refused("nothing is served here".into()))
    }

    fn call(
        &self,
        _: PeerIdentity,
        _: Kind,
        _: Bytes,
    ) -> BoxFuture<'static, Result<Bytes, Refused>> {
        async { Err(Refused("nothing is served here".into())) }.boxed()
    }

    fn channel(&self, _: PeerIdentity, _: Kind, _: Channel) -> BoxFuture<'static, ()> {
        async {}.boxed()
    }

    fn cast(&self, _: PeerIdentity, _: Bytes) {}

    fn enrol(
        &self,
        request: Enrolment,
        _: Option<NodeName>,
        _: Option<model::Region>,
    ) -> BoxFuture<'static, Result<Issued, Refused>> {
        let authority = Arc::clone(&self.0);
        async move {
            if request.secret != SECRET {
                return Err(Refused("unknown token".into()));
            }
            Ok(issue(&authority, &request.key))
        }
        .boxed()
    }
}

fn issue(authority: &Authority, key: &[u8]) -> Issued {
    let certificate = authority.sign(&identity(TWO), key, Validity::of_node(now())).unwrap();
    let (authorities, seeds) = (authority.certificate().to_owned(), Vec::new());
    Issued { certificate, authorities, seeds }
}

fn node(credentials: Credentials, authority: &Arc<Authority>) -> Links {
    let (instance, protocols) = (Instance(1), Protocols::ALL);
    let credentials = Arc::new(credentials);
    let local = Local {
        credentials,
        instance,
        protocols,
        listen: anywhere(),
        wall: wall(),
        window_bytes: 0,
    };
    Links::bind(local, Arc::new(Nobody), Arc::new(Issuer(Arc::clone(authority)))).unwrap()
}

#[tokio::test]
async fn a_new_machine_gets_a_certificate_with_which_it_is_accepted() {
    let authority = Arc::new(authority());
    let credentials = certify(&authority, ONE);
    let fingerprint = credentials.fingerprint();
    let one = node(credentials, &authority);
    let addresses = vec![one.local_addr()];
    let token = JoinToken { authority: fingerprint, secret: SECRET, addresses };

    let home = tempfile::tempdir().unwrap();
    let key = NewKey::at(&home.path().join("new.key")).unwrap();
    let stranger = JoinToken { secret: Short([8; 16]), ..token.clone() };
    let refused = enrol(one.local_addr(), &stranger, &key, None, None).await;
    assert!(matches!(&refused, Err(LinkError::Refused(why)) if why == "unknown token"));

    // The same address may only ask again after a pause.
    let issued = loop {
        match enrol(one.local_addr(), &token, &key, None, None).await {
            Err(LinkError::Lost(_)) => tokio::time::sleep(ENROLMENT_PAUSE / 4).await,
            other => break other.unwrap(),
        }
    };
    let two = Credentials::install(home.path(), &key, &issued, now()).unwrap();
    assert_eq!(two.identity().name.as_str(), "two");
    let two = node(two, &authority);
    let met = two.identify(&Target::Seed(one.local_addr())).await.unwrap();
    assert_eq!(met.name.as_str(), "one");
}

#[tokio::test]
async fn a_token_of_another_mesh_never_shows_its_secret() {
    let authority = Arc::new(authority());
    let one = node(certify(&authority, ONE), &authority);
    let addresses = vec![one.local_addr()];
    let token = JoinToken { authority: Short([0; 16]), secret: SECRET, addresses };
    let home = tempfile::tempdir().unwrap();
    let key = NewKey::at(&home.path().join("new.key")).unwrap();
    let refused = enrol(one.local_addr(), &token, &key, None, None).await.unwrap_err();
    let LinkError::Unreachable(_, end) = &refused else { panic!("{refused}") };
    assert!(end.to_string().contains("does not belong to the mesh of this token"), "{end}");
}

#[tokio::test]
async fn a_renewed_certificate_is_used_at_once_and_keeps_the_key() {
    let authority = Arc::new(authority());
    let home = tempfile::tempdir().unwrap();
    certify(&authority, TWO).save(home.path()).unwrap();
    let name = "two".parse().unwrap();
    let old = Credentials::of_node(home.path(), &name, now()).unwrap();
    let key = old.key();
    let (one, two) = (node(certify(&authority, ONE), &authority), node(old, &authority));

    let mut issued = issue(&authority, &key.public());
    issued.authorities += certify(&super::fixture::authority(), ONE).authorities();
    let new = Credentials::install(home.path(), &key, &issued, now()).unwrap();
    two.renew(&new).unwrap();
    let met = two.identify(&Target::Seed(one.local_addr())).await.unwrap();
    assert_eq!(met.name.as_str(), "one");
    let met = one.identify(&Target::Seed(two.local_addr())).await.unwrap();
    assert_eq!(met.name.as_str(), "two");
    let read = Credentials::of_node(home.path(), &name, now()).unwrap();
    assert_eq!((read.key().public(), read.authorities()), (key.public(), new.authorities()));
}

fn secret_file(home: &tempfile::TempDir, character: &str) -> std::path::PathBuf {
    let file = home.path().join(character);
    std::fs::write(&file, character.repeat(32) + "\n").unwrap();
    file
}

#[test]
fn join_secret_needs_32_characters() {
    let home = tempfile::tempdir().unwrap();
    let file = secret_file(&home, "a");
    JoinSecret::read(&file).unwrap();
    std::fs::write(&file, "a".repeat(31) + "\n").unwrap();
    assert!(JoinSecret::read(&file).unwrap_err().to_string().contains("openssl rand"));
}

#[tokio::test]
async fn listener_answers_only_the_same_secret_and_frees_its_port() {
    let home = tempfile::tempdir().unwrap();
    let (file, other) = (secret_file(&home, "a"), secret_file(&home, "b"));
    let marked = home.path().join("marked");
    std::fs::write(&marked, format!("\u{feff}{}\r\n", "a".repeat(32))).unwrap();
    let listener = JoinListener::bind(anywhere(), now()).unwrap();
    let (address, response) = (listener.local_addr(), JoinResponse::NoMesh { founder: None });
    let probe = async |file| JoinSecret::read(file).unwrap().ask(address, JoinRequest::Probe).await;
    let both = async { (probe(&marked).await, probe(&other).await) };
    let (same, different) = listener.serve_during(&file, &response, both).await;
    assert_eq!(same.unwrap(), response);
    assert!(different.unwrap_err().to_string().contains("the join secrets differ"));
    std::net::UdpSocket::bind(address).unwrap();
}

#[tokio::test]
async fn proof_is_worthless_when_reflected_or_sent_on_another_connection() {
    let home = tempfile::tempdir().unwrap();
    let file = secret_file(&home, "a");
    let config = tls::accepting(&certify(&authority(), ONE)).unwrap();
    let mock = quinn::Endpoint::server(config, anywhere()).unwrap();
    let response = JoinResponse::NoMesh { founder: None };
    let reflect = async {
        let client = mock.accept().await.unwrap().await.unwrap();
        let (request, mut send) = message::accept(&client).await.unwrap();
        let Request::Secret { proof, .. } = &request else { panic!("a token was sent") };
        message::finish(&mut send, &secret::encode(Ok((*proof, response.clone())))).await.unwrap();
        client.closed().await;
        request
    };
    let secret = JoinSecret::read(&file).unwrap();
    let probe = secret.ask(mock.local_addr().unwrap(), JoinRequest::Probe);
    let (request, reflected) = tokio::join!(reflect, probe);
    assert!(matches!(reflected, Err(LinkError::Unauthenticated(_))), "{reflected:?}");

    let listener = JoinListener::bind(anywhere(), now()).unwrap();
    let again =
        message::call(listener.local_addr(), tls::joining(None), |_| codec::encode(&request));
    let (bytes, _) = listener.serve_during(&file, &response, again).await.unwrap();
    assert!(String::from_utf8_lossy(&bytes).contains("the join secrets differ"));
}
