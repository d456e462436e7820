//! The one list of steps that make a viewer's response of a representation.
//!
//! Each step has two forms. One works on a map of the headers. The other does the same to a stored
//! head without unpacking it, or says that it cannot. That head is sent only if all steps can.

use std::sync::Arc;

use http::StatusCode;
use model::fields::Patched;
use ports::Account;

use super::evaluated::Evaluated;
use super::prepared::Prepared;
use crate::cache_request::CacheRequest;
use crate::message::Response;
use crate::representation::Representation;
use crate::world::World;

#[inline(always)]
fn list<'a>(steps: &mut impl Steps<'a>) -> Option<()> {
    steps.run("internal", Evaluated::internal, Prepared::internal)?;
    steps.run("tags", Evaluated::tags, Prepared::tags)?;
    steps.run("age", Evaluated::age, Prepared::age)?;
    steps.run("browser-ttl", Evaluated::browser_ttl, Prepared::browser_ttl)?;
    steps.run("compression", Evaluated::compression, Prepared::compression)?;
    steps.run("versioned", Evaluated::versioned, Prepared::versioned)?;
    steps.run("conditions", Evaluated::conditions, Prepared::conditions)?;
    steps.run("cache-status", Evaluated::cache_status, Prepared::cache_status)?;
    steps.run("ranges", Evaluated::ranges, Prepared::ranges)
}

/// The head of a 200 with the whole stored body as it is, or of a 304 in its place, if every step
/// can patch the stored one.
#[inline]
pub(super) fn patch(
    world: &World,
    request: &CacheRequest,
    representation: &Representation,
    account: &Account,
) -> Option<(StatusCode, Patched)> {
    let mut prepared = Prepared::new(world, request, representation, account)?;
    list(&mut prepared)?;
    Some((prepared.status, prepared.head))
}

/// The response with all that the steps may change.
#[inline(never)]
pub(super) fn evaluate(
    world: &Arc<World>,
    request: &CacheRequest,
    representation: Representation,
    account: &mut Account,
) -> Response {
    let mut evaluated = Evaluated::new(world, request, representation, account);
    list(&mut evaluated);
    evaluated.into_response()
}

type Evaluate<'a> = fn(&mut Evaluated<'a>);
type Patch<'a> = fn(&mut Prepared<'a>) -> Option<()>;

trait Steps<'a> {
    fn run(&mut self, name: &str, evaluate: Evaluate<'a>, patch: Patch<'a>) -> Option<()>;
}

impl<'a> Steps<'a> for Evaluated<'a> {
    #[inline(always)]
    fn run(&mut self, _: &str, evaluate: Evaluate<'a>, _: Patch<'a>) -> Option<()> {
        evaluate(self);
        Some(())
    }
}

impl<'a> Steps<'a> for Prepared<'a> {
    #[inline(always)]
    fn run(&mut self, _: &str, _: Evaluate<'a>, patch: Patch<'a>) -> Option<()> {
        patch(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn architecture_document_shows_the_steps() {
        let rows = include_str!("../../../../../docs/internals/requests.md").lines();
        let shown = rows.filter_map(|row| row.strip_prefix("| cache | `")?.split('`').next());
        let mut listed = Vec::new();
        list(&mut listed);
        assert_eq!(Vec::from_iter(shown), listed);
    }

    impl<'a> Steps<'a> for Vec<String> {
        fn run(&mut self, name: &str, _: Evaluate<'a>, _: Patch<'a>) -> Option<()> {
            self.push(name.to_owned());
            Some(())
        }
    }
}
