//! Keeps secrets out of error messages, which end up in the logs of CI systems and proxies.
//!
//! Our own parsers do not quote a value that may be a secret. These functions are for the rest:
//! credentials that were pasted in the wrong place, and the messages of serde, which quote any
//! value of the wrong type.

/// What stands for a secret, in errors and in documents.
pub const NOT_SHOWN: &str = "(not shown)";
/// The start of a placeholder that also says which secret it stands for.
pub(crate) const REFERENCE_START: &str = "(not shown: ";

/// Whether `text` stands for a secret.
pub(crate) fn is_placeholder(text: &str) -> bool {
    text == NOT_SHOWN || text.starts_with(REFERENCE_START)
}

/// Keys with secrets in or below them, in site files, node files, the APIs and backups.
const SECRET_KEYS: [&str; 15] = [
    "CustomHeaders",
    "backup",
    "basic_auth",
    "custom_headers",
    "dns_provider",
    "eab_key",
    "header",
    "jwt",
    "key",
    "notification",
    "pem",
    "request_headers",
    "tracing",
    "values",
    "viewer_token_sha256",
];
/// Parts of those keys and of the keys below them, so that misspelt ones count too.
const SECRET_WORDS: [&str; 15] = [
    "@", "auth", "cookie", "header", "jwt", "key", "pass", "pem", "secret", "token", "tracing",
    "notif", "url", "user", "value",
];
/// How API tokens and join tokens begin.
const TOKEN_PREFIXES: [&str; 2] = ["shoal_", "shoal1-"];
/// Hex digits after such a prefix that tell a token from a name such as `shoal_cache`.
const TOKEN_DIGITS_MIN: usize = 16;
const PRIVATE_KEY: &str = "PRIVATE KEY-----";

/// `message` without the passwords of URLs, Shoal's tokens, and private keys in PEM.
pub fn credentials(message: &str) -> String {
    let message = without_private_key(message);
    let words = message.split_inclusive(|it: char| it.is_whitespace() || "\"'`".contains(it));
    words.map(|word| without_tokens(&without_password(word))).collect()
}

/// A parser's `message` about the key at `path`, without the value if that may be a secret. The
/// path may also stand at the start of the message.
pub fn parse_error(path: &str, message: &str) -> String {
    let shortened = |(start, end): (&str, &str)| {
        let (before, rest) = message.split_once(start)?;
        let (found, after) = rest.split_at(rest.rfind(end).unwrap_or(rest.len()));
        let (kind, value) = found.split_at(found.find(['"', '`'])?);
        // A whole table in quotes has its keys in the value.
        let is_table = start == "invalid type:" && may_be_secret(value);
        let is_hidden = is_secret_path(path) || is_secret_path(before) || is_table;
        is_hidden.then(|| format!("{before}{start}{}{after}", kind.trim_end()))
    };
    let forms = [
        ("invalid type:", ", expected "),
        ("invalid value:", ", expected "),
        ("header name", " is not valid: "),
    ];
    credentials(&forms.into_iter().find_map(shortened).unwrap_or_else(|| message.to_owned()))
}

/// Whether a piece of a file has a word that stands near secrets. It errs towards yes.
pub fn may_be_secret(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    SECRET_WORDS.iter().any(|word| text.contains(word))
}

/// Like [`credentials`] for one value, in which a password may have spaces and quotes.
pub(crate) fn value(given: &str) -> String {
    // A whole table in quotes.
    if given.trim_start().starts_with(['[', '{']) && may_be_secret(given) {
        return NOT_SHOWN.to_owned();
    }
    without_tokens(&without_password(&without_private_key(given)))
}

/// Where the user name and password of `url` are. People do not escape a `/` or `#` in a password,
/// so what follows the first `:` is one unless it is a port.
pub(crate) fn userinfo(url: &str) -> Option<std::ops::Range<usize>> {
    let end = url.rfind('@')?;
    let start = url[..end].find("://").map_or(0, |scheme| scheme + "://".len());
    let before = &url[start..end];
    let authority = before.split(['/', '?', '#']).next().unwrap_or(before);
    let is_port = |text: &str| authority != before && text.parse::<u16>().is_ok();
    let is_userinfo = match authority.split_once(':') {
        Some((name, rest)) => name != "mailto" && !name.starts_with('[') && !is_port(rest),
        None => start > 0 && authority == before,
    };
    is_userinfo.then_some(start..end)
}

fn is_secret_path(path: &str) -> bool {
    path.split(['.', '[', ':', ' ']).any(|key| SECRET_KEYS.contains(&key))
}

