//! What a change of each key of a site means for cached copies, rollouts, rehearsals and tokens.
//!
//! `table` has one row for each key, and a key without a row does not compile. This file defines
//! its four columns, and reads them. [`access`] continues the table with what a key means for
//! viewers and for older nodes, and `purges` with the copies that a change of it outdates.

pub mod access;
mod purges;
mod table;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use crate::behavior::CacheBehavior;
use crate::distribution::Distribution;
use crate::origin::Origin;
use crate::url::Host;

/// An effect of a change that a rehearsal cannot show.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BlindSpot {
    /// What origins answer, and whether they do.
    Origins,
    /// What edges do to a response: its headers, compression, ESI and error pages.
    Responses,
    /// What viewer-response functions do.
    ResponseFunctions,
    /// What follows a rule that asks another server.
    ExternalAuth,
    /// Rate limits that count on several edges, or by status.
    RateLimits,
    /// TLS, HTTP versions, and the edges to which viewers are routed.
    Connections,
    /// Purging, cache shares, the origin's budget, logs and field-level encryption.
    Operations,
}

/// A struct whose keys are all classified.
trait Classified: Sized + 'static {
    const ROWS: &'static [Row<Self>];
}

/// One key of `T`.
struct Row<T> {
    key: &'static str,
    differs: Differs<T>,
    copies: Copies<T>,
    staging: Staging,
    rehearsal: Rehearsal<T>,
    token: ScopedToken<T>,
}

/// Compares an old value with a new one.
type Differs<T> = fn(&T, &T) -> bool;

/// Whether two versions that differ in a key may share cached copies. A wrong `Shared` lets a
/// candidate's content reach all viewers.
enum Copies<T> {
    /// They may: the key changes neither what an origin sends nor what is stored.
    Shared,
    /// They may: whatever the key changes is in the cache key.
    Keyed,
    /// They may not, so the candidate gets a salt.
    Salted,
    /// They may not if this part of the value differs.
    SaltedIf(Differs<T>),
    /// The same once the log records owners. Before, `apply` must give the result that it gave.
    SaltedSince5(Differs<T>),
    /// The key holds or selects behaviors or origins. Those that a request meets are compared.
    Selects,
}

/// Whether a rollout can change a key.
#[derive(PartialEq, Eq)]
enum Staging {
    /// It can.
    Staged,
    /// The key cannot have two values at once: it is read before a request has a version, or by the
    /// whole mesh.
    AtOnce,
}

/// Whether a rehearsal shows what a change of a key does.
enum Rehearsal<T> {
    /// It does, as far as the key's own value goes.
    Shown,
    /// It does not.
    Blind(BlindSpot),
    /// That depends on the old and the new value.
    BlindTo(fn(&T, &T) -> Vec<BlindSpot>),
}

/// Whether a token for some distributions may change a key.
enum ScopedToken<T> {
    /// It may. The resources that the key names are checked as references.
    Allowed,
    /// It may add hosts that no other site has.
    OwnHosts(fn(&T) -> &[Host]),
    /// It may not: the key takes from what all sites share.
    Denied,
    /// It may not change this part of the value.
    DeniedPart(Part<T>),
    /// Not in an origin with `access`: the key selects the objects for which the node's AWS key
    /// signs.
    Signed,
    /// The same for this part of the value.
    SignedPart(Part<T>),
}

/// A part of a key's value.
struct Part<T> {
    /// What a denial calls it.
    name: &'static str,
    differs: Differs<T>,
}

impl Distribution {
    /// A key in which `candidate` differs, and that cannot have two values at once: it is read
    /// before a request has a version, or by the whole mesh.
    pub fn unstageable_key(&self, candidate: &Distribution) -> Option<&'static str> {
        unstageable((self, candidate))
            .or_else(|| behavior_pairs(self, candidate).find_map(unstageable))
            .or_else(|| origin_pairs(self, candidate).find_map(unstageable))
    }

    /// What a rehearsal of `candidate` in its place cannot show.
    pub fn blind_spots(&self, candidate: &Distribution) -> BTreeSet<BlindSpot> {
        let mut spots = BTreeSet::from_iter(blind_spots((self, candidate)));
        spots.extend(behavior_pairs(self, candidate).flat_map(blind_spots));
        spots.extend(origin_pairs(self, candidate).flat_map(blind_spots));
        spots
    }

    /// The hosts for which it answers, and `known` does not.
    pub fn new_hosts<'a>(&'a self, known: Option<&Distribution>) -> Vec<&'a Host> {
        let mut hosts = Vec::new();
        for row in Distribution::ROWS {
            if let ScopedToken::OwnHosts(of) = row.token {
                let old = known.map(of).unwrap_or_default();
                hosts.extend(of(self).iter().filter(|host| !old.contains(host)));
            }
        }
        hosts
    }

    /// A setting that only a token for the whole mesh may change, and in which it differs from
    /// `known`, or else from the defaults.
    pub fn changed_mesh_setting(&self, known: Option<&Distribution>) -> Option<&'static str> {
        let defaults = Distribution::of_origin(self.name.clone(), "http://localhost")
            .expect("the URL is valid");
        let known = known.unwrap_or(&defaults);
        denied((known, self))
            .or_else(|| behavior_pairs(known, self).find_map(denied))
            .or_else(|| origin_pairs(known, self).find_map(denied))
    }
}

