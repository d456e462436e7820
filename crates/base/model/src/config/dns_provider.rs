//! A DNS provider, at which the mesh keeps the address records of sites.

use serde::{Deserialize, Serialize};

use crate::bounded::Bounded;
use crate::definition_name::DefinitionName;
use crate::field::FieldValue;
use crate::key::CacheKey;
use crate::limits::routing::NAME_SERVERS_MAX;
use crate::misfit::Misfit;
use crate::origin::{Origin, SecretValue};
use crate::redact::{NOT_SHOWN, REFERENCE_START};
use crate::url::{Authority, Host, split};

const TTL_SECONDS: u32 = 60;
const TTL_SECONDS_MAX: u64 = 86_400;
/// With an Enterprise plan; the others refuse less than 60.
const CLOUDFLARE_TTL_SECONDS_MIN: u32 = 30;
const DELEGATED_NAME_BYTES_MAX: usize = 253 - 64;
const DELEGATED_LABEL_BYTES_MAX: usize = 63 - "ns1-".len();
/// The names of RFC 8945 §6 that are supported.
const TSIG_ALGORITHMS: [&str; 5] =
    ["hmac-sha1", "hmac-sha224", "hmac-sha256", "hmac-sha384", "hmac-sha512"];

type TtlSeconds = Bounded<1, TTL_SECONDS_MAX>;

/// An account or server at which the mesh writes the records of the sites that name it with `dns`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct DnsProvider {
    /// Its name.
    pub name: DefinitionName,
    /// How records are changed.
    pub kind: ProviderKind,
    /// The API token for `cloudflare`. In a site file, `token_file` or `token_env` can name it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<SecretValue>,
    /// `ALGORITHM:NAME:SECRET` for `rfc2136`, and `KEY_ID:SECRET` for `route53`. In a site file,
    /// `key_env` can name it, or `key_file` a file of `tsig-keygen`, `keymgr` or AWS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<SecretValue>,
    /// For `rfc2136`, the primary name server as `HOST` or `HOST:PORT`. For the APIs, a URL that
    /// replaces their own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server: Option<String>,
    /// For the APIs, the id of the zone. By default, the zone is found by its name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone_id: Option<String>,
    /// The name servers that are asked whether a change has arrived, as `HOST` or `HOST:PORT`. By
    /// default these are the zone's own. The kind `program` needs them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(max_items = 8))]
    pub name_servers: Vec<String>,
    /// The TTL of the records. The default is 60.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "TtlSeconds::read_optional")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<TtlSeconds>))]
    pub ttl_seconds: Option<u32>,
    /// Whether private and loopback addresses are written too.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub private_addresses: bool,
    /// A subdomain that is not in use, such as `cdn.shop.example`. The mesh runs name servers for it,
    /// and domains become CNAMEs into it, so that viewers reach the nearest edge.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delegate: Option<Host>,
}

/// How the records of a DNS provider are changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum ProviderKind {
    /// Cloudflare's API.
    Cloudflare,
    /// The API of Amazon Route 53.
    Route53,
    /// Dynamic updates with TSIG, as BIND, Knot and PowerDNS accept them.
    Rfc2136,
    /// The program that `routing.dns_program` names in the node files.
    Program,
}

impl DnsProvider {
    /// The TTL of its records, in seconds.
    pub fn ttl(&self) -> u32 {
        self.ttl_seconds.unwrap_or(TTL_SECONDS)
    }

    /// Its token or key, unless it has only the digest of that.
    pub fn credential(&self) -> Option<&SecretValue> {
        self.token.as_ref().or(self.key.as_ref()).filter(|it| it.is_shown())
    }

    /// Whether it has the digest of `credential`.
    pub fn accepts(&self, credential: &SecretValue) -> bool {
        self.token.as_ref().or(self.key.as_ref()) == Some(&self.digest(credential))
    }

    /// The same with a digest in place of its credential, as the log has it.
    pub fn with_digest(&self) -> DnsProvider {
        self.credential().map_or_else(|| self.clone(), |it| self.with(&self.digest(it)))
    }

    /// The digest covers the server, so that nobody can have a credential sent elsewhere without
    /// knowing it.
    fn digest(&self, credential: &SecretValue) -> SecretValue {
        let server = format!("{} {}", self.kind as u8, self.server.as_deref().unwrap_or_default());
        let secret = credential.reveal().as_str();
        let hash = CacheKey::of(&[b"dns provider", server.as_bytes(), secret.as_bytes()]);
        placeholder(&format!("{REFERENCE_START}{:016x})", hash.ring_point()))
    }

    fn with(&self, secret: &SecretValue) -> DnsProvider {
        let replace = |given: &Option<SecretValue>| given.as_ref().map(|_| secret.clone());
        DnsProvider { token: replace(&self.token), key: replace(&self.key), ..self.clone() }
    }

    pub(crate) fn without_secrets(&self) -> DnsProvider {
        self.with(&placeholder(NOT_SHOWN))
    }

