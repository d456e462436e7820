//! Origins that get no requests, and keys of an origin that its other keys override.

use model::origin::OriginProtocolPolicy;
use model::{Distribution, Origin};

use crate::{Warnings, repeated};

pub(crate) fn check(site: &Distribution, warnings: &mut Warnings) {
    unused(site, warnings);
    for (index, origin) in site.origins.iter().enumerate() {
        let at = format!("origins[{index}]");
        protocol(&at, origin, warnings);
        timeouts(&at, origin, warnings);
        headers(&at, origin, warnings);
        let name = &site.name;
        if origin.domain_name == "unix" {
            warnings.add(at, format!("is the host `unix`: for a socket, write local://{name}, and name it in the node's [local_origins]"));
        } else if origin.local().is_some_and(|owner| owner != name.as_str()) {
            warnings.add(
                at,
                format!("cannot be reached: this site's folder or socket is local://{name}"),
            );
        }
    }
}

fn unused(site: &Distribution, warnings: &mut Warnings) {
    // A function may choose any origin.
    let mut functions = site.behaviors().filter_map(|(_, behavior)| behavior.functions.as_ref());
    if functions.any(|functions| functions.viewer_request.is_some()) {
        return;
    }
    let mut used: Vec<&String> = site.behaviors().map(|(_, one)| &one.target_origin_id).collect();
    used.extend(site.rules.iter().flat_map(|rule| &rule.origin));
    used.extend(site.origin_groups.iter().flat_map(|group| &group.members));
    let origins = site.origins.iter().map(|origin| &origin.id).enumerate();
    let groups = site.origin_groups.iter().map(|group| &group.id).enumerate();
    let all = origins.map(|one| ("origins", one)).chain(groups.map(|one| ("origin_groups", one)));
    for (list, (index, id)) in all.filter(|(_, (_, id))| !used.contains(id)) {
        let message = format!(
            "gets no requests, since no behavior names it: write target_origin_id = \"{id}\" in \
             one, or remove it"
        );
        warnings.add(format!("{list}[{index}]"), message);
    }
}

fn protocol(at: &str, origin: &Origin, warnings: &mut Warnings) {
    match origin.protocol_policy {
        OriginProtocolPolicy::HttpOnly => {
            let keys = [
                ("https_port", origin.https_port != 443),
                ("roots", origin.roots.is_some()),
                ("sni", origin.sni.is_some()),
            ];
            let message = "has no effect, since the origin is reached without TLS: write \
                protocol_policy = \"https-only\", or remove it";
            warnings.add_each(at, &keys, message);
            let message = "443 is the port for TLS, but the origin is reached without it: write \
                protocol_policy = \"https-only\"";
            warnings.add_each(at, &[("http_port", origin.http_port == 443)], message);
        }
        OriginProtocolPolicy::HttpsOnly => {
            let message = "has no effect, since protocol_policy is \"https-only\": write \
                https_port, or remove it";
            warnings.add_each(at, &[("http_port", origin.http_port != 80)], message);
        }
        OriginProtocolPolicy::MatchViewer => {}
    }
}

fn timeouts(at: &str, origin: &Origin, warnings: &mut Warnings) {
    let long_poll = origin.long_poll_timeout_seconds;
    if let Some(total) = origin.response_completion_timeout_seconds {
        let keys = [
            ("long_poll_timeout_seconds", long_poll > Some(total)),
            ("stream_idle_timeout_seconds", origin.stream_idle_timeout_seconds > Some(total)),
        ];
        let message = format!(
            "is never reached, since response_completion_timeout_seconds ends every response \
             after {total}: raise or remove that"
        );
        warnings.add_each(at, &keys, &message);
    }
    if origin.hedge && long_poll > Some(origin.response_timeout_seconds) {
        let message = "has no effect, since long polls are never sent twice: give them an origin \
            of their own, with long_poll_timeout_seconds";
        warnings.add(format!("{at}.hedge"), message);
    }
}

fn headers(at: &str, origin: &Origin, warnings: &mut Warnings) {
    let names = || origin.custom_headers.iter().map(|custom| custom.name.as_str());
    for index in repeated(names()) {
        let name = &origin.custom_headers[index].name;
        let message =
            format!("\"{name}\" is listed twice, and only one is sent: join the values in one");
        warnings.add(format!("{at}.custom_headers[{index}]"), message);
    }
    let authorization = names().position(|name| name == "authorization");
    if let Some(index) = authorization.filter(|_| origin.access.is_some()) {
        let message = "is never sent, since the signature for access replaces it: remove one";
        warnings.add(format!("{at}.custom_headers[{index}]"), message);
    }
}
