//! Public keys, in runs with the profile `keys`: operators delete them one by one, while viewers go
//! on showing what their owners have signed.
//!
//! The content is a fixed response, so it depends on nothing but the signature. Every accepted one
//! is recorded, with the time at which the deletion of its key was reported as fenced.

use std::sync::Arc;
use std::time::Duration;

use control::{Command, Site};
use http::{HeaderMap, Method, StatusCode, Version};
use model::behavior::FixedResponse;
use model::{
    CacheBehavior, Definition, DefinitionName, Definitions, Distribution, Host, KeyGroup, NamedKey,
    Purging, SiteKey, Viewer, WhenFenced,
};
use policy::access::encode;
use ports::{Body, Scheme};
use serve::Request;

use crate::dice::Dice;
use crate::history::Use;
use crate::operators::{self, Answered};
use crate::stage::Stage;

const HOST: &str = "films.example";
const KEYS: usize = 10;
/// Tries of viewers for each deleted key: more than a minute passes between two deletions.
const TRIES: usize = 250;
const PEM: &str = "-----BEGIN PUBLIC KEY-----\n\
    MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEet/4nRJnf0vZA6SLr8PsM1N14yrs\n\
    nI4H6KpBdmggk9KIUHxzz+TFsU9M8hESEIoRtFtxp9b3E37h0bnnNttBdg==\n\
    -----END PUBLIC KEY-----\n";

fn name(key: usize) -> DefinitionName {
    format!("key-{key}").parse().expect("letters and digits")
}

/// The command that creates the keys and a distribution for which they count. Its nodes serve
/// nothing while they have no lease.
pub(crate) fn founding() -> Command {
    let group: DefinitionName = "viewers".parse().expect("letters");
    let pem: SiteKey = PEM.to_owned().try_into().expect("a public key");
    let key = |key| NamedKey { name: name(key), pem: pem.clone() };
    let definitions = Definitions {
        public_keys: (0..KEYS).map(key).collect(),
        key_groups: vec![KeyGroup { name: group.clone(), keys: (0..KEYS).map(name).collect() }],
        ..Definitions::default()
    };
    let films = "films".parse().expect("a DNS label");
    let films = Distribution::of_origin(films, "http://origin.example");
    let fixed_response = FixedResponse {
        response_code: 200,
        content_type: model::FieldValue::parse("text/plain").expect("it is printable"),
        body: "a film".into(),
    };
    let films = Distribution {
        aliases: vec![Host::parse(HOST).expect("a host name")],
        default_cache_behavior: CacheBehavior {
            trusted_key_groups: vec![group],
            fixed_response: Some(fixed_response),
            ..CacheBehavior::default()
        },
        purging: Purging { when_fenced: WhenFenced::Refuse, ..Purging::default() },
        ..films.expect("the URL of an origin")
    };
    let given = Site { definitions, distributions: vec![films] };
    Command::Apply(given.changes(&Site::default()).into())
}

/// Shows signatures to all edges and deletes keys until the time `until`.
pub(crate) async fn work(stage: Arc<Stage>, mut dice: Dice, until: Duration) {
    let mut deleted: Vec<Answered> = Vec::new();
    while stage.setting.now() < until {
        let edges = stage.ready(stage.setting.scenario.edges());
        if deleted.len() < KEYS && dice.below(TRIES) == 0 && !edges.is_empty() {
            let command = Command::delete(&Definition::PublicKey(name(deleted.len())));
            let node = *dice.pick(&edges);
            deleted.push(operators::fence(&stage, node, stage.new_id(), command));
        }
        let key = dice.below((deleted.len() + 1).min(KEYS));
        let revoked_at = deleted.get(key).and_then(Answered::at);
        for node in stage.setting.scenario.edges() {
            show(&stage, node, key, revoked_at).await;
        }
        let pause = dice.millis(50..=500);
        stage.setting.clock.sleep(pause).await;
    }
}

/// Sends a request that the owner of `key` has signed, and records whether it was accepted.
async fn show(stage: &Arc<Stage>, node: usize, key: usize, revoked_at: Option<Duration>) {
    let Some(process) = stage.process(node).filter(|process| process.is_open()) else { return };
    let at = stage.setting.now();
    let (expires, signature) = (u64::MAX, encode(lab::Stamps::GOOD));
    let query = format!("Expires={expires}&Signature={signature}&Key-Pair-Id={}", name(key));
    let request = Request {
        version: Version::HTTP_11,
        method: Method::GET,
        scheme: Scheme::Http,
        channel: Default::default(),
        handshake: None,
        host: HOST.into(),
        target: format!("/film?{query}"),
        headers: HeaderMap::new().into(),
        body: Body::Empty,
        websocket: None,
        viewer: Viewer::at([192, 0, 2, 1].into()),
        interim: None,
    };
    let response = edge::handle(&process.edge, request).await;
    if response.status == StatusCode::OK {
        stage.setting.history.write().uses.push(Use { at, node, key, revoked_at });
    }
}
