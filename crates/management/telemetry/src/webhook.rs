//! Sends the messages of a notification, in the format that its service documents.

use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use hmac::{Hmac, KeyInit, Mac};
use http::header::RETRY_AFTER;
use http::{HeaderName, Method};
use model::notification::{NotificationFormat, WebhookUrl};
use model::{CacheKey, Host, Notification};
use ports::Origins;
use serde_json::json;
use sha2::Sha256;
use wire::incidents::{DeliveryError, Incident, Message, Phase};

use crate::endpoint::{Endpoint, Response};
use crate::line::Stamp;

const TIMEOUT: Duration = Duration::from_secs(10);
/// Discord takes 2,000 characters, and ntfy 4,096 bytes.
const TEXT_BYTES_MAX: usize = 1_900;
/// How much of a receiver's error is shown.
const REASON_BYTES_MAX: usize = 200;

type Headers = Vec<(&'static str, String)>;

/// Sends `message` from `node`, at the time `now` since 1970.
pub async fn deliver(
    origins: &dyn Origins,
    to: &Notification,
    message: &Message,
    node: &str,
    now: Duration,
) -> Result<(), DeliveryError> {
    let failed = |cause: String| DeliveryError { cause, retry_after_seconds: 0 };
    let (method, url, (mut headers, body)) = match message {
        Message::Heartbeat => (Method::GET, &to.heartbeat_url, Default::default()),
        Message::Test => (Method::POST, &to.url, write(to, None, &[], node, now)),
        Message::Incidents(phase, all) => {
            (Method::POST, &to.url, write(to, Some(*phase), all, node, now))
        }
    };
    let url =
        url.as_ref().and_then(WebhookUrl::parse).ok_or_else(|| failed("it has no URL".into()))?;
    let basic = |given: &str| {
        format!("Basic {}", BASE64_STANDARD.encode(model::percent::decode(given.as_bytes())))
    };
    headers.extend(url.credentials.map(|it| ("authorization", basic(it))));
    headers.push(("user-agent", concat!("Shoal/", env!("CARGO_PKG_VERSION")).into()));
    let headers = headers
        .into_iter()
        .filter_map(|(name, value)| Some((HeaderName::from_static(name), value.try_into().ok()?)));
    let host =
        Host::parse(&url.server.domain_name).map_err(|_| failed("its host is not valid".into()))?;
    let credentials = url.credentials;
    let endpoint = Endpoint { origin: url.server, host, path: url.target };
    let response = tokio::time::timeout(
        TIMEOUT,
        endpoint.send(origins, method, headers.collect(), body.into()),
    )
    .await;
    let response = response.map_err(|_| failed("no response within 10 s".into()))?;
    let response =
        response.map_err(|error| failed(format!("no response: {}", error.root_cause())))?;
    if response.status.is_success() {
        return Ok(());
    }
    let is_discord = to.format() == NotificationFormat::Discord && *message != Message::Heartbeat;
    let reason = reason(&response.body, &[&endpoint.path, credentials.unwrap_or_default()]);
    let reason = reason.map(|it| format!(": {it}")).unwrap_or_default();
    Err(DeliveryError {
        cause: format!("the receiver answered {}{reason}", response.status),
        retry_after_seconds: retry_after_seconds(&response, is_discord, &endpoint.path),
    })
}

/// Discord's API counts in milliseconds before its version 8, and a URL without a version is of 6.
fn retry_after_seconds(response: &Response, is_discord: bool, path: &str) -> u64 {
    let version = path.strip_prefix("/api/v").and_then(|it| it.split('/').next()?.parse().ok());
    let per_second = if is_discord && version.unwrap_or(6) < 8 { 1_000.0 } else { 1.0 };
    let given = response.headers.get(RETRY_AFTER).and_then(|it| it.to_str().ok()?.parse().ok());
    f64::ceil(given.unwrap_or(0.0) / per_second) as u64
}

/// What a receiver says in its error, on one line. Some repeat the URL, which is a secret: so words
/// are left out that contain any longer part of `secrets`.
fn reason(body: &[u8], secrets: &[&str]) -> Option<String> {
    let text = std::str::from_utf8(body).ok().filter(|it| !it.trim_start().starts_with('<'))?;
    let object = serde_json::from_str::<serde_json::Value>(text).unwrap_or_default();
    let named = ["message", "error", "detail"].into_iter().find_map(|key| object[key].as_str());
    let decoded = secrets.iter().filter_map(|it| model::percent::decode_text(it));
    let secrets =
        Vec::from_iter(secrets.iter().map(|it| it.to_string()).chain(decoded.map(Into::into)));
    let parts = secrets.iter().flat_map(|it| it.split(['/', '?', '&', '=', ':']));
    let parts =
        Vec::from_iter(parts.filter(|it| it.len() > 3 && !["webhook", "webhooks"].contains(it)));
    let words = named.unwrap_or(text).split(|it: char| it.is_whitespace() || it.is_control());
    let shown = words
        .filter(|it| !it.is_empty())
        .take(REASON_BYTES_MAX)
        .map(|word| if parts.iter().any(|part| word.contains(part)) { "…" } else { word });
    let line = Vec::from_iter(shown).join(" ");
    (!line.is_empty()).then(|| line[..line.floor_char_boundary(REASON_BYTES_MAX)].to_owned())
}

/// Without a `phase`, it is a test.
fn write(
    to: &Notification,
    phase: Option<Phase>,
    incidents: &[Incident],
    node: &str,
    now: Duration,
) -> (Headers, String) {
    let (kind, title, tag) = match phase {
        Some(Phase::Began) => ("problem.began", "Shoal: problem", "warning"),
        Some(Phase::Ended) => ("problem.ended", "Shoal: resolved", "white_check_mark"),
        None => ("test", "Shoal: test", "bell"),
    };
    let test = phase.is_none().then(|| format!("{node} can reach the notification {}", to.name));
    let lines = incidents.iter().map(|it| line(it, phase, TEXT_BYTES_MAX / incidents.len()));
    let text = Vec::from_iter(lines.chain(test)).join("\n");
    let mut headers = vec![("content-type", "application/json".to_owned())];
    let body = match to.format() {
        NotificationFormat::Slack => {
            let text = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
            json!({ "text": format!("{title}\n{text}"), "mrkdwn": false, "unfurl_links": false })
                .to_string()
        }
        NotificationFormat::Discord => {
            let content = format!("**{title}**\n```\n{}\n```", text.replace('`', "'"));
            json!({ "content": content, "allowed_mentions": { "parse": [] } }).to_string()
        }
        NotificationFormat::Ntfy => {
            let priority = if phase == Some(Phase::Began) { "high" } else { "default" };
            let all = [
                ("content-type", "text/plain; charset=utf-8"),
                ("title", title),
                ("tags", tag),
                ("priority", priority),
            ];
            headers = all.map(|(name, value)| (name, value.to_owned())).into();
            text
        }
        NotificationFormat::Json => {
            let problem = |it: &Incident| {
                let ended = it.ended.filter(|_| phase == Some(Phase::Ended));
                json!({ "id": it.id, "what": it.what, "began": it.began, "ended": ended })
            };
            let problems = json!(Vec::from_iter(incidents.iter().map(problem)));
            // A retry has the same id, also from another node.
            let unique = if phase.is_some() { problems.to_string() } else { format!("{now:?}") };
            let id = format!("msg_{:016x}", CacheKey::of(&[unique.as_bytes()]).ring_point());
            let Stamp { day, time, .. } = stamp(now.as_secs());
            let data = json!({ "node": node, "text": text, "problems": problems });
            let body = json!({ "type": kind, "timestamp": format!("{day}T{time}Z"), "data": data })
                .to_string();
            let key = to.secret.as_ref().or(to.url.as_ref()).map_or("", |it| it.reveal().as_str());
            headers
                .push(("webhook-signature", sign(key, &format!("{id}.{}.{body}", now.as_secs()))));
            headers.extend([("webhook-id", id), ("webhook-timestamp", now.as_secs().to_string())]);
            body
        }
    };
    (headers, body)
}

fn line(
    Incident { what, began, ended, .. }: &Incident,
    phase: Option<Phase>,
    bytes_max: usize,
) -> String {
    let Stamp { day, time, .. } = stamp(*began);
    // The first sentence names the problem. The others have figures of its beginning.
    let (what, details) = what.split_once(". ").unwrap_or((what, ""));
    let (when, details) = match ended.filter(|_| phase == Some(Phase::Ended)) {
        Some(ended) => {
            let lasted = Duration::from_secs(ended.saturating_sub(*began));
            (format!(" (over after {})", model::duration::format(lasted, [100, 100, 48])), "")
        }
        None => (format!(" (since {day} {time:.5} UTC)"), details),
    };
    let mut line =
        what[..what.floor_char_boundary(bytes_max.saturating_sub(when.len()))].to_owned() + &when;
    if !details.is_empty() {
        line += &format!(". {details}");
        line.truncate(line.floor_char_boundary(bytes_max));
    }
    line
}

fn stamp(seconds: u64) -> Stamp {
    let mut stamp = Stamp::default();
    stamp.turn(Duration::from_secs(seconds));
    stamp
}

/// As Standard Webhooks specifies. A secret in another form than `whsec_BASE64` is the key itself.
fn sign(secret: &str, content: &str) -> String {
    let decoded = secret.strip_prefix("whsec_").and_then(|it| BASE64_STANDARD.decode(it).ok());
    let mac = Hmac::<Sha256>::new_from_slice(decoded.as_deref().unwrap_or(secret.as_bytes()));
    let mac = mac.expect("HMAC takes keys of any length").chain_update(content);
    format!("v1,{}", BASE64_STANDARD.encode(mac.finalize().into_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_discords_old_api_counts_in_milliseconds() {
        let headers = [(RETRY_AFTER, 1_500.into())].into_iter().collect();
        let response =
            Response { status: http::StatusCode::TOO_MANY_REQUESTS, headers, body: vec![] };
        for (is_discord, path, seconds) in [
            (true, "/api/webhooks/1/a", 2),
            (true, "/api/v6/webhooks/1/a", 2),
            (true, "/api/v10/webhooks/1/a", 1_500),
            (false, "/api/webhooks/1/a", 1_500),
        ] {
            assert_eq!(retry_after_seconds(&response, is_discord, path), seconds, "{path}");
        }
    }

    #[test]
    fn reason_is_one_line_without_the_url() {
        for (body, expect) in [
            ("no_service", Some("no_service")),
            (r#"{"message": "Unknown Webhook", "code": 10015}"#, Some("Unknown Webhook")),
            ("Cannot POST /hooks/s3cret\r\n\x1b[2J", Some("Cannot POST … [2J")),
            (r#"{"error": "wrong key 'k3y-k3y' or pa55word"}"#, Some("wrong key … or …")),
            ("no webhook webhook-t0ken", Some("no webhook …")),
            ("<!doctype html>", None),
            ("\n", None),
        ] {
            let found = reason(
                body.as_bytes(),
                &["/hooks/s3cret?key=k3y-k3y", "me:pa55word", "/webhook/webhook-t0ken"],
            );
            assert_eq!(found.as_deref(), expect);
        }
    }

    #[test]
    fn recovery_leaves_out_the_figures_of_the_beginning() {
        let what = "viewers of shop get errors. 9 of 10 requests failed".into();
        let it = Incident { id: "a".into(), began: 0, ended: Some(60), what, delivered: [].into() };
        assert_eq!(
            [Phase::Began, Phase::Ended].map(|phase| line(&it, Some(phase), 999)),
            [
                "viewers of shop get errors (since 1970-01-01 00:00 UTC). 9 of 10 requests failed",
                "viewers of shop get errors (over after 60 s)"
            ]
        );
    }

    #[test]
    fn chat_messages_fit_and_mention_nobody() {
        let what = "<!channel> ``` @everyone ".repeat(50);
        let incidents =
            vec![
                Incident { id: "a".into(), began: 0, ended: None, what, delivered: [].into() };
                10
            ];
        let [slack, discord] = ["slack", "discord"].map(|format| {
            let to = serde_json::from_value(json!({ "name": "ops", "format": format })).unwrap();
            let (_, body) = write(&to, Some(Phase::Began), &incidents, "node-1", Duration::ZERO);
            serde_json::from_str::<serde_json::Value>(&body).unwrap()
        });
        assert!(slack["text"].as_str().unwrap().starts_with("Shoal: problem\n&lt;!channel&gt;"));
        let content = discord["content"].as_str().unwrap();
        assert!(content.len() <= 2_000 && content.matches("```").count() == 2, "{content}");
        assert_eq!(discord["allowed_mentions"]["parse"], json!([]));
    }
}
