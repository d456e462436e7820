//! `[tracing]` in a node's file: which requests are traced, and who gets the traces.

use std::collections::BTreeMap;

use anyhow::{Context, bail, ensure};
use http::{HeaderName, HeaderValue};
use serde::Deserialize;
use telemetry::{Endpoint, TracingSettings};
use utoipa::ToSchema;

/// The path of traces below the URL of a collector.
const TRACES: &str = "/v1/traces";

#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct TracingTable {
    /// URL of a collector for OTLP over HTTP. Default: no traces.
    endpoint: Option<String>,
    /// Headers for requests to the collector.
    #[serde(default)]
    headers: BTreeMap<String, String>,
    /// Percent of the requests at this edge that are traced.
    #[schema(default = 1, minimum = 0, maximum = 100)]
    sampling_rate: Option<f64>,
}

impl TracingTable {
    /// Checks the table. Without a collector, nothing is traced.
    pub(super) fn settings(self) -> anyhow::Result<Option<TracingSettings>> {
        let rate = self.sampling_rate.unwrap_or(1.0);
        if !(0.0..=100.0).contains(&rate) {
            bail!("tracing.sampling_rate: {rate} given, expected 0 to 100 percent");
        }
        let Some(endpoint) = self.endpoint else {
            ensure!(self.headers.is_empty(), "tracing.headers has no effect without an endpoint");
            return Ok(None);
        };
        let mut endpoint = Endpoint::parse(&endpoint).context("tracing.endpoint")?;
        let base = endpoint.path.trim_end_matches('/');
        endpoint.path = format!("{}{TRACES}", base.strip_suffix(TRACES).unwrap_or(base));
        let headers = self.headers.iter().map(|(name, value)| {
            header(name, value).with_context(|| format!("tracing.headers: {name:?}"))
        });
        let headers = headers.collect::<anyhow::Result<_>>()?;
        Ok(Some(TracingSettings { endpoint, headers, share: rate / 100.0 }))
    }
}

fn header(name: &str, value: &str) -> anyhow::Result<(HeaderName, HeaderValue)> {
    let mut value = HeaderValue::from_bytes(value.as_bytes())?;
    value.set_sensitive(true);
    Ok((name.parse()?, value))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(table: &str) -> anyhow::Result<TracingSettings> {
        toml::from_str::<TracingTable>(table)?.settings()?.context("no endpoint")
    }

    #[test]
    fn the_endpoint_is_a_base_url_or_that_of_traces() {
        for (url, path) in [
            ("http://127.0.0.1:4318", "/v1/traces"),
            ("http://127.0.0.1:4318/v1/traces/", "/v1/traces"),
            ("https://otlp.example/otlp/", "/otlp/v1/traces"),
        ] {
            assert_eq!(settings(&format!("endpoint = '{url}'")).unwrap().endpoint.path, path);
        }
    }

    #[test]
    fn headers_are_checked_and_never_printed() {
        let with = |headers| settings(&format!("endpoint = 'http://a'\nheaders = {headers}"));
        let good = with("{ Authorization = 'Bearer s3cret' }").unwrap();
        assert_eq!(good.headers["authorization"], "Bearer s3cret");
        assert!(!format!("{good:?}").contains("s3cret"));
        let error = format!("{:#}", with("{ 'a b' = 'c' }").unwrap_err());
        assert_eq!(error, "tracing.headers: \"a b\": invalid HTTP header name");
        assert!(settings("headers = { a = 'b' }").unwrap_err().to_string().contains("no effect"));
    }
}
