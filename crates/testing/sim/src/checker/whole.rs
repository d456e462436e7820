//! Whole bodies: a body that ends without an error is, byte for byte, the version named in its
//! head.
//!
//! It is never mixed from two versions and never truncated, whatever failed or changed during the
//! response. A body may break off with an error, since the viewer notices that.

use super::{Case, Promise, Violation};
use crate::history::Ending;

/// Finds wrong or truncated bodies.
pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let mut broken = Vec::new();
    for visit in &case.records.visits {
        let Some(answer) = &visit.answer else { continue };
        match &answer.ending {
            Ending::Coming | Ending::Whole | Ending::Broken => {}
            Ending::Wrong(what) => {
                let (url, name) = (case.url(visit.page), case.name(visit.node));
                let how = format!("{name} answered {} for {url}: {what}", answer.status);
                broken.push(Violation { promise: Promise::Whole, at: visit.at, how });
            }
        }
    }
    broken
}
