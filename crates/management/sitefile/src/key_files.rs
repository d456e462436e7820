//! The `key_file` of a DNS provider or a bucket, as name servers and AWS write it. No error quotes it.

use std::collections::BTreeMap;

use regex::Regex;
use text::table::{Cells, Format, Table};

/// Skips comments, and finds a quoted word, a value of YAML, or a bare word.
const TSIG_TOKEN: &str =
    r#"/\*[^\x00]*?\*/|(?://|#)[^\n]*|"([^"]*)"|:[ \t]+([^\n#]*)|([^ \t\n;{}:"-][^ \t\n;{}:"]*)"#;
/// The download of AWS's console.
const AWS_CSV: Format = Format {
    delimiters: b",;\t",
    is_value: |cell| {
        cell.len() > 1 && cell.bytes().all(|it| it.is_ascii_uppercase() || it.is_ascii_digit())
    },
    is_certain: |_| false,
    is_header: |row| column(row, "Access key ID").is_some(),
    fits: |header, _| column(header, "Access key ID").is_some(),
};

/// The value of `key` for a service of this `kind`. A file may also have that value itself.
pub(super) fn parse(kind: &str, content: &str) -> Result<String, String> {
    let lines = content.lines().map(|it| it.split_once(" #").map_or(it, |it| it.0).trim());
    let is_comment = |line: &str| line.starts_with('#') || line.starts_with("// ");
    let lines = Vec::from_iter(lines.filter(|it| !it.is_empty() && !is_comment(it)));
    match (kind, &lines[..]) {
        ("rfc2136", [line]) if !line.contains(char::is_whitespace) => {
            let (algorithm, rest) = line.split_at(line.find(':').unwrap_or(0));
            Ok(algorithm.to_ascii_lowercase() + rest)
        }
        (_, [line]) if !line.contains(char::is_whitespace) => Ok((*line).to_owned()),
        ("rfc2136", _) => tsig(content).ok_or_else(|| {
            "expected one key, as `tsig-keygen NAME` or `keymgr -t NAME` prints it".to_owned()
        }),
        ("route53" | "s3", _) => aws(content, &lines),
        _ => Err("has no effect with this kind: remove it".to_owned()),
    }
}

fn aws(content: &str, lines: &[&str]) -> Result<String, String> {
    let table = Table::of(content, AWS_CSV);
    let cell = |name| table.first.get(column(&table.header, name)?);
    if let Some((id, secret)) = cell("Access key ID").zip(cell("Secret access key")) {
        return Ok(format!("{id}:{secret}"));
    }
    let profiles = lines.iter().filter_map(|it| it.strip_prefix('[')?.strip_suffix(']'));
    let profile = if let [only] = Vec::from_iter(profiles)[..] { only } else { "default" };
    let key = text::aws::parse(content.to_owned(), profile.trim_start_matches("profile "))?;
    let parts = [key.id, key.secret].into_iter().chain(key.session_token);
    Ok(Vec::from_iter(parts).join(":"))
}

fn column(header: &Cells, name: &str) -> Option<usize> {
    header.iter().position(|it| it.eq_ignore_ascii_case(name))
}

/// BIND has `key "NAME" { algorithm A; secret "S"; };`, and Knot YAML with `id`, `algorithm` and
/// `secret` below `key`.
fn tsig(text: &str) -> Option<String> {
    let token = Regex::new(TSIG_TOKEN).expect("it is valid");
    let tokens = token.captures_iter(text).filter_map(|it| it.iter().skip(1).flatten().next());
    let mut tokens = Vec::from_iter(tokens.map(|it| it.as_str().trim().trim_matches(['"', '\''])));
    tokens.retain(|it| !it.is_empty());
    // Knot's section has no value.
    if tokens.first() == Some(&"key") && tokens.iter().skip(1).step_by(2).any(|it| *it == "secret")
    {
        tokens.remove(0);
    }
    let mut values = BTreeMap::new();
    for [name, value] in tokens.as_chunks().0 {
        values.insert(name.to_ascii_lowercase(), *value).is_none().then_some(())?;
    }
    let name = values.get("key").or(values.get("id"))?;
    let secret = String::from_iter(values.get("secret")?.split_whitespace());
    Some(format!("{}:{name}:{secret}", values.get("algorithm")?.to_ascii_lowercase()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tsig_keys_of_bind_and_knot_are_read() {
        let bind = "key \"shoal\" {\n\talgorithm HMAC-SHA256;\n\tsecret \"a//b+c=\";\n};\n";
        let knot = "# hmac-sha256:shoal:a//b+c=\nkey:\n  - id: shoal\n    algorithm: hmac-sha256\n    \
                    secret: a//b+c=\n";
        let commented = format!(
            "/* a\nkey */ {}",
            bind.replace("SHA256;", "SHA256; # or 512").replace("};", "}; // end")
        );
        let spaced = bind.replace("{", "{ // for the edges").replace("b+c", "b +c");
        let further = format!("---\n{knot}    comment: the secret key\n");
        for file in [bind, knot, &commented, &spaced, &further, "HMAC-SHA256:shoal:a//b+c=\n"] {
            assert_eq!(parse("rfc2136", file).unwrap(), "hmac-sha256:shoal:a//b+c=");
        }
        for file in ["", &bind.repeat(2), "key shoal { secret \"a//b+c=\"; };"] {
            assert!(!parse("rfc2136", file).unwrap_err().contains("a//b"));
        }
    }

    #[test]
    fn aws_keys_are_read_from_a_profile_or_the_download() {
        let profile = "[default]\naws_access_key_id = ID\naws_secret_access_key = a/b\n";
        for file in [
            profile,
            &profile.replace("a/b", "\"a/b\""),
            "Access key ID,Secret access key\nID,a/b\n",
            "Our keys\n;;\n\"User name\";\"Access key ID\";\"Secret access key\"\n\"cdn\";\"ID\";\"a/b\"\n;;",
            "ID:a/b",
        ] {
            assert_eq!(parse("route53", file).unwrap(), "ID:a/b");
        }
        let other = profile.replace("default", "other");
        assert_eq!(parse("route53", &other).unwrap(), "ID:a/b");
        assert!(parse("route53", &format!("{other}[third]\n")).is_err());
    }
}
