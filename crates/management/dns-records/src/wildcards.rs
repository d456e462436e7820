//! A record makes its name and all names above it exist, and then no wildcard answers for them (RFC
//! 4592 §2.2.1). No new record may take addresses away like that.

use std::collections::BTreeMap;

use model::sort;

use crate::account::Account;
use crate::error::SyncError;
use crate::ports::{Listing, Purpose, ancestors};

/// Whether each listing can get its first record. It cannot while a name between it and its zone has
/// only the addresses of a wildcard: the mesh was not given that name, so it cannot copy them.
pub(crate) async fn ensure_hide_nothing(
    account: &Account,
    listings: &[&Listing],
) -> Vec<Result<(), SyncError>> {
    fn parents(listing: &Listing) -> impl Iterator<Item = &str> {
        let is_below_zone = |it: &&str| it.len() > listing.zone.len();
        ancestors(&listing.set.name)
            .skip(1)
            .filter(is_below_zone)
            .filter(|_| listing.found.is_empty())
    }
    let all = sort::distinct(listings.iter().flat_map(|it| parents(it)));
    let mut sets = Vec::from_iter(all.into_iter().map(|it| Purpose::Addresses.at(it)));
    if let Ok(client) = account.client() {
        let mut served = client.served(&sets).await.into_iter();
        let mut has_addresses =
            || served.next().into_iter().flatten().flatten().any(|it| !it.values.is_empty());
        sets.retain(|_| has_addresses());
    }
    let read = BTreeMap::from_iter(sets.iter().map(|it| &*it.name).zip(account.read(&sets).await));
    let check = |parent: &str| match read.get(parent) {
        Some(Err(error)) => Err(error.clone().into()),
        Some(Ok(listing)) if listing.found.is_empty() => {
            Err(SyncError::WouldHide(parent.to_owned()))
        }
        Some(Ok(_)) | None => Ok(()),
    };
    listings.iter().map(|it| parents(it).try_for_each(check)).collect()
}
