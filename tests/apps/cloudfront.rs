//! CloudFront's API with unmodified clients, against every node of three tiers with two edges.
//!
//! `CLOUDFRONT_CHECKS=viewers,native.rollback` runs only the checks whose names begin so.
//! `cloudfront.py` lists the scenarios.

use super::rules::works_with;
use super::script;
use crate::cluster::stage;

const SCENARIOS: &str = "operations,refusals,tokens,invalidations,tools,viewers,native,generated";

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

fn passes(checks: &str, tool: &str) {
    let tool = script::root().join(tool).display().to_string();
    works_with("cloudfront", &[checks], &[&tool], stage::turn());
}