    /// Replaces its credential by the digest, and a placeholder by the digest that `known` has.
    pub(crate) fn complete_from(&mut self, known: Option<&DnsProvider>) -> Result<(), Misfit> {
        self.check()?;
        let Some(given) = self.token.as_ref().or(self.key.as_ref()) else { return Ok(()) };
        let present = known.and_then(|it| it.token.as_ref().or(it.key.as_ref()));
        let is_same_server =
            known.is_some_and(|it| (it.kind, &it.server) == (self.kind, &self.server));
        let keeps = given.reveal().as_str() == NOT_SHOWN || Some(given) == present;
        *self = match present.filter(|_| is_same_server) {
            Some(present) if keeps => self.with(present),
            None if keeps => {
                let key = if self.token.is_some() { "token" } else { "key" };
                return misfit(
                    key,
                    "is not shown, and the mesh has none for this server: write it",
                );
            }
            Some(_) | None => self.with_digest(),
        };
        Ok(())
    }

    pub(crate) fn check(&self) -> Result<(), Misfit> {
        use ProviderKind::{Cloudflare, Program, Rfc2136, Route53};
        let DnsProvider { kind, token, key, server, zone_id, name_servers, .. } = self;
        let keys: [(&str, bool, &[ProviderKind], &[ProviderKind]); 5] = [
            // The key, whether it is given, the kinds that need it, and others that may have it.
            ("token", token.is_some(), &[Cloudflare], &[]),
            ("key", key.is_some(), &[Route53, Rfc2136], &[]),
            ("server", server.is_some(), &[Rfc2136], &[Cloudflare, Route53]),
            ("zone_id", zone_id.is_some(), &[], &[Cloudflare, Route53]),
            ("name_servers", !name_servers.is_empty(), &[Program], &[Cloudflare, Route53, Rfc2136]),
        ];
        for (key, is_given, needing, allowing) in keys {
            if is_given && !needing.contains(kind) && !allowing.contains(kind) {
                return misfit(key, "has no effect with this kind: remove it");
            }
        }
        if let Some((key, ..)) = keys.iter().find(|it| !it.1 && it.2.contains(kind)) {
            return match *key {
                "token" | "key" => {
                    misfit(key, &format!("is missing: write {key}_file or {key}_env"))
                }
                _ => misfit(key, "is missing, and this kind needs it"),
            };
        }
        self.check_credential()?;
        self.check_servers()?;
        if self.delegate.as_ref().is_some_and(|it| !is_subdomain(it.as_str())) {
            return misfit("delegate", "expected a subdomain such as cdn.shop.example");
        }
        let is_id = |id: &String| id.len() <= 64 && is_made_of(id, b"-");
        if !zone_id.iter().all(is_id) {
            return misfit("zone_id", "expected only letters and digits");
        }
        if !(1..=TTL_SECONDS_MAX).contains(&self.ttl().into()) {
            return misfit("ttl_seconds", &format!("expected 1 to {TTL_SECONDS_MAX}"));
        }
        if *kind == Cloudflare && self.ttl() < CLOUDFLARE_TTL_SECONDS_MIN {
            return misfit("ttl_seconds", "Cloudflare needs at least 60, or 30 with Enterprise");
        }
        Ok(())
    }

    fn check_credential(&self) -> Result<(), Misfit> {
        let Some(secret) = self.credential().map(|it| it.reveal().as_str()) else { return Ok(()) };
        match (self.kind, &Vec::from_iter(secret.split(':'))[..]) {
            (ProviderKind::Cloudflare, _) if !is_made_of(secret, b"-_.") => {
                misfit("token", "expected only the API token, without quotes or a name before it")
            }
            (ProviderKind::Route53, [id, rest @ ..])
                if id.starts_with("ASIA") || rest.len() == 2 =>
            {
                misfit(
                    "key",
                    "is temporary, so failover would end with it within hours: use the access key \
                     of an IAM user",
                )
            }
            (ProviderKind::Route53, parts @ [_, _]) if !parts.contains(&"") => Ok(()),
            (ProviderKind::Route53, _) => misfit("key", "expected KEY_ID:SECRET"),
            (ProviderKind::Rfc2136, [algorithm, name, secret])
                if is_made_of(name, b"-_.") && is_made_of(secret, b"+/=") =>
            {
                match TSIG_ALGORITHMS.contains(algorithm) {
                    true => Ok(()),
                    false => misfit("key", "its algorithm is not supported: use hmac-sha256"),
                }
            }
            (ProviderKind::Rfc2136, _) => misfit("key", "expected ALGORITHM:NAME:SECRET in Base64"),
            (ProviderKind::Cloudflare | ProviderKind::Program, _) => Ok(()),
        }
    }

