//! Origins with every key.

use super::{Command, check, distribution, json, plain};

#[test]
fn origins_with_every_key_are_read_and_written_as_they_were() {
    let mut site = plain();
    let origins = site["origins"].as_array_mut().expect("a list");
    origins.push(json!({
        "id": "backup",
        "domain_name": "backup.example",
        "protocol_policy": "https-only",
        "https_port": 8443,
        "http_version": "http2",
        "roots": "-----BEGIN CERTIFICATE-----",
        "origin_path": "/production",
        "host": "origin",
        "custom_headers": [{ "name": "x-shop", "value": "1" }],
        "access": { "kind": "s3", "region": "eu-central-1", "credentials": "env" },
        "health_check": { "path": "/up", "interval_seconds": 5 },
        "shield": "auto",
        "response_completion_timeout_seconds": 60,
        "hedge": true,
        "requests_max": 100,
    }));
    site["origin_groups"] = json!([{
        "id": "both",
        "members": ["web", "backup"],
        "failover_status_codes": [500, 503],
    }]);
    check("origins-1", &Command::PutDistribution(distribution(site.clone())));
    site["origins"][0]["host"] = json!("app.internal:3000");
    site["origins"][0]["stream_idle_timeout_seconds"] = json!(86_400);
    site["origins"][0]["long_poll_timeout_seconds"] = json!(600);
    site["default_cache_behavior"]["allowed_methods"] = json!(model::behavior::Methods::All);
    check("origins-2", &Command::PutDistribution(distribution(site.clone())));
    site["origins"][1]["access"]["plus"] = json!("space");
    check("origins-3", &Command::PutDistribution(distribution(site)));
}
