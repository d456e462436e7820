//! Guards that cannot work, and so leave open what they are meant to close.

use model::Distribution;
use model::rule::Mode;

use crate::placeholders::named_segment;
use crate::{Warnings, invisible_character};

pub(crate) fn check(site: &Distribution, warnings: &mut Warnings) {
    for (at, rule) in site.rules.iter().enumerate().filter(|(_, it)| it.mode == Mode::Enforce) {
        let exempts = site.rules[at + 1..]
            .iter()
            .any(|it| it.block || it.challenge || it.rate_limit.is_some());
        if rule.allow && !exempts && site.origin_budget.is_none() {
            let message = "refuses nobody: it only exempts from the blocks, rate limits and \
                challenges of later rules. To refuse everybody else, add a rule with block = true";
            warnings.add_exposure(format!("rules[{at}].allow"), message.to_owned());
        }
        let protects = rule.is_guard() || rule.bypass_cache || rule.rate_limit.is_some();
        let exceptions = rule.when.not.iter().flat_map(|it| &it.path).filter(|_| rule.allow);
        let paths = rule.when.path.iter().filter(|_| protects).chain(exceptions);
        for path in paths.map(|it| it.canonical()) {
            let placeholder = named_segment(path).map(|name| {
                format!("{name} matches only that text, so the rule protects nothing: write *, or use path_regex")
            });
            let regex = is_like_regex(path)
                .then(|| "is no regular expression: write *, or use path_regex".into());
            let list = is_like_list(path).then(|| {
                "is one path: write a list such as [\"/a/*\", \"/b/*\"], without spaces".into()
            });
            let message = placeholder.or(regex).or(list);
            if let Some(message) = message.or_else(|| invisible_character(path)) {
                warnings.add_exposure(format!("rules[{at}].when.path"), message);
            }
        }
        let regexes = rule.when.path_regex.iter().filter(|_| protects);
        if regexes.map(|it| it.literal_start()).any(|it| !it.is_empty() && it[0] != b'/') {
            let message = "never matches, since every path begins with a slash: write ^/";
            warnings.add_exposure(format!("rules[{at}].when.path_regex"), message.to_owned());
        }
    }
    if site.client_roots.is_some() && site.rules.iter().all(|it| it.client_certificate.is_none()) {
        let message = "no certificate is required: add a rule with client_certificate = {}";
        warnings.add_exposure("client_roots".to_owned(), message.to_owned());
    }
}

/// Several paths in one text, or one with a space at its end.
fn is_like_list(path: &str) -> bool {
    [",/", "%20/", "|/", "%7C/"].iter().any(|it| path.contains(it)) || path.ends_with("%20")
}

/// `/.*` and `/*/.*` are meant for hidden files, and `/c$` is a share of Windows.
fn is_like_regex(path: &str) -> bool {
    let last = path.rsplit('/').next().unwrap_or(path);
    path.strip_suffix("/.*").is_some_and(|it| !it.is_empty() && !it.ends_with('*'))
        || last.ends_with('$') && last.len() > 2
        || ["/.+", "(.*)", "]+", ".{", ".%7B"].iter().any(|it| path.contains(it))
        || path.contains('(') && (path.contains('|') || path.contains("%7C"))
}

#[cfg(test)]
mod tests {
    #[test]
    fn guard_that_cannot_work_is_refused_but_a_stored_one_is_only_named() {
        let block = |path| format!("[[rules]]\nwhen.path = '{path}'\nblock = true");
        let allow = "[[rules]]\nwhen.address = '192.0.2.0/24'\nallow = true";
        let refuse = |when| format!("[[rules]]\n{when}\nblock = true");
        let jwt = "[[rules]]\njwt = { jwks_url = 'https://sso.example/keys', algorithm = 'RS256' }";
        let fixed =
            "[[cache_behaviors]]\npath_pattern = '/u/:id/*'\nfixed_response.response_code = 403";
        let key = "default_cache_behavior.cache_policy.query_strings.whitelist = ['id,page']";
        for (keys, expected) in [
            (block("/users/:id/admin"), Some("rules[0].when.path")),
            (block("/users/:id"), Some("rules[0].when.path")),
            (block("/users/{id}/admin"), Some("rules[0].when.path")),
            (block("/admin\u{200b}/*"), Some("rules[0].when.path")),
            (block("/users/:id.json"), Some("rules[0].when.path")),
            (block("/admin/.*$"), Some("rules[0].when.path")),
            (block("/wiki/Special:Users"), None),
            (block("/admin/*,/staff/*"), Some("rules[0].when.path")),
            (block("/admin/* /staff/*"), Some("rules[0].when.path")),
            (block("/admin/*|/staff/*"), Some("rules[0].when.path")),
            (block("/admin/* "), Some("rules[0].when.path")),
            (block("/My Files/a,b"), None),
            (refuse("when.path_regex = '^admin/'"), Some("rules[0].when.path_regex")),
            (refuse("when.path_regex = 'admin/'"), None),
            (refuse("when.path_regex = '^a?/admin/'"), None),
            (block("/users/[id]/admin"), Some("rules[0].when.path")),
            (block("/admin/.*"), Some("rules[0].when.path")),
            (block("/users/{id}.json"), Some("rules[0].when.path")),
            (block("/docs/[...slug]"), Some("rules[0].when.path")),
            (block("/*.php$"), Some("rules[0].when.path")),
            (block("/admin/.+"), Some("rules[0].when.path")),
            (block("/(admin|staff)/*"), Some("rules[0].when.path")),
            (refuse("when.header.user-agent = 'ChatGPT-User'"), Some("rules[0].when.header")),
            (block("/admin/(.*)"), Some("rules[0].when.path")),
            (block("/*.(php|asp)"), Some("rules[0].when.path")),
            (block("/*.{php,asp}"), Some("rules[0].when.path")),
            (block("/users/[0-9]+"), Some("rules[0].when.path")),
            (block("/dl/[Group]*"), None),
            (block("/.*"), None),
            (block("/<script*"), None),
            (block("/share/c$"), None),
            (refuse("when.header.user-agent = 'node'"), None),
            (refuse("when.host = 'b.example'"), Some("rules[0].when.host")),
            (refuse("when.host = ['a.example', 'b.example']"), None),
            (refuse("when.header.user-agent = 'GPTBot'"), Some("rules[0].when.header")),
            (jwt.to_owned(), Some("rules[0].jwt")),
            (fixed.to_owned(), Some("cache_behaviors[0].path_pattern")),
            (key.to_owned(), Some("default_cache_behavior.cache_policy.query_strings")),
            (allow.to_owned(), Some("rules[0].allow")),
            (format!("{allow}\n[[rules]]\nblock = true"), None),
            ("client_roots = '-----BEGIN CERTIFICATE-----'".to_owned(), Some("client_roots")),
        ] {
            let text = format!("name = 'a'\naliases = ['a.example']\norigin = 'a'\n{keys}");
            let mut site = toml::from_str(&text).unwrap();
            let named = crate::exposures(&site).first().map(|it| it.key.clone());
            assert_eq!(named.as_deref(), expected, "{keys}");
            assert_eq!(crate::prepare(&mut site).is_err(), expected.is_some(), "{keys}");
        }
    }
}
