//! Placeholders of other products, which rules would send as text.

use model::Distribution;
use model::rule::{Target, Variable};

use crate::Warnings;

/// The names that nginx, Caddy and Apache have for each variable.
pub(crate) const NAMES: [(Variable, &[&str]); 5] = [
    (Variable::Address, &["address", "remote_addr", "remote_host", "client_ip", "remote_ip"]),
    (Variable::Host, &["host", "http_host", "server_name", "hostport"]),
    (Variable::Scheme, &["scheme", "request_scheme"]),
    (Variable::Country, &["country", "geoip_country_code"]),
    (Variable::RequestId, &["request_id", "uuid", "unique_id"]),
];

pub(crate) fn check(site: &Distribution, warnings: &mut Warnings) {
    for (at, rule) in site.rules.iter().enumerate() {
        let headers = [
            ("request_headers", &rule.request_headers),
            ("response_headers", &rule.response_headers),
        ];
        for (key, changes) in headers {
            for (name, value) in changes.iter().flat_map(|it| &it.set) {
                if let Some(message) = in_text(value.as_str()) {
                    warnings.add(format!("rules[{at}].{key}.set.{name}"), message);
                }
            }
        }
        let targets = [
            ("redirect.to", rule.redirect.as_ref().and_then(|it| it.to.as_ref())),
            ("rewrite", rule.rewrite.as_ref()),
        ];
        for (key, target) in targets {
            if let Some(message) = target.and_then(in_target) {
                warnings.add(format!("rules[{at}].{key}"), message);
            }
        }
        let mut paths = rule.when.and_negated().flat_map(|when| &when.path);
        if let Some(name) = paths.find_map(|path| named_segment(path.canonical())) {
            warnings.add(
                format!("rules[{at}].when"),
                format!("{name} matches only that text: write *"),
            );
        }
    }
}

fn in_target(target: &Target) -> Option<String> {
    let text = target.as_str();
    let found = [":splat", "*"].into_iter().find(|it| text.contains(it)).or(named_segment(text));
    let message =
        |it| format!("{it} is sent as text: $1 to $9 are what each * of the path has matched");
    found.map(message).or_else(|| in_text(text))
}

/// The first segment such as `:id`, `{id}`, `<id>` or `[id]`.
pub(crate) fn named_segment(path: &str) -> Option<&str> {
    let marks = [(":", ""), ("{", "}"), ("%7B", "%7D"), ("<", ">"), ("%3C", "%3E"), ("[", "]")];
    path.split(['/', '?']).find(|segment| {
        let name = marks.iter().find_map(|it| segment.strip_prefix(it.0)?.rsplit_once(it.1));
        let name = name.filter(|(_, rest)| rest.is_empty() || rest.starts_with('.'));
        name.is_some_and(|it| it.0.trim_start_matches(['[', '.']).starts_with(char::is_alphabetic))
    })
}

/// About the first `$name`, `${name}` or `{name}` that is no variable.
fn in_text(text: &str) -> Option<String> {
    let mut starts = text.match_indices(['$', '{']).map(|(at, _)| at);
    starts.find_map(|at| {
        let rest = &text[at..];
        let inner = rest.strip_prefix("${").unwrap_or(&rest[1..]);
        let name = inner.split(|it| !is_in_name(it) && it != '.').next()?;
        let is_closed = inner[name.len()..].starts_with('}');
        let is_part = rest.starts_with('{') && (text[..at].ends_with('$') || !is_closed);
        // A password's hash has `$` within a word.
        let is_in_word = !is_closed && text[..at].ends_with(char::is_alphanumeric);
        if is_part
            || is_in_word
            || !name.starts_with(char::is_alphabetic)
            || Variable::leading(rest).is_some()
        {
            return None;
        }
        let last = name.rsplit('.').next()?.to_ascii_lowercase();
        let advice = match NAMES.iter().find(|(_, names)| names.contains(&last.as_str())) {
            Some((variable, _)) => format!("write {}", variable.as_str()),
            None => format!("the variables are {}", Variable::ALL.map(Variable::as_str).join(", ")),
        };
        let end = rest.len() - inner.len() + name.len() + usize::from(is_closed);
        Some(format!("{} is sent as text: {advice}", &rest[..end]))
    })
}

fn is_in_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_'
}
