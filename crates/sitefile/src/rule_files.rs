//! The files that rules name. The mesh gets their content: `htpasswd_file` becomes `users`,
//! `key_file` becomes `key`, `secret_file` and `secret_env` become `secret`, and the `csv_file` of
//! a redirect list becomes its `redirects`.

mod htpasswd;
mod redirects;

use std::borrow::Cow;
use std::ops::Range;

use model::FieldValue;
use model::limits::rules::REDIRECT_LIST_BYTES_MAX;
use toml::Spanned;
use toml::de::{DeArray, DeTable, DeValue};

use super::contents::{Unusable, tables};
use super::sources::Sources;

const HTPASSWD_BYTES_MAX: usize = 4 << 20;

/// Where a value stands in the site's file.
type Span = Range<usize>;

/// Puts the content of these files into `root`, the table of a site's file.
pub(super) fn read(root: &mut DeTable<'_>, sources: Sources<'_>) -> Result<(), Unusable> {
    let file = |name: &str, bytes_max| sources.file(name, bytes_max);
    for (at, distribution) in tables(root, "distribution") {
        for (rule_at, rule) in tables(distribution, "rules") {
            let at = |action| format!("distribution[{at}].rules[{rule_at}].{action}");
            if let Some(DeValue::Table(basic)) = rule.get_mut("basic_auth").map(Spanned::get_mut) {
                replace(basic, &at("basic_auth"), ("htpasswd_file", "users"), |name, span| {
                    let users = htpasswd::parse(&file(name, HTPASSWD_BYTES_MAX)?);
                    let users = users.map_err(|problem| format!("{name}: {problem}"))?;
                    Ok(table(users.into_iter().map(|(user, hash)| (user, string(hash))), span))
                })?;
            }
            if let Some(DeValue::Table(jwt)) = rule.get_mut("jwt").map(Spanned::get_mut) {
                replace(jwt, &at("jwt"), ("key_file", "key"), |name, _| {
                    text::pem::read(sources.path(name)?).map(string).map_err(|it| it.to_string())
                })?;
                replace(jwt, &at("jwt"), ("secret_file", "secret"), |name, _| {
                    secret(&sources.secret_file(name)?)
                })?;
                replace(jwt, &at("jwt"), ("secret_env", "secret"), |name, _| {
                    secret(&sources.variable(name)?)
                })?;
            }
        }
    }
    for (at, list) in tables(root, "redirect_list") {
        replace(list, &format!("redirect_list[{at}]"), ("csv_file", "redirects"), |name, span| {
            let rows = redirects::parse(&file(name, 2 * REDIRECT_LIST_BYTES_MAX)?);
            let mut list = DeArray::new();
            for row in rows.map_err(|problem| format!("{name}: {problem}"))? {
                let status =
                    DeValue::parse(status_text(row.status)).map_err(|it| it.to_string())?;
                let values =
                    [string(row.from.to_string()), string(row.to.into()), status.into_inner()];
                let row = ["from", "to", "status"].map(String::from).into_iter().zip(values);
                list.push(Spanned::new(span.clone(), table(row, span)));
            }
            Ok(DeValue::Array(list))
        })?;
    }
    Ok(())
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
    ["302", "303", "307", "308"].into_iter().find(|it| it.parse() == Ok(status)).unwrap_or("301")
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
