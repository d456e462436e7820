//! The steps of a request for an image. It meets every guard as a request for its original.

use std::sync::Arc;

use http::header::{LOCATION, RANGE, VARY};
use http::{HeaderValue, StatusCode};
use model::behavior::Methods;
use model::image::{Fit, Format, Transform};
use model::{Attributes, CacheBehavior, Path};
use policy::Denied;
use policy::image::ImageRequest;
use ports::Account;
use ports::resolved::Resolved;
use serve::Response;

use crate::decision::Handler;
use crate::refusal::{Refusal, RuleAnswer};
use crate::request::ViewerRequest;

/// What the steps of a request for an image leave to the cache, and to those of its response.
#[derive(Clone, Copy)]
pub(crate) struct ImagePlan {
    pub(crate) wanted: ImageRequest,
    is_nextjs: bool,
    /// Whether the origin's optimizer would give the same source to this viewer.
    pub(crate) may_ask_optimizer: bool,
}

/// The image that a request for Next.js's `/_next/image` names.
pub(crate) struct Source {
    pub(crate) resolved: Resolved,
    /// Path and query, as they stand in `url`.
    pub(crate) target: String,
    /// Whether the edge answers the request with that image. Otherwise the origin gets it.
    pub(crate) is_answered: bool,
}

/// The source of `request`, if that is for `/_next/image`.
#[inline]
pub(crate) fn source(request: &ViewerRequest) -> Result<Option<Box<Source>>, Refusal> {
    let Resolved { distribution, requested_url, .. } = &request.resolved;
    let Some(url) = policy::image::nextjs_url(&requested_url.path) else { return Ok(None) };
    let target = url.source.unwrap_or_default();
    let path = Path::parse(&target).ok().filter(|it| policy::image::nextjs_url(it).is_none());
    let path = path.filter(|it| !it.as_str().starts_with("/_next/image"));
    let path = path.ok_or_else(|| bad_request("the parameter url must be the path of an image"))?;
    let source =
        Attributes { path: policy::asked(distribution, path), ..Attributes::clone(requested_url) };
    let is_answered = url.is_exact && distribution.nextjs_images == Some(true);
    let resolved = Resolved::of(distribution.clone(), Arc::new(source));
    Ok(Some(Box::new(Source { resolved, target, is_answered })))
}

/// Replaces `/_next/image` by its source.
pub(crate) fn go_on_with(
    Source { resolved, target, .. }: Source,
    request: &mut ViewerRequest,
    account: &mut Account,
) -> Result<ImagePlan, Refusal> {
    if !request.is_cacheable_method() {
        return Err(Refusal::Denied(Denied::Method(Methods::Reading)));
    }
    let Resolved { distribution, requested_url, .. } = &request.resolved;
    // A rule may redirect before the step that reads them.
    let parsed = distribution
        .images
        .settings()
        .and_then(|it| policy::image::parse(it, &requested_url.path, &request.headers).ok());
    let wanted = parsed.map(|(wanted, _)| wanted).unwrap_or_default();
    request.nextjs_url = Some(requested_url.path.clone());
    request.resolved = resolved;
    request.sent.target = target;
    // The type of a multipart body does not say what it has.
    request.headers.remove(RANGE);
    account.explain(|| format!("goes on with {}", request.resolved.requested_url.path));
    account.target = Some(request.resolved.target());
    if request.resolved.requested_url.path.query().is_some() {
        // Logs would not find a token in its encoded form.
        account.note_path(&request.resolved);
    }
    Ok(ImagePlan { wanted, is_nextjs: true, may_ask_optimizer: false })
}

/// Takes the parameters out of the URL. A purge of the viewer's URL still covers its response, and
/// so does one of any URL that is rounded to the same size.
pub(crate) fn take_parameters(
    request: &mut ViewerRequest,
    account: &mut Account,
) -> Result<Option<ImagePlan>, Refusal> {
    let Some((mut wanted, rest)) = parse(request)? else { return Ok(None) };
    let is_nextjs = request.nextjs_url.is_some();
    if let Some(transform) = &mut wanted.transform {
        transform.has_nextjs_lifetime =
            is_nextjs && !transform.is_optional() && !is_guarded(request);
    }
    let ViewerRequest { resolved, nextjs_url, headers, sent, .. } = request;
    if (wanted.is_negotiated || wanted.transform.is_some())
        && policy::image::resumes_by_date(headers)
    {
        headers.remove(RANGE);
    }
    let path = &resolved.requested_url.path;
    let may_ask_optimizer =
        is_nextjs && resolved.viewer_path().is_none() && resolved.detour().is_none();
    if let Some(url) = nextjs_url {
        // Copies name their earlier URLs, so one with a token that a guard has removed is left out.
        let sent_query = sent.target.split_once('?').map(|(_, query)| query);
        let has_token = sent_query != resolved.viewer_path().unwrap_or(path).query();
        let earlier =
            (!has_token).then_some(&*url).into_iter().chain(resolved.earlier_paths()).cloned();
        *resolved = resolved.clone().with_earlier(earlier);
    } else if rest != *path {
        *resolved = resolved.beside(rest).ok_or(Refusal::Target)?.rewritten_from(resolved);
    }
    if let Some(transform) = wanted.transform {
        account.explain(|| describe(transform));
        if let Some(size) = policy::image::size_url(&resolved.stored_url.path, transform) {
            *resolved = resolved.with_other_urls([size]);
        }
    }
    Ok(Some(ImagePlan { wanted, is_nextjs, may_ask_optimizer }))
}

