//! What a request needs before a folder may answer it.

use http::{HeaderMap, HeaderValue};
use model::fields::folder::{ASKED_AGAIN, AUTHENTICATED, TARGET};
use ports::Account;
use wire::exchange::Failure;

use crate::refusal::Refusal;
use crate::request::{Kind, ViewerRequest};
use crate::rules;
use crate::snapshot::Snapshot;

/// Tells a folder whether a rule has authenticated the viewer, and notes the final URL.
pub(super) fn prepare(request: &mut ViewerRequest, snapshot: Option<&mut Snapshot>) {
    let resolved = request.resolved.clone();
    request.headers.remove(AUTHENTICATED);
    if request.kind != Kind::FolderTarget {
        request.headers.remove(TARGET);
    }
    if resolved.distribution.origins_of(resolved.behavior()).all(|origin| origin.has_address()) {
        return;
    }
    if let Some(effects) = request.rule_effects.as_mut().filter(|it| it.is_authenticated) {
        let header = HeaderMap::from_iter([(AUTHENTICATED, HeaderValue::from_static("1"))]);
        effects.set.identify(header, &mut request.headers);
    }
    if let Some(snapshot) = snapshot {
        snapshot.in_folder = Some(Box::new(resolved));
    }
}

/// Whether `request` repeats that of its parent, whose target has gone.
pub(super) fn is_asked_again(request: &ViewerRequest) -> bool {
    request.kind == Kind::FolderTarget
        && request.headers.get(TARGET).is_some_and(|it| it == ASKED_AGAIN)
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
    let query = in_folder.requested_url.path.query().filter(|_| is_asked_again(request));
    let path = request.resolved.requested_url.path.with_query(query);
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
