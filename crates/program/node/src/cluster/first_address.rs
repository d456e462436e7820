//! The address with which a process starts. A new node asks its seeds, so that it joins with the one
//! at which they reach it.

use std::net::SocketAddr;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::timeout;
use transport::{Links, Target};

use crate::cluster::seeds;
use crate::config::Config;
use crate::data::address_file::AddressFile;
use crate::data::member_file::MemberFile;
use crate::mesh::directory::Directory;
use crate::mesh::observation;
use crate::system::own_address::{self, OwnAddress};

/// How long a new node waits for a seed to tell its address.
const START_TIMEOUT: Duration = Duration::from_secs(4);

/// Chooses the address of a process that starts, and tells `directory`. One that is `given` wins.
pub(crate) async fn choose(
    config: &Config,
    given: Option<SocketAddr>,
    links: &Links,
    directory: &Directory,
) -> OwnAddress {
    let mut file = AddressFile::read(&config.data_dir);
    file.private.iter().for_each(|(name, address)| directory.note_private(name, Some(*address)));
    let local = own_address::local(links.local_addr());
    let known = file.own.filter(|it| it.local == local).unwrap_or(OwnAddress::plain(local));
    let own = given.map_or(known, OwnAddress::plain);
    directory.advertise(own);
    let is_new = matches!(MemberFile::read(&config.data_dir), Ok(None));
    if !is_new || given.is_some() || local.ip().is_loopback() {
        return own;
    }
    let asked = timeout(START_TIMEOUT, ask_seeds(config, links, own)).await;
    let Ok(Some(better)) = asked else { return own };
    file.own = Some(better);
    file.store(&config.data_dir).await;
    directory.advertise(better);
    links.reconnect();
    better
}

/// A better address, by the first seed that answers.
async fn ask_seeds(config: &Config, links: &Links, own: OwnAddress) -> Option<OwnAddress> {
    let ask = |seed| async move {
        let peer = links.identify(&Target::Seed(seed)).await.ok()?;
        let plain = observation::ask(links, &peer, None).await?;
        match plain.sender == own.advertised.ip() {
            true => Some(plain),
            false => observation::ask(links, &peer, Some(own.call_back())).await,
        }
    };
    let responses =
        FuturesUnordered::from_iter(seeds::resolve(&config.seeds).await.into_iter().map(ask));
    let first = responses.filter_map(std::future::ready).next().await?;
    own.better(own.local, &[first])
}
