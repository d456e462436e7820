//! Real-time logs: a record of each request, or of some, that is sent to a stream within seconds.
//! Names are CloudFront's.

use serde::{Deserialize, Serialize};

use crate::bounds;
use crate::definition_name::DefinitionName;
use crate::misfit::Misfit;
use crate::name::{Invalid, checked_text};

/// The fields that a record can have, in the order in which they stand in it.
pub const LOG_FIELDS: [&str; 45] = [
    "timestamp",
    "c-ip",
    "s-ip",
    "time-to-first-byte",
    "sc-status",
    "sc-bytes",
    "cs-method",
    "cs-protocol",
    "cs-host",
    "cs-uri-stem",
    "cs-bytes",
    "x-edge-location",
    "x-edge-request-id",
    "x-host-header",
    "time-taken",
    "cs-protocol-version",
    "c-ip-version",
    "cs-user-agent",
    "cs-referer",
    "cs-cookie",
    "cs-uri-query",
    "x-edge-response-result-type",
    "x-forwarded-for",
    "ssl-protocol",
    "ssl-cipher",
    "x-edge-result-type",
    "fle-encrypted-fields",
    "fle-status",
    "sc-content-type",
    "sc-content-len",
    "sc-range-start",
    "sc-range-end",
    "c-port",
    "x-edge-detailed-result-type",
    "c-country",
    "cs-accept-encoding",
    "cs-accept",
    "cache-behavior-path-pattern",
    "cs-headers",
    "cs-header-names",
    "cs-headers-count",
    "primary-distribution-id",
    "origin-fbl",
    "origin-lbl",
    "asn",
];

/// A real-time log: the stream that gets records of requests, and their fields.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct RealTimeLogConfig {
    /// Its name.
    pub name: DefinitionName,
    /// The share of the requests, in percent.
    #[serde(deserialize_with = "bounds::PositivePercent::read")]
    #[cfg_attr(feature = "schema", schema(value_type = bounds::PositivePercent))]
    pub sampling_rate: u8,
    /// The fields. Whatever their order here, records have them in CloudFront's.
    #[cfg_attr(feature = "schema", schema(value_type = Vec<String>, min_items = 1))]
    pub fields: Vec<LogField>,
    /// The stream.
    #[cfg_attr(feature = "schema", schema(min_items = 1, max_items = 1))]
    pub end_points: Vec<EndPoint>,
}

/// Where records are sent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct EndPoint {
    /// The kind of stream.
    pub stream_type: StreamType,
    /// The stream.
    pub kinesis_stream_config: KinesisStreamConfig,
}

/// A kind of stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub enum StreamType {
    /// Amazon Kinesis Data Streams, or what is compatible with it.
    Kinesis,
}

/// A stream of Kinesis.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct KinesisStreamConfig {
    /// Stored, but not used. Nodes sign with the key in their environment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role_arn: Option<String>,
    /// The stream.
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    #[cfg_attr(
        feature = "schema",
        schema(examples("arn:aws:kinesis:eu-central-1:123456789012:stream/requests"))
    )]
    pub stream_arn: StreamArn,
}

impl RealTimeLogConfig {
    /// Checks numbers.
    pub fn check(&self) -> Result<(), Misfit> {
        let misfit = |key: &str, problem: String| Err(Misfit { key: key.to_owned(), problem });
        match (self.sampling_rate, self.fields.len(), self.end_points.len()) {
            (rate @ (0 | 101..), ..) => {
                misfit("sampling_rate", format!("{rate} given, expected 1 to 100"))
            }
            (_, 0, _) => misfit("fields", "none given, expected one or more".to_owned()),
            (.., 1) => Ok(()),
            (.., count) => misfit("end_points", format!("{count} given, expected one")),
        }
    }
}

/// A field of records.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct LogField(usize);

impl LogField {
    fn parse(given: &str) -> Result<LogField, Invalid> {
        let place = LOG_FIELDS.iter().position(|name| *name == given);
        let expected = "a field of CloudFront's real-time logs, such as cs-uri-stem";
        place.map(LogField).ok_or_else(|| Invalid::new("field", given, expected))
    }

    /// Its name.
    pub fn as_str(&self) -> &'static str {
        LOG_FIELDS[self.0]
    }
}

checked_text!(LogField);

/// The name of a stream: `arn:PARTITION:kinesis:REGION:ACCOUNT:stream/NAME`.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct StreamArn(String);

impl StreamArn {
    fn parse(given: &str) -> Result<StreamArn, Invalid> {
        let parts: Vec<&str> = given.split(':').collect();
        let word = |text: &str| {
            let ordinary = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
            (1..=128).contains(&text.len()) && text.bytes().all(ordinary)
        };
        let fits = match parts[..] {
            ["arn", partition, "kinesis", region, account, resource] => {
                let name = resource.strip_prefix("stream/").unwrap_or_default();
                [partition, region, account, name].into_iter().all(word)
            }
            _ => false,
        };
        match fits {
            true => Ok(StreamArn(given.to_owned())),
            false => {
                let expected =
                    "a name such as arn:aws:kinesis:eu-central-1:123456789012:stream/requests";
                Err(Invalid::new("stream_arn", given, expected))
            }
        }
    }

    /// The whole name.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The group of regions that the stream is in: `aws`, or `aws-cn` for China.
    pub fn partition(&self) -> &str {
        self.0.split(':').nth(1).unwrap_or_default()
    }

    /// The region that the stream is in.
    pub fn region(&self) -> &str {
        self.0.split(':').nth(3).unwrap_or_default()
    }
}

checked_text!(StreamArn);

#[cfg(test)]
mod tests {
    use super::*;

    const ARN: &str = "arn:aws:kinesis:eu-central-1:123456789012:stream/requests";

    fn config(sampling_rate: u8, fields: &[&str], streams: usize) -> RealTimeLogConfig {
        let stream_arn = StreamArn::parse(ARN).unwrap();
        let kinesis_stream_config = KinesisStreamConfig { role_arn: None, stream_arn };
        let end_point = EndPoint { stream_type: StreamType::Kinesis, kinesis_stream_config };
        RealTimeLogConfig {
            name: "live".parse().unwrap(),
            sampling_rate,
            fields: fields.iter().map(|field| LogField::parse(field).unwrap()).collect(),
            end_points: vec![end_point; streams],
        }
    }

    #[test]
    fn mistakes_are_refused_with_what_was_expected() {
        let good = config(100, &["sc-status", "timestamp"], 1);
        assert!(good.check().is_ok() && good.fields[1] < good.fields[0]);
        assert_eq!(good.end_points[0].kinesis_stream_config.stream_arn.region(), "eu-central-1");
        for (rate, fields, streams, expect) in [
            (0, &["timestamp"][..], 1, "sampling_rate"),
            (101, &["timestamp"], 1, "sampling_rate"),
            (1, &[], 1, "fields"),
            (1, &["timestamp"], 0, "end_points"),
            (1, &["timestamp"], 2, "end_points"),
        ] {
            assert_eq!(config(rate, fields, streams).check().unwrap_err().key, expect);
        }
        assert!(LogField::parse("status").unwrap_err().to_string().contains("cs-uri-stem"));
        for bad in ["requests", "arn:aws:s3:::a", &format!("{ARN}/a"), &ARN.replace("eu-", "eu/")] {
            assert!(StreamArn::parse(bad).is_err(), "{bad}");
        }
    }
}
