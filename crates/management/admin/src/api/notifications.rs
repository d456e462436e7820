//! Tests a notification. They are written as resources.

use axum::Json;
use manage::view::NotificationTest;
use model::DefinitionName;

use crate::api::problems::WriteProblems;
use crate::extract::{Authorized, Named, Reply};
use crate::routes::{Routes, routes};

pub(super) fn routes() -> Routes {
    routes!(test_notification)
}

/// Send a test message to a notification
#[utoipa::path(
    post, path = "/v1/notifications/{name}/test", tag = "traffic",
    params(("name" = String, Path, description = "The notification")),
    responses((status = 200, description = "It has arrived", body = NotificationTest), WriteProblems)
)]
async fn test_notification(
    session: Authorized,
    Named(name): Named<DefinitionName>,
) -> Reply<NotificationTest> {
    Ok(Json(session.test_notification(name.as_str()).await?))
}
