//! Authenticates a viewer. Whatever fails, the request is refused.

use std::sync::Arc;
use std::time::Duration;

use flow::rate_limit::Limit;
use http::header::{CACHE_CONTROL, CONTENT_LENGTH, RETRY_AFTER, SET_COOKIE, WWW_AUTHENTICATE};
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use model::limits::rules::LOGIN_FAILURES_MAX;
use model::rule::{Auth, BasicAuth, Client, ClientCertificate, ForwardAuth, Jwk, Jwt, Mode};
use model::{CacheKey, Party};
use policy::rules::jwt::{self, JwtError, Token};
use policy::rules::{Request, basic, forward_auth};
use ports::{CertificateError, Handshake, JwtKey, Scheme};
use serve::{World, limits};

use super::key_sets::{self, Source};
use super::service;
use crate::Edge;
use crate::refusal::RuleAnswer;
use crate::request::Io;

const FAILURES: Limit = Limit { requests: LOGIN_FAILURES_MAX, per: Duration::from_secs(60) };
const UNAUTHENTICATED: &str = "unauthenticated";

/// Who a viewer is.
#[derive(Default)]
pub(super) struct Identity {
    /// For the origin.
    pub(super) headers: HeaderMap,
    /// For the viewer.
    pub(super) set_cookies: Vec<HeaderValue>,
    /// Whether the credentials were not checked, since that needs I/O which the caller forbids.
    pub(super) is_assumed: bool,
}

