//! Versioned: once a purge is fenced, no node serves an older page after a purge of pages, no older
//! script after a hard purge of it, and no script that the origin has lost after a soft one.

use model::Effect;

use super::{Case, Promise, Violation};
use crate::deploys::PAGE;
use crate::history::{DeployPurge, DeployResponse};

/// Finds responses that were made before a purge which was fenced before their request.
pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let old = |DeployResponse { target, is_kept, seen }: &DeployResponse| {
        let covers = |purge: &&DeployPurge| {
            purge.target.as_deref().unwrap_or(PAGE) == target
                && (purge.effect == Effect::Hard || *is_kept)
                && seen.made < purge.times.called
        };
        let covering = case.records.deploy_purges.iter().filter(covers);
        let at = covering.filter_map(|purge| purge.times.fenced.at()).find(|at| *at < seen.at)?;
        let name = case.name(seen.node);
        let how = format!(
            "{name} served {target} from {:?}, whose purge was fenced at {at:?}",
            seen.made
        );
        Some(Violation { promise: Promise::Versioned, at: seen.at, how })
    };
    case.records.deploy_responses.iter().filter_map(old).collect()
}