impl Origin {
    /// Whether requests to both origins are signed for the same objects.
    pub fn signs_alike(&self, other: &Origin) -> bool {
        !changed((self, other)).any(|row| matches!(row.token, ScopedToken::Signed))
    }

    /// Something else that is signed, and in which it differs from `known`.
    pub fn changed_signed_part(&self, known: &Origin) -> Option<&'static str> {
        Origin::ROWS.iter().find_map(|row| match &row.token {
            ScopedToken::SignedPart(part) => (part.differs)(known, self).then_some(part.name),
            _ => None,
        })
    }
}

/// Whether origins get the same requests under both behaviors, and their responses are stored on
/// the same terms.
pub(crate) fn fetches_alike(
    (old_site, old): (&Distribution, &CacheBehavior),
    (new_site, new): (&Distribution, &CacheBehavior),
    has_owners: bool,
) -> bool {
    let old_failover = old_site.group_of(old).map(|group| &group.failover_status_codes);
    let new_failover = new_site.group_of(new).map(|group| &group.failover_status_codes);
    // A function or a rule may choose any origin or group by its id.
    let chooses =
        new.request_function().is_some() || new_site.rules.iter().any(|it| it.origin.is_some());
    let has_same_choices = || {
        old_site.origin_groups == new_site.origin_groups
            && old_site.origins.iter().map(|it| &it.id).eq(new_site.origins.iter().map(|it| &it.id))
            && origins_share_copies(old_site.origins.iter(), new_site.origins.iter())
    };
    // The members of a pool have the same content, so one that stays speaks for all.
    let is_same_pool = || {
        let stays = |one| old_site.origins_of(old).any(|other| shares_copies((other, one), true));
        old_site.pool_of(old).and(new_site.pool_of(new)).is_some()
            && new_site.origins_of(new).any(stays)
            && new_site
                .origins_of(new)
                .all(|one| old_site.origin_called(&one.id).is_none() || stays(one))
    };
    shares_copies((old_site, new_site), has_owners)
        && shares_copies((old, new), has_owners)
        && (origins_share_copies(old_site.origins_of(old), new_site.origins_of(new))
            || is_same_pool())
        && old_failover == new_failover
        && (!chooses || has_same_choices())
}

fn origins_share_copies<'a>(
    old: impl Iterator<Item = &'a Origin>,
    new: impl Iterator<Item = &'a Origin>,
) -> bool {
    let old: Vec<_> = old.collect();
    let new: Vec<_> = new.collect();
    old.len() == new.len() && old.into_iter().zip(new).all(|pair| shares_copies(pair, true))
}

fn shares_copies<T: Classified>((old, new): (&T, &T), has_owners: bool) -> bool {
    T::ROWS.iter().all(|row| match row.copies {
        Copies::Shared | Copies::Keyed | Copies::Selects => true,
        Copies::Salted => !(row.differs)(old, new),
        Copies::SaltedIf(differs) => !differs(old, new),
        Copies::SaltedSince5(differs) => !(has_owners && differs(old, new)),
    })
}

fn unstageable<T: Classified>(pair: (&T, &T)) -> Option<&'static str> {
    changed(pair).find(|row| row.staging == Staging::AtOnce).map(|row| row.key)
}

fn blind_spots<T: Classified>((old, new): (&T, &T)) -> Vec<BlindSpot> {
    let of_row = |row: &Row<T>| match row.rehearsal {
        Rehearsal::Blind(spot) if (row.differs)(old, new) => vec![spot],
        Rehearsal::Shown | Rehearsal::Blind(_) => Vec::new(),
        Rehearsal::BlindTo(find) => find(old, new),
    };
    T::ROWS.iter().flat_map(of_row).collect()
}

fn denied<T: Classified>((old, new): (&T, &T)) -> Option<&'static str> {
    changed((old, new)).find_map(|row| match &row.token {
        ScopedToken::Denied => Some(row.key),
        ScopedToken::DeniedPart(part) => (part.differs)(old, new).then_some(part.name),
        ScopedToken::Allowed
        | ScopedToken::OwnHosts(_)
        | ScopedToken::Signed
        | ScopedToken::SignedPart(_) => None,
    })
}

fn changed<T: Classified>((old, new): (&T, &T)) -> impl Iterator<Item = &'static Row<T>> {
    T::ROWS.iter().filter(move |row| (row.differs)(old, new))
}

/// Each behavior of `new`, after that of `old` with its pattern, or else the default one.
fn behavior_pairs<'a>(
    old: &'a Distribution,
    new: &'a Distribution,
) -> impl Iterator<Item = (&'a CacheBehavior, &'a CacheBehavior)> {
    new.behaviors().map(|(_, behavior)| {
        let same = old.cache_behaviors.iter().find(|it| it.path_pattern == behavior.path_pattern);
        (same.unwrap_or(&old.default_cache_behavior), behavior)
    })
}

/// Each origin of `new`, after that of `old` with its id, or else the first one.
fn origin_pairs<'a>(
    old: &'a Distribution,
    new: &'a Distribution,
) -> impl Iterator<Item = (&'a Origin, &'a Origin)> {
    new.origins.iter().filter_map(|origin| {
        let same = old.origin_called(&origin.id);
        Some((same.or(old.origins.first())?, origin))
    })
}
