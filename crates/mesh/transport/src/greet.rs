//! The hello, on the first stream of every connection: each side states its identity and checks the
//! other's.
//!
//! The name in the hello must match the one in the certificate, and both sides must belong to the
//! same mesh and share a protocol. With TLS, the dialling side is connected before the other side
//! has checked its certificate. So a connection is only used once the peer's welcome has arrived.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use model::Instance;
use model::limits::{CLOCK_SKEW_MAX, FAREWELL};
use quinn::{Connection, RecvStream, SendStream};
use rustls::pki_types::CertificateDer;
use tokio::time::timeout;
use wire::hello::{Answer, Hello, Lane, Reason};
use wire::introduction::Introduction;
use wire::protocol::{MESH_ALPN, PREFIX_BYTES, Prefix, Protocols, incompatible};

use crate::code;
use crate::error::{LinkError, Refused};
use crate::identity::{Certified, Identity, PeerIdentity, canonical};
use crate::join::message::alpn;
use crate::service::{Directory, WallClock};

/// What this node knows about itself, for its hello.
pub(crate) struct Ourselves {
    pub(crate) identity: Identity,
    pub(crate) instance: Instance,
    pub(crate) protocols: Protocols,
    pub(crate) wall: WallClock,
    /// Decides which peers are accepted.
    pub(crate) directory: Arc<dyn Directory>,
}

/// A peer whose hello was accepted.
#[derive(Debug)]
pub(crate) struct Acquaintance {
    pub(crate) peer: PeerIdentity,
    pub(crate) lane: Lane,
    pub(crate) clock: Clock,
}

/// A peer's wall clock, compared with ours.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Clock {
    Agrees,
    Differs(Duration),
}

/// The dialling side: sends its hello for `lane` and waits for the welcome.
pub(crate) async fn introduce(
    us: &Ourselves,
    connection: &Connection,
    lane: Lane,
) -> Result<Acquaintance, LinkError> {
    let (mut send, mut receive) = connection.open_bi().await.map_err(LinkError::Lost)?;
    send.write_all(&us.hello(lane).encode(us.protocols, us.directory.introduction())).await?;
    let heard = read(&mut receive).await?;
    let agreed = us.agree(connection, heard.protocols);
    let protocol = agreed.map_err(|refusal| end(connection, refusal))?;
    match Answer::decode(&heard.body).map_err(|_| malformed(connection))? {
        Answer::Welcome(hello) if hello.lane == lane => {
            let introduction = Introduction::decode_after::<Answer>(&heard.body);
            let judged = us.judge(connection, hello, protocol, introduction);
            judged.map_err(|refusal| end(connection, refusal))
        }
        Answer::Welcome(_) => Err(malformed(connection)),
        Answer::Refused { reason, text } => {
            let text = text.chars().filter(|c| !c.is_control()).collect();
            Err(end(connection, Refusal { reason, text }))
        }
    }
}

