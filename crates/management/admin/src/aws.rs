//! CloudFront's API on the admin port: reads its requests, and gives every error its XML.

use std::time::Duration;

use axum::body::{Body, Bytes, to_bytes};
use axum::extract::{ConnectInfo, Request, State};
use axum::middleware::Next;
use axum::response::Response;
use cloudfront::{Error, PREFIX};
use manage::{Manager, Session};
use model::limits::management::CLOUDFRONT_BODY_BYTES_MAX;
use tokio::time::timeout;

use crate::entrance::Caller;
use crate::problem::Problem;

/// The path template of all its operations.
pub(crate) const ROUTE: &str = "/2020-05-31/{*operation}";
/// A signature covers the body, so that is read before its sender is known.
const BODY_TIMEOUT: Duration = Duration::from_secs(10);

/// Answers a request that `auth::guard` has given a session, or that has a signature.
pub(crate) async fn answer(State(manager): State<Manager>, request: Request) -> Response {
    let connection = request.extensions().get::<ConnectInfo<Caller>>();
    let address = connection.map(|ConnectInfo(connection)| connection.address());
    let (head, body) = request.into_parts();
    let session = head.extensions.get::<Session>().cloned();
    let is_known = session
        .as_ref()
        .map_or_else(|| cloudfront::secret(&manager, &head.headers).map(drop), |_| Ok(()));
    let body = match is_known {
        Ok(()) => read(body).await,
        Err(unknown) => Err(unknown),
    };
    let request = http::Request::from_parts(head, body.clone().unwrap_or_default());
    let answered = match (body, &session) {
        (Err(error), _) => Err(error),
        (Ok(_), Some(session)) => cloudfront::answer(session, &request).await,
        (Ok(_), None) => {
            return cloudfront::answer_signed(&manager, request, address).await.map(Body::from);
        }
    };
    let actor = session.as_ref().map(Session::name);
    let refuse = |error| cloudfront::refuse(&manager, (&request, address), actor, &error);
    answered.unwrap_or_else(refuse).map(Body::from)
}

async fn read(body: Body) -> Result<Bytes, Error> {
    let read = timeout(BODY_TIMEOUT, to_bytes(body, CLOUDFRONT_BODY_BYTES_MAX)).await;
    let read = read.map_err(|_| Error::new("RequestTimeout", "the body did not arrive in time"))?;
    let message = format!("the body may have {CLOUDFRONT_BODY_BYTES_MAX} bytes");
    read.map_err(|_| Error::new("RequestEntityTooLarge", message))
}

/// Turns the problems of the layers before [`answer`] into errors that AWS clients can read.
pub(crate) async fn as_xml(
    State(manager): State<Manager>,
    request: Request,
    next: Next,
) -> Response {
    let is_ours = request.uri().path().starts_with(PREFIX);
    let response = next.run(request).await;
    let Some(problem) = response.extensions().get::<Problem>().filter(|_| is_ours) else {
        return response;
    };
    let code = match problem.status {
        404 | 405 => "UnsupportedOperation",
        429 | 500.. => "ServiceUnavailable",
        _ => "AccessDenied",
    };
    cloudfront::error_response(&Error::new(code, &problem.detail), manager.random()).map(Body::from)
}
