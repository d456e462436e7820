//! Join tokens for new nodes.

use serde_json::json;

use crate::testing::{Caller, FakeBackend};
use manage::view::Invite;

#[tokio::test]
async fn a_token_is_made_for_the_wanted_node() {
    let caller = Caller::of(&FakeBackend::new());
    let answer =
        caller.send("POST", "/v1/invites", json!({ "name": "n", "tiers": ["edge"] })).await;
    assert_eq!(answer.status, 200, "{}", answer.text);
    let invite: Invite = serde_json::from_str(&answer.text).unwrap();
    assert_eq!((invite.name.as_str(), invite.tiers.to_string()), ("n", "edge".to_owned()));
}

#[tokio::test]
async fn a_key_that_could_be_guessed_is_refused() {
    let caller = Caller::of(&FakeBackend::new());
    let answer = caller.send("POST", "/v1/invites?idempotency_key=deploy-42", json!({})).await;
    answer.is_problem(400, "malformed", "32 to 64 random characters");
}

#[tokio::test]
async fn wrong_wishes_are_refused_by_name() {
    let caller = Caller::of(&FakeBackend::new());
    for (body, words) in [
        (json!({ "lasts_seconds": 0 }), "expected 1 to 2592000"),
        (json!({ "lasts_seconds": 2_592_001 }), "expected 1 to 2592000"),
        (json!({ "tiers": ["middle"] }), "edge, regional and shield"),
        (json!({ "nmae": "a" }), "unknown field `nmae`"),
    ] {
        caller.send("POST", "/v1/invites", body).await.is_problem(400, "malformed", words);
    }
}

#[tokio::test]
async fn region_that_was_asked_for_is_fixed_in_the_token() {
    let caller = Caller::of(&FakeBackend::new());
    let answer = caller.send("POST", "/v1/invites", json!({ "region": "ap" })).await;
    let invite: Invite = serde_json::from_str(&answer.text).unwrap();
    assert_eq!((invite.region.as_str(), invite.finds_region), ("ap", false));
    assert_eq!(invite.command, format!("shoal serve --join {}", invite.token));
}
