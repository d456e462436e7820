//! Issues certificates: to new machines that are invited, and to members before their last one
//! expires.
//!
//! Only nodes with the authority's key can do that; the others ask one of them. The log decides who
//! may have a certificate, and its date (`control`, `state/certificates.rs`).

pub mod enrolment;
pub mod keyring;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use bytes::Bytes;
use consensus::Group;
use control::{Command, Digest};
use follow::nodes::Nodes;
use follow::{Follow, Members};
use machine::Machine;
use membership::Neighbours;
use model::limits::{SUBMIT, TOKEN_ADDRESSES_MAX};
use model::{Member, NodeName, Region};
use transport::{Authority, Credentials, Identity, Links, PeerIdentity, Refused, Target, Validity};
use wire::enrol::{Certified, Certify, Enrolment, Issued, Short};
use wire::hello::{Kind, Mesh};
use wire::regions::{Locate, Location};

use crate::certify::enrolment::SecretEnrolment;
use crate::certify::keyring::Keyring;
use crate::commit::commit;

/// Issues certificates, or has them issued.
pub struct Certifier {
    /// The mesh.
    pub mesh: Mesh,
    /// The roster entry of this node.
    pub me: Member,
    /// Its address behind a NAT.
    pub private_address: Option<SocketAddr>,
    /// The authority's key, if it is here.
    pub keyring: Keyring,
    /// The authorities that this node trusts.
    pub trusted: PathBuf,
    /// How it answers machines with the join secret, if it has one.
    pub secret_enrolment: Option<SecretEnrolment>,
    /// The log.
    pub follow: Arc<Follow>,
    /// The Raft group.
    pub group: Group,
    /// The other nodes.
    pub neighbours: Arc<Neighbours>,
    /// The connections to them.
    pub links: Links,
    /// Queries to them.
    pub nodes: Arc<dyn Nodes>,
}

fn refused(reason: impl ToString) -> Refused {
    Refused(reason.to_string())
}

/// The refusal of a token for `invited` on the data directory of `name`.
pub fn other_name(invited: &NodeName, name: &NodeName) -> String {
    format!(
        "this token is for {invited}, but the data directory belongs to {name}: choose another \
         --data-dir, or make a token with `shoal invite --name {name}`"
    )
}

impl Certifier {
    /// Issues a certificate to a new machine. If that has a `name`, the token must be for it.
    /// `region` only counts if the token names none.
    pub async fn enrol(
        &self,
        request: Enrolment,
        name: Option<NodeName>,
        region: Option<Region>,
    ) -> Result<Issued, Refused> {
        if let Some(name) = name {
            let invited = self.invited(request.secret)?.name;
            if invited != name {
                return Err(Refused(other_name(&invited, &name)));
            }
        }
        match (self.keyring.authority(), region) {
            (Some(authority), region) => self.admit(&authority, &request, region).await,
            (None, Some(region)) => issued(self.ask(Certify::EnrolIn(request, region)).await),
            (None, None) => issued(self.ask(Certify::Enrol(request)).await),
        }
    }

    /// The invitation with this secret.
    pub(crate) fn invited(&self, secret: Short) -> Result<control::Invited, Refused> {
        let invited = self.follow.replica.state().invited(&Digest::of(&secret.0)).cloned();
        invited.ok_or_else(|| refused(control::Refusal::NoSuchInvite))
    }

    /// The same if it has not expired.
    pub fn still_invited(&self, secret: Short) -> Result<control::Invited, Refused> {
        let invited = Some(self.invited(secret)?).filter(|invited| now() < invited.expires);
        invited.ok_or_else(|| refused(control::Refusal::NoSuchInvite))
    }

    /// Asks the leader for the region of a new machine.
    pub async fn locate(&self, request: Locate) -> Result<Location, Refused> {
        let peers = self.neighbours.peers();
        if let Some(member) = peers.iter().find(|peer| peer.name == request.name) {
            return Ok(Location::Listed(member.region.clone()));
        }
        let leader = manage::leader(&peers).ok_or_else(|| refused("the mesh has no leader"))?;
        self.nodes.ask(&leader, &request).await.map_err(refused)
    }

    /// Gets this node another certificate like `old`.
    pub(crate) async fn renew(&self, old: &Credentials) -> Result<Issued, Refused> {
        let key = Bytes::from(old.key().public());
        let me = Member { region: old.identity().region.clone(), ..self.me.clone() };
        match self.keyring.authority() {
            Some(authority) => self.prolong(&authority, &me, &key, old.validity().lasts).await,
            None => issued(self.ask(Certify::Renew(key)).await),
        }
    }

    /// Whether the mesh can issue certificates: the authority's key may also be offline.
    pub async fn can_issue(&self) -> bool {
        self.keyring.authority().is_some() || is_present(&self.ask(Certify::Presence).await)
    }

    /// Answers another node.
    pub async fn answer(&self, from: PeerIdentity, asked: Bytes) -> Result<Bytes, Refused> {
        let asked = Certify::decode(&asked).map_err(refused)?;
        let Some(authority) = self.keyring.authority() else {
            return Ok(Certified::Absent.encode());
        };
        let role = self.group.role();
        let answer = match asked {
            Certify::Enrol(request) => {
                Certified::Issued(self.admit(&authority, &request, None).await?)
            }
            Certify::EnrolIn(request, region) => {
                Certified::Issued(self.admit(&authority, &request, Some(region)).await?)
            }
            Certify::Renew(key) => {
                let PeerIdentity { name, instance, region, tiers, address, validity, .. } = from;
                let peer = Member { name, instance, region, tiers, capacity: 0, address };
                Certified::Issued(self.prolong(&authority, &peer, &key, validity.lasts).await?)
            }
            Certify::Authority if role.voters.contains(&from.instance) => {
                Certified::Authority(authority.to_send())
            }
            Certify::Authority => return Err(refused("only voters get the CA's key")),
            // Who does not vote is about to delete its key.
            Certify::Presence if role.voter => Certified::Present,
            Certify::Presence => Certified::Absent,
        };
        Ok(answer.encode())
    }

