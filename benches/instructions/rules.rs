//! Sites with rules that the counted request does not meet.

use std::net::Ipv4Addr;

use control::addresses::AddressChange;
use control::{Batch, Change, Command};
use model::resource::Document;
use model::{Distribution, Prefix, RedirectList};
use serde_json::{Value, json};

use crate::world::distribution;

/// The usual kinds of rules.
pub(crate) fn twenty() -> Vec<Command> {
    let kinds = |at: u8| {
        let login = json!({ "path": format!("/login{at}"), "method": "POST" });
        let limit = json!({ "requests": 10, "per": "1m" });
        [
            json!({ "when": { "host": format!("www{at}.example") }, "redirect": { "to": "/" } }),
            json!({ "when": login, "rate_limit": limit }),
            json!({ "when": { "path": format!("/admin{at}/*") }, "block": true }),
            json!({ "when": { "address": format!("203.0.{at}.0/24") }, "block": true }),
            match at % 2 {
                0 => json!({ "when": { "path_regex": r"^/p/(\d+)$" }, "rewrite": "/p?id=$1" }),
                _ => json!({ "when": { "header": { "user-agent": "*bot*" } }, "block": true }),
            },
        ]
    };
    vec![site((0..4).flat_map(kinds).collect())]
}

/// A rule with a list of `redirects`, and one with a set of `addresses`.
pub(crate) fn lists(redirects: u32, addresses: u32) -> Vec<Command> {
    let redirect = |at| json!({ "from": format!("/assets/{at}/old.css"), "to": "/" });
    let list =
        json!({ "name": "moved", "redirects": Vec::from_iter((0..redirects).map(redirect)) });
    let list: RedirectList = serde_json::from_value(list).expect("a list");
    // Spread over all addresses from 128.0.0.0 on.
    let address = |at: u32| Ipv4Addr::from(1 << 31 | at.wrapping_mul(2_654_435_761)).to_string();
    let prefix = |at| Prefix::parse_or_address(&address(at)).expect("an address");
    let entries = (0..addresses).map(|at| AddressChange::Add(prefix(at), None)).collect();
    let batch = Batch {
        addresses: [("scanners".parse().expect("a label"), entries)].into(),
        ..vec![Change::put(Document::from(list))].into()
    };
    let block = json!({ "when": { "address_set": "scanners" }, "block": true });
    vec![Command::Apply(batch), site(json!([{ "redirect_list": "moved" }, block]))]
}

fn site(rules: Value) -> Command {
    let rules = serde_json::from_value(rules).expect("rules");
    Command::PutDistribution(Distribution { rules, ..distribution() })
}
