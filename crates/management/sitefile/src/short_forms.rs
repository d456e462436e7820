//! The short forms of a site's file: `[[site]]`, `domains`, `https` and `cache`. They are replaced
//! by the keys that the mesh stores. So is the default protocol of a signed origin.

use std::cmp::Reverse;
use std::fmt::Display;

use model::behavior::PathPattern;
use model::duration;
use toml::Spanned;
use toml::de::{DeArray, DeTable, DeValue};

use crate::contents::{Unusable, tables};
use crate::layers::key;

/// How a site is written.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Form {
    /// As `[[site]]`, and not as `[[distribution]]`.
    pub(crate) is_site: bool,
    /// With `https = true`.
    pub(crate) has_https: bool,
}

/// Expands them in `root`, the table of a site's file. Returns the form of each site.
pub(crate) fn expand(root: &mut DeTable<'_>) -> Result<Vec<Form>, Unusable> {
    let distributions = tables(root, "distribution").count();
    if let Some(sites) = root.remove("site") {
        append(root, "distribution", sites);
    }
    let mut forms = Vec::new();
    for (at, site) in tables(root, "distribution") {
        let within = |bad: Unusable| bad.within(&format!("distribution[{at}]"));
        domains(site).and_then(|()| cache(site)).map_err(within)?;
        signed_origins(site);
        forms.push(Form { is_site: at >= distributions, has_https: https(site).map_err(within)? });
    }
    Ok(forms)
}

fn domains(site: &mut DeTable<'_>) -> Result<(), Unusable> {
    let Some((name, domains)) = site.remove_entry("domains") else { return Ok(()) };
    match site.insert(Spanned::new(name.span(), "aliases".into()), domains) {
        Some(_) => Err(unusable("domains", "write either domains or aliases, which mean the same")),
        None => Ok(()),
    }
}

/// The site's own choice of a certificate stays. The redirect lies under each behavior.
fn https(site: &mut DeTable<'_>) -> Result<bool, Unusable> {
    let Some(given) = site.remove("https") else { return Ok(false) };
    let span = given.span();
    match given.get_ref().as_bool() {
        None => return Err(unusable("https", "expected true or false, such as https = true")),
        Some(false) => return Ok(false),
        Some(true) if !site.contains_key("aliases") => {
            let problem = "a certificate needs a domain: add domains = [\"shop.example\"]";
            return Err(unusable("https", problem));
        }
        Some(true) => {}
    }
    let empty = Spanned::new(span.clone(), DeValue::Table(DeTable::new()));
    let terms = site.entry(key("viewer_certificate", &span)).or_insert(empty);
    if let DeValue::Table(terms) = terms.get_mut() {
        let auto = Spanned::new(span.clone(), DeValue::String("auto".into()));
        terms.entry(key("certificate", &span)).or_insert(auto);
    }
    Ok(true)
}

/// A signature and a session token must not travel in clear text by default. `http_port` asks for
/// HTTP, and a tunnel or a socket has no TLS of its own.
fn signed_origins(site: &mut DeTable<'_>) {
    for list in ["origins", "origin"] {
        for (_, origin) in tables(site, list) {
            let Some(span) = origin.get("access").map(Spanned::span) else { continue };
            let name = origin.get("domain_name").and_then(|it| it.get_ref().as_str());
            if name.is_some_and(|it| !it.contains("://")) && !origin.contains_key("http_port") {
                let https = Spanned::new(span.clone(), DeValue::String("https-only".into()));
                origin.entry(key("protocol_policy", &span)).or_insert(https);
            }
        }
    }
}

/// The keys of a table have no order, so the longest pattern wins, as in nginx.
fn cache(site: &mut DeTable<'_>) -> Result<(), Unusable> {
    let Some(given) = site.remove("cache") else { return Ok(()) };
    let span = given.span();
    let mut entries: Vec<_> = match given.get_ref() {
        DeValue::Table(table) => table.clone().into_iter().collect(),
        _ => vec![(key("*", &span), given)],
    };
    entries.sort_by_key(|(pattern, _)| Reverse(pattern.get_ref().replace('*', "").len()));
    let mut rules = DeArray::new();
    for (pattern, ttl) in entries {
        let refuse = |problem: &dyn Display| {
            unusable("cache", &format!("{problem}, as in cache = {{ \"/static/*\" = \"1d\" }}"))
        };
        PathPattern::parse(pattern.get_ref()).map_err(|invalid| refuse(&invalid))?;
        match ttl.get_ref() {
            DeValue::Integer(_) => {}
            DeValue::String(text) => drop(duration::seconds(text).map_err(|it| refuse(&it))?),
            _ => return Err(refuse(&"expected how long to cache")),
        }
        let pattern = Spanned::new(pattern.span(), DeValue::String(pattern.into_inner()));
        let rule =
            [(key("path_pattern", &span), pattern), (key("default_ttl_seconds", &span), ttl)];
        rules.push(Spanned::new(span.clone(), DeValue::Table(rule.into_iter().collect())));
    }
    append(site, "origin_responses", Spanned::new(span, DeValue::Array(rules)));
    Ok(())
}

