//! Moves a node to another region: invites it there under its own name, and has it use the
//! invitation while it runs.

use std::time::Duration;

use control::{CommandId, State};
use model::limits::{CLOCK_SKEW_MAX, ENROLMENT};
use model::{DistributionName, Member, NodeName, Region};
use wire::query::QueryError;
use wire::regions::Relocate;

use crate::error::Error;
use crate::session::Session;
use crate::view::{InviteRequest, MoveRequest, Moved};

/// How long a node with its new certificate may take to update the roster.
const ROSTER_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

impl Session {
    /// Returns once the roster has the node in that region. It is safe to repeat.
    pub async fn move_node(
        &self,
        name: NodeName,
        request: MoveRequest,
        key: Option<String>,
    ) -> Result<Moved, Error> {
        let member = self.state().member(&name).cloned();
        let member = member.ok_or_else(|| Error::NoSuchNode(name.clone()))?;
        if member.region != request.region {
            let key = key.unwrap_or_else(|| CommandId(self.host.dice()).to_string());
            self.relocate(&member, &request.region, key.clone()).await?;
            self.wait_for_region(&name, &request.region, key).await?;
        }
        Ok(Moved {
            node: name.to_string(),
            region: request.region.to_string(),
            previous_region: member.region.to_string(),
        })
    }

    /// The region in which this node is now.
    pub(crate) fn region(&self) -> Region {
        self.state().member(&self.me.name).unwrap_or(&self.me).region.clone()
    }

    async fn relocate(&self, member: &Member, region: &Region, key: String) -> Result<(), Error> {
        let name = &member.name;
        let refuse = |why: &str| Err(Error::Unacceptable(format!("{name} cannot move: {why}")));
        if !self.members.peers().iter().any(|peer| peer.name == *name && peer.alive) {
            return refuse("it is down. Start it first");
        }
        if let Some(site) = sites_losing_via(&self.state(), member, Some(region)).first() {
            return refuse(&format!(
                "the site {site} reaches an origin via {}, which would have no node. Add {name} to \
                 that `via` first",
                member.region
            ));
        }
        if self.keys.enrolment().await.is_none() {
            return refuse(&format!(
                "no voter that can be reached has the CA's key. If the CA is offline, replace the \
                 node's files by those of `shoal ca issue {name} --region {region} --tiers {}`",
                member.tiers
            ));
        }
        let wanted = InviteRequest {
            name: Some(name.clone()),
            region: Some(region.clone()),
            tiers: Some(member.tiers),
            lasts_seconds: Some((2 * ENROLMENT + CLOCK_SKEW_MAX).as_secs()),
        };
        let (token, _) = self.create_join_token(wanted, Some(key)).await?;
        match self.nodes.ask(name, &Relocate(token.secret)).await {
            // The roster shows whether a request without a response has arrived.
            Ok(Ok(())) | Err(QueryError::Timeout | QueryError::Unreachable(_)) => Ok(()),
            Ok(Err(reason)) => refuse(&reason),
            Err(error) => refuse(&error.to_string()),
        }
    }

    async fn wait_for_region(
        &self,
        name: &NodeName,
        region: &Region,
        key: String,
    ) -> Result<(), Error> {
        let deadline = self.host.now().plus(ROSTER_TIMEOUT);
        while self.host.now() < deadline {
            if self.state().member(name).is_some_and(|member| member.region == *region) {
                return Ok(());
            }
            self.host.sleep(POLL_INTERVAL).await;
        }
        let reason = format!("{name} is not in {region} yet: see its log");
        Err(Error::OutcomeUnknown { key, reason })
    }
}

/// The sites with an origin that no node may connect to once `member` is in `region`, or in none.
pub(crate) fn sites_losing_via(
    state: &State,
    member: &Member,
    region: Option<&Region>,
) -> Vec<DistributionName> {
    let moved = region.map(|region| Member { region: region.clone(), ..member.clone() });
    let stays = |it: &Member| region.is_some() || state.draining_since(&it.name).is_none();
    let is_lost = |via: &[NodeName]| {
        let others = state.roster().filter(|it| it.name != member.name && stays(it));
        member.is_among(via) && !others.chain(&moved).any(|it| it.is_among(via))
    };
    let sites = state.served_distributions();
    let losing = sites.filter(|site| site.origins.iter().any(|origin| is_lost(&origin.via)));
    model::sort::distinct(losing.map(|site| site.name.clone()))
}
