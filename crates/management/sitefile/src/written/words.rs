//! Says in words what a parser refused. Its own messages name types of the program, such as `u16`,
//! and list every possible key.

use crate::schema::SITE;

/// How similar a name must be to be suggested: 1 is equal.
const SIMILAR: f64 = 0.75;

/// A parser's message about the key `path` of a site's file in plain words, with the right form.
pub(super) fn explain(path: &str, message: &str) -> String {
    if let Some(rest) = message.strip_prefix("unknown field ") {
        return unknown_key(path.rsplit_once('.').map_or("", |(table, _)| table), rest);
    }
    let words = plain(message);
    let is_about_type = words.starts_with("expected ") && !words.contains(", such as ");
    let missing = words.strip_prefix("the key \"").and_then(|it| it.strip_suffix("\" is missing"));
    let example = match missing {
        Some(key) => SITE.example(&format!("{path}.{key}")),
        None => SITE.example(path).filter(|_| is_about_type && path.contains('.')),
    };
    match example {
        Some(example) => format!("{words}. For example: {example}"),
        None => words,
    }
}

/// `rest` has a key of the table at `path`, and then those that the parser knows there.
fn unknown_key(path: &str, rest: &str) -> String {
    let given = rest.split('`').nth(1).unwrap_or_default();
    let known = SITE.keys_at(path);
    let places = SITE.places_of(given, path);
    if known.is_empty() || known.contains(&given) {
        return unknown("unknown key", rest);
    } else if places.is_empty() {
        return suggest("unknown key", given, &known);
    }
    let longer = known.iter().find(|key| key.starts_with(given));
    let here = longer.map(|key| format!(", or did you mean \"{key}\"?")).unwrap_or_default();
    format!("the key \"{given}\" belongs in {}{here}", places.join(" or "))
}

/// A parser's message about a value in plain words.
pub fn plain(message: &str) -> String {
    if let Some(rest) = message.strip_prefix("unknown variant ") {
        return unknown("unknown value", rest);
    }
    if message == "missing field `origins`" {
        return "the key \"origin\" is missing".into();
    }
    if let Some(key) = message.strip_prefix("missing field ") {
        return format!("the key {} is missing", key.replace('`', "\""));
    }
    match message {
        "duplicate field `origins`" => {
            return "write either origin or origins: origin = \"URL\" is \
            short for a list of one"
                .into();
        }
        "wanted string or table" => return "expected text in quotes, or a table".into(),
        _ => {}
    }
    let kinds = ["invalid type: ", "invalid value: "];
    let rest = kinds.into_iter().find_map(|kind| message.strip_prefix(kind));
    match rest.and_then(|rest| rest.split_once(", expected ")) {
        Some(("unit variant", _)) => {
            "expected a table with a list, such as { whitelist = [\"name\"] }".into()
        }
        Some(("map", "a sequence")) => {
            "expected a list, found one table: put its name in double brackets, [[ and ]]".into()
        }
        Some((found, expected)) => misread(found, expected),
        None => message.to_owned(),
    }
}

fn misread(found: &str, expected: &str) -> String {
    let words = match expected {
        "u16" => "a whole number from 0 to 65535",
        "u32" => "a whole number from 0 to 4294967295",
        "u64" | "usize" => "a whole number from 0",
        "f32" | "f64" => "a number",
        "a boolean" => "true or false",
        "a string" => "text in quotes",
        "a sequence" => "a list in [ and ]",
        "a map" => "a table",
        _ if expected.starts_with("struct ") => "a table",
        other => other,
    };
    let found = match found {
        "sequence" => "a list".to_owned(),
        "map" => "a table".to_owned(),
        _ => {
            let kinds = ["string ", "integer ", "boolean ", "floating point "];
            let value = kinds.into_iter().find_map(|kind| found.strip_prefix(kind));
            value.unwrap_or(found).replace('`', "")
        }
    };
    let choices = expected.split([' ', ',', '"']).filter(|word| !word.is_empty());
    let meant =
        found.strip_prefix('"').and_then(|text| nearest(text.trim_end_matches('"'), choices));
    match meant.filter(|_| words == expected) {
        Some(meant) => format!("unknown value {found}, did you mean \"{meant}\"?"),
        None => format!("expected {words}, found {found}"),
    }
}

/// `rest` has the unknown name and then the known ones, each between backticks.
fn unknown(what: &str, rest: &str) -> String {
    let mut names = rest.split('`').skip(1).step_by(2);
    let given = names.next().unwrap_or_default();
    suggest(what, given, &names.collect::<Vec<_>>())
}

fn suggest(what: &str, given: &str, known: &[&str]) -> String {
    match nearest(given, known.iter().copied()) {
        Some(meant) => format!("{what} \"{given}\", did you mean \"{meant}\"?"),
        None => format!("{what} \"{given}\", expected one of: {}", known.join(", ")),
    }
}

fn nearest<'a>(given: &str, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let given = given.to_lowercase();
    let rated = known.map(|name| (strsim::jaro_winkler(&given, &name.to_lowercase()), name));
    let best = rated.max_by(|one, two| one.0.total_cmp(&two.0));
    best.filter(|(similarity, _)| *similarity >= SIMILAR).map(|(_, name)| name)
}
