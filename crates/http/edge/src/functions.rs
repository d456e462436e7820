//! Functions: the site's own code at the viewer's edge. One may change or answer a request before
//! the cache is searched, another may change the response.
//!
//! If a function fails, so does the request: it may be what decides who gets the content.

mod guards;

use std::sync::Arc;
use std::time::UNIX_EPOCH;

use http::header::{CONTENT_ENCODING, CONTENT_LENGTH};
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use model::fields::stored;
use model::{Attributes, DefinitionName, Path, RequestHeaders};
use policy::function::{
    self, AnsweredNow, AskedNow, ChosenOrigin, Flaw, FunctionRequest, FunctionResponse, Occasion,
    RequestFields, Returned,
};
use ports::resolved::{Detour, Resolved};
use ports::{Account, Body, FunctionCall, FunctionFault};
use serve::cache_status;
use serve::{Response, World};
use wire::exchange::internal::remove_internal;

pub(crate) use guards::{ambiguous, refusal_after_rewrite};

use crate::refusal::Refusal;
use crate::request::ViewerRequest;
use crate::{Edge, access, headers};

/// The detail of a response that a function has written itself.
const GENERATED: &str = "FunctionGeneratedResponse";

/// Runs the functions for viewers' requests, which may change `request`: those of its other
/// behaviors, and then its own. Returns the response, if one answers itself.
pub(crate) async fn on_request(
    edge: &Arc<Edge>,
    request: &mut ViewerRequest,
    account: &mut Account,
) -> Result<Option<Response>, Refusal> {
    let own = request.behavior().request_function().cloned();
    if !request.other_behaviors.is_empty() {
        return Box::pin(guards::run_all(edge, own, request, account)).await;
    }
    let Some(name) = own else { return Ok(None) };
    run(edge, name, request, account).await
}

async fn run(
    edge: &Arc<Edge>,
    name: DefinitionName,
    request: &mut ViewerRequest,
    account: &mut Account,
) -> Result<Option<Response>, Refusal> {
    let input = FunctionInput::at(request, request.headers.clone(), name, account);
    let (returned, origin, flawed) = input.call(edge, "viewer-request", None).await?;
    match returned {
        Returned::Response(written) => {
            let empty = FunctionResponse::default();
            let changed = empty.changed(&written, &HeaderMap::new()).map_err(flawed)?;
            Ok(Some(generated(&edge.world, changed, account)))
        }
        Returned::Request(now) => {
            let path = &request.resolved.requested_url.path;
            let changed = input.request.changed(&now, path, &input.fields).map_err(&flawed)?;
            let AskedNow { path, headers } = changed;
            request.headers = request.headers.with_map(headers);
            remove_internal(&mut request.headers);
            if path != request.resolved.requested_url.path || origin.is_some() {
                request.resolved = rewritten(&request.resolved, path, origin).map_err(flawed)?;
                account.note(&request.resolved);
                access::chosen_origin(&edge.world, &request.resolved)?;
            }
            account.explain(|| {
                format!("{} goes on with {}", input.name, request.resolved.requested_url.path)
            });
            Ok(None)
        }
    }
}

/// The request after a function has changed its URL or origin. The behavior stays the same.
fn rewritten(from: &Resolved, path: Path, origin: Option<ChosenOrigin>) -> Result<Resolved, Flaw> {
    let distribution = from.distribution.clone();
    let path = policy::asked(&distribution, path);
    let asked = Arc::new(Attributes { path, ..from.requested_url.as_ref().clone() });
    let detour = Detour::along(from.behavior(), origin);
    Ok(Resolved::by(distribution, asked, detour)?.rewritten_from(from))
}

fn generated(world: &World, changed: AnsweredNow, account: &mut Account) -> Response {
    let AnsweredNow { status, mut headers, body } = changed;
    stored::remove_internal(&mut headers);
    account.detail = Some(GENERATED);
    cache_status::add(world, &mut headers, account, status);
    headers.insert(cache_status::X_CACHE, cache_status::by_function(GENERATED));
    written(status, headers, body.unwrap_or_default(), &account.method)
}

/// A response with a body that a function has written.
fn written(status: StatusCode, mut headers: HeaderMap, body: Vec<u8>, method: &Method) -> Response {
    let has_none = [StatusCode::NO_CONTENT, StatusCode::NOT_MODIFIED].contains(&status);
    if !has_none {
        headers.insert(CONTENT_LENGTH, HeaderValue::from(body.len()));
    }
    let body = match has_none || *method == Method::HEAD {
        true => Body::Empty,
        false => Body::from_bytes(body.into()),
    };
    Response::new(status, headers, body)
}

/// A request as a function sees it.
pub(crate) struct FunctionInput {
    name: DefinitionName,
    request: FunctionRequest,
    fields: RequestFields,
    resolved: Resolved,
    viewer: String,
    request_id: Option<String>,
}

