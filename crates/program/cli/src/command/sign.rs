//! `shoal sign`: signs a URL for restricted content, as CloudFront's signers do. The private key
//! stays on this machine.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use keys::PrivateKey;
use machine::Machine;
use model::{DefinitionName, Url, duration};
use policy::access::{encode, written};
use serde_json::json;

use crate::client::Globals;

const EXAMPLES: &str = "\
Examples:
  shoal sign https://shop.example/film.mp4 --key signer --private-key k.pem --expires 2h
  shoal sign https://shop.example/film/main.m3u8 --in-path --key signer --private-key k.pem --expires 6h
  curl -b \"$(shoal sign 'https://shop.example/film/*' --cookies \\
    --key signer --private-key k.pem --expires 1d)\" https://shop.example/film/1.ts";

/// Sign a URL of restricted content: whoever has it gets the content for a while.
///
/// The public key must be in one of the `trusted_key_groups` of the content: see docs/guides/access.md.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Arguments {
    /// The URL. It is signed as a browser will request it.
    url: String,
    /// The name of the public key.
    #[arg(long)]
    key: DefinitionName,
    /// File with the private key in PEM: RSA, or ECDSA P-256.
    #[arg(long, value_name = "FILE")]
    private_key: PathBuf,
    /// How long the URL can be used: 30m, 1h30m, 7d or 1w.
    #[arg(long, value_name = "TIME", value_parser = duration::parse)]
    expires: Duration,
    /// How long to wait until it can be used.
    #[arg(long, value_name = "TIME", value_parser = duration::parse)]
    starts_in: Option<Duration>,
    /// The IPv4 addresses that can use it: 192.0.2.7 or 192.0.2.0/24.
    #[arg(long, value_name = "PREFIX")]
    ip: Option<String>,
    /// Other URLs that the signature is for, too: `*` stands for any characters.
    #[arg(long, value_name = "PATTERN")]
    resource: Option<String>,
    /// Print cookies instead, as `curl -b` takes them. The URL may contain `*` then.
    #[arg(long)]
    cookies: bool,
    /// Put the signature before the path, where the relative URLs of a playlist inherit it. It is
    /// for the URL's directory, unless --resource is given. The site needs `signature_in_path`.
    #[arg(long, conflicts_with = "cookies")]
    in_path: bool,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, globals: &Globals) -> anyhow::Result<()> {
    let Arguments { url, key, private_key, cookies, .. } = arguments;
    // RFC 3986 §3.5: the fragment is not sent, and comes last.
    let fragment = url.find('#').map_or("", |at| url[at..].trim_end());
    let url = &requested(url)?;
    let named = || private_key.display().to_string();
    let private = text::pem::read(private_key)?;
    let private = PrivateKey::read(&private).with_context(named)?;
    let expires = (Machine.since_1970() + arguments.expires).as_secs();
    let (policy, is_custom) = policy(arguments, url, expires)?;
    let signature = private.sign(&policy).context("the system has no random numbers")?;
    let first = match is_custom {
        true => ("Policy", encode(&policy)),
        false => ("Expires", expires.to_string()),
    };
    let rest = [
        ("Signature", encode(&signature)),
        ("Key-Pair-Id", key.to_string()),
        ("Hash-Algorithm", "SHA256".to_owned()),
    ];
    let parameters = [first].into_iter().chain(rest);
    let signed = match cookies {
        true => {
            let cookies = parameters.map(|(name, value)| format!("CloudFront-{name}={value}"));
            cookies.collect::<Vec<_>>().join("; ")
        }
        false => {
            let pairs = Vec::from_iter(parameters.map(|(name, value)| format!("{name}={value}")));
            let pairs = pairs.join("&");
            let (server, target) = server_and_target(url);
            match (arguments.in_path, url.contains('?')) {
                (true, _) => format!("{server}/{pairs}{target}{fragment}"),
                (false, true) => format!("{url}&{pairs}{fragment}"),
                (false, false) => format!("{url}?{pairs}{fragment}"),
            }
        }
    };
    let what = if *cookies { "cookies" } else { "url" };
    globals.show(&json!({ what: signed, "expires": expires }), || format!("{signed}\n"))
}

/// The policy to sign, and whether it must be sent along.
fn policy(arguments: &Arguments, url: &str, expires: u64) -> anyhow::Result<(Vec<u8>, bool)> {
    let Arguments { starts_in, ip, resource, cookies, in_path, .. } = arguments;
    let resource = &match resource {
        Some(pattern) => requested(pattern)?,
        None if *in_path => directory(url)?,
        None => url.to_owned(),
    };
    if url.contains('*') && !cookies {
        bail!("{url}: a URL with * is for --cookies; for one URL, give the pattern as --resource");
    }
    let starts = starts_in.map(|time| (Machine.since_1970() + time).as_secs());
    let is_custom = starts.is_some() || ip.is_some() || resource != url || url.contains('*');
    Ok((written(resource, expires, starts, ip.as_deref()), is_custom || *in_path))
}

/// The pattern for everything in and below the directory of `url`.
fn directory(url: &str) -> anyhow::Result<String> {
    let (server, target) = server_and_target(url);
    let path = target.split('?').next().unwrap_or_default();
    let (directory, _) = path.rsplit_once('/').unwrap_or_default();
    ensure!(
        !directory.is_empty(),
        "{url}: its directory is the whole site: say with --resource what the link is for"
    );
    Ok(format!("{server}{directory}/*"))
}

fn server_and_target(url: &str) -> (&str, &str) {
    let (_, _, target) = model::url::split(url);
    url.split_at(url.len() - target.len())
}

/// A URL or pattern as browsers request it. With a wildcard before the path, it stays as written.
fn requested(given: &str) -> anyhow::Result<String> {
    let (scheme, rest) = given.split_once("://").unwrap_or(("", given));
    let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
    let has_wildcard = [scheme, host].iter().any(|part| part.contains('*'))
        || (host.contains('?') && !path.is_empty());
    let url = if has_wildcard { given.to_owned() } else { Url::parse(given)?.to_string() };
    ensure!(
        url.starts_with("http"),
        "{given}: expected a URL that begins with https:// or http://"
    );
    let is_plain = url.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'"');
    ensure!(
        is_plain && !given.contains('\\'),
        "{given}: write other characters as escapes, such as %20 for a space"
    );
    Ok(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_is_for_its_directory_but_never_for_the_whole_site() {
        let pattern = directory("https://v.example:8443/c/1/main.m3u8?a=/b").unwrap();
        assert_eq!(pattern, "https://v.example:8443/c/1/*");
        assert!(directory("https://v.example/main.m3u8?a=/b").is_err());
    }

    #[test]
    fn url_is_signed_as_a_browser_requests_it() {
        for (given, expect) in [
            (
                "HTTPS://Shop.Example:443/my café.mp4#t=10",
                "https://shop.example/my%20caf%C3%A9.mp4",
            ),
            ("shop.example?a=1", "https://shop.example/?a=1"),
            ("http://shop.example:8080/%7efilm/*", "http://shop.example:8080/%7efilm/*"),
            ("http*://shop.example/*", "http*://shop.example/*"),
            ("https://*", "https://*"),
            ("https://cdn?.example/*", "https://cdn?.example/*"),
        ] {
            assert_eq!(requested(given).unwrap(), expect);
        }
        for bad in ["/film.mp4", "*", "https://*/a b", "https://shop.example/a\\?b"] {
            assert!(requested(bad).is_err(), "{bad}");
        }
    }
}
