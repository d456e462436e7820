//! Parses what a purge covers from its request: paths, tags and hosts of one distribution.
//!
//! Requests are refused if they might cover less than their author meant: scopes of several
//! distributions, and hosts with a star.

use control::Refusal;
use model::limits::SCOPES_MAX;
use model::{DistributionName, Host, Invalid, Invalidation, Scope, Tag, Url};

use crate::error::Error;
use crate::view::InvalidationRequest;

/// How many distributions an error lists.
const NAMED_MAX: usize = 10;

/// Parses the purge in `request`, with the distributions that this node knows.
pub(crate) fn read(
    state: &control::State,
    request: &InvalidationRequest,
) -> Result<Invalidation, Error> {
    let named = request.distribution.as_deref().map(str::parse).transpose()?;
    let mut scopes =
        if request.all || request.pages { everything(request)? } else { listed(request)? };
    check_hosts_without_scheme(state, &request.paths)?;
    let distribution = whose(state, named, &scopes)?;
    // All its files are pages then, and nodes of every version can purge those.
    if request.pages
        && !state.distribution(&distribution).is_some_and(|it| it.versioned_files.is_on())
    {
        scopes = vec![Scope::All];
    }
    Ok(Invalidation { distribution, scopes, effect: request.effect })
}

fn everything(request: &InvalidationRequest) -> Result<Vec<Scope>, Error> {
    let InvalidationRequest { paths, tags, hosts, all, pages, .. } = request;
    let problem = match (all, pages) {
        (true, true) => "pages: true cannot be combined with all",
        _ if paths.is_empty() && tags.is_empty() && hosts.is_empty() => {
            return Ok(vec![if *all { Scope::All } else { Scope::Pages }]);
        }
        (true, _) => "all: true cannot be combined with paths, tags or hosts",
        (false, _) => "pages: true cannot be combined with paths, tags or hosts",
    };
    Err(Error::Invalid(problem.into()))
}

fn listed(request: &InvalidationRequest) -> Result<Vec<Scope>, Error> {
    let InvalidationRequest { paths, tags, hosts, .. } = request;
    let given = paths.len() + tags.len() + hosts.len();
    if given == 0 || given > SCOPES_MAX {
        return Err(Refusal::Scopes { given: given as u64, max: SCOPES_MAX as u64 }.into());
    }
    let mut scopes = Vec::with_capacity(given);
    let tag = |tag: &str| Tag::parse(tag).map(Scope::Tag);
    let host = |host: &str| Host::from_input(host).map(Scope::Host);
    read_all("paths", paths, Scope::parse, &mut scopes)?;
    read_all("tags", tags, tag, &mut scopes)?;
    read_all("hosts", hosts, host, &mut scopes)?;
    Ok(scopes)
}

pub(super) fn read_all(
    key: &str,
    given: &[String],
    parse: impl Fn(&str) -> Result<Scope, Invalid>,
    scopes: &mut Vec<Scope>,
) -> Result<(), Error> {
    for (at, text) in given.iter().enumerate() {
        let parsed =
            parse(text).map_err(|invalid| Error::Invalid(format!("{key}[{at}]: {invalid}")));
        let scope = parsed?;
        if scope.host().is_some_and(|host| host.as_str().contains('*')) {
            return Err(Error::Invalid(format!(
                "\"{scope}\" has a * in its host: expected one host, or only a path, which covers \
                 every host"
            )));
        }
        scopes.push(scope);
    }
    Ok(())
}

/// Refuses `jquery.ui/a.js` unless that host is served: it may be a path that lacks its slash.
fn check_hosts_without_scheme(state: &control::State, paths: &[String]) -> Result<(), Error> {
    for (at, given) in paths.iter().enumerate() {
        if let Ok(Url { is_https: None, authority, .. }) = Url::parse(given)
            && state.distribution_for(&authority.host).is_none()
        {
            let detail = format!(
                "paths[{at}]: no site answers for the host {}: start a path with /, or a \
                 URL with https://",
                authority.host
            );
            return Err(Error::NoDistribution(detail));
        }
    }
    Ok(())
}

/// The distribution of all scopes: the one named in the request, or the one that has the given
/// hosts as aliases, or else the only one.
fn whose(
    state: &control::State,
    named: Option<DistributionName>,
    scopes: &[Scope],
) -> Result<DistributionName, Error> {
    let mut whose = named.clone();
    for scope in scopes {
        let Some(host) = scope.host() else { continue };
        let holder = state.distribution_for(host).map(|distribution| &distribution.name);
        match (&whose, holder) {
            (Some(whose), Some(holder)) if whose == holder => {}
            (Some(whose), Some(holder)) => {
                return Err(Error::Invalid(format!(
                    "\"{scope}\" belongs to the site {holder}, not to {whose}: purge each \
                     site separately"
                )));
            }
            (None, Some(holder)) => whose = Some(holder.clone()),
            // Copies from a removed alias can still be purged if the distribution is named.
            (Some(_), None) if named.is_some() => {}
            (Some(_) | None, None) => {
                let detail = format!("\"{scope}\": no site answers for the host {host}");
                return Err(Error::NoDistribution(detail));
            }
        }
    }
    whose.map_or_else(|| the_only_one(state), Ok)
}

/// The distribution that is meant if none is named.
fn the_only_one(state: &control::State) -> Result<DistributionName, Error> {
    let names: Vec<&str> = state.distributions().map(|known| known.name.as_str()).collect();
    match names.as_slice() {
        [] => Err(Error::NoDistribution("the mesh has no sites yet".into())),
        [only] => Ok(only.parse()?),
        [first @ .., last] if names.len() <= NAMED_MAX => {
            let detail = format!("{} or {last}", first.join(", "));
            Err(Error::AmbiguousDistribution(detail))
        }
        several => {
            let (first, count) = (several[..NAMED_MAX].join(", "), several.len() - NAMED_MAX);
            let detail = format!("{first} or one of {count} others");
            Err(Error::AmbiguousDistribution(detail))
        }
    }
}
