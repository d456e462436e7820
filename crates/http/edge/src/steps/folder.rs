//! What a request needs before a folder may answer it.

use http::{HeaderMap, HeaderValue};
use model::fields::folder::{AUTHENTICATED, TARGET};
use ports::Account;
use wire::exchange::Failure;

use crate::refusal::Refusal;
use crate::request::{Kind, ViewerRequest};
use crate::rules;
use crate::snapshot::Snapshot;

/// Tells a node's folder whether a rule has authenticated the viewer, and notes the final URL.
pub(super) fn prepare(request: &mut ViewerRequest, snapshot: Option<&mut Snapshot>) {
    let resolved = request.resolved.clone();
    let origins = || resolved.distribution.origins_of(resolved.behavior());
    if origins().any(|origin| origin.local().is_some()) {
        request.headers.remove(AUTHENTICATED);
        if request.kind != Kind::FolderTarget {
            request.headers.remove(TARGET);
        }
        if let Some(effects) = request.rule_effects.as_mut().filter(|it| it.is_authenticated) {
            let header = HeaderMap::from_iter([(AUTHENTICATED, HeaderValue::from_static("1"))]);
            effects.set.identify(header, &mut request.headers);
        }
    }
    if let Some(snapshot) = snapshot.filter(|_| origins().any(|origin| !origin.has_address())) {
        snapshot.in_folder = Some(Box::new(resolved.clone()));
    }
}

/// Lets a page that is sent for the URL of `parent` count as authenticated if that was.
pub(super) fn inherit_authentication(request: &mut ViewerRequest, parent: &Snapshot) {
    if parent.is_authenticated {
        request.rule_effects.get_or_insert_default().is_authenticated = true;
    }
}

/// Gives the request for a target, which has passed its guards, the origin of its `parent`. It
/// loses the query, which only guards need.
pub(super) fn lead_to_folder(
    request: &mut ViewerRequest,
    parent: &Snapshot,
    account: &mut Account,
) -> Result<(), Refusal> {
    let misdirected = || Refusal::Failed(Failure::Misdirected);
    let in_folder = parent.in_folder.as_deref().ok_or_else(misdirected)?;
    let path = request.resolved.requested_url.path.with_query(None);
    let resolved = rules::rewrite(&parent.resolved.unsigned(), path);
    let resolved = resolved.with_other_urls([in_folder.requested_url.path.clone()]);
    if resolved.requested_url.path.as_str().strip_suffix(".html")
        == Some(in_folder.requested_url.path.without_query())
    {
        inherit_authentication(request, parent);
    }
    request.resolved = resolved.at_origin_of(in_folder).map_err(|_| misdirected())?;
    account.target = Some(request.resolved.target());
    Ok(())
}
