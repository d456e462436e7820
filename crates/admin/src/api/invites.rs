//! `/v1/invites`: makes join tokens for new nodes.

use axum::Json;
use axum::extract::State;
use model::limits::{IDEMPOTENCY_KEY_CHARS_MAX, INVITE_MAX};
use serde::Deserialize;
use utoipa::IntoParams;

use crate::api::Shared;
use crate::api::problems::WriteProblems;
use crate::extract::{Asked, Given};
use crate::problem::{Fault, Problem};
use manage::view::{Invite, InviteRequest};

/// How an invitation is made.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct InviteQuery {
    /// The same request with the same key gets the same token: 32 to 64 random characters, to be
    /// kept as secret as the token.
    idempotency_key: Option<String>,
}

/// Invite a new node
///
/// The token in the answer is good for one machine. The mesh stores only a hash of it.
#[utoipa::path(
    post,
    path = "/v1/invites",
    operation_id = "invite_node",
    tag = "mesh",
    params(InviteQuery),
    request_body = InviteRequest,
    responses(
        (status = 200, description = "Invited", body = Invite),
        WriteProblems
    )
)]
pub(crate) async fn create(
    State(backend): State<Shared>,
    Asked(InviteQuery { idempotency_key: key }): Asked<InviteQuery>,
    Given(request): Given<InviteRequest>,
) -> Result<Json<Invite>, Problem> {
    let most = INVITE_MAX.as_secs();
    if let Some(given) = request.lasts_seconds.filter(|given| !(1..=most).contains(given)) {
        let detail = format!("lasts_seconds: {given} given, expected 1 to {most}");
        return Err(Problem::new(Fault::Malformed, detail));
    }
    let (least, most) = (Invite::KEY_CHARS_MIN, IDEMPOTENCY_KEY_CHARS_MAX);
    if key.as_ref().is_some_and(|key| !(least..=most).contains(&key.chars().count())) {
        let detail = format!("idempotency_key: expected {least} to {most} random characters");
        return Err(Problem::new(Fault::Malformed, detail));
    }
    let invited = backend.invite(request, key.clone()).await;
    invited.map(Json).map_err(|error| Problem::of(error, key.as_deref()))
}
