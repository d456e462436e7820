//! Proves to the authority that a host is ours.
//!
//! Any edge may be asked for the proof, so the authority is told to look only when all living nodes
//! have applied the challenge. If the host's address leads elsewhere, as for a site that moves in,
//! its DNS provider or a program changes the DNS instead.

use std::time::Duration;

use control::State;
use control::acme::{Placed, Proof};
use follow::reach;
use futures_util::TryFutureExt;
use http_client::Call;
use instant_acme::{
    Account, AuthorizationStatus, ChallengeStatus, ChallengeType, Error, Order, OrderStatus,
};
use model::{Host, Level, LogPosition};

use crate::account::account;
use crate::busy::poll_while;
use crate::dns::{self, Writer};
use crate::error::OrderError;
use crate::http::connect;
use crate::problem::is_of;
use crate::{Claimed, Client};

/// How long nodes may take to apply a challenge.
const SPREAD: Duration = Duration::from_secs(30);
/// How long our own look at the host may take.
const LOOK: Duration = Duration::from_secs(5);
/// Bytes that we read of the body; ours has about a hundred.
const LOOK_BYTES_MAX: usize = 16 * 1024;

/// Proves what the authority wants to know before it issues the certificate. Returns the order,
/// which is no longer pending.
pub(crate) async fn prove(
    client: &Client,
    state: &State,
    order: &Claimed,
    placed: &Placed,
) -> Result<Order, OrderError> {
    let account = account(client, state).await?;
    let mut theirs = find(&account, placed).await?;
    match theirs.state().status {
        OrderStatus::Pending => {}
        // The edge that worked on it before may have died when the authority asked it.
        OrderStatus::Invalid => return Err(why(&mut theirs).await),
        OrderStatus::Ready | OrderStatus::Processing | OrderStatus::Valid => return Ok(theirs),
    }
    applied_everywhere(client, placed.at).await?;
    let (proof, fallback) = choose(client, state, order, placed).await;
    let proof = proof.ok_or(OrderError::NoProof)?;
    let Some(writer) = dns::writer(client, state, &order.host).filter(|_| proof == Proof::Dns)
    else {
        return show(&mut theirs, proof).await.map(|()| theirs);
    };
    let value = dns_record(&mut theirs).await?;
    let writer = match (dns::add(client, writer, &order.host, &value).await, fallback) {
        (Err(error @ OrderError::DnsProvider(_)), Some(fallback)) => {
            tracing::warn!(host = %order.host, %error, "trying the ports instead");
            return show(&mut theirs, fallback).await.map(|()| theirs);
        }
        (added, _) => added?,
    };
    let proven = show(&mut theirs, proof).await;
    dns::remove(client, writer, &order.host, &value).await;
    proven.map(|()| theirs)
}

/// The order as the authority has it.
async fn find(account: &Account, placed: &Placed) -> Result<Order, OrderError> {
    match account.order(placed.url.clone()).await {
        Err(Error::Api(problem))
            if problem.status == Some(404) || is_of(&problem, "unauthorized") =>
        {
            Err(OrderError::Spoilt("the CA does not know it any more".into()))
        }
        other => Ok(other?),
    }
}

/// Waits until all living nodes have applied what is at this position.
pub(crate) async fn applied_everywhere(
    client: &Client,
    position: LogPosition,
) -> Result<(), OrderError> {
    let reached = reach(&client.follow, position, Level::Applied, SPREAD).await;
    let reached = reached.ok_or(OrderError::NoLeader)?;
    match reached.pending.into_iter().next() {
        Some(behind) if reached.level < Level::Applied => Err(OrderError::Behind(behind)),
        Some(_) | None => Ok(()),
    }
}