fn without_password(url: &str) -> String {
    match userinfo(url) {
        Some(range) => format!("{}…{}", &url[..range.start], &url[range.end..]),
        None => url.to_owned(),
    }
}

fn without_tokens(text: &str) -> String {
    TOKEN_PREFIXES.iter().fold(text.to_owned(), |text, prefix| {
        let parts = text.split(prefix).enumerate().map(|(at, part)| {
            let is_token = at > 0
                && part.bytes().take_while(u8::is_ascii_hexdigit).count() >= TOKEN_DIGITS_MIN;
            let rest = part.trim_start_matches(|it: char| it.is_ascii_alphanumeric() || it == '-');
            if is_token { format!("…{rest}") } else { part.to_owned() }
        });
        parts.collect::<Vec<_>>().join(prefix)
    })
}

/// Leaves out all from the first boundary of a private key to the last one, or else to the end.
fn without_private_key(text: &str) -> String {
    let Some((before, rest)) = text.split_once(PRIVATE_KEY) else { return text.to_owned() };
    let after = match rest.rsplit_once(PRIVATE_KEY) {
        Some((_, after)) => after,
        // Only the boundary is quoted.
        None if rest.is_empty() || rest.starts_with('"') => return text.to_owned(),
        None => "",
    };
    format!("{before}{PRIVATE_KEY}…{after}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::purging::Digest;
    use crate::rule::ServiceUrl;
    use crate::site_key::SiteKey;
    use crate::{FieldValue, Origin, TokenSecret};

    #[test]
    fn credentials_are_removed_from_a_message() {
        let token = TokenSecret::new([1, 2]).expose();
        let join = format!("shoal1-{}-{}@192.0.2.1:7400", "a".repeat(32), "b".repeat(32));
        let key = "-----BEGIN PRIVATE KEY-----\nc2Vj\n-----END PRIVATE KEY-----";
        for (message, expect) in [
            ("value 'https://a:b@c/' for", "value 'https://…@c/' for"),
            ("https://token@c and a:b/c#d@e", "https://…@c and …@e"),
            (&format!("{token}: No such file"), "shoal_…: No such file"),
            (&format!("seed \"{join}\""), "seed \"shoal1-…@192.0.2.1:7400\""),
            (&format!("{key}: too long"), "-----BEGIN PRIVATE KEY-----…: too long"),
            (&key[..32], "-----BEGIN PRIVATE KEY-----…"),
        ] {
            assert_eq!(credentials(message), expect);
        }
    }

    #[test]
    fn other_text_stays() {
        for message in [
            "https://a.example/@alice https://a.example:8443/@alice http://[::1]:80/@alice",
            "ops@example.org mailto:ops@example.org",
            "shoal_cache shoal1-…@HOST:PORT",
            "public key \"-----BEGIN PRIVATE KEY-----\" is not valid",
        ] {
            assert_eq!(credentials(message), message);
        }
    }

    #[test]
    fn value_of_the_wrong_type_is_quoted_unless_it_may_be_a_secret() {
        let wrong = "invalid type: string \"a, expected b\", expected a map";
        let hidden = "invalid type: string, expected a map";
        assert_eq!(parse_error("rules[0].when", wrong), wrong);
        assert_eq!(parse_error("rules[0].basic_auth.users", wrong), hidden);
        assert_eq!(parse_error("", &format!("jwt: {wrong}")), format!("jwt: {hidden}"));
        assert_eq!(parse_error("rules", &wrong.replace("a, ", "{jwt: a}, ")), hidden);
        let name = "header name \"A: b\" is not valid: expected a token";
        let expect = "header name is not valid: expected a token";
        assert_eq!(parse_error("custom_headers[0].name", name), expect);
    }

    #[test]
    fn parsers_quote_no_secret() {
        let mut errors = vec![
            FieldValue::parse("hunter2\n").unwrap_err(),
            Digest::try_from("hunter2".to_owned()).unwrap_err(),
            SiteKey::try_from("hunter2".to_owned()).unwrap_err(),
            SiteKey::try_from("-----BEGIN KEY----- hunter2".to_owned()).unwrap_err(),
        ];
        for url in [
            "https://a:hunter2@b/",
            "ftp://a:hunter2@b",
            "a:hunter2@b",
            "https://a:hunter2/x@b",
            "https://a:hunter2 #x@b",
            &format!("https://a:{}@b", "hunter2".repeat(30)),
        ] {
            errors.push(Origin::at(url).unwrap_err());
            errors.push(ServiceUrl::parse(url).unwrap_err());
        }
        for error in errors {
            assert!(!error.to_string().contains("hunter2"), "{error}");
        }
    }
}
