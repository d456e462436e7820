//! A new machine finds its region before it asks for a certificate, which names it.

use std::net::SocketAddr;
use std::time::Duration;

use model::Region;
use placement::regions::NEAR;
use transport::{LinkError, ping};
use wire::regions::{Location, RegionsDigest};

/// Requests of one attempt. More than two are only needed if regions begin meanwhile.
const REQUESTS_MAX: usize = 4;

/// How far the search has come, so that it continues after a failed request.
pub struct RegionSearch {
    listen: SocketAddr,
    state: State,
}

enum State {
    Unmeasured,
    Far { regions: RegionsDigest, rtt: Duration },
    Given(Option<Region>),
    Near(Region, Duration),
    New(Region, Duration),
    Unmeasurable(&'static str),
}

impl RegionSearch {
    /// A search by the node that will have the mesh address `listen`, unless a region is `given`.
    pub fn new(listen: SocketAddr, given: Option<Region>) -> RegionSearch {
        let state = if given.is_some() { State::Given(given) } else { State::Unmeasured };
        RegionSearch { listen, state }
    }

    /// No search: the token names the region.
    pub fn skipped(listen: SocketAddr) -> RegionSearch {
        RegionSearch { listen, state: State::Given(None) }
    }

    /// The region to ask for; none for the default. `locate` sends one request to the mesh.
    pub async fn run(
        &mut self,
        locate: impl AsyncFn(Option<RegionsDigest>) -> Result<Location, LinkError>,
    ) -> Result<Option<Region>, LinkError> {
        for _ in 0..=REQUESTS_MAX {
            let (far_from, rtt) = match &self.state {
                State::Unmeasured => (None, Duration::ZERO),
                State::Far { regions, rtt } => (Some(*regions), *rtt),
                State::Given(region) => return Ok(region.clone()),
                State::Near(region, _) | State::New(region, _) => return Ok(Some(region.clone())),
                State::Unmeasurable(_) => return Ok(None),
            };
            self.state = match locate(far_from).await {
                Ok(Location::Listed(region)) => State::Given(Some(region)),
                Ok(Location::Measure(nodes, regions)) => self.measure(nodes, regions).await,
                Ok(Location::New(region)) => State::New(region, rtt),
                Ok(Location::Wait) => break,
                Err(error) => return Err(error),
            };
        }
        Err(LinkError::Refused("another machine is joining, and may be near this one".into()))
    }

    async fn measure(&self, nodes: Vec<(Region, SocketAddr)>, regions: RegionsDigest) -> State {
        let (mut names, addresses): (Vec<_>, Vec<_>) = nodes.into_iter().unzip();
        match ping::nearest(self.listen, &addresses, NEAR, rand::random()).await {
            Ok(Some((index, rtt))) if rtt <= NEAR => State::Near(names.swap_remove(index), rtt),
            Ok(Some((_, rtt))) => State::Far { regions, rtt },
            Ok(None) => State::Unmeasurable("no node answered at its advertised address"),
            Err(_) => State::Unmeasurable("no UDP port could be opened"),
        }
    }

    /// Says that the node is in `region`, and why.
    pub fn describe(&self, region: &Region) -> String {
        let nearest = |rtt: &Duration| format!("RTT to the nearest node: {} ms", rtt.as_millis());
        match &self.state {
            State::Near(_, rtt) => format!("in the region {region} ({})", nearest(rtt)),
            State::New(_, rtt) => format!("in the new region {region} ({})", nearest(rtt)),
            State::Unmeasurable(why) => format!("in the region {region} (RTT not measured: {why})"),
            State::Unmeasured | State::Far { .. } | State::Given(_) => {
                format!("in the region {region}")
            }
        }
    }
}
