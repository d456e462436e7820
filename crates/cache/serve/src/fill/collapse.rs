//! Request collapsing: new requests can join at most one fill for each [`FillKey`], and only one
//! whose content passes the purge gate now (rule R4).

use std::sync::Arc;

use model::object::Head;
use model::{CacheKey, Tags};
use ports::entry::proof::Proof;

use crate::buffer::reader::Reader;
use crate::buffer::writer::Writer;
use crate::buffer::{FillBuffer, Provenance};
use crate::cache::gate::Judge;
use crate::cache_request::{CacheBypass, CacheRequest};
use crate::world::World;
use crate::world::fills::FillKey;

/// The fill that a request needs.
pub(crate) struct Wanted<'a> {
    pub(crate) request: &'a CacheRequest,
    pub(crate) key: FillKey,
    pub(crate) bypass: CacheBypass,
    /// Set if its content is older than the fill itself.
    pub(crate) provenance: Option<Provenance>,
}

/// A request's part in a fill.
pub(crate) enum Collapsed {
    Join(Reader),
    Lead(Lead),
}

/// A new fill, for [`super::start`].
pub(crate) struct Lead {
    pub(crate) writer: Writer,
    pub(super) reader: Reader,
    pub(crate) listing: Listing,
}

/// Where other requests find a fill.
pub(crate) struct Listing {
    pub(super) key: FillKey,
    /// Whether they find it under `key`.
    pub(super) is_shared: bool,
    /// Where they find it too, if the resource has variants.
    aliases: Vec<FillKey>,
}

impl Listing {
    pub(crate) fn add_alias(&mut self, world: &World, key: CacheKey, buffer: &Arc<FillBuffer>) {
        let alias = self.key.with_key(key);
        world.fills.also_at(alias, buffer);
        self.aliases.push(alias);
    }

    pub(super) fn leave(&mut self, world: &World, buffer: &Arc<FillBuffer>) {
        for key in self.is_shared.then_some(self.key).into_iter().chain(self.aliases.drain(..)) {
            world.fills.leave(key, buffer);
        }
    }
}

impl Wanted<'_> {
    pub(crate) fn new(request: &CacheRequest, key: FillKey) -> Wanted<'_> {
        Wanted { request, key, bypass: request.bypass, provenance: None }
    }

    /// Joins the running fill if its head `fits`, or else makes a new one if the request `may_lead`.
    /// A fill stores its entry before it ends, so that is the time to look into the cache again.
    pub(crate) fn join_or_lead<E>(
        self,
        world: &World,
        judge: &Judge<'_>,
        fits: impl Fn(&Head, CacheKey) -> bool,
        may_lead: impl FnOnce(Option<&Arc<FillBuffer>>) -> Result<(), E>,
    ) -> Result<Collapsed, E> {
        let mut running = world.fills.shard(&self.key.key);
        let fill = running.get(&self.key);
        if let Some(reader) = fill.filter(|it| judge.lets_join(it)).and_then(|it| it.join_if(fits))
        {
            return Ok(Collapsed::Join(reader));
        }
        may_lead(fill)?;
        let mut lead = self.lead_alone(world);
        lead.listing.is_shared = true;
        running.insert(lead.listing.key, lead.writer.fill().clone());
        Ok(Collapsed::Lead(lead))
    }

    /// A fill that no other request finds.
    pub(crate) fn lead_alone(self, world: &World) -> Lead {
        let Wanted { request, key, bypass, provenance } = self;
        let as_of = world.ledger.state().applied();
        let now = world.host.now();
        let own = Provenance { as_of, tags: Tags::NONE, proof: Proof::at(now) };
        let (fill, writer) =
            FillBuffer::start(provenance.unwrap_or(own), now, bypass, request.headers.clone());
        let reader = fill.join().expect("a fill that has just started has room for its reader");
        Lead { writer, reader, listing: Listing { key, is_shared: false, aliases: Vec::new() } }
    }
}
