//! `shoal invite`: makes a token with which one more machine can join the mesh.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::ensure;
use clap::builder::RangedU64ValueParser;
use http::Method;
use manage::view::{Capabilities, Distributions, Invite, InviteRequest, Status};
use model::{Distribution, NodeName, Region, Tiers};

use crate::client::{Change, Globals, Retry, from_value};
use terminal::output;

const DEADLINE: Duration = Duration::from_secs(30);

const HOUR: u64 = 60 * 60;

/// Let one more machine join: prints a token for `shoal serve --join`.
///
/// The token is good for one machine and one hour. Whoever has it can join the mesh, so send it
/// like a password. The new machine must be able to reach this node's UDP port. The printed command
/// has this node's public ports and the size of its disk cache.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Name of the new node [default: node-2, node-3 and so on]. Name an existing node if its
    /// certificate has expired.
    #[arg(long)]
    name: Option<NodeName>,
    /// Region of the new node [default: that of the nodes near it, by RTT, or else a new one].
    #[arg(long)]
    region: Option<Region>,
    /// Tiers of the new node: edge, regional, shield, or several with commas [default: all].
    #[arg(long)]
    tiers: Option<Tiers>,
    /// How long the token can be used, such as 30m or 2d [default: 1h].
    #[arg(long, value_name = "TIME", value_parser = lifetime)]
    expires: Option<u64>,
    /// The same in hours.
    #[arg(long, conflicts_with = "expires", value_parser = up_to_a_month())]
    hours: Option<u64>,
    #[command(flatten)]
    retry: Retry,
}

fn lifetime(given: &str) -> anyhow::Result<u64> {
    let seconds = model::duration::seconds(given)?;
    ensure!((60..=720 * HOUR).contains(&seconds), "expected 1m to 30d");
    Ok(seconds)
}

fn up_to_a_month() -> RangedU64ValueParser {
    RangedU64ValueParser::new().range(1..=720)
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    let Arguments { name, region, tiers, expires, hours, retry } = arguments;
    let seconds = expires.unwrap_or(hours.unwrap_or(1) * HOUR);
    let time = model::duration::format(std::time::Duration::from_secs(seconds), [60, 60, 721]);
    let wanted = InviteRequest { name, region, tiers, lasts_seconds: Some(seconds) };
    ensure!(
        retry.key().len() >= Invite::KEY_CHARS_MIN,
        "--idempotency-key: expected at least {} random characters, since it leads to the token",
        Invite::KEY_CHARS_MIN
    );
    let change = Change::new(Method::POST, "/v1/invites").json(&wanted)?;
    let written = retry.writer(&globals.admin).send_repeatable(&change).await?;
    let invite: Invite = from_value(&written.answer)?;
    if globals.json {
        output::json(serde_json::to_string(&invite)?);
        return Ok(());
    }
    output::note(format!("On the new machine, which becomes {}, within {time}:\n", invite.name));
    output::line(&invite.command);
    output::note(match invite.finds_region {
        true => "\nIt enters the region of the nodes near it, or begins a new one.".to_owned(),
        false => format!("\nIt enters the region {}.", invite.region),
    });
    output::note(advice(&invite.addresses));
    output::note("Once it has joined, `shoal service install` there makes it a service.");
    // Only advice is missing if this fails.
    if let Ok(Distributions { distributions, .. }) =
        globals.admin.get_documents("/v1/distributions", DEADLINE).await
    {
        distributions.iter().filter_map(|site| stranded(site)).for_each(output::note);
    }
    if let Ok(has) = globals.admin.get::<Capabilities>("/v1/capabilities", DEADLINE).await
        && !has.edges_with_countries.is_empty()
        && globals
            .admin
            .get::<serde_json::Value>("/v1/resources/countries/default", DEADLINE)
            .await
            .is_err()
    {
        output::note("Edges have files of countries: `shoal import countries` gives it one too.");
    }
    if let Ok(status) = globals.admin.get("/v1/status", DEADLINE).await {
        single_voter(&status, &invite, tiers).into_iter().for_each(output::note);
    }
    Ok(())
}

/// Says so if the mesh will have one voter even with the invited node.
fn single_voter(status: &Status, invite: &Invite, tiers: Option<Tiers>) -> Option<String> {
    let others = status.nodes.iter().filter(|node| node.name != invite.name.as_str());
    let able = others.filter(|node| node.tiers != ["edge"]).count();
    status.single_voter_note(able + usize::from(tiers.is_none_or(Tiers::may_vote)))
}

/// Says so if a site's origin is an address that means another machine on every node.
fn stranded(site: &Distribution) -> Option<String> {
    let origin =
        site.origins.iter().find(|origin| origin.is_loopback() && origin.via.is_empty())?;
    Some(format!(
        "The site `{}` has the origin {}, a loopback address on every machine. With `shoal apply`, \
         give the origin via = \"NODE\", or an address that all of them reach",
        site.name,
        origin.server(),
    ))
}

/// Which address the new machine must reach, and what to do if it cannot.
fn advice(addresses: &[SocketAddr]) -> String {
    let Some(first) = addresses.first() else { return String::new() };
    if addresses.iter().all(|address| address.ip().is_loopback()) {
        let port = first.port();
        return format!(
            "{first} can only be reached from this machine. For other machines, start the node \
             again with --listen {port} --advertise ADDRESS:{port}"
        );
    }
    let all: Vec<String> = addresses.iter().map(ToString::to_string).collect();
    let port = first.port();
    let other_address = match addresses.iter().any(|address| flow::is_public(address.ip())) {
        true => format!(
            "If other machines know this one by another address, start the node again with \
             --advertise ADDRESS:{port}"
        ),
        false => private_advice(*first),
    };
    format!(
        "It must reach UDP {}. If a firewall is in the way: ufw allow {port}/udp\n{other_address}",
        all.join(" or ")
    )
}

/// What to do about a node that knows only its private `address`.
pub(super) fn private_advice(address: SocketAddr) -> String {
    format!(
        "This node knows only its private address, {}. For nodes in other networks,\nstart it again \
         with --advertise PUBLIC_ADDRESS:{}",
        address.ip(),
        address.port()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_advice_names_the_port_to_open() {
        let at = |text: &str| advice(&[text.parse().unwrap()]);
        assert!(at("192.0.2.1:7400").contains("ufw allow 7400/udp"));
        assert!(at("127.0.0.1:7400").contains("only be reached from this machine"));
    }

    #[test]
    fn an_origin_that_only_this_machine_has_is_named() {
        let site = |url| Distribution::of_origin("site".parse().unwrap(), url).unwrap();
        for url in ["http://localhost:3000", "http://127.0.0.1:3000"] {
            assert!(stranded(&site(url)).unwrap().contains("via = "), "{url}");
        }
        assert_eq!(stranded(&site("http://192.0.2.1:3000")), None);
    }
}
