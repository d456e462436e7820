//! CloudFront's API with unmodified clients, against every node of three tiers with two edges.
//!
//! `CLOUDFRONT_CHECKS=viewers,native.rollback` runs only the checks whose names begin so.
//! `cloudfront.py` lists the scenarios.

use super::rules::works_with;
use super::script::{self, Script};
use crate::clients::with_all;
use crate::cluster::stage;

const SCENARIOS: &str =
    "operations,modules,refusals,tokens,invalidations,tools,viewers,native,generated";

#[test]
fn boto3_aws_cli_and_wagtail_work_unchanged() {
    let checks = std::env::var("CLOUDFRONT_CHECKS").unwrap_or_else(|_| SCENARIOS.into());
    passes(&checks, "target/access-tools/bin/python");
}

#[test]
#[ignore = "the AWS provider has 1.3 GB and sleeps for a minute; `tests/packages tofu` installs it"]
fn opentofu_applies_changes_and_destroys_with_empty_plans() {
    passes("tofu", "target/tofu-tools/bin/tofu");
}

#[test]
#[ignore = "the AWS provider has 1.3 GB; `tests/packages tofu` installs it"]
fn opentofu_serves_a_static_site_from_a_dotted_bucket_with_one_key() {
    let tools = ["tofu-tools/bin/tofu", "storage-tools/bin/minio"];
    let [tofu, minio] =
        tools.map(|tool| script::root().join("target").join(tool).display().to_string());
    with_all(&[&tofu, &minio, "unshare", "openssl"], async || {
        let _turn = stage::turn().await?;
        let home = tempfile::tempdir()?;
        let program = [env!("CARGO_BIN_EXE_shoal").to_owned()];
        Script::start("static_site", "visit", &program, home.path())?.succeeds().await
    });
}

fn passes(checks: &str, tool: &str) {
    let tool = script::root().join(tool).display().to_string();
    works_with("cloudfront", &[checks], &[&tool], stage::turn());
}
