//! How a machine without a certificate gets one, and how a node replaces its own.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::Instance;
use wire::enrol::{Enrolment, Issued, JoinToken, Short};
use wire::hello::Kind;
use wire::protocol::Protocols;

use super::fixture::{Nobody, anywhere, authority, certify, identity, now, wall};
use crate::{
    Authority, Channel, Credentials, LinkError, Links, Local, NewKey, PeerIdentity, Refused,
    Service, Target, Validity, enrol,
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

    fn enrol(&self, request: Enrolment) -> BoxFuture<'static, Result<Issued, Refused>> {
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
    let refused = enrol(&stranger, &key).await;
    assert!(matches!(&refused, Err(LinkError::Refused(why)) if why == "unknown token"));

    // The same address may only ask again after a pause.
    let issued = enrol(&token, &key).await.unwrap();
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
    let refused = enrol(&token, &key).await.unwrap_err();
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