pub(super) async fn check(
    edge: &Arc<Edge>,
    (request, handshake): (Request<'_>, Option<&Handshake>),
    auth: Auth<'_>,
    mode: Mode,
    allowed_io: &[Io],
) -> Result<Identity, RuleAnswer> {
    let needed = match auth {
        Auth::Basic(_) => Some(Io::Password),
        Auth::Jwt(settings) => settings.fetches_keys().then_some(Io::AuthServer),
        Auth::Forward(_) => Some(Io::AuthServer),
        Auth::Certificate(_) => (request.scheme == Scheme::Https).then_some(Io::Certificate),
    };
    let is_assumed = needed.is_some_and(|io| !allowed_io.contains(&io));
    let headers = match auth {
        Auth::Basic(settings) => by_password(edge, request, settings, mode, is_assumed).await?,
        Auth::Jwt(settings) => by_token(edge, request, settings, is_assumed).await?,
        Auth::Forward(_) | Auth::Certificate(_) if is_assumed => HeaderMap::new(),
        Auth::Certificate(settings) => by_certificate(&edge.world, request, handshake, settings)?,
        Auth::Forward(settings) => return by_server(&edge.world, request, settings).await,
    };
    Ok(Identity { headers, set_cookies: Vec::new(), is_assumed })
}

/// A browser sends its password with every request, so the right ones are remembered.
async fn by_password(
    edge: &Arc<Edge>,
    request: Request<'_>,
    settings: &BasicAuth,
    mode: Mode,
    is_assumed: bool,
) -> Result<HeaderMap, RuleAnswer> {
    let site = &request.distribution.name;
    let refuse = || {
        let realm = settings.realm.as_ref().map_or(site.as_str(), |realm| realm.as_str());
        RuleAnswer::new(
            StatusCode::UNAUTHORIZED,
            UNAUTHENTICATED,
            "this needs a name and a password",
        )
        .with(WWW_AUTHENTICATE, &format!("Basic realm=\"{realm}\", charset=\"UTF-8\""))
    };
    let (name, password) = basic::credentials(request.headers).ok_or_else(refuse)?;
    let client = request.client(&Client::Address);
    // A rule that is only tried must lock nobody out of one that is enforced.
    let counter = if mode == Mode::Enforce { "(logins)" } else { "(counted logins)" };
    let key = limits::key(edge.world.ledger.state().secret(), site, (counter, FAILURES), &client);
    // First, or the remembered passwords could be guessed without a limit.
    limits::admit(&edge.world, key, None)
        .map_err(|wait| RuleAnswer::too_many("rate-limit", wait))?;
    // An unknown name takes as long as a wrong password.
    let own = settings.users.get(&name);
    let hash = own.or(settings.users.values().next()).ok_or_else(refuse)?;
    let mark = CacheKey::of(&[b"password", name.as_bytes(), hash.reveal().as_bytes(), &password]);
    if !is_assumed && (own.is_none() || !edge.signatures.has(&mark)) {
        let authenticator = edge
            .ports
            .authenticator
            .as_ref()
            .ok_or_else(|| unavailable("no password can be checked"))?;
        let is_right = authenticator.check_password(site, hash.clone(), password).await;
        if !is_right.ok_or_else(|| unavailable("too many passwords wait to be checked"))?
            || own.is_none()
        {
            limits::count(&edge.world, key, FAILURES);
            return Err(refuse());
        }
        edge.signatures.remember(&mark);
    }
    let value = HeaderValue::from_bytes(name.as_bytes()).map_err(|_| refuse())?;
    Ok(settings.user_header.iter().map(|it| (it.as_header().clone(), value.clone())).collect())
}

async fn by_token(
    edge: &Arc<Edge>,
    request: Request<'_>,
    settings: &Jwt,
    is_assumed: bool,
) -> Result<HeaderMap, RuleAnswer> {
    let refuse = |error: JwtError| {
        // RFC 6750 §3.1.
        let scheme =
            if error == JwtError::Missing { "Bearer" } else { "Bearer error=\"invalid_token\"" };
        RuleAnswer::new(StatusCode::UNAUTHORIZED, UNAUTHENTICATED, &error.to_string())
            .with(WWW_AUTHENTICATE, scheme)
    };
    let shown = (request.headers, request.path.query());
    let token = jwt::read(settings, shown, edge.world.date()).map_err(refuse)?;
    let verifies = |key| is_signed(edge, settings, &token, key);
    let key_id = token.key_id.as_deref();
    let any_verifies = |keys: &[Jwk]| {
        keys.iter()
            .filter(|key| token.may_be_signed_by(key))
            .any(|key| is_signed(edge, settings, &token, JwtKey::Jwk(key)))
    };
    let is_signed = match (&settings.key, &settings.secret) {
        _ if is_assumed => true,
        (Some(key), _) => verifies(JwtKey::Public(key)),
        (_, Some(secret)) => verifies(JwtKey::Secret(secret.reveal().as_str())),
        _ if !settings.jwks.is_empty() => any_verifies(&settings.jwks),
        _ => {
            let source = match &settings.jwks_url {
                Some(url) => Source::Jwks(url.to_string()),
                None => {
                    let named = settings.issuer.as_ref().and(token.issuer.clone());
                    Source::Issuer(named.ok_or_else(|| refuse(JwtError::Issuer))?)
                }
            };
            let keys = key_sets::get(edge, (&request.distribution.name, source), key_id).await;
            let missing = || unavailable("the keys of the token's issuer cannot be fetched");
            any_verifies(&keys.ok_or_else(missing)?)
        }
    };
    match (is_signed, token.is_sufficient) {
        (false, _) => Err(refuse(JwtError::Signature)),
        (true, false) => {
            let reason = "the token lacks a required claim";
            Err(RuleAnswer::new(StatusCode::FORBIDDEN, UNAUTHENTICATED, reason)
                .with(WWW_AUTHENTICATE, "Bearer error=\"insufficient_scope\""))
        }
        (true, true) => Ok(token.identity),
    }
}

fn is_signed(edge: &Edge, settings: &Jwt, token: &Token, key: JwtKey<'_>) -> bool {
    let [one, two, three, four]: [&[u8]; 4] = match key {
        JwtKey::Public(key) => [b"public", key.digest(), b"", b""],
        JwtKey::Secret(text) => [b"secret", text.as_bytes(), b"", b""],
        // Before the marks are consulted, since the same numbers may be a key for other uses.
        JwtKey::Jwk(key) if !key.is_for(settings.algorithm) => return false,
        JwtKey::Jwk(key) => ["n", "e", "x", "y"].map(|member| key.get(member).as_bytes()),
    };
    let message = token.message.as_bytes();
    let signature = token.signature.as_bytes();
    let mark = CacheKey::of(&[b"jwt", one, two, three, four, message, signature]);
    let verifies = || {
        edge.ports
            .authenticator
            .as_ref()
            .is_some_and(|it| it.is_signed(token, settings.algorithm, key))
    };
    edge.signatures.has(&mark) || verifies().then(|| edge.signatures.remember(&mark)).is_some()
}

fn by_certificate(
    world: &World,
    request: Request<'_>,
    handshake: Option<&Handshake>,
    settings: &ClientCertificate,
) -> Result<HeaderMap, RuleAnswer> {
    let chain = handshake.and_then(|it| it.certificate.as_ref());
    let subject = match chain.zip(request.distribution.client_roots.as_ref()) {
        Some((chain, roots)) => chain.verify(roots, world.date()),
        None => Err(CertificateError::Missing),
    };
    let refuse = |error: CertificateError| {
        RuleAnswer::new(StatusCode::FORBIDDEN, "client-certificate", &error.to_string())
    };
    let subject = subject.map_err(refuse)?;
    Ok(settings.subject_header.iter().map(|it| (it.as_header().clone(), subject.clone())).collect())
}

async fn by_server(
    world: &World,
    request: Request<'_>,
    settings: &ForwardAuth,
) -> Result<Identity, RuleAnswer> {
    let viewer =
        (Party::of(request.viewer.address()), Some(forward_auth::forwarded_host(&request)));
    let headers = forward_auth::headers(&request);
    let answer =
        service::get(world, &request.distribution.name, &settings.url, headers, viewer).await;
    let answer = answer.ok().filter(|(status, ..)| !status.is_server_error());
    let (status, mut headers, body) =
        answer.ok_or_else(|| unavailable("the server for authentication fails"))?;
    if status.is_success() {
        let mut identity = Identity::default();
        for name in settings.copy_headers.iter().map(|name| name.as_header()) {
            identity
                .headers
                .extend(headers.get_all(name).iter().map(|it| (name.clone(), it.clone())));
        }
        identity.set_cookies.extend(headers.get_all(SET_COOKIE).iter().cloned());
        return Ok(identity);
    }
    let wants_page = request.method == Method::GET && policy::accept::wants_page(request.headers);
    if let Some(page) = settings.sign_in_url.as_ref().filter(|_| wants_page && status == 401) {
        let location = forward_auth::sign_in(&request, page);
        let mut redirect = RuleAnswer::redirect(StatusCode::FOUND, UNAUTHENTICATED, &location);
        for cookie in headers.get_all(SET_COOKIE) {
            redirect.headers.append(SET_COOKIE, cookie.clone());
        }
        return Err(redirect.with(CACHE_CONTROL, "no-store"));
    }
    headers.remove(CONTENT_LENGTH);
    Err(RuleAnswer { status, detail: UNAUTHENTICATED, headers, body }
        .with(CACHE_CONTROL, "no-store"))
}

fn unavailable(reason: &str) -> RuleAnswer {
    RuleAnswer::new(StatusCode::SERVICE_UNAVAILABLE, "auth-unavailable", reason)
        .with(RETRY_AFTER, "1")
}
