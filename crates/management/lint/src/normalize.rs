//! Rewrites values that have one meaning into the form in which nodes of every version act on them.

use model::distribution::Misfit;
use model::origin::OriginProtocolPolicy;
use model::origin::{EARLIER_RESPONSE_TIMEOUTS_SECONDS, RESPONSE_TIMEOUT_SECONDS};
use model::policy::response_headers::Cors;
use model::{Authority, CacheBehavior, Distribution, FieldValue, Host, Origin};

use crate::Warnings;

/// Rewrites `site`. `stored` gets what to say if the mesh has it in its former form.
pub(crate) fn distribution(site: &mut Distribution, stored: &mut Warnings) -> Result<(), Misfit> {
    aliases(&mut site.aliases, stored);
    let keys: Vec<String> = site.behaviors().map(|(key, _)| key).collect();
    let behaviors = [&mut site.default_cache_behavior].into_iter().chain(&mut site.cache_behaviors);
    keys.iter().zip(behaviors).for_each(|(at, given)| behavior(at, given, stored));
    for (at, origin) in site.origins.iter_mut().enumerate() {
        response_timeout(origin);
        let (key, given) = (format!("origins[{at}].domain_name"), origin.domain_name.clone());
        domain_name(origin).map_err(|problem| Misfit { key: key.clone(), problem })?;
        if origin.domain_name != given {
            stored.add(key, rewritten(&given, &origin.server()));
        }
    }
    Ok(())
}

pub(crate) fn behavior(at: &str, behavior: &mut CacheBehavior, stored: &mut Warnings) {
    if let Some(given) = &mut behavior.response_headers_policy.cors {
        cors(&format!("{at}.response_headers_policy.cors"), given, stored);
    }
}

/// A shorter timeout for the whole response shortens the default one for its first byte.
fn response_timeout(origin: &mut Origin) {
    let [shortest, previous] = EARLIER_RESPONSE_TIMEOUTS_SECONDS;
    if let Some(whole) = origin.response_completion_timeout_seconds
        && (shortest..origin.response_timeout_seconds).contains(&whole)
        && [previous, RESPONSE_TIMEOUT_SECONDS].contains(&origin.response_timeout_seconds)
    {
        origin.response_timeout_seconds = whole;
    }
}

fn rewritten(given: &str, meant: &str) -> String {
    format!(
        "\"{given}\" has no effect as it is stored: apply the site again, which makes it \
         {meant}"
    )
}

/// As in nginx, `.example.org` is that name and all names below it. The wildcards go to the end, so
/// that errors about other aliases keep their indexes.
fn aliases(aliases: &mut Vec<Host>, stored: &mut Warnings) {
    for at in 0..aliases.len() {
        let Some(name) = aliases[at].as_str().strip_prefix('.') else { continue };
        let (Ok(name), Ok(below)) = (Host::parse(name), Host::parse(&format!("*.{name}"))) else {
            continue;
        };
        if name.as_str().starts_with(['.', '*']) {
            continue;
        }
        let meant = format!("{name} and {below}");
        stored.add(format!("aliases[{at}]"), rewritten(aliases[at].as_str(), &meant));
        let missing: Vec<Host> =
            [name, below].into_iter().filter(|host| !aliases.contains(host)).collect();
        if let Some((first, rest)) = missing.split_first() {
            aliases[at] = first.clone();
            aliases.extend_from_slice(rest);
        }
    }
    let all = aliases.clone();
    let is_listed = |name: &str| all.iter().any(|alias| alias.as_str() == name);
    aliases.retain(|alias| {
        let name = alias.as_str().strip_prefix('.');
        !name.is_some_and(|name| is_listed(name) && is_listed(&format!("*.{name}")))
    });
}

/// Moves a port to its own key, and writes an international name as DNS has it.
fn domain_name(origin: &mut Origin) -> Result<(), String> {
    let given = origin.domain_name.clone();
    if !origin.has_address() {
        return Ok(());
    } else if given.contains('/') {
        return Err(format!(
            "\"{given}\" is more than a host: the scheme belongs in protocol_policy, and a path \
             in origin_path"
        ));
    }
    if given.parse::<std::net::Ipv6Addr>().is_ok() {
        return Err(format!("an IPv6 address needs brackets: write \"[{given}]\""));
    }
    let Ok(Authority { host, port }) = Authority::parse(&given) else { return Ok(()) };
    if let Some(port) = port {
        let (key, own, default) = match origin.protocol_policy {
            OriginProtocolPolicy::HttpOnly => ("http_port", &mut origin.http_port, 80),
            OriginProtocolPolicy::HttpsOnly => ("https_port", &mut origin.https_port, 443),
            OriginProtocolPolicy::MatchViewer => {
                return Err(format!(
                    "\"{given}\" has one port, but match-viewer uses two: write it as http_port \
                     or https_port"
                ));
            }
        };
        if ![default, port].contains(own) {
            return Err(format!("\"{given}\" contradicts {key} = {own}: give the port once"));
        }
        *own = port;
    }
    if port.is_some() || given.ends_with(':') || !given.is_ascii() {
        // A final dot keeps the resolver from trying its search domains.
        let name = given.rsplit_once(':').map_or(given.as_str(), |(name, _)| name);
        origin.domain_name = format!("{host}{}", if name.ends_with('.') { "." } else { "" });
    }
    Ok(())
}

fn cors(at: &str, cors: &mut Cors, stored: &mut Warnings) {
    let mut rewrite = |key: &str, list: &mut [FieldValue], normal: fn(&str) -> String| {
        for (index, value) in list.iter_mut().enumerate() {
            let meant = FieldValue::parse(&normal(value.as_str())).ok();
            if let Some(meant) = meant.filter(|meant| meant != value) {
                let message = rewritten(value.as_str(), meant.as_str());
                stored.add(format!("{at}.{key}[{index}]"), message);
                *value = meant;
            }
        }
    };
    rewrite("allow_origins", &mut cors.allow_origins, web_origin);
    // Browsers compare methods exactly, and send the usual ones in capitals.
    rewrite("allow_methods", &mut cors.allow_methods, str::to_ascii_uppercase);
}

/// As browsers send it: without a slash or the scheme's default port (RFC 6454 §6.2).
fn web_origin(given: &str) -> String {
    let Some((scheme, rest)) = given.split_once("://") else { return given.to_owned() };
    let rest = rest.strip_suffix("/*").unwrap_or(rest).trim_end_matches('/');
    let default_port = match scheme.to_ascii_lowercase().as_str() {
        "http" => ":80",
        "https" => ":443",
        _ => "",
    };
    format!("{scheme}://{}", rest.strip_suffix(default_port).unwrap_or(rest))
}
