//! Origins that a function chooses for one request: another one of the distribution, two of them,
//! or the behavior's own with changes. They keep to the rules of configured origins.

use std::collections::BTreeMap;

use model::behavior::CacheBehavior;
use model::{Distribution, Origin, OriginGroup};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::function::Flaw;

/// The id of an origin or group that only one request has.
const OWN_ID: &str = "function";

/// The origin that a function has chosen: one of these.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChosenOrigin {
    /// The id of an origin or origin group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    id: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    group: Option<Group>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    changes: Option<Changes>,
}

/// Two origins, the preferred one first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Group {
    origin_ids: Vec<Member>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    failover_criteria: Option<Criteria>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
enum Member {
    Id(String),
    Named {
        #[serde(rename = "originId")]
        id: String,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Criteria {
    status_codes: Vec<u16>,
}

/// What is different from the behavior's origin, by CloudFront's names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Changes {
    domain_name: Option<String>,
    host_header: Option<String>,
    origin_path: Option<String>,
    custom_headers: Option<BTreeMap<String, String>>,
    timeouts: Timeouts,
    custom_origin_config: Option<Connection>,
    origin_access_control_config: Option<Access>,
    connection_attempts: Option<u32>,
    origin_shield: Option<Shield>,
    sni: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Timeouts {
    read_timeout: Option<u32>,
    keep_alive_timeout: Option<u32>,
    connection_timeout: Option<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Connection {
    port: u16,
    protocol: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Access {
    enabled: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    region: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Shield {
    enabled: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    region: Option<String>,
}

impl ChosenOrigin {
    /// The origin or group with this id.
    pub fn called(id: &str) -> ChosenOrigin {
        ChosenOrigin { id: Some(id.to_owned()), ..ChosenOrigin::default() }
    }

    /// The id, if it is one of the distribution's own.
    pub fn id(&self) -> Option<&str> {
        self.id.as_deref()
    }

    /// The choice as text, for the next tier.
    pub fn to_text(&self) -> String {
        serde_json::to_string(self).expect("texts and numbers are JSON")
    }

    /// The inverse of [`ChosenOrigin::to_text`]. What cannot be read is an origin that does not
    /// exist.
    pub fn from_text(text: &[u8]) -> ChosenOrigin {
        serde_json::from_slice(text).unwrap_or_default()
    }

    /// `distribution` with this origin for the behavior at `place` of its list, or for the default
    /// one.
    pub fn within(
        &self,
        distribution: &Distribution,
        place: Option<usize>,
    ) -> Result<Distribution, Flaw> {
        let mut next = distribution.clone();
        let behavior = distribution.behavior_at(place);
        let target = match self {
            ChosenOrigin { id: Some(id), .. } => id.clone(),
            ChosenOrigin { group: Some(group), .. } => {
                next.origin_groups.push(group.read()?);
                OWN_ID.to_owned()
            }
            ChosenOrigin { changes: Some(changes), .. } => {
                next.origins.push(changes.made_to(distribution, behavior)?);
                OWN_ID.to_owned()
            }
            ChosenOrigin { .. } => return Err(Flaw::Shape("no origin".into())),
        };
        let behavior = match place {
            Some(place) => &mut next.cache_behaviors[place],
            None => &mut next.default_cache_behavior,
        };
        behavior.target_origin_id = target;
        next.check().map_err(|misfit| Flaw::Invalid(format!("the origin it chose: {misfit}")))?;
        Ok(next)
    }
}

impl Group {
    fn read(&self) -> Result<OriginGroup, Flaw> {
        let members = self.origin_ids.iter().map(|member| match member {
            Member::Id(id) | Member::Named { id } => id,
        });
        let mut group = json!({ "id": OWN_ID, "members": members.collect::<Vec<_>>() });
        if let Some(Criteria { status_codes }) = &self.failover_criteria {
            group["failover_status_codes"] = json!(status_codes);
        }
        read("origin group", group)
    }
}

impl Changes {
    fn made_to(&self, site: &Distribution, behavior: &CacheBehavior) -> Result<Origin, Flaw> {
        let own = site.origin_of(behavior).ok_or_else(|| Flaw::Shape("no origin".into()))?;
        let id = OWN_ID.to_owned();
        let mut origin = Origin { id, weight: None, backup: false, drain: false, ..own.clone() };
        if let Some(name) = &self.domain_name {
            name.clone_into(&mut origin.domain_name);
            origin.via.clear();
            // Who is asked by another name is told that name, unless the function says otherwise.
            origin.host = Some(read("host", json!("origin"))?);
        }
        if let Some(host) = &self.host_header {
            origin.host = Some(read("hostHeader", json!(host))?);
        }
        if let Some(path) = &self.origin_path {
            let path = Some(path).filter(|path| !path.is_empty());
            origin.origin_path = path.map(|path| read("originPath", json!(path))).transpose()?;
        }
        if let Some(headers) = &self.custom_headers {
            let headers =
                headers.iter().map(|(name, value)| json!({ "name": name, "value": value }));
            origin.custom_headers = read("customHeaders", headers.collect())?;
        }
        if let Some(Connection { port, protocol }) = &self.custom_origin_config {
            let policy = format!("{protocol}-only");
            origin.protocol_policy = read("protocol", json!(policy))?;
            (origin.http_port, origin.https_port) = (*port, *port);
        }
        if let Some(Access { enabled, region }) = &self.origin_access_control_config {
            if *enabled && own.access.is_none() {
                let what = "originAccessControlConfig: the origin itself has no `access`";
                return Err(Flaw::Invalid(what.into()));
            }
            origin.access = origin.access.filter(|_| *enabled);
            if let (Some(access), Some(region)) = (&mut origin.access, region) {
                // It becomes part of a header.
                let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
                if region.is_empty() || !region.bytes().all(is_plain) {
                    return Err(Flaw::Invalid(format!("the region {region:?}")));
                }
                region.clone_into(&mut access.region);
            }
        }
        if let Some(Shield { enabled, region }) = &self.origin_shield {
            let region = region.as_deref().unwrap_or("auto");
            let shield = if *enabled { region } else { "off" };
            origin.shield = Some(read("originShield", json!(shield))?);
        }
        if let Some(name) = &self.sni {
            origin.sni = Some(read("sni", json!(name))?);
        }
        let Timeouts { read_timeout, keep_alive_timeout, connection_timeout } = self.timeouts;
        for (given, number) in [
            (read_timeout, &mut origin.response_timeout_seconds),
            (keep_alive_timeout, &mut origin.keepalive_timeout_seconds),
            (connection_timeout, &mut origin.connection_timeout_seconds),
            (self.connection_attempts, &mut origin.connection_attempts),
        ] {
            *number = given.unwrap_or(*number);
        }
        origin.long_poll_timeout_seconds =
            origin.long_poll_timeout_seconds.filter(|_| read_timeout.is_none());
        Ok(origin)
    }
}

fn read<T: DeserializeOwned>(what: &str, value: Value) -> Result<T, Flaw> {
    serde_json::from_value(value).map_err(|error| Flaw::Invalid(format!("{what}: {error}")))
}

#[cfg(test)]
mod tests {
    use model::behavior::Methods;

    use super::*;

    #[test]
    fn function_chooses_the_region_of_the_signature() {
        let access = json!({ "kind": "s3", "region": "eu", "credentials": "env" });
        let site =
            json!({ "name": "shop", "origins": [{ "domain_name": "s3", "access": access }] });
        let site: Distribution = serde_json::from_value(site).unwrap();
        let signed_for = |region: Value| {
            let access = json!({ "enabled": true, "region": region });
            let chosen = json!({ "changes": { "originAccessControlConfig": access } }).to_string();
            let mut site = ChosenOrigin::from_text(chosen.as_bytes()).within(&site, None).ok()?;
            Some(site.origins.pop()?.access?.region)
        };
        assert_eq!(signed_for(json!("ap-south-1")).unwrap(), "ap-south-1");
        assert_eq!(signed_for(json!(null)).unwrap(), "eu");
        assert_eq!(signed_for(json!("a/b")), None);
    }

    #[test]
    fn signed_origin_that_a_function_chooses_is_only_read_from() {
        let access = json!({ "kind": "s3", "region": "eu", "credentials": "env" });
        let bucket = json!({ "id": "bucket", "domain_name": "s3", "access": access });
        let site = json!({ "name": "shop", "origins": [{ "domain_name": "app" }, bucket] });
        let site: Distribution = serde_json::from_value(site).unwrap();
        for (chosen, expect) in [
            (r#"{"id":"bucket"}"#, Methods::Reading),
            (r#"{"group":{"originIds":["origin","bucket"]}}"#, Methods::Reading),
            (r#"{"changes":{"originPath":"/a"}}"#, Methods::All),
        ] {
            let site = ChosenOrigin::from_text(chosen.as_bytes()).within(&site, None).unwrap();
            assert_eq!(site.methods_of(&site.default_cache_behavior), expect, "{chosen}");
        }
    }
}
