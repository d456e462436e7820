//! Any text of a site: variables where none is replaced, and characters that nobody sees.

use model::Distribution;
use model::redirect_list::ListedRedirect;
use serde_json::Value;

use crate::Warnings;
use crate::placeholders::NAMES;

/// The keys of a rule that have variables, which `placeholders` checks.
const WITH_VARIABLES: [&str; 4] =
    [".request_headers.set.", ".response_headers.set.", ".redirect.to", ".rewrite"];

/// A warning if `text` has one, also as an escape. Joiners are left out, since words have them.
pub fn invisible_character(text: &str) -> Option<String> {
    let decoded = model::percent::decode(text.as_bytes());
    let is_invisible = |it: &char| matches!(it, '\u{a0}' | '\u{ad}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}');
    let found = String::from_utf8_lossy(&decoded).chars().find(is_invisible)?;
    Some(format!(
        "has the invisible character U+{:04X}, which counts: unless it is meant, type this anew",
        u32::from(found)
    ))
}

/// The same for the source or the target of a listed redirect.
pub(crate) fn invisible_in_redirect(row: &ListedRedirect) -> Option<String> {
    let texts = [Some(row.from.path.as_str()), row.to.as_ref().map(|to| to.as_str())];
    // All of these characters are beyond ASCII, and a list may have 200,000 rows.
    let mut candidates =
        texts.into_iter().flatten().filter(|it| it.contains('%') || !it.is_ascii());
    candidates.find_map(|text| Some(format!("{text:.80} {}", invisible_character(text)?)))
}

pub(crate) fn check(site: &Distribution, warnings: &mut Warnings) {
    visit("", &serde_json::to_value(site).unwrap_or_default(), warnings);
}

fn visit(key: &str, value: &Value, warnings: &mut Warnings) {
    match value {
        Value::Object(table) => table.iter().for_each(|(name, it)| {
            visit(format!("{key}.{name}").trim_start_matches('.'), it, warnings)
        }),
        Value::Array(list) => list
            .iter()
            .enumerate()
            .for_each(|(at, it)| visit(&format!("{key}[{at}]"), it, warnings)),
        Value::String(text) => {
            let is_page = key.ends_with(".body") || key.ends_with(".html");
            let has_variables =
                key.starts_with("rules[") && WITH_VARIABLES.iter().any(|it| key.contains(it));
            let found = [
                (!is_page).then(|| invisible_character(text)),
                (!has_variables).then(|| variable(text, is_page)),
            ];
            found.into_iter().flatten().flatten().for_each(|message| warnings.add(key, message));
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// The text may be a secret, so only known names are quoted. A page's scripts have `${…}` of their own.
fn variable(text: &str, is_page: bool) -> Option<String> {
    let text = text.contains('$').then(|| text.replace("%7B", "{").replace("%7D", "}"))?;
    let found = text.split('$').skip(1).find_map(|rest| {
        let inner = rest.strip_prefix('{');
        let name = inner
            .unwrap_or(rest)
            .split(|it: char| !it.is_ascii_alphanumeric() && it != '_')
            .next()?;
        let is_closed =
            inner.is_some_and(|it| !name.is_empty() && it[name.len()..].starts_with('}'));
        match NAMES.iter().any(|(_, names)| names.contains(&name)) {
            true => Some(if is_closed { format!("${{{name}}}") } else { format!("${name}") }),
            false => (is_closed && !is_page).then(|| "${…}".to_owned()),
        }
    })?;
    Some(format!(
        "{found} stays as it is written: only the headers and targets of rules have variables"
    ))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn invisible_character_in_a_redirect_list_gets_a_warning() {
        for (from, to, count) in [("/a\u{200b}", "/b", 1), ("/a", "/b\u{feff}", 1), ("/ä", "/b", 0)]
        {
            let list = json!({ "name": "moved", "redirects": [{ "from": from, "to": to }] });
            let list: model::RedirectList = serde_json::from_value(list).unwrap();
            let found = crate::prepare_document(&mut list.into()).unwrap();
            assert_eq!(found.len(), count, "{found:?}");
            assert!(found.iter().all(|it| it.message.contains("invisible character U+")));
        }
    }

    #[test]
    fn text_without_its_effect_gets_a_warning() {
        let block = |when| json!({ "rules": [{ "when": when, "block": true }] });
        let respond = |body| json!({ "rules": [{ "respond": { "status": 503, "body": body } }] });
        for (mut site, expected) in [
            (respond("ref ${request_id}"), Some("rules[0].respond.body: ${request_id} stays")),
            (respond("<script>`${price}`</script> for $5"), None),
            (block(json!({ "header": { "x-key": "${SECRET}" } })), Some("${…} stays")),
            (block(json!({ "query": { "a": "admin\u{200b}" } })), Some("U+200B")),
            (block(json!({ "header": { "user-agent": "GPTBot" } })), Some("write \"*GPTBot*\"")),
            (block(json!({ "header": { "user-agent": ["*GPTBot*", "", "curl/8.5.0"] } })), None),
            (json!({ "origin": "app/$host" }), Some("origin_path: $host stays")),
            (json!({ "origin": "unix:/run/app.sock" }), Some("local://shop")),
            (json!({ "origin": "local://blog" }), Some("local://shop")),
            (json!({ "origin": "local://shop via=node-1" }), None),
        ] {
            site["name"] = "shop".into();
            site.as_object_mut().unwrap().entry("origin").or_insert("app".into());
            let found = crate::inspect(&serde_json::from_value(site).unwrap());
            assert_eq!(found.len(), expected.iter().len(), "{expected:?}: {found:?}");
            assert!(expected.is_none_or(|it| found[0].to_string().contains(it)), "{found:?}");
        }
    }
}