/// The accepting side: reads the hello and answers it.
pub(crate) async fn receive(
    us: &Ourselves,
    connection: &Connection,
) -> Result<Acquaintance, LinkError> {
    if alpn(connection) != MESH_ALPN {
        return Err(malformed(connection));
    }
    let (mut send, mut receive) = connection.accept_bi().await.map_err(LinkError::Lost)?;
    let heard = match read(&mut receive).await {
        Err(LinkError::Malformed) => return Err(malformed(connection)),
        heard => heard?,
    };
    let judged = match us.agree(connection, heard.protocols) {
        Err(refusal) => Err(refusal),
        Ok(protocol) => {
            let hello = Hello::decode(&heard.body).map_err(|_| malformed(connection))?;
            us.judge(connection, hello, protocol, Introduction::decode_after::<Hello>(&heard.body))
        }
    };
    match judged {
        Ok(acquaintance) => {
            let welcome = Answer::Welcome(us.hello(acquaintance.lane));
            let welcome = welcome.encode(us.protocols, us.directory.introduction());
            answer(&mut send, welcome).await?;
            Ok(acquaintance)
        }
        Err(Refusal { reason, text }) => {
            let refused = Answer::Refused { reason, text: text.clone() };
            answer(&mut send, refused.encode(us.protocols, None)).await?;
            // Closing at once could overtake the answer, so the peer closes the connection after
            // reading it.
            let _ = timeout(FAREWELL, connection.closed()).await;
            Err(LinkError::Unwelcome {
                address: canonical(connection.remote_address()),
                reason,
                text,
            })
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
struct Refusal {
    reason: Reason,
    text: String,
}

impl Ourselves {
    fn hello(&self, lane: Lane) -> Hello {
        let wall = (self.wall)().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        Hello {
            lane,
            mesh: self.identity.mesh.clone(),
            name: self.identity.name.clone(),
            instance: self.instance,
            wall_unix_ms: u64::try_from(wall.as_millis()).unwrap_or(u64::MAX),
        }
    }

    /// The protocol version to use with a peer.
    fn agree(&self, connection: &Connection, theirs: Protocols) -> Result<u16, Refusal> {
        self.protocols.shared(theirs).ok_or_else(|| {
            let peer = certified(connection).map(|it| it.identity.name);
            let other = (peer.as_ref().map_or("its peer", |it| it.as_str()), theirs);
            let own = (self.identity.name.as_str(), self.protocols);
            let is_older = theirs.newest() < self.protocols.oldest();
            let text = if is_older { incompatible(other, own) } else { incompatible(own, other) };
            peer.iter().for_each(|name| self.directory.note_incompatible(name, &text));
            Refusal { reason: Reason::Protocol, text }
        })
    }

    fn judge(
        &self,
        connection: &Connection,
        hello: Hello,
        protocol: u16,
        introduction: Option<Introduction>,
    ) -> Result<Acquaintance, Refusal> {
        let certified = certified(connection).ok_or_else(|| {
            let text = format!("the certificate of {} does not name a node", hello.name);
            Refusal { reason: Reason::Name, text }
        })?;
        self.compare(&certified.identity, &hello)?;
        let clock = compare_clocks((self.wall)(), hello.wall_unix_ms);
        let address = canonical(connection.remote_address());
        let peer = PeerIdentity::new(certified, hello.instance, address, protocol, introduction);
        let welcomed = self.directory.welcomes(&peer);
        welcomed.map_err(|Refused(text)| Refusal { reason: Reason::Revoked, text })?;
        Ok(Acquaintance { peer, lane: hello.lane, clock })
    }

    fn compare(&self, certified: &Identity, hello: &Hello) -> Result<(), Refusal> {
        let Identity { mesh, name, .. } = &self.identity;
        let (other, other_mesh) = (&certified.name, &certified.mesh);
        let refuse = |reason, text| Err(Refusal { reason, text });
        if other_mesh != mesh {
            let text = format!("{name} belongs to mesh {mesh}, {other} to mesh {other_mesh}");
            return refuse(Reason::Mesh, text);
        }
        if hello.mesh != *mesh {
            let text = format!("{name} belongs to mesh {mesh}, {other} asks for {}", hello.mesh);
            return refuse(Reason::Mesh, text);
        }
        if hello.name != *other {
            let text =
                format!("{} calls itself {}, but its certificate says {other}", other, hello.name);
            return refuse(Reason::Name, text);
        }
        if hello.name == *name && hello.instance != self.instance {
            let (ours, theirs) = (self.instance, hello.instance);
            let text = format!("two nodes call themselves {name}, {ours} and {theirs}: stop one");
            return refuse(Reason::Twin, text);
        }
        Ok(())
    }
}

/// The protocols that a peer supports, and the rest of its hello, which can only be decoded if both
/// share a protocol.
struct Heard {
    protocols: Protocols,
    body: Vec<u8>,
}

async fn read(receive: &mut RecvStream) -> Result<Heard, LinkError> {
    let mut prefix = [0; PREFIX_BYTES];
    receive.read_exact(&mut prefix).await?;
    let prefix = Prefix::decode(&prefix).map_err(|_| LinkError::Malformed)?;
    let mut content = vec![0; prefix.body_bytes];
    receive.read_exact(&mut content).await?;
    let (protocols, body) = Protocols::read(prefix, &content).map_err(|_| LinkError::Malformed)?;
    Ok(Heard { protocols, body: body.to_vec() })
}

async fn answer(send: &mut SendStream, answer: Bytes) -> Result<(), LinkError> {
    send.write_all(&answer).await?;
    send.finish().map_err(|_| LinkError::Broken)
}

fn certified(connection: &Connection) -> Option<Certified> {
    let chain = connection.peer_identity()?.downcast::<Vec<CertificateDer<'static>>>().ok()?;
    Certified::from_certificate(chain.first()?).ok()
}

fn compare_clocks(ours: SystemTime, theirs_unix_ms: u64) -> Clock {
    let ours = ours.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let difference = ours.abs_diff(Duration::from_millis(theirs_unix_ms));
    if difference > CLOCK_SKEW_MAX { Clock::Differs(difference) } else { Clock::Agrees }
}

fn end(connection: &Connection, Refusal { reason, text }: Refusal) -> LinkError {
    connection.close(code::UNWELCOME, text.as_bytes());
    LinkError::Unwelcome { address: canonical(connection.remote_address()), reason, text }
}

fn malformed(connection: &Connection) -> LinkError {
    connection.close(code::MALFORMED, b"not a hello");
    LinkError::Malformed
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::fixture::Nobody;

    fn us() -> Ourselves {
        Ourselves {
            identity: "shoal://m/eu/one?tiers=edge".parse().unwrap(),
            instance: Instance(1),
            protocols: Protocols::ALL,
            wall: Arc::new(|| SystemTime::UNIX_EPOCH),
            directory: Arc::new(Nobody),
        }
    }

    fn hello(mesh: &str, name: &str, instance: u64) -> Hello {
        let (mesh, name) = (mesh.parse().unwrap(), name.parse().unwrap());
        let instance = Instance(instance);
        Hello { lane: Lane::Control, mesh, name, instance, wall_unix_ms: 0 }
    }

    #[test]
    fn a_peer_is_accepted_by_its_certificate_and_hello() {
        for (certified, hello, expected) in [
            ("shoal://m/eu/two?tiers=edge", hello("m", "two", 2), None),
            ("shoal://m/eu/one?tiers=edge", hello("m", "one", 1), None),
            ("shoal://m/eu/one?tiers=edge", hello("m", "one", 2), Some(Reason::Twin)),
            ("shoal://m/eu/two?tiers=edge", hello("m", "three", 2), Some(Reason::Name)),
            ("shoal://m/eu/two?tiers=edge", hello("n", "two", 2), Some(Reason::Mesh)),
            ("shoal://n/eu/two?tiers=edge", hello("m", "two", 2), Some(Reason::Mesh)),
        ] {
            let verdict = us().compare(&certified.parse().unwrap(), &hello);
            assert_eq!(verdict.err().map(|refusal| refusal.reason), expected, "{certified}");
        }
    }

    #[test]
    fn clocks_differ_beyond_the_limit_in_either_direction() {
        let limit = CLOCK_SKEW_MAX.as_millis() as u64;
        let at = |unix_ms| SystemTime::UNIX_EPOCH + Duration::from_millis(unix_ms);
        assert_eq!(compare_clocks(at(0), limit), Clock::Agrees);
        assert_eq!(compare_clocks(at(limit), 0), Clock::Agrees);
        let beyond = Clock::Differs(CLOCK_SKEW_MAX + Duration::from_millis(1));
        assert_eq!(compare_clocks(at(0), limit + 1), beyond);
        assert_eq!(compare_clocks(at(limit + 1), 0), beyond);
    }
}
