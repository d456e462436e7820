//! One request to one origin, and what it says about that origin.

use std::sync::Arc;

use flow::{Change, Fault};
use http::StatusCode;
use model::{CacheKey, DistributionName, Moment, Origin, Party};
use ports::resolved::Resolved;
use ports::{Body, BodyError, Chunk, Host, Journal, OriginAnswer, OriginError, OriginReport};

use crate::origin::outgoing::Outgoing;
use crate::origin::response::Changes;
use crate::origin::signing::Operation;
use crate::origin::turn::Turn;
use crate::origin::{signing, unsent, ways};
use crate::world::World;
use crate::world::health::limit::FixedLimit;
use crate::world::health::outages::Blame;
use crate::world::health::queue::Permit;
use crate::world::health::{OriginHealth, UnderWay};
use crate::world::permit::OriginPermit;

/// What a request to an origin is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// To get content for viewers.
    Viewers,
    /// To find out whether the origin works.
    Check,
    /// To find out how long the origin takes.
    Time,
}

/// Sends `outgoing` to `origin` when its turn has come, and notes how that went.
pub(crate) async fn with(
    world: &World,
    resolved: &Resolved,
    origin: &Origin,
    outgoing: &mut Outgoing,
    purpose: Purpose,
) -> Result<OriginAnswer, OriginError> {
    let site = &resolved.distribution.name;
    let tls = outgoing.uses_tls(origin);
    let health = world.health.of(site, origin, tls);
    let report = |outcome: Result<StatusCode, &OriginError>| {
        report(world, (site, origin), &health, purpose, outcome);
    };
    let permit = OriginPermit::check(&*world.ledger, site, origin);
    let permit = permit.inspect_err(|error| report(Err(error)))?;
    let party = outgoing.party;
    let demand = outgoing.demand.clone();
    let limit = world.limit(site, origin);
    let has_share = limit.as_ref().is_none_or(|limit| limit.has_share(world.host.now()));
    let relay = ways::choose(world, resolved, (origin, has_share), &health, outgoing);
    // `requests_max` counts at the node that connects. A relay of 0.6 leaves that to this one.
    let is_counted_here = relay.is_none() || has_share && !world.all_speak::<8>();
    let mut place = match limit.clone().filter(|_| is_counted_here) {
        Some(limit) => Some(Box::pin(limit.take(&world.host, party, demand.clone())).await?),
        None => None,
    };
    let turn = match demand.filter(|_| origin.adaptive_concurrency) {
        Some(demand) => {
            Some(Turn::take(world, resolved, (origin, tls), &health, party, demand).await?)
        }
        None => None,
    };
    let changes = Changes::of(outgoing, origin, resolved);
    let host = &resolved.requested_url.host;
    let requested = origin.access.is_some().then(|| outgoing.headers.base().authority(host));
    let mut request = outgoing.address(world, origin, resolved);
    let confined = requested.map_or(Ok(()), |requested| {
        signing::confine(world, resolved, origin, &requested, &mut request)
    });
    let operation = match purpose {
        Purpose::Viewers => signing::narrow(resolved.behavior(), origin, &mut request.target),
        Purpose::Check | Purpose::Time => Operation::Allowed,
    };
    if operation == Operation::Refused {
        let mut answer = signing::refusal();
        changes.apply(world, answer.status, &mut answer.headers);
        return Ok(answer);
    }
    let sent = health.send(world.host.now(), outgoing.occasion).ok_or(OriginError::Overloaded)?;
    let under_way = health.begin();
    let decided = match (confined, relay) {
        (Ok(()), None) => None,
        (Ok(()), Some(relay)) => Box::pin(relay.fetch(world, &mut request)).await,
        (Err(error), _) => Some(Err(error)),
    };
    let answered = match decided {
        Some(answered) => answered,
        None => {
            if let Some(limit) = limit.filter(|_| !is_counted_here) {
                place = Some(Box::pin(limit.take(&world.host, party, None)).await?);
            }
            world.origins.fetch(permit, request).await
        }
    };
    report(answered.as_ref().map(|answer| answer.status));
    let now = world.host.now();
    let latency = now.since(sent.began());
    if let Some(result) = result_of(&answered, purpose) {
        if result.is_err() {
            note_failure(&health, (now, party), resolved, &answered);
        }
        if result.is_ok() && resolved.distribution.prefer.is_some() {
            health.note_member_latency(latency);
        }
        let change = sent.ended(now, result, world.host.dice() as u64);
        tell(&*world.journal, &health.server, change);
    }
    answered.map(|answer| {
        let mut answer = operation.screen(answer);
        if let Some(slot) = &outgoing.original_head {
            slot.get_or_init(|| (answer.status, answer.headers.clone()));
        }
        changes.apply(world, answer.status, &mut answer.headers);
        if let Some(turn) = turn {
            turn.end(world, resolved, &answer, latency);
        }
        let counted = (purpose == Purpose::Viewers).then_some(site);
        if let Body::Stream { .. } = answer.body {
            let host = world.host.clone();
            let watch = Watch {
                host,
                journal: world.journal.clone(),
                under_way,
                site: counted.cloned(),
                bytes: 0,
                _place: place,
            };
            answer.body = answer.body.holding(watch, Watch::see);
        } else if let Some((site, bytes)) = counted.zip(answer.body.bytes()) {
            world.journal.origin_sent(site, bytes);
        }
        answer
    })
}

