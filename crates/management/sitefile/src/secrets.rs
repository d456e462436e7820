//! Secrets that stand outside a site's file, so that it can be committed: `value_file` or
//! `value_env` of an origin's custom header becomes its `value`, and likewise for the keys of a
//! bucket, a notification or a DNS provider. No error quotes a secret.

use std::borrow::Cow;

use model::Notification;
use model::field::FieldValue;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::contents::{Unusable, tables};
use super::key_files;
use super::sources::Sources;

/// Puts the secrets into `root`, the table of a site's file.
pub(super) fn read(root: &mut DeTable<'_>, sources: Sources<'_>) -> Result<(), Unusable> {
    for (at, distribution) in tables(root, "distribution") {
        for (origin_at, origin) in tables(distribution, "origins") {
            for (header_at, header) in tables(origin, "custom_headers") {
                let table =
                    format!("distribution[{at}].origins[{origin_at}].custom_headers[{header_at}]");
                read_key(header, &table, "value", sources)?;
            }
            if let Some(DeValue::Table(access)) = origin.get_mut("access").map(Spanned::get_mut) {
                let table = format!("distribution[{at}].origins[{origin_at}].access");
                read_key_file(access, &table, "s3", sources)?;
            }
        }
    }
    for (at, notification) in tables(root, "notification") {
        for key in Notification::SECRET_KEYS {
            read_key(notification, &format!("notification[{at}]"), key, sources)?;
        }
    }
    for (at, provider) in tables(root, "dns_provider") {
        let path = format!("dns_provider[{at}]");
        let kind = provider.get("kind").and_then(|it| it.get_ref().as_str()).unwrap_or_default();
        let kind = kind.to_owned();
        read_key_file(provider, &path, &kind, sources)?;
        read_key(provider, &path, "token", sources)?;
    }
    Ok(())
}

/// Sets `key` from `key_env`, or from a `key_file` as the services of this `kind` write them.
fn read_key_file(
    table: &mut DeTable<'_>,
    path: &str,
    kind: &str,
    sources: Sources<'_>,
) -> Result<(), Unusable> {
    insert(table, "key_file", "key", &|name| match sources {
        Sources::Public(_) => sources.secret_file(name),
        _ => key_files::parse(kind, &sources.secret_file(name)?),
    })
    .map_err(|problem| Unusable { key: format!("{path}.key_file"), problem })?;
    read_key(table, path, "key", sources)
}

/// Sets `key` from `KEY_file` or `KEY_env`, in the table at `path`.
fn read_key(
    table: &mut DeTable<'_>,
    path: &str,
    key: &'static str,
    sources: Sources<'_>,
) -> Result<(), Unusable> {
    let mut replace = |from: String, source: &dyn Fn(&str) -> Result<String, String>| {
        insert(table, &from, key, source)
            .map_err(|problem| Unusable { key: format!("{path}.{from}"), problem })
    };
    replace(format!("{key}_file"), &|name| sources.secret_file(name))?;
    replace(format!("{key}_env"), &|name| sources.variable(name))
}

fn insert(
    table: &mut DeTable<'_>,
    from: &str,
    key: &'static str,
    source: &dyn Fn(&str) -> Result<String, String>,
) -> Result<(), String> {
    let Some((name, given)) = table.remove_entry(from) else { return Ok(()) };
    if table.contains_key(key) {
        return Err(format!("write only one of {key}, {key}_file and {key}_env"));
    }
    let secret = source(given.get_ref().as_str().ok_or("expected a name in quotes")?)?;
    let secret = secret.trim().to_owned();
    if secret.is_empty() || FieldValue::try_from(secret.clone()).is_err() {
        return Err("expected one line of text that can be the value of a header".to_owned());
    }
    let value = Spanned::new(given.span(), DeValue::String(Cow::Owned(secret)));
    table.insert(Spanned::new(name.span(), Cow::Borrowed(key)), value);
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::site::Site;

    #[test]
    fn check_reads_no_secret() {
        let home = tempfile::tempdir().unwrap();
        let file = home.path().join("site.toml");
        let site = |keys| format!("[[site]]\nname = 'a'\n{keys}");
        let provider = |keys| format!("[[dns_provider]]\nname = 'a'\n{keys}");
        for text in [
            "[[notification]]\nname = 'a'\nurl_file = 'none'\nsecret_env = 'SHOAL_UNSET'".into(),
            provider("kind = 'rfc2136'\nserver = 'ns.example'\nkey_file = 'none'"),
            provider("kind = 'route53'\nkey_env = 'SHOAL_UNSET'"),
            provider("kind = 'cloudflare'\ntoken_file = 'none'"),
            site(
                "origins = { domain_name = 'a', custom_headers = { name = 'A', value_file = 'none' } }",
            ),
            site(
                "origins = { domain_name = 'a', access = { kind = 's3', region = 'eu', key_file = 'none' } }",
            ),
            site("origin = 'a'\nrules.basic_auth.htpasswd_file = 'none'"),
            site("origin = 'a'\nrules.jwt = { secret_file = 'none', algorithm = 'HS256' }"),
        ] {
            std::fs::write(&file, &text).unwrap();
            Site::read_without_secrets(&file).unwrap_or_else(|error| panic!("{text}: {error}"));
            assert!(Site::read(&file).is_err(), "{text}");
        }
    }

    #[test]
    fn secret_is_read_as_people_save_it_and_never_quoted() {
        let home = tempfile::tempdir().unwrap();
        let parse = |keys: &str, content: &str| {
            std::fs::write(home.path().join("secret"), content).unwrap();
            let text = format!(
                "[[distribution]]\nname = 'a'\n\
                 origins = [{{ domain_name = 'app', custom_headers = [{{ name = 'X-Key', {keys} }}] }}]"
            );
            let site = Site::parse_beside(&text, home.path()).map_err(|it| it.to_string())?;
            Ok::<_, String>(site.distribution)
        };
        let (file, plain) = ("value_file = 'secret'", parse("value = 's3cret'", "").unwrap());
        for saved in ["s3cret", "s3cret\n", "\u{feff}s3cret\r\n"] {
            assert_eq!(parse(file, saved).unwrap(), plain);
        }
        for (keys, content, expect) in [
            (file, "s3cret\nmore", "custom_headers[0].value_file: expected one line"),
            (file, "\n", "expected one line"),
            ("value_file = 'missing'", "", "No such file"),
            ("value_env = 'SHOAL_TEST_UNSET'", "", "SHOAL_TEST_UNSET is not set"),
            ("value = 'a', value_file = 'secret'", "s3cret", "only one of"),
        ] {
            let error = parse(keys, content).unwrap_err();
            assert!(error.contains(expect) && !error.contains("s3cret"), "{error}");
        }
    }
}
