//! Where the mesh reports its problems.

use serde::{Deserialize, Serialize};

use crate::definition_name::DefinitionName;
use crate::field::FieldValue;
use crate::key::CacheKey;
use crate::misfit::Misfit;
use crate::origin::{Origin, SecretValue};
use crate::redact::{NOT_SHOWN, REFERENCE_START};
use crate::url::split;

/// A receiver that is told when a problem of `shoal top` begins, and when it ends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Notification {
    /// Its name.
    pub name: DefinitionName,
    /// The URL that messages are posted to. It is a secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<SecretValue>,
    /// The format of messages. By default it follows the URL's host, and is `json` for unknown ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub format: Option<NotificationFormat>,
    /// The key that signs `json` messages. By default, the URL is the key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<SecretValue>,
    /// A URL that gets a `GET` every minute, for a service that notices when they stop.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub heartbeat_url: Option<SecretValue>,
}

/// The format of a notification's messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum NotificationFormat {
    /// JSON, signed as Standard Webhooks specifies.
    Json,
    /// An incoming webhook of Slack, or of Mattermost.
    Slack,
    /// A webhook of Discord.
    Discord,
    /// A topic of ntfy.
    Ntfy,
}

/// A URL in the parts that a request needs.
pub struct WebhookUrl<'a> {
    /// Scheme, host and port.
    pub server: Origin,
    /// `USER:PASSWORD`, percent-encoded.
    pub credentials: Option<&'a str>,
    /// Path and query.
    pub target: String,
}

impl WebhookUrl<'_> {
    /// Parses an HTTP or HTTPS URL.
    pub fn parse(url: &SecretValue) -> Option<WebhookUrl<'_>> {
        let (scheme, authority, target) = split(url.reveal().as_str());
        let scheme = scheme
            .filter(|it| ["http", "https"].iter().any(|known| it.eq_ignore_ascii_case(known)))?;
        let (credentials, host) = authority.rsplit_once('@').unzip();
        let server = Origin::at(&format!("{scheme}://{}", host.unwrap_or(authority))).ok()?;
        let target = format!("/{}", target.strip_prefix('/').unwrap_or(target));
        let is_valid = target.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'#');
        is_valid.then_some(WebhookUrl { server, credentials, target })
    }
}

impl Notification {
    /// The keys whose values are secrets.
    pub const SECRET_KEYS: [&str; 3] = ["url", "secret", "heartbeat_url"];

    /// The format that is set, or that of the URL's service.
    pub fn format(&self) -> NotificationFormat {
        let (_, authority, target) = split(self.url.as_ref().map_or("", |it| it.reveal().as_str()));
        let host = authority.rsplit('@').next().unwrap_or_default().to_ascii_lowercase();
        let is_discord = host.ends_with("discord.com") || host.ends_with("discordapp.com");
        self.format.unwrap_or(
            if host == "hooks.slack.com" || is_discord && target.ends_with("/slack") {
                NotificationFormat::Slack
            } else if is_discord {
                NotificationFormat::Discord
            } else if host.starts_with("ntfy.") {
                NotificationFormat::Ntfy
            } else {
                NotificationFormat::Json
            },
        )
    }

    /// The same with a hash for each secret, by which `shoal apply` sees that nothing has changed.
    pub fn with_hashes(&self) -> Notification {
        self.replacing(|secret| {
            let hash =
                CacheKey::of(&[b"notification", self.name.as_str().as_bytes(), secret.as_bytes()]);
            format!("{REFERENCE_START}{:016x})", hash.ring_point())
        })
    }

    pub(crate) fn without_secrets(&self) -> Notification {
        self.replacing(|_| NOT_SHOWN.to_owned())
    }

    /// Replaces placeholders by the secrets of `known`, the present notification of this name.
    pub(crate) fn complete_from(&mut self, known: Option<&Notification>) -> Result<(), Misfit> {
        let known = known.map_or([None, None, None], |it| it.clone().secrets().map(Option::take));
        for ((own, known), key) in self.secrets().into_iter().zip(known).zip(Self::SECRET_KEYS) {
            if let Some(hidden) = own.as_mut().filter(|it| !it.is_shown()) {
                *hidden = known
                    .ok_or_else(|| misfit(key, "is not shown, and the mesh has none: write it"))?;
            }
        }
        Ok(())
    }

    pub(crate) fn check(&self) -> Result<(), Misfit> {
        for (key, url) in [("url", &self.url), ("heartbeat_url", &self.heartbeat_url)] {
            if url.as_ref().is_some_and(|it| it.is_shown() && WebhookUrl::parse(it).is_none()) {
                return Err(misfit(
                    key,
                    "expected a URL with https:// or http://, without spaces or #",
                ));
            }
        }
        let needs_url =
            self.heartbeat_url.is_none() || self.format.is_some() || self.secret.is_some();
        if needs_url && self.url.is_none() {
            return Err(misfit("url", "is missing: write url, url_file or url_env"));
        }
        if self.secret.is_some() && self.format() != NotificationFormat::Json {
            return Err(misfit("secret", "only signs the format json: remove it"));
        }
        Ok(())
    }

    fn secrets(&mut self) -> [&mut Option<SecretValue>; 3] {
        let Notification { name: _, url, format: _, secret, heartbeat_url } = self;
        [url, secret, heartbeat_url]
    }

    fn replacing(&self, placeholder: impl Fn(&str) -> String) -> Notification {
        let mut shown = self.clone();
        for secret in shown.secrets().into_iter().flatten() {
            let text = FieldValue::parse(&placeholder(secret.reveal().as_str()));
            *secret = SecretValue::new(text.expect("a placeholder is ASCII"));
        }
        shown
    }
}

fn misfit(key: &str, problem: &str) -> Misfit {
    Misfit { key: key.to_owned(), problem: problem.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn to(url: &str) -> Notification {
        serde_json::from_value(serde_json::json!({ "name": "ops", "url": url })).unwrap()
    }

    #[test]
    fn format_follows_the_host() {
        for (url, format) in [
            ("https://hooks.slack.com/services/T/B/x", NotificationFormat::Slack),
            ("https://discord.com/api/webhooks/1/x?thread_id=2", NotificationFormat::Discord),
            ("https://me:pass@ntfy.example/ops", NotificationFormat::Ntfy),
            ("http://127.0.0.1:9000?key=1", NotificationFormat::Json),
        ] {
            assert!(to(url).check().is_ok(), "{url}");
            assert_eq!(to(url).format(), format);
        }
        for url in ["hooks.example/x", "ftp://hooks.example/", "https://hooks.example/a b"] {
            assert!(!to(url).check().unwrap_err().problem.contains("hooks"));
        }
    }

    #[test]
    fn hidden_url_is_taken_from_the_stored_one() {
        let stored = to("https://hooks.example/x");
        assert_ne!(stored.with_hashes(), to("https://hooks.example/y").with_hashes());
        for mut shown in [stored.with_hashes(), stored.without_secrets()] {
            assert!(!serde_json::to_string(&shown).unwrap().contains("hooks"));
            assert!(shown.complete_from(None).is_err());
            shown.complete_from(Some(&stored)).unwrap();
            assert_eq!(shown, stored);
        }
    }
}
