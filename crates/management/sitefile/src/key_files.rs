//! The `key_file` of a DNS provider, as name servers and AWS write it. No error quotes it.

/// The value of `key` for a provider of this `kind`. A file may also have that value itself.
pub(super) fn parse(kind: &str, content: &str) -> Result<String, String> {
    // Base64 has `//` too, but not after a space, and no `*` or `#`.
    let blocks = content.split("/*").enumerate();
    let text = String::from_iter(
        blocks.map(|(at, it)| if at == 0 { it } else { it.split_once("*/").map_or("", |it| it.1) }),
    );
    let lines = text.lines().filter(|it| !it.trim_start().starts_with("//"));
    let lines = lines.filter_map(|it| it.split('#').next()?.split("; //").next()).map(str::trim);
    let lines = Vec::from_iter(lines.filter(|it| !it.is_empty()));
    match (kind, &lines[..]) {
        (_, [line]) if !line.contains(char::is_whitespace) => Ok((*line).to_owned()),
        // The download of AWS's console.
        ("route53", [header, row]) if header.contains("Access key ID,Secret access key") => {
            let column = header.split(',').position(|it| it == "Access key ID").unwrap_or(0);
            Ok(Vec::from_iter(row.split(',').skip(column).take(2)).join(":"))
        }
        ("route53", _) => {
            let profiles = lines.iter().filter_map(|it| it.strip_prefix('[')?.strip_suffix(']'));
            let profile = if let [only] = Vec::from_iter(profiles)[..] { only } else { "default" };
            let key = text::aws::parse(content.to_owned(), profile)?;
            let parts = [key.id, key.secret].into_iter().chain(key.session_token);
            Ok(Vec::from_iter(parts).join(":"))
        }
        ("rfc2136", lines) => tsig(&lines.join(" ")),
        _ => Err("has no effect with this kind: remove it".to_owned()),
    }
}

/// BIND has `key "NAME" { algorithm A; secret "S"; };`, and Knot YAML with `id`, `algorithm` and
/// `secret`.
fn tsig(text: &str) -> Result<String, String> {
    let words = text.split(|it: char| it.is_whitespace() || ";{}\"':".contains(it));
    let words = Vec::from_iter(words.filter(|it| !["", "-"].contains(it)));
    let pairs = words.strip_prefix(&["key"]).filter(|it| it.len() == 6).unwrap_or(&words);
    let value = |keys: &[&str]| {
        pairs.as_chunks::<2>().0.iter().find(|it| keys.contains(&it[0])).map(|it| it[1])
    };
    match (value(&["algorithm"]), value(&["key", "id"]), value(&["secret"])) {
        (Some(algorithm), Some(name), Some(secret)) if pairs.len() == 6 => {
            Ok(format!("{}:{name}:{secret}", algorithm.to_ascii_lowercase()))
        }
        _ => {
            Err("expected one key, as `tsig-keygen NAME` or `keymgr -t NAME` prints it".to_owned())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tsig_keys_of_bind_and_knot_are_read() {
        let bind = "key \"shoal\" {\r\n\talgorithm HMAC-SHA256;\r\n\tsecret \"a//b+c=\";\r\n};\r\n";
        let knot = "# hmac-sha256:shoal:a//b+c=\nkey:\n  - id: shoal\n    algorithm: hmac-sha256\n    \
                    secret: a//b+c=\n";
        let commented = format!(
            "/* a\nkey */ {}",
            bind.replace("SHA256;", "SHA256; # or 512").replace("};", "}; // end")
        );
        for file in [bind, knot, &commented, "hmac-sha256:shoal:a//b+c=\n"] {
            assert_eq!(parse("rfc2136", file).unwrap(), "hmac-sha256:shoal:a//b+c=");
        }
        for file in ["", &bind.repeat(2), "key shoal { secret \"a//b+c=\"; };"] {
            assert!(!parse("rfc2136", file).unwrap_err().contains("a//b"));
        }
    }

    #[test]
    fn aws_keys_are_read_from_a_profile_or_the_download() {
        let profile = "[default]\naws_access_key_id = ID\naws_secret_access_key = a/b\n";
        for file in [profile, "Access key ID,Secret access key\r\nID,a/b\r\n", "ID:a/b"] {
            assert_eq!(parse("route53", file).unwrap(), "ID:a/b");
        }
        let other = profile.replace("default", "other");
        assert_eq!(parse("route53", &other).unwrap(), "ID:a/b");
        assert!(parse("route53", &format!("{other}[third]\n")).is_err());
    }
}