/// Counts the `outcome` of a request, for the judgement of its origin and for metrics.
pub(super) fn report(
    world: &World,
    (site, origin): (&DistributionName, &Origin),
    health: &OriginHealth,
    purpose: Purpose,
    outcome: Result<StatusCode, &OriginError>,
) {
    health.note_outcome(
        &origin.id,
        match outcome.map_err(Blame::of) {
            Ok(status) => fails(status, purpose).then(|| status.to_string()),
            Err(Blame::Origin(_, cause) | Blame::Request(cause)) => Some(cause.to_owned()),
            Err(Blame::Nobody) => return,
        },
    );
    if purpose == Purpose::Viewers {
        let report = OriginReport { distribution: site, origin: &origin.id, status: outcome.ok() };
        world.journal.origin_answered(&report);
    }
}

/// Notes whom a failure concerns: all viewers, or this one at this path.
fn note_failure(
    health: &OriginHealth,
    (now, party): (Moment, Party),
    resolved: &Resolved,
    answered: &Result<OriginAnswer, OriginError>,
) {
    let path = CacheKey::of(&[resolved.requested_url.path.without_query().as_bytes()]);
    health.note_failure(|all| match answered.as_ref().is_err_and(unsent::was_not_sent) {
        true => all.note_unreachable(),
        false => all.note(now, party, path.ring_point()),
    });
}

/// Whether the origin has worked; `None` if `answered` says nothing about it.
fn result_of(
    answered: &Result<OriginAnswer, OriginError>,
    purpose: Purpose,
) -> Option<Result<(), Fault>> {
    match answered {
        Ok(answer) if fails(answer.status, purpose) => Some(Err(Fault::Status)),
        Ok(_) => Some(Ok(())),
        Err(error) => Blame::of(error).fault().map(Err),
    }
}

/// Whether a response with this status counts as a failure of the origin.
pub(super) fn fails(status: StatusCode, purpose: Purpose) -> bool {
    match purpose {
        Purpose::Viewers | Purpose::Time => status.is_server_error(),
        Purpose::Check => status.is_server_error() || status.is_client_error(),
    }
}

pub(super) fn tell(journal: &dyn Journal, server: &str, change: Option<Change>) {
    if let Some(change) = change {
        journal.origin_changed(server, change);
    }
}

/// Watches the body of a response until its last byte. Until then the request counts.
struct Watch {
    host: Arc<dyn Host>,
    journal: Arc<dyn Journal>,
    under_way: UnderWay,
    /// Whose traffic the `bytes` are, unless it is a check.
    site: Option<DistributionName>,
    bytes: u64,
    _place: Option<Permit<FixedLimit>>,
}

impl Drop for Watch {
    fn drop(&mut self) {
        if let Some(site) = &self.site {
            self.journal.origin_sent(site, self.bytes);
        }
    }
}

impl Watch {
    fn see(&mut self, piece: &Result<Chunk, BodyError>) {
        match piece {
            Ok(Chunk::Data(data)) => self.bytes += data.len() as u64,
            Ok(Chunk::Trailers(_)) => {}
            Err(_) => self.broke_off(),
        }
    }

    fn broke_off(&self) {
        let (now, dice) = (self.host.now(), self.host.dice() as u64);
        let health = self.under_way.health();
        tell(&*self.journal, &health.server, health.broke_off(now, dice));
    }
}
