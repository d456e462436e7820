//! Who may have content: viewers in certain countries, and those with a URL or cookies that
//! somebody trusted has signed. Names, formats and error codes are CloudFront's.

mod in_path;
mod signature;
mod statement;
mod resource;

use model::{CacheBehavior, Country, Distribution, Path, RestrictionType};

use crate::behavior::{other_behaviors, place};

pub use in_path::{
    in_path, location_with_signature, referer_without_signature, target_of, without_signature,
};
pub(crate) use signature::is_signed_cookie;
pub use signature::{Claim, Shown, SignatureHash, encode, hide_cookies, unsigned};
pub use statement::written;

/// Why a viewer gets no access to signed content.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoAccess {
    /// No key is named, maybe since nothing is signed.
    MissingKey,
    /// The key is not in the trusted groups.
    InvalidKey,
    /// The signature or its algorithm cannot be read.
    MalformedSignature,
    /// The policy cannot be read.
    MalformedPolicy,
    /// The signature is wrong, or its policy does not allow this request.
    AccessDenied,
}

impl NoAccess {
    /// The error code and message for the viewer.
    pub const fn terms(self) -> (&'static str, &'static str) {
        match self {
            NoAccess::MissingKey => {
                ("MissingKey", "Missing Key-Pair-Id query parameter or cookie value")
            }
            NoAccess::InvalidKey => ("InvalidKey", "Unknown Key"),
            NoAccess::MalformedSignature => ("MalformedSignature", "Could not unencode Signature"),
            NoAccess::MalformedPolicy => ("MalformedPolicy", "Malformed Policy"),
            NoAccess::AccessDenied => ("AccessDenied", "Access denied"),
        }
    }
}

/// Whether `distribution` has no content for viewers in `country`. As with CloudFront, a viewer
/// whose country is unknown gets it.
pub fn is_blocked(distribution: &Distribution, country: Option<Country>) -> bool {
    let Some((restriction, country)) = distribution.geo_restriction.as_ref().zip(country) else {
        return false;
    };
    let is_listed = restriction.locations.contains(&country);
    match restriction.kind {
        RestrictionType::Whitelist => !is_listed,
        RestrictionType::Blacklist => is_listed,
    }
}

/// The behaviors with trusted key groups that cover any reading of `paths`: the requested path,
/// and that before a rewrite. Nobody gets a path without the signatures that these need.
pub fn guards<'a, 'b>(
    distribution: &'a Distribution,
    paths: impl IntoIterator<Item = &'b Path>,
) -> Vec<&'a CacheBehavior> {
    let mut guards: Vec<&CacheBehavior> = Vec::new();
    if !distribution.has_restricted_behavior() {
        return guards;
    }
    for path in paths {
        let own = place(distribution, &crate::url::resource(distribution, path));
        let others = other_behaviors(distribution, path, own).into_iter().map(|it| it.place);
        guards.extend(others.chain([own]).map(|place| distribution.behavior_at(place)));
    }
    guards.retain(|behavior| !behavior.trusted_key_groups.is_empty());
    guards
}

#[cfg(test)]
mod tests {
    use model::GeoRestriction;

    use super::*;
    use crate::testing::{covering, distribution};

    #[test]
    fn a_path_needs_the_signature_of_whatever_it_may_mean() {
        let mut video = covering("/video/*", "main");
        video.trusted_key_groups = vec!["players".parse().unwrap()];
        let shop = distribution(vec![video]);
        for (path, expect) in [
            ("/video/a", 1),
            ("/video", 0),
            ("/free/a?b=//video/a", 0),
            ("//video/a", 1),
            ("/%2Fvideo/a", 1),
            ("/%2fvideo%2Fa", 1),
            ("/video%2Fa", 1),
            ("/free/..%2Fvideo/a", 1),
            ("/free//..%2Fvideo/a", 1),
            ("/free/%2F../video/a", 1),
            ("/\\video/a", 1),
            ("/%5Cvideo\\a", 1),
            ("/%/%2e%2e/video/a", 1),
            ("/VIDEO/a", 1),
            ("/video;a=b/a", 1),
            ("/free/..;/video/a", 1),
            ("/free/..%2Fother", 0),
            ("/free//a", 0),
        ] {
            let path = Path::parse(path).unwrap();
            let found = guards(&shop, [&path]);
            assert_eq!(found.len().min(1), expect, "{path}");
        }
    }

    #[test]
    fn countries_are_allowed_or_refused_and_unknown_ones_served() {
        let [ch, de] = ["CH", "DE"].map(|code| Country::parse(code).unwrap());
        let with = |kind| {
            let geo_restriction = Some(GeoRestriction { kind, locations: vec![ch] });
            Distribution { geo_restriction, ..distribution(Vec::new()) }
        };
        for (shop, expect) in [
            (distribution(Vec::new()), [false, false, false]),
            (with(RestrictionType::Whitelist), [false, true, false]),
            (with(RestrictionType::Blacklist), [true, false, false]),
        ] {
            let found = [Some(ch), Some(de), None].map(|country| is_blocked(&shop, country));
            assert_eq!(found, expect, "{:?}", shop.geo_restriction);
        }
    }
}
