//! Derived: a derived object has the URLs and tags of all its inputs, and their purges end it.

use ports::{DerivedKind, Entry};

use super::{Case, Promise, Violation};
use crate::deploys;
use crate::history::Sighting;

pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let records = &case.records.derived;
    let outlived = records
        .compressed_pages
        .iter()
        .filter_map(|it| Some((it.at, it.node, outlived_purge(case, it)?)));
    let incomplete = records
        .stored
        .iter()
        .filter_map(|(at, node, it)| Some((*at, *node, lost_input(case, it)?)));
    let violation = |(at, node, what)| Violation {
        promise: Promise::Derived,
        at,
        how: format!("{} {what}", case.name(node)),
    };
    outlived.chain(incomplete).map(violation).collect()
}

fn outlived_purge(case: &Case<'_>, seen: &Sighting) -> Option<String> {
    let of_pages = case.records.deploy_purges.iter().filter(|it| it.target.is_none());
    let covering = of_pages.filter(|purge| seen.made < purge.times.called);
    let at = covering.filter_map(|purge| purge.times.fenced.at()).find(|at| *at < seen.at)?;
    Some(format!("served a compressed page from {:?}, whose purge was fenced at {at:?}", seen.made))
}

/// A delta's body has the hash of its dictionary, whatever the node says about its inputs.
fn lost_input(case: &Case<'_>, entry: &Entry) -> Option<String> {
    let Entry::Derived(derived) = entry else { return None };
    let object = &derived.copy.object;
    let own = object.attributes.path.as_str();
    let body = object.body().concat();
    let dictionary = body.get(8..40).filter(|_| matches!(derived.kind, DerivedKind::Delta { .. }));
    let is_input = |path: &str| path == own || dictionary == Some(&deploys::hash(path));
    let has_url =
        |path: &str| path == own || derived.other_urls.iter().any(|url| url.path.as_str() == path);
    let mut inputs = case.records.derived.tags.iter().filter(|(path, _)| is_input(path));
    let (lost, _) =
        inputs.find(|(path, tags)| !has_url(path) || object.tags.union(tags) != object.tags)?;
    Some(format!("stored {:?} of {own} without the URL or the tags of {lost}", derived.kind))
}
