//! The files that rules name. The mesh gets their content: `htpasswd_file` becomes `users`,
//! `key_file` becomes `key` or `jwks`, `secret_file` and `secret_env` become `secret`, and the `file`
//! or `csv_file` of a redirect list becomes its `redirects`.

mod htpasswd;
mod public_keys;
mod redirects;

use std::borrow::Cow;
use std::ops::Range;
use std::sync::LazyLock;

use model::FieldValue;
use model::limits::rules::REDIRECT_LIST_BYTES_MAX;
use model::redact::NOT_SHOWN;
use model::redirect_list::ListedRedirect;
use model::rule::Jwk;
use toml::Spanned;
use toml::de::{DeArray, DeTable, DeValue};

use super::contents::{Unusable, tables};
use super::sources::Sources;
use public_keys::PublicKeys;

const HTPASSWD_BYTES_MAX: usize = 4 << 20;

/// Where a value stands in the site's file.
type Span = Range<usize>;

/// Puts the content of these files into `root`, the table of a site's file. Returns the keys and
/// messages of warnings.
pub(super) fn read(
    root: &mut DeTable<'_>,
    sources: Sources<'_>,
) -> Result<Vec<(String, String)>, Unusable> {
    let file = |name: &str, bytes_max| sources.file(name, bytes_max);
    for (at, distribution) in tables(root, "distribution") {
        for (rule_at, rule) in tables(distribution, "rules") {
            let at = |action| format!("distribution[{at}].rules[{rule_at}].{action}");
            if let Some(DeValue::Table(basic)) = rule.get_mut("basic_auth").map(Spanned::get_mut) {
                replace(basic, &at("basic_auth"), ("htpasswd_file", "users"), |name, span| {
                    let users = match sources {
                        Sources::Public(_) => Ok([("user".into(), NOT_SHOWN.into())].into()),
                        _ => htpasswd::parse(&file(name, HTPASSWD_BYTES_MAX)?),
                    };
                    let users = users.map_err(|problem| format!("{name}: {problem}"))?;
                    Ok(table(users.into_iter().map(|(user, hash)| (user, string(hash))), span))
                })?;
            }
            if let Some(DeValue::Table(jwt)) = rule.get_mut("jwt").map(Spanned::get_mut) {
                read_key_file(jwt, &at("jwt"), sources)?;
                replace(jwt, &at("jwt"), ("secret_file", "secret"), |name, _| {
                    secret(&sources.secret_file(name)?)
                })?;
                replace(jwt, &at("jwt"), ("secret_env", "secret"), |name, _| {
                    secret(&sources.variable(name)?)
                })?;
            }
        }
    }
    let hosts = hosts(root);
    let mut warnings = Vec::new();
    for (at, list) in tables(root, "redirect_list") {
        let at = format!("redirect_list[{at}]");
        for key in ["file", "csv_file"] {
            replace(list, &at, (key, "redirects"), |name, span| {
                let read = redirects::parse(&file(name, 2 * REDIRECT_LIST_BYTES_MAX)?, &hosts);
                let (rows, notes) = read.map_err(|problem| format!("{name}: {problem}"))?;
                warnings.extend(
                    notes.iter().map(|it| (format!("{at}.{key}"), format!("{name}: {it}"))),
                );
                let mut list = DeArray::new();
                for redirect in rows.iter() {
                    list.push(Spanned::new(span.clone(), row(redirect, span)?));
                }
                Ok(DeValue::Array(list))
            })?;
        }
    }
    Ok(warnings)
}

