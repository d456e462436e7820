//! The XML of Route 53's responses. Unknown elements are skipped.

use serde::Deserialize;

/// Any response. Each has some of these elements.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Response {
    pub(crate) error: Failure,
    /// In place of `error`, if a batch is invalid.
    pub(crate) messages: List<String>,
    pub(crate) hosted_zone: Option<HostedZone>,
    pub(crate) hosted_zones: List<HostedZone>,
    pub(crate) delegation_set: DelegationSet,
    pub(crate) resource_record_sets: List<RecordSet>,
    pub(crate) change_info: Option<ChangeInfo>,
    pub(crate) is_truncated: Option<bool>,
    #[serde(rename = "NextDNSName")]
    pub(crate) next_dns_name: String,
    pub(crate) next_hosted_zone_id: String,
    pub(crate) next_record_name: String,
    pub(crate) next_record_type: String,
    pub(crate) next_record_identifier: Option<String>,
}

/// An element whose children are all of one kind.
#[derive(Deserialize)]
pub(crate) struct List<T> {
    #[serde(
        default = "Vec::new",
        rename = "Message",
        alias = "HostedZone",
        alias = "NameServer",
        alias = "ResourceRecordSet",
        alias = "ResourceRecord"
    )]
    pub(crate) items: Vec<T>,
}

impl<T> Default for List<T> {
    fn default() -> List<T> {
        List { items: Vec::new() }
    }
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Failure {
    pub(crate) code: Option<String>,
    pub(crate) message: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct HostedZone {
    pub(crate) id: String,
    pub(crate) name: String,
    #[serde(default)]
    pub(crate) config: ZoneConfig,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct ZoneConfig {
    pub(crate) private_zone: bool,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct DelegationSet {
    pub(crate) name_servers: List<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct RecordSet {
    pub(crate) name: String,
    pub(crate) r#type: String,
    #[serde(rename = "TTL")]
    pub(crate) ttl: Option<u32>,
    #[serde(default)]
    pub(crate) resource_records: List<Record>,
    pub(crate) alias_target: Option<AliasTarget>,
    pub(crate) set_identifier: Option<String>,
    pub(crate) traffic_policy_instance_id: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Record {
    pub(crate) value: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct AliasTarget {
    pub(crate) hosted_zone_id: String,
    #[serde(rename = "DNSName")]
    pub(crate) dns_name: String,
    pub(crate) evaluate_target_health: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct ChangeInfo {
    pub(crate) id: String,
    pub(crate) status: String,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entities_are_resolved_and_a_cut_response_is_refused() {
        let xml = r#"<?xml version="1.0"?><R xmlns="https://route53.amazonaws.com/"><ResourceRecordSets>
            <ResourceRecordSet><Name>a.</Name><Type>TXT</Type><TTL>5</TTL><ResourceRecords>
            <ResourceRecord><Value>&quot;a &amp; b&#34;</Value></ResourceRecord>
            <ResourceRecord><Value>c</Value></ResourceRecord></ResourceRecords></ResourceRecordSet>
            </ResourceRecordSets><HostedZones/><IsTruncated>false</IsTruncated></R>"#;
        let response: Response = quick_xml::de::from_str(xml).unwrap();
        let records = &response.resource_record_sets.items[0].resource_records.items;
        assert_eq!(Vec::from_iter(records.iter().map(|it| &it.value)), ["\"a & b\"", "c"]);
        assert!(quick_xml::de::from_str::<Response>(&xml[..xml.len() - 4]).is_err());
    }
}
