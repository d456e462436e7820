//! A viewer's request that a cache may answer, from its look-up to its response.

use std::mem;
use std::sync::Arc;

use futures_util::future::Either;
use http::Method;
use model::Moment;

use crate::account::{Account, Clue};
use crate::cache::gate;
use crate::cache_request::{CacheRequest, Consistency};
use crate::message::Response;
use crate::obtain;
use crate::pass::pending;
use crate::refusal::Refusal;
use crate::representation::Representation;
use crate::respond::{self, canary};
use crate::visit::Visit;
use crate::world::World;

/// The request, with what its response depends on.
pub(crate) struct Cacheable {
    method: Method,
    request: CacheRequest,
    clue: Option<Clue>,
}

impl Cacheable {
    /// The request of `visit`, which arrived at `arrived_at`, and whose header fields it takes.
    pub(crate) fn of(
        world: &World,
        visit: &mut Visit,
        arrived_at: Moment,
        consistency: Consistency,
    ) -> Result<Box<Cacheable>, Refusal> {
        let clue = Clue::begin(world, visit);
        let headers = mem::take(&mut visit.headers);
        let request = visit.cache_request(world, headers, arrived_at, consistency);
        match gate::refuses(world, &request) {
            true => Err(Refusal::Fenced),
            false => Ok(Box::new(Cacheable { method: visit.method.clone(), request, clue })),
        }
    }

    /// The response, if it is at hand and may be served as it is; or else the request.
    pub(crate) fn at_hand(
        mut self: Box<Self>,
        world: &Arc<World>,
        account: &mut Account,
    ) -> Either<Response, Box<Cacheable>> {
        match obtain::at_hand(world, &self.request, account) {
            Some(representation) => Either::Left(self.respond(world, representation, account)),
            None => Either::Right(self),
        }
    }

    /// The response from a disk or from the next tier.
    pub(crate) async fn bring(
        mut self: Box<Self>,
        world: &Arc<World>,
        account: &mut Account,
    ) -> Result<Response, Refusal> {
        pending::catch_up(world, &mut self.request).await;
        match obtain::bring(world, &self.request, account).await {
            Ok(representation) => Ok(self.respond(world, representation, account)),
            Err(refusal) => {
                let clue = self.clue.take();
                account.clue =
                    clue.and_then(|clue| clue.complete(world, &self.request, account, None));
                Err(refusal)
            }
        }
    }

    fn respond(
        &mut self,
        world: &Arc<World>,
        mut representation: Representation,
        account: &mut Account,
    ) -> Response {
        let Cacheable { method, request, clue } = self;
        let clue = clue.take();
        account.clue =
            clue.and_then(|clue| clue.complete(world, request, account, Some(&mut representation)));
        canary::offer(world, request, &representation);
        respond::to_viewer(world, method, request, representation, account)
    }
}