    fn check_servers(&self) -> Result<(), Misfit> {
        let is_address = |given: &String| {
            !given.contains('*')
                && (Authority::parse(given).is_ok() || given.parse::<std::net::IpAddr>().is_ok())
        };
        let is_url = |given: &String| {
            let (scheme, _, path) = split(given);
            let server = Origin::at(&given[..given.len() - path.len()]);
            scheme.is_some() && server.is_ok() && (path.is_empty() || is_made_of(path, b"/-_."))
        };
        match &self.server {
            Some(server) if self.kind == ProviderKind::Rfc2136 && !is_address(server) => {
                misfit("server", "expected HOST or HOST:PORT")
            }
            Some(server) if self.kind != ProviderKind::Rfc2136 && !is_url(server) => {
                misfit("server", "expected a URL with https:// or http://, without a query")
            }
            _ if self.name_servers.len() > NAME_SERVERS_MAX => {
                misfit("name_servers", &format!("expected at most {NAME_SERVERS_MAX}"))
            }
            _ if !self.name_servers.iter().all(is_address) => {
                misfit("name_servers", "expected HOST or HOST:PORT for each")
            }
            _ => Ok(()),
        }
    }
}

/// Whether `name` is below a domain, and leaves room for `ns1-` before it and a site's name below it.
fn is_subdomain(name: &str) -> bool {
    let labels = Vec::from_iter(name.split('.'));
    labels.len() >= 3
        && name.len() <= DELEGATED_NAME_BYTES_MAX
        && labels.iter().all(|it| is_made_of(it, b"-") && it.len() <= DELEGATED_LABEL_BYTES_MAX)
        && name.parse::<std::net::IpAddr>().is_err()
}

/// Whether `text` has letters, digits or these `others`, and nothing else.
fn is_made_of(text: &str, others: &[u8]) -> bool {
    !text.is_empty() && text.bytes().all(|it| it.is_ascii_alphanumeric() || others.contains(&it))
}

fn placeholder(text: &str) -> SecretValue {
    SecretValue::new(FieldValue::parse(text).expect("a placeholder is ASCII"))
}

fn misfit(key: &str, problem: &str) -> Result<(), Misfit> {
    Err(Misfit { key: key.to_owned(), problem: problem.to_owned() })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn provider(mut keys: Value) -> DnsProvider {
        keys["name"] = "main".into();
        serde_json::from_value(keys).unwrap()
    }

    #[test]
    fn each_kind_needs_its_keys_and_refuses_others() {
        let key = "hmac-sha256:shoal:c2VjcmV0";
        let cases = [
            (json!({ "kind": "cloudflare", "token": "abc-_1" }), None),
            (json!({ "kind": "cloudflare" }), Some("token")),
            (json!({ "kind": "cloudflare", "key": "a:b" }), Some("key")),
            (json!({ "kind": "cloudflare", "token": "TOKEN=abc" }), Some("token")),
            (json!({ "kind": "cloudflare", "token": "a", "ttl_seconds": 29 }), Some("ttl_seconds")),
            (
                json!({ "kind": "cloudflare", "token": "a", "server": "api.example" }),
                Some("server"),
            ),
            (json!({ "kind": "route53", "key": "ID:se/cret", "zone_id": "Z1" }), None),
            (json!({ "kind": "route53", "key": "ID" }), Some("key")),
            (json!({ "kind": "route53", "key": "ASIA1:secret" }), Some("key")),
            (json!({ "kind": "route53", "key": "ID:secret:session" }), Some("key")),
            (json!({ "kind": "route53", "key": "a:b", "delegate": "cdn.shop.example" }), None),
            (json!({ "kind": "route53", "key": "a:b", "delegate": "a.example" }), Some("delegate")),
            (json!({ "kind": "route53", "key": "a:b", "delegate": "*.a.b.c" }), Some("delegate")),
            (json!({ "kind": "route53", "key": "a:b", "zone_id": "../x" }), Some("zone_id")),
            (json!({ "kind": "route53", "key": "a:b", "ttl_seconds": 0 }), Some("ttl_seconds")),
            (json!({ "kind": "rfc2136", "key": key, "server": "[::1]:5353" }), None),
            (json!({ "kind": "rfc2136", "key": key }), Some("server")),
            (json!({ "kind": "rfc2136", "key": "hmac-md5:a:YQ==", "server": "ns" }), Some("key")),
            (json!({ "kind": "program", "name_servers": ["ns1.example", "2001:db8::1"] }), None),
            (json!({ "kind": "program" }), Some("name_servers")),
        ];
        for (keys, wrong) in cases {
            let found = provider(keys.clone()).check().err().map(|it| it.key);
            assert_eq!(found.as_deref(), wrong, "{keys}");
        }
    }

    #[test]
    fn a_credential_is_only_valid_for_its_server() {
        let given = provider(json!({ "kind": "cloudflare", "token": "secret" }));
        let mut logged = given.clone();
        logged.complete_from(None).unwrap();
        assert!(logged.credential().is_none() && logged.accepts(given.credential().unwrap()));

        let mut shown = logged.without_secrets();
        shown.complete_from(Some(&logged)).unwrap();
        assert_eq!(shown, logged);

        let mut moved = DnsProvider { server: Some("https://other.example".into()), ..shown };
        assert!(!moved.accepts(given.credential().unwrap()));
        assert!(moved.complete_from(Some(&logged)).is_err());
    }
}
