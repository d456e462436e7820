//! The shields that stand before an origin: all of them, those of one region, or none.
//!
//! All nodes reach the same result from the distribution, the roster and the log.

use control::State;
use model::origin::ShieldChoice;
use model::{CacheKey, Origin, Region};
use placement::{Shields, View};

/// The shields before one origin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Chosen {
    /// All shields of the mesh.
    All,
    /// Those of this region, or of the next one that has any.
    Of(Region),
    /// None.
    Nobody,
}

impl Chosen {
    /// The shields before `origin`.
    pub(crate) fn before(origin: &Origin, state: &State, view: &View) -> Chosen {
        match &origin.shield {
            None => Chosen::All,
            Some(ShieldChoice::Off) => Chosen::Nobody,
            Some(ShieldChoice::In(region)) => Chosen::Of(region.clone()),
            Some(ShieldChoice::Auto) => {
                let server = origin.server();
                let region = state.nearest(&server).or_else(|| any_region(&server, view));
                region.cloned().map_or(Chosen::All, Chosen::Of)
            }
        }
    }

    /// The same for a walk.
    pub(crate) fn as_shields(&self) -> Shields<'_> {
        match self {
            Chosen::All => Shields::All,
            Chosen::Of(region) => Shields::Of(region),
            Chosen::Nobody => Shields::Nobody,
        }
    }
}

/// The region that `server` uses until it is known which one reaches it fastest.
fn any_region<'a>(server: &str, view: &'a View) -> Option<&'a Region> {
    let point = |region: &&Region| {
        CacheKey::of(&[server.as_bytes(), region.as_str().as_bytes()]).ring_point()
    };
    view.shield_regions().max_by_key(point)
}