fn read_key_file(jwt: &mut DeTable<'_>, at: &str, sources: Sources<'_>) -> Result<(), Unusable> {
    let Some(name) = jwt.get("key_file") else { return Ok(()) };
    let name = name.get_ref().as_str().unwrap_or_default();
    let keys = sources.path(name).and_then(|path| {
        let text = text::read(path, text::pem::BYTES_MAX).map_err(|it| it.to_string())?;
        public_keys::parse(&text).map_err(|problem| format!("{name}: {problem}"))
    });
    let to = if matches!(keys, Ok(PublicKeys::Jwks(_))) { "jwks" } else { "key" };
    replace(jwt, at, ("key_file", to), |_, span| match keys? {
        PublicKeys::Pem(pem) => Ok(string(pem)),
        PublicKeys::Jwks(keys) => {
            let members = |key: Jwk| key.0.into_iter().map(|(name, value)| (name, string(value)));
            let item = |key| Spanned::new(span.clone(), table(members(key), span));
            Ok(DeValue::Array(keys.into_iter().map(item).collect()))
        }
    })
}

/// The aliases of the file's distributions. Without any, a list may be for every host.
fn hosts(root: &mut DeTable<'_>) -> Vec<String> {
    let aliases = |site: &DeTable<'_>| match site.get("aliases").map(Spanned::get_ref) {
        Some(DeValue::Array(all)) => {
            all.iter().filter_map(|it| Some(it.get_ref().as_str()?.to_owned())).collect()
        }
        Some(_) | None => vec!["*".to_owned()],
    };
    let all = Vec::from_iter(tables(root, "distribution").flat_map(|(_, site)| aliases(site)));
    if all.is_empty() { vec!["*".to_owned()] } else { all }
}

fn row<'a>(redirect: &ListedRedirect, span: &Span) -> Result<DeValue<'a>, String> {
    let ListedRedirect { from, to, status, keep_query, force } = redirect;
    let status = DeValue::parse(status_text(*status)).map_err(|it| it.to_string())?;
    let values = [
        ("from", Some(string(from.to_string()))),
        ("to", to.as_ref().map(|to| string(to.to_string()))),
        ("status", Some(status.into_inner())),
        ("keep_query", (!keep_query).then_some(DeValue::Boolean(false))),
        ("force", force.then_some(DeValue::Boolean(true))),
    ];
    Ok(table(values.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?))), span))
}

/// Replaces the key `from` of `table`, which stands `at` that path, by `to` with what `load` reads.
fn replace<'a>(
    table: &mut DeTable<'a>,
    at: &str,
    (from, to): (&str, &'static str),
    load: impl FnOnce(&str, &Span) -> Result<DeValue<'a>, String>,
) -> Result<(), Unusable> {
    let Some((key, name)) = table.remove_entry(from) else { return Ok(()) };
    let unusable = |problem| Unusable { key: format!("{at}.{from}"), problem };
    if table.contains_key(to) {
        return Err(unusable(format!("write either {from} or {to}")));
    }
    let text =
        name.get_ref().as_str().ok_or_else(|| unusable("expected a name in quotes".into()))?;
    let value = load(text, &name.span()).map_err(unusable)?;
    table.insert(Spanned::new(key.span(), Cow::Borrowed(to)), Spanned::new(name.span(), value));
    Ok(())
}

/// No error quotes it.
fn secret(text: &str) -> Result<DeValue<'static>, String> {
    let secret = FieldValue::parse(text.trim());
    secret.map(|it| string(it.into())).map_err(|_| "expected one line of printable ASCII".into())
}

/// The parser makes integers only from text that outlives them.
fn status_text(status: u16) -> &'static str {
    static ALL: LazyLock<String> = LazyLock::new(|| (100..600).map(|it| it.to_string()).collect());
    &ALL[usize::from(status - 100) * 3..][..3]
}

fn string(text: String) -> DeValue<'static> {
    DeValue::String(text.into())
}

fn table<'a>(entries: impl Iterator<Item = (String, DeValue<'a>)>, span: &Span) -> DeValue<'a> {
    let entry = |(key, value): (String, _)| {
        (Spanned::new(span.clone(), key.into()), Spanned::new(span.clone(), value))
    };
    DeValue::Table(entries.map(entry).collect())
}
