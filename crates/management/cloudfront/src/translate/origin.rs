//! Origins and origin groups.

use model::resource::{Key, Kind};
use serde_json::{Value, json};

use super::{Context, nonempty};
use crate::error::{Error, Result};
use crate::shape::{CustomOriginConfig, Origin, OriginGroup, S3OriginConfig, items};

pub(crate) fn origin(at: &str, origin: &Origin, cx: &mut Context<'_>) -> Result<Value> {
    let mut keys = match (&origin.custom_origin_config, &origin.s3_origin_config) {
        (Some(_), None) if !origin.origin_access_control_id.is_empty() => {
            let message = format!("{at}: only an origin with S3OriginConfig can be signed for");
            return Err(Error::new("IllegalOriginAccessConfiguration", message));
        }
        (Some(config), None) => custom(at, config, cx),
        (None, Some(config)) => s3(at, origin, config, cx)?,
        _ => {
            let message = format!("{at}: expected either CustomOriginConfig or S3OriginConfig");
            return Err(Error::new("InvalidOrigin", message));
        }
    };
    let headers = origin.custom_headers.iter();
    let headers = headers.map(|it| json!({ "name": it.header_name, "value": it.header_value }));
    let completion = origin.response_completion_timeout.filter(|seconds| *seconds > 0);
    let common = json!({
        "id": origin.id,
        "domain_name": origin.domain_name,
        "host": "origin",
        "origin_path": nonempty(&origin.origin_path),
        "custom_headers": headers.collect::<Vec<_>>(),
        "connection_attempts": origin.connection_attempts,
        "connection_timeout_seconds": origin.connection_timeout,
        "response_completion_timeout_seconds": completion,
        "shield": origin.origin_shield.enabled.then(|| shield(at, origin, cx)),
    });
    super::merge(&mut keys, common);
    Ok(keys)
}

pub(super) fn group(at: &str, group: &OriginGroup, cx: &mut Context<'_>) -> Value {
    if group.selection_criteria.as_ref().is_some_and(|criteria| criteria != "default") {
        cx.refuse("InvalidArgument", at, "Shoal has only the SelectionCriteria default");
    }
    json!({
        "id": group.id,
        "members": group.members.iter().map(|member| &member.origin_id).collect::<Vec<_>>(),
        "failover_status_codes": group.failover_criteria.status_codes.items,
        "always_try_primary": true,
    })
}

fn custom(at: &str, config: &CustomOriginConfig, cx: &mut Context<'_>) -> Value {
    let protocols = items(config.origin_ssl_protocols.as_ref());
    if config.origin_protocol_policy != "http-only" && protocols.iter().any(|it| it != "TLSv1.2") {
        cx.warn(&format!("{at}.OriginSslProtocols"), "only TLS 1.2 and 1.3 are used");
    }
    if config.ip_address_type.as_ref().is_some_and(|kind| kind != "dualstack") {
        cx.warn(&format!("{at}.IpAddressType"), "all addresses of the origin are used");
    }
    json!({
        "http_port": config.http_port,
        "https_port": config.https_port,
        "protocol_policy": config.origin_protocol_policy,
        "http_version": config.origin_http_version.as_deref().unwrap_or("http1.1"),
        "response_timeout_seconds": config.origin_read_timeout,
        "keepalive_timeout_seconds": config.origin_keepalive_timeout,
    })
}

fn s3(at: &str, origin: &Origin, config: &S3OriginConfig, cx: &mut Context<'_>) -> Result<Value> {
    let mut keys = json!({
        "protocol_policy": "https-only",
        "response_timeout_seconds": config.origin_read_timeout,
    });
    let identity = nonempty(&config.origin_access_identity);
    let (at, id, code) = match (nonempty(&origin.origin_access_control_id), identity) {
        (None, None) => return Ok(keys),
        (Some(id), None) => {
            (format!("{at}.OriginAccessControlId"), id, "InvalidOriginAccessControl")
        }
        (None, Some(path)) => {
            let id = path.strip_prefix("origin-access-identity/cloudfront/").unwrap_or(path);
            (format!("{at}.OriginAccessIdentity"), id, "InvalidOriginAccessIdentity")
        }
        (Some(_), Some(_)) => {
            let message =
                format!("{at}: expected an origin access control or an identity, not both");
            return Err(Error::new("IllegalOriginAccessConfiguration", message));
        }
    };
    if cx.state().is_some() {
        let name = cx.reference(&at, Kind::OriginAccessControl, id, code)?;
        cx.uses.extend(Key::new(Kind::OriginAccessControl, &name));
    }
    let region = bucket_region(&origin.domain_name);
    let message = format!(
        "requests are signed for {region} with the nodes' own AWS credentials: let those read the \
         bucket"
    );
    cx.warn(&at, message);
    keys["access"] = json!({ "kind": "s3", "region": region, "credentials": "env" });
    Ok(keys)
}

/// The region in `shop.s3.eu-west-1.amazonaws.com`, and in the older forms of that name.
fn bucket_region(host: &str) -> &str {
    let label = host.split_once(".amazonaws.").and_then(|(start, _)| start.rsplit('.').next());
    let region = label.map(|label| label.strip_prefix("s3-").unwrap_or(label));
    region.filter(|region| region.split('-').count() > 2).unwrap_or("us-east-1")
}

fn shield(at: &str, origin: &Origin, cx: &mut Context<'_>) -> String {
    let region = origin.origin_shield.origin_shield_region.as_deref().unwrap_or_default();
    let mut roster = cx.state().into_iter().flat_map(|state| state.roster());
    if roster.any(|it| it.region.as_str() == region && it.tiers.contains(model::Tier::Shield)) {
        return region.to_owned();
    }
    let message = format!("no shield is in \"{region}\", so those nearest to the origin are used");
    cx.warn(&format!("{at}.OriginShieldRegion"), message);
    "auto".to_owned()
}

#[cfg(test)]
mod tests {
    #[test]
    fn region_is_read_from_the_name_of_the_bucket() {
        for (host, region) in [
            ("shop.s3.eu-west-1.amazonaws.com", "eu-west-1"),
            ("shop.s3-eu-west-1.amazonaws.com", "eu-west-1"),
            ("shop.s3.dualstack.cn-north-1.amazonaws.com.cn", "cn-north-1"),
            ("a-b-c.s3.amazonaws.com", "us-east-1"),
            ("files.example", "us-east-1"),
        ] {
            assert_eq!(super::bucket_region(host), region, "{host}");
        }
    }
}
