//! Warns of behaviors that let anybody write with the node's key. A file that an older `shoal get`
//! wrote lists all methods, although nobody chose them.

use model::Distribution;
use model::behavior::Methods;

/// The behaviors of `site` that pass writes to a signed origin without a signed URL.
pub(super) fn warnings(site: &Distribution) -> impl Iterator<Item = String> {
    let open = site.behaviors().filter(|(_, behavior)| {
        let is_open = behavior.trusted_key_groups.is_empty() && behavior.fixed_response.is_none();
        is_open && behavior.allowed_methods == Methods::All && site.signs_for(behavior)
    });
    open.map(|(key, _)| {
        format!(
            "{}: {key}.allowed_methods lets any viewer PUT and DELETE with the node's S3 key. \
             Remove it unless that is intended",
            site.name
        )
    })
}

#[cfg(test)]
mod tests {
    use model::origin::{AccessKind, Credentials, OriginAccess};

    use super::*;

    #[test]
    fn only_listed_writes_to_a_signed_origin_are_pointed_out() {
        let mut site = Distribution::of_origin("shop".parse().unwrap(), "http://app").unwrap();
        assert_eq!(warnings(&site).count(), 0);
        let (kind, region, credentials) = (AccessKind::S3, "eu".into(), Credentials::Env);
        site.origins[0].access = Some(OriginAccess { kind, region, credentials });
        assert_eq!(warnings(&site).count(), 1);
        site.default_cache_behavior.allowed_methods = Methods::Unlisted;
        assert_eq!(warnings(&site).count(), 0);
    }
}