/// The proof to show, of those that the authority accepts, and the one to show if the DNS provider
/// fails.
async fn choose(
    client: &Client,
    state: &State,
    Claimed { host, .. }: &Claimed,
    placed: &Placed,
) -> (Option<Proof>, Option<Proof>) {
    let offered: Vec<Proof> = placed.challenges.iter().map(|challenge| challenge.proof).collect();
    let writer = dns::writer(client, state, host);
    let leads_here =
        offered.contains(&Proof::Http) && !is_reserved(host) && leads_here(state, host).await;
    let trouble = state.acme().order(host).and_then(|order| order.trouble.as_ref());
    let refusals = trouble.map_or(0, |trouble| trouble.refusals);
    let ways = Ways { leads_here, has_hook: writer.is_some() };
    // A new name gets its records only once there is a certificate, and each refusal counts.
    if matches!(writer, Some(Writer::Provider)) && !leads_here && !may_have_address(host).await {
        return (preferred(&offered, ways, 0), None);
    }
    let by_port = preferred(&offered, Ways { has_hook: false, ..ways }, refusals);
    (preferred(&offered, ways, refusals), by_port)
}

async fn may_have_address(host: &Host) -> bool {
    is_reserved(host) || tokio::net::lookup_host((host.as_str(), 0)).await.is_ok()
}

/// How the authority may reach us.
#[derive(Clone, Copy, Debug)]
struct Ways {
    /// We found ourselves at port 80 of the host.
    leads_here: bool,
    /// We can change the DNS for this host.
    has_hook: bool,
}

/// The DNS if the host seems to lead elsewhere, else the port that seems to be open. The authority
/// may see that differently, so after each refusal it is another way's turn.
fn preferred(offered: &[Proof], ways: Ways, refusals: u32) -> Option<Proof> {
    let order = match (ways, refusals % 2) {
        (Ways { leads_here: false, has_hook: true }, _) => match refusals % 4 {
            1 => [Proof::Tls, Proof::Http, Proof::Dns],
            3 => [Proof::Http, Proof::Tls, Proof::Dns],
            _ => [Proof::Dns, Proof::Tls, Proof::Http],
        },
        (Ways { leads_here: true, .. }, 0) => [Proof::Http, Proof::Tls, Proof::Dns],
        (Ways { leads_here: true, .. }, _) => [Proof::Tls, Proof::Http, Proof::Dns],
        (Ways { leads_here: false, .. }, 0) => [Proof::Tls, Proof::Http, Proof::Dns],
        (Ways { leads_here: false, .. }, _) => [Proof::Http, Proof::Tls, Proof::Dns],
    };
    let is_possible = |proof: &Proof| *proof != Proof::Dns || ways.has_hook;
    order.into_iter().find(|proof| offered.contains(proof) && is_possible(proof))
}

/// Whether `host` is reserved (RFC 2606 §2), so that the public DNS does not have it.
pub fn is_reserved(host: &Host) -> bool {
    matches!(host.as_str().rsplit('.').next(), Some("example" | "invalid"))
}

/// Whether the host's address leads to one of our edges, as far as this one can see.
async fn leads_here(state: &State, host: &Host) -> bool {
    let Some(answer) = state.acme().answers(host, Proof::Http).next() else { return false };
    let token = answer.split('.').next().unwrap_or_default();
    let target = format!("/.well-known/acme-challenge/{token}");
    let Ok(request) = Call::get(host.as_str(), &target).into_request() else { return false };
    let stream = connect(host.as_str(), 80).map_err(http_client::Error::Connect);
    let response = http_client::exchange(stream, request, LOOK_BYTES_MAX, LOOK).await;
    response.is_ok_and(|response| response.body().ends_with(answer.as_bytes()))
}

fn is_of_kind(proof: Proof) -> ChallengeType {
    match proof {
        Proof::Http => ChallengeType::Http01,
        Proof::Tls => ChallengeType::TlsAlpn01,
        Proof::Dns => ChallengeType::Dns01,
    }
}