impl FunctionInput {
    /// The function for the response to `request`, if there is one. Without one of its own, it gets
    /// that of another reading of its path.
    pub(crate) fn of(
        edge: &Edge,
        request: &ViewerRequest,
        account: &Account,
    ) -> Option<Box<FunctionInput>> {
        let of_other = || {
            let mut others = request.others().filter(|(other, _)| other.protects_response());
            others.find_map(|(_, behavior)| behavior.response_function())
        };
        let name = request.behavior().response_function().or_else(of_other)?.clone();
        // A viewer may have made up what it says about itself.
        let headers = headers::described(edge, request);
        // A WebSocket has no response that could be changed.
        request
            .websocket
            .is_none()
            .then(|| Box::new(FunctionInput::at(request, headers, name, account)))
    }

    fn at(
        request: &ViewerRequest,
        headers: RequestHeaders,
        name: DefinitionName,
        account: &Account,
    ) -> FunctionInput {
        let ViewerRequest { method, sent, resolved, .. } = request;
        FunctionInput {
            name,
            request: FunctionRequest::of(method, &resolved.requested_url.path),
            fields: RequestFields { host: sent.host.to_string(), headers },
            resolved: resolved.clone(),
            viewer: request.viewer.map_or(String::new(), |viewer| viewer.address().to_string()),
            request_id: account.request_id.as_ref().and_then(|id| Some(id.to_str().ok()?.into())),
        }
    }

    /// Runs the function for responses, which may change `response`.
    pub(crate) async fn on_response(
        self,
        edge: &Arc<Edge>,
        response: Response,
        account: &mut Account,
    ) -> Result<Response, Refusal> {
        let Response { status, headers, body, delivery } = response;
        let headers = headers.into_map();
        account.explain(|| format!("{} gets the response", self.name));
        Ok(match self.change(edge, status, &headers).await? {
            AnsweredNow { status, headers: mut now, body: Some(body) } => {
                if now.get(CONTENT_ENCODING) == headers.get(CONTENT_ENCODING) {
                    now.remove(CONTENT_ENCODING);
                }
                written(status, now, body, &account.method)
            }
            AnsweredNow { status, headers, body: None } => {
                Response { status, headers: headers.into(), body, delivery }
            }
        })
    }

    async fn change(
        &self,
        edge: &Arc<Edge>,
        status: StatusCode,
        headers: &HeaderMap,
    ) -> Result<AnsweredNow, Refusal> {
        let before = FunctionResponse::of(status, headers);
        let (returned, _, flawed) = self.call(edge, "viewer-response", Some(&before)).await?;
        match returned {
            Returned::Response(now) => {
                let mut changed = before.changed(&now, headers).map_err(flawed)?;
                stored::remove_internal(&mut changed.headers);
                Ok(changed)
            }
            Returned::Request(_) => Err(flawed(Flaw::Shape("a request".into()))),
        }
    }

    /// Calls the function. Also returns what to do about flaws of its result.
    async fn call(
        &self,
        edge: &Arc<Edge>,
        event_type: &'static str,
        response: Option<&FunctionResponse>,
    ) -> Result<(Returned, Option<ChosenOrigin>, impl Fn(Flaw) -> Refusal + use<>), Refusal> {
        let failed = Refusal::Function(FunctionFault::Failed);
        let runner = edge.ports.functions.clone().ok_or_else(|| failed.clone())?;
        let state = edge.world.ledger.state();
        let function = state.function_of(&self.resolved.distribution, &self.name);
        let function = function.cloned().ok_or(failed)?;
        let (site, new_id) =
            (&self.resolved.distribution, || format!("{:032x}", edge.world.host.dice()));
        let occasion = Occasion {
            distribution_domain_name: self.resolved.requested_url.host.to_string(),
            distribution_id: match site.cloudfront_headers {
                true => model::cloudfront::distribution_id(&site.name),
                false => site.name.to_string(),
            },
            event_type,
            request_id: self.request_id.clone().unwrap_or_else(new_id),
        };
        let call = FunctionCall {
            function: function.clone(),
            values: state.values_for(&function).cloned(),
            event: function::event(&occasion, self.viewer.clone()),
            request: self.request.to_text(),
            fields: self.fields.clone(),
            response: response.map(FunctionResponse::to_text).unwrap_or_default(),
            query: self.resolved.requested_url.path.query().map(str::to_owned),
            date: edge.world.host.wall().duration_since(UNIX_EPOCH).unwrap_or_default(),
        };
        drop(state);
        let result = runner.call(call).await.map_err(Refusal::Function)?;
        let flawed = move |flaw: Flaw| {
            runner.refused(&function, &flaw);
            Refusal::Function(FunctionFault::Invalid)
        };
        let (returned, origin) = function::returned(&result).map_err(&flawed)?;
        Ok((returned, origin, flawed))
    }
}