    /// Asks the voters, one after the other, until one has the authority's key.
    pub async fn ask(&self, asked: Certify) -> Option<Result<Certified, Refused>> {
        let mut peers = self.neighbours.peers();
        peers.retain(|peer| peer.tiers.may_vote() && peer.name != self.me.name);
        // A single vote changes hands when its node stops, and the key may have stayed behind.
        let asks_all = peers.len() == 1 || self.group.is_only_voter(self.me.instance);
        for voter in peers.iter().filter(|peer| peer.alive && (peer.votes || asks_all)) {
            if let Some(answer) = self.ask_node(&voter.name, &asked).await {
                return Some(answer);
            }
        }
        None
    }

    /// None if that node lacks the key, or does not answer.
    async fn ask_node(
        &self,
        name: &NodeName,
        asked: &Certify,
    ) -> Option<Result<Certified, Refused>> {
        let target = Target::Node(name.clone());
        match self.links.call(&target, Kind::Certify, asked.encode(), SUBMIT).await {
            Ok(answer) => match Certified::decode(&answer) {
                Ok(Certified::Absent) => None,
                decoded => Some(decoded.map_err(refused)),
            },
            Err(transport::LinkError::Refused(reason)) => Some(Err(Refused(reason))),
            Err(error) => {
                tracing::debug!(%target, %error, "no answer about certificates");
                None
            }
        }
    }

    async fn admit(
        &self,
        authority: &Authority,
        from: &Enrolment,
        chosen: Option<Region>,
    ) -> Result<Issued, Refused> {
        let (secret, key) = (Digest::of(&from.secret.0), Digest::of(&from.key));
        // Strangers who guess must not fill the log.
        self.invited(from.secret)?;
        commit(&self.follow, Command::Enrol { secret, key, now: now() }).await?;
        let control::Invited { name, region, tiers, .. } = self.invited(from.secret)?;
        let region = chosen.filter(|_| from.secret.is_for_any_region()).unwrap_or(region);
        let identity = Identity { mesh: self.mesh.clone(), name, region, tiers };
        let lasts = Validity::of_node(UNIX_EPOCH).lasts;
        tracing::info!(name = %identity.name, "a new node gets its certificate");
        self.sign(authority, &identity, &from.key, lasts)
    }

    async fn prolong(
        &self,
        authority: &Authority,
        node: &Member,
        key: &[u8],
        lasts: Duration,
    ) -> Result<Issued, Refused> {
        let (name, instance) = (node.name.clone(), node.instance);
        commit(&self.follow, Command::Renew { node: name.clone(), instance, now: now() }).await?;
        let (mesh, region, tiers) = (self.mesh.clone(), node.region.clone(), node.tiers);
        self.sign(authority, &Identity { mesh, name, region, tiers }, key, lasts)
    }

    fn sign(
        &self,
        authority: &Authority,
        identity: &Identity,
        key: &[u8],
        lasts: Duration,
    ) -> Result<Issued, Refused> {
        let date = self.follow.replica.state().issued(&identity.name);
        let date = date.ok_or_else(|| refused("the log has no date for this certificate"))?;
        let validity = Validity { from: UNIX_EPOCH + Duration::from_secs(date), lasts };
        let certificate = authority.sign(identity, key, validity).map_err(refused)?;
        let mut authorities = self.authorities()?;
        if !authorities.contains(authority.certificate().trim()) {
            authorities += authority.certificate();
        }
        Ok(Issued { certificate, authorities, seeds: self.seeds() })
    }

    /// The CA certificates that this node trusts, in PEM.
    pub(crate) fn authorities(&self) -> Result<String, Refused> {
        text::pem::read(&self.trusted).map_err(refused)
    }

    /// The addresses of a few live nodes, this one first.
    pub fn seeds(&self) -> Vec<SocketAddr> {
        let state = self.follow.replica.state();
        let peers = self.neighbours.peers();
        let is_alive = |name: &NodeName| peers.iter().any(|peer| peer.name == *name && peer.alive);
        let others = state.roster().filter(|one| one.name != self.me.name && is_alive(&one.name));
        let own = [self.me.address].into_iter().chain(self.private_address);
        own.chain(others.map(|member| member.address)).take(TOKEN_ADDRESSES_MAX).collect()
    }
}

fn issued(answer: Option<Result<Certified, Refused>>) -> Result<Issued, Refused> {
    match answer {
        Some(Ok(Certified::Issued(issued))) => Ok(issued),
        Some(Err(refused)) => Err(refused),
        Some(Ok(_)) => Err(refused("the answer of another node does not fit")),
        None => Err(refused("no voter that can be reached has the key of the mesh's CA")),
    }
}

/// Whether another node has said that it has the authority's key. One that refuses to say has not.
fn is_present(answer: &Option<Result<Certified, Refused>>) -> bool {
    matches!(answer, Some(Ok(Certified::Present)))
}

/// Seconds since 1970.
fn now() -> u64 {
    Machine.since_1970().as_secs()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_node_that_says_so_has_the_key_of_the_authority() {
        for (answer, expect) in [
            (Some(Ok(Certified::Present)), true),
            (Some(Ok(Certified::Absent)), false),
            (Some(Err(refused("only members may ask"))), false),
            (None, false),
        ] {
            assert_eq!(is_present(&answer), expect, "{answer:?}");
        }
    }
}