/// Has the response to a request that takes the pass path resized. Its URL stays as it is.
pub(crate) fn plan_for_pass(request: &mut ViewerRequest) -> Option<ImagePlan> {
    let (wanted, _) = parse(request).ok()??;
    request.passed_image = Some(wanted.transform.filter(|it| !it.is_optional())?);
    request.headers.remove(RANGE);
    Some(ImagePlan { wanted, is_nextjs: request.nextjs_url.is_some(), may_ask_optimizer: false })
}

/// What `request` wants, and its path without the parameters; `None` if they do not count.
fn parse(request: &ViewerRequest) -> Result<Option<(ImageRequest, Path)>, Refusal> {
    let ViewerRequest { resolved, nextjs_url, headers, .. } = request;
    let path = &resolved.requested_url.path;
    let applies = |it: &&_| {
        nextjs_url.is_some()
            || policy::image::is_image(it, path) && policy::signed::is_unsigned_image(path, headers)
    };
    let Some(settings) = resolved.distribution.images.settings().filter(applies) else {
        return Ok(None);
    };
    let parsed = policy::image::parse(settings, nextjs_url.as_ref().unwrap_or(path), headers);
    parsed.map(Some).map_err(|error| bad_request(&error.to_string()))
}

/// Whether a password, a signature or a function decides who gets the source of `request`.
fn is_guarded(request: &ViewerRequest) -> bool {
    let rules = &request.site().rules;
    let mut applied = request.rule_effects.iter().flat_map(|it| &it.applied);
    let mut behaviors = request.others().map(|(_, it)| it).chain([request.behavior()]);
    applied.any(|index| rules[*index].auth().is_some()) || behaviors.any(has_guard)
}

pub(crate) fn has_guard(behavior: &CacheBehavior) -> bool {
    !behavior.trusted_key_groups.is_empty() || behavior.request_function().is_some()
}

impl ImagePlan {
    /// Refuses content other than a raster image at `/_next/image`, unless the origin gives it there.
    pub(crate) fn check_type(
        self,
        response: &mut Response,
        handler: Handler,
    ) -> Result<(), Refusal> {
        let is_content =
            self.is_nextjs && handler != Handler::ImageOptimizer && response.status.is_success();
        if is_content && !policy::image::is_raster(response.headers.unpacked()) {
            return Err(bad_request("the parameter url must name a raster image"));
        }
        Ok(())
    }

    /// Adds `Vary`, and gives a redirect the parameters back. An original in place of the result may
    /// not be stored, whatever the site sets.
    pub(crate) fn set_headers(self, response: &mut Response, handler: Handler, account: &Account) {
        let headers = response.headers.unpacked();
        if self.wanted.is_negotiated {
            headers.append(VARY, HeaderValue::from_static("Accept"));
        }
        if let Some(location) = headers.get_mut(LOCATION)
            && let Some(longer) = self.redirected(location, account)
        {
            *location = longer;
        }
        if handler == Handler::ImageFallback {
            serve::image::forbid_storing(headers);
        }
    }

    fn redirected(self, location: &HeaderValue, account: &Account) -> Option<HeaderValue> {
        let settings = account.target.as_ref()?.distribution.images.settings()?;
        policy::image::redirected(
            settings,
            self.wanted,
            account.host.as_ref()?,
            location.to_str().ok()?,
        )?
        .try_into()
        .ok()
    }
}

fn describe(transform: Transform) -> String {
    let Transform { width, height, fit, quality, format, .. } = transform;
    let [width, height] =
        [width, height].map(|it| if it == 0 { "any".into() } else { it.to_string() });
    let size = match fit {
        Fit::Contain => format!("within {width} × {height} pixels"),
        Fit::Cover => format!("cropped to {width} × {height} pixels"),
        Fit::Original => "if that is smaller".into(),
    };
    format!("{} with quality {quality}, {size}", format.map_or("JPEG or PNG", Format::media_type))
}

fn bad_request(reason: &str) -> Refusal {
    RuleAnswer::new(StatusCode::BAD_REQUEST, "bad-image-parameter", reason).into()
}
