//! Each rule, with a site that breaks it and the nearest one that does not.

use model::Distribution;

use crate::{inspect, prepare};

mod keys;
mod precedence;

/// A site with these keys, and with an origin unless they have one.
fn site(keys: &str) -> Distribution {
    let has_origin = keys.starts_with("origins") || keys.starts_with("[[origins]]");
    let origin = if has_origin { "" } else { "origin = 'http://app'" };
    toml::from_str(&format!("name = 't'\n{origin}\n{keys}")).unwrap()
}

/// What a write of the site reports: its error, or its warnings.
fn report(keys: &str) -> Vec<String> {
    match prepare(&mut site(keys)) {
        Ok(warnings) => warnings.iter().map(|warning| format!("warning: {warning}")).collect(),
        Err(misfit) => vec![format!("error: {misfit}")],
    }
}

/// Checks that the report is one line with the parts of `expect`, which `…` separates; or that
/// there is none, if `expect` is empty.
#[track_caller]
fn check(keys: &str, expect: &str) {
    let lines = report(keys);
    assert_eq!(lines.len(), usize::from(!expect.is_empty()), "{keys}\n{lines:#?}");
    for line in lines {
        assert!(expect.split('…').all(|part| line.contains(part)), "{keys}\n{line}");
    }
}

#[test]
fn values_with_one_meaning_are_rewritten_and_reported_if_stored() {
    let cors =
        |keys: &str| format!("[default_cache_behavior.response_headers_policy.cors]\n{keys}");
    let allowed = |origin: &str| cors(&format!("allow_origins = ['{origin}']"));
    let origin = |keys: &str| format!("origins = [{{ {keys} }}]");
    let tls = "protocol_policy = 'https-only'";
    for (given, meant) in [
        ("aliases = ['.t.example']".into(), "aliases = ['t.example', '*.t.example']".into()),
        ("aliases = ['.t.x', 't.x']".into(), "aliases = ['*.t.x', 't.x']".into()),
        ("aliases = ['.t.x', 't.x', '*.t.x']".into(), "aliases = ['t.x', '*.t.x']".into()),
        (origin("domain_name = 'a:3000'"), origin("domain_name = 'a', http_port = 3000")),
        (
            origin("domain_name = 'a.:81', http_port = 81"),
            origin("domain_name = 'a.', http_port = 81"),
        ),
        (origin("domain_name = '[::1]:81'"), origin("domain_name = '[::1]', http_port = 81")),
        (origin("domain_name = 'bücher.x'"), origin("domain_name = 'xn--bcher-kva.x'")),
        (
            origin(&format!("domain_name = 'a:8443', {tls}")),
            origin(&format!("domain_name = 'a', https_port = 8443, {tls}")),
        ),
        (allowed("https://a.example/"), allowed("https://a.example")),
        (allowed("https://a.example:443"), allowed("https://a.example")),
        (allowed("http://*.example:80/*"), allowed("http://*.example")),
        (allowed("http://a.example:443/"), allowed("http://a.example:443")),
        (
            cors("allow_origins = ['*']\nallow_methods = ['patch']"),
            cors("allow_origins = ['*']\nallow_methods = ['PATCH']"),
        ),
    ] {
        let mut written = site(&given);
        let stored = inspect(&written);
        assert!(stored[0].message.contains("apply the site again"), "{given}");
        assert_eq!(prepare(&mut written), Ok(Vec::new()), "{given}");
        assert_eq!(written, site(&meant), "{given}");
        assert_eq!(inspect(&written), [], "{given}");
    }
}

#[test]
fn domain_name_without_one_meaning_is_refused() {
    for (keys, expect) in [
        ("'a:81', http_port = 82", "contradicts http_port = 82"),
        ("'a:81', protocol_policy = 'match-viewer'", "match-viewer uses two"),
        ("'https://a'", "the scheme belongs in protocol_policy"),
        ("'::1'", "write \"[::1]\""),
    ] {
        let expect = format!("error: origins[0].domain_name…{expect}");
        check(&format!("origins = [{{ domain_name = {keys} }}]"), &expect);
    }
}

#[test]
fn stored_distribution_that_is_refused_today_loads_with_a_warning() {
    let stored = site(
        "cache_behaviors = [{ path_pattern = '*' }, \
         { path_pattern = '/a', trusted_key_groups = ['g'] }]",
    );
    assert_eq!(stored.check(), Ok(()));
    assert!(inspect(&stored)[0].is_exposure);
}

#[test]
fn role_of_a_stream_has_no_effect() {
    let warnings = |role: &str| {
        let text = format!(
            "[[real_time_log_configs]]\nname = 'a'\nsampling_rate = 1\nfields = ['c-ip']\n\
             [[real_time_log_configs.end_points]]\nstream_type = 'Kinesis'\n\
             kinesis_stream_config = {{ {role} stream_arn = 'arn:aws:kinesis:eu:1:stream/a' }}"
        );
        crate::definitions(&toml::from_str(&text).unwrap())
    };
    assert_eq!(warnings(""), []);
    assert!(warnings("role_arn = 'r',")[0].key.ends_with("kinesis_stream_config.role_arn"));
}

#[test]
fn named_policy_is_normalized_and_gets_warnings_with_its_own_keys() {
    use model::resource::{Document, Kind};
    let read = |origin: &str| {
        let text = format!("name = 'p'\ncors.allow_origins = ['{origin}', '*']");
        let table: toml::Table = toml::from_str(&text).unwrap();
        Document::deserialize_as(Kind::ResponseHeadersPolicy, table).unwrap()
    };
    let mut policy = read("https://a.example:443/");
    let warnings = crate::prepare_document(&mut policy).unwrap();
    assert_eq!(policy, read("https://a.example"));
    assert_eq!(warnings.iter().map(|it| &it.key).collect::<Vec<_>>(), ["cors.allow_origins[0]"]);
}

#[test]
fn placeholders_of_other_products_are_named() {
    let header = |value: &str| format!("rules = [{{ request_headers.set.A = '{value}' }}]");
    let to = |target: &str| format!("rules = [{{ when.path = '/a/*', redirect.to = '{target}' }}]");
    check(&header("$remote_addr"), "$remote_addr is sent as text: write ${address}");
    check(&header("id={http.request.uuid}"), "{http.request.uuid}…${request_id}");
    check(&header("${city}"), "${city}…the variables are");
    check(&header(r#"${scheme}://${host} {"a":1} $2y$10$abc"#), "");
    check(&to("/b/:splat"), ":splat…$1");
    check(&to("/b/*"), "* is sent as text");
    check(&to("/b{uri}"), "{uri}");
    check(&to("/b?$args"), "error…${host}");
    check(&to("${scheme}://www.${host}/File:$1"), "");
    check("rules = [{ when.path = '/a/:id', block = true }]", ":id matches only");
}

#[test]
fn rewrite_that_leaves_its_origin_is_named() {
    let site = |more: &str| {
        format!(
            "origins = [{{ id = 'a', domain_name = 'a' }}, {{ id = 'b', domain_name = 'b' }}]
            default_cache_behavior.target_origin_id = 'a'
            cache_behaviors = [{{ path_pattern = '/b/*', target_origin_id = 'b' }}]
            rules = [{{ when.path = '/b/*', rewrite = '/$1'{more} }}]"
        )
    };
    check(&site(""), "rules[0].rewrite…origin = \"b\"");
    check(&site(", origin = 'b'"), "");
    check(&site(", origin = 'c'"), "error…expected one of: a, b");
}