/// Adds the items of `more` to the list `name`. What is no list stays, and is refused later.
fn append<'i>(table: &mut DeTable<'i>, name: &'static str, more: Spanned<DeValue<'i>>) {
    let empty = Spanned::new(more.span(), DeValue::Array(DeArray::new()));
    let list = table.entry(key(name, &more.span())).or_insert(empty).get_mut();
    match (list, more.into_inner()) {
        (DeValue::Array(list), DeValue::Array(more)) => {
            more.into_iter().for_each(|it| list.push(it))
        }
        (list @ DeValue::Array(_), other) => *list = other,
        _ => {}
    }
}

fn unusable(key: &str, problem: &str) -> Unusable {
    Unusable { key: key.to_owned(), problem: problem.to_owned() }
}

#[cfg(test)]
mod tests {
    use crate::Site;

    fn same(short: &str, long: &str) {
        let [short, long] =
            [short, long].map(|it| Site::parse(it).unwrap_or_else(|e| panic!("{e}")));
        assert_eq!(short.distribution, long.distribution);
    }

    #[test]
    fn short_forms_are_stored_as_the_long_ones() {
        same(
            "[[site]]\nname = 'a'\ndomains = 'a.example'\norigin = 'localhost:3000'\nhttps = true\n\
             cache = { '/*' = 60, '/static/*' = '1d' }\ncache_behaviors.path_pattern = '/b'",
            "[[site]]\nname = 'a'\naliases = ['a.example']\n\
             origin = 'http://localhost:3000'\nviewer_certificate.certificate = 'auto'\n\
             default_cache_behavior.viewer_protocol_policy = 'redirect-to-https'\n\
             cache_behaviors = [{ path_pattern = '/b', viewer_protocol_policy = 'redirect-to-https' }]\n\
             origin_responses = [{ path_pattern = '/static/*', default_ttl_seconds = 86400 },\
             { path_pattern = '/*', default_ttl_seconds = 60 }]",
        );
    }

    #[test]
    fn durations_sizes_and_single_values_are_read_at_any_depth() {
        same(
            "[site]\nname = 'a'\norigin = 3000\nignore_cookies = 'x'\n\
             default_cache_behavior.cache_policy = { default_ttl_seconds = '10m', \
             collapse_timeout_ms = '2s', cookies.whitelist = 'id' }\n\
             rules = [{ bandwidth_limit.bytes_per_second = '1M' }, { rate_limit = { requests = 1, per = 5 } },\
             { request_headers.set = { ttl_seconds = '1m' } }]",
            "[[site]]\nname = 'a'\norigin = 'http://127.0.0.1:3000'\nignore_cookies = ['x']\n\
             default_cache_behavior.cache_policy = { default_ttl_seconds = 600, \
             collapse_timeout_ms = 2000, cookies.whitelist = ['id'] }\n\
             rules = [{ bandwidth_limit.bytes_per_second = 1048576 }, { rate_limit = { requests = 1, per = '5' } },\
             { request_headers.set = { ttl_seconds = '1m' } }]",
        );
    }

    #[test]
    fn signed_origin_is_reached_over_https_unless_it_says_otherwise() {
        for (keys, uses_tls, server) in [
            ("domain_name = 's3'", true, "s3:443"),
            ("domain_name = 's3:9000'", true, "s3:9000"),
            ("domain_name = 's3:9000', protocol_policy = 'http-only'", false, "s3:9000"),
            ("domain_name = 's3', http_port = 9000", false, "s3:9000"),
            ("domain_name = 'tunnel://s3'", false, "tunnel://s3"),
            ("domain_name = 'local://a'", false, "local://a"),
        ] {
            let access = "access = { kind = 's3', region = 'eu', credentials = 'env' }";
            let table = format!("{{ {keys}, {access} }}");
            for origins in ["origins = [@]", "origins = @", "origin = [@]"] {
                let text = format!("[[site]]\nname = 'a'\n{}", origins.replace('@', &table));
                let site = Site::parse(&text).unwrap_or_else(|e| panic!("{e}"));
                let origin = &site.distribution[0].origins[0];
                assert_eq!((origin.uses_tls(false), &*origin.server()), (uses_tls, server));
            }
        }
    }

    #[test]
    fn https_reaches_the_behaviors_of_a_preset() {
        let text = "[[site]]\nname = 'a'\ndomains = 'a.example'\norigin = 'a'\nhttps = true\n\
            preset = 'wordpress'";
        let site = Site::parse(text).unwrap();
        assert_eq!(site.with_https, [site.distribution[0].name.clone()]);
        for (at, behavior) in site.distribution[0].behaviors() {
            let redirects = model::behavior::ViewerProtocolPolicy::RedirectToHttps;
            assert_eq!(behavior.viewer_protocol_policy, redirects, "{at}");
        }
    }
}