/// The value of the record that proves the host.
async fn dns_record(theirs: &mut Order) -> Result<String, OrderError> {
    let mut authorizations = theirs.authorizations();
    while let Some(authorization) = authorizations.next().await {
        if let Some(challenge) = authorization?.challenge(ChallengeType::Dns01) {
            return Ok(challenge.key_authorization().dns_value());
        }
    }
    Err(OrderError::NoProof)
}

/// Tells the authority to look, and waits until it has.
async fn show(theirs: &mut Order, proof: Proof) -> Result<(), OrderError> {
    let mut authorizations = theirs.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        let looks = |status| status == ChallengeStatus::Processing;
        // The edge that worked on this order before has told it already.
        if authorization.status != AuthorizationStatus::Pending
            || authorization.challenges.iter().any(|one| looks(one.status))
        {
            continue;
        }
        if let Some(mut challenge) = authorization.challenge(is_of_kind(proof))
            && let Err(error) = challenge.set_ready().await
        {
            return Err(unproven_or(theirs, error.into()).await);
        }
    }
    poll_while(theirs, OrderStatus::Pending).await?;
    match theirs.state().status {
        OrderStatus::Invalid => Err(why(theirs).await),
        _ => Ok(()),
    }
}

/// A CA that validates before it answers puts the problem into its answer. That looks like a
/// refusal of the request, after which no other kind of challenge would be tried soon.
async fn unproven_or(theirs: &mut Order, error: OrderError) -> OrderError {
    if matches!(error, OrderError::Refused(_))
        && theirs.refresh().await.is_ok()
        && let unproven @ OrderError::Unproven(..) = why(theirs).await
    {
        return unproven;
    }
    error
}

/// Why the authority has ended the order.
async fn why(theirs: &mut Order) -> OrderError {
    let mut authorizations = theirs.authorizations();
    while let Some(Ok(authorization)) = authorizations.next().await {
        for challenge in &authorization.challenges {
            let proof = [Proof::Http, Proof::Tls, Proof::Dns]
                .into_iter()
                .find(|proof| is_of_kind(*proof) == challenge.r#type);
            if let (Some(proof), Some(problem)) = (proof, &challenge.error) {
                return OrderError::Unproven(proof, problem.clone());
            }
        }
    }
    OrderError::Ended
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserved_names_are_not_looked_up() {
        let names = ["shop.example", "a.invalid", "example.org", "shop.myexample"];
        let reserved = names.map(|name| is_reserved(&Host::parse(name).unwrap()));
        assert_eq!(reserved, [true, true, false, false]);
    }

    #[test]
    fn the_proof_fits_what_leads_here_and_what_failed_before() {
        use Proof::{Dns, Http, Tls};
        let (here, elsewhere) = (true, false);
        for (offered, leads_here, has_hook, refusals, expect) in [
            (&[Http, Dns, Tls][..], here, false, 0, Some(Http)),
            (&[Http, Dns, Tls], here, true, 1, Some(Tls)),
            (&[Http, Dns, Tls], here, false, 2, Some(Http)),
            (&[Http, Dns, Tls], elsewhere, false, 0, Some(Tls)),
            (&[Http, Dns, Tls], elsewhere, false, 1, Some(Http)),
            (&[Http, Dns, Tls], elsewhere, true, 0, Some(Dns)),
            (&[Http, Dns, Tls], elsewhere, true, 1, Some(Tls)),
            (&[Http, Dns, Tls], elsewhere, true, 2, Some(Dns)),
            (&[Http, Dns, Tls], elsewhere, true, 3, Some(Http)),
            (&[Dns], elsewhere, true, 1, Some(Dns)),
            (&[Http], elsewhere, true, 0, Some(Http)),
            (&[Dns], elsewhere, true, 0, Some(Dns)),
            (&[Dns], elsewhere, false, 0, None),
        ] {
            let ways = Ways { leads_here, has_hook };
            assert_eq!(preferred(offered, ways, refusals), expect, "{offered:?} {ways:?}");
        }
    }
}
