//! The web console in Chromium, against three tiers with two edges.
//!
//! With `CONSOLE_SCREENSHOTS=DIRECTORY`, it leaves a picture of each view there.

use super::rules::works_with;
use super::script;
use crate::cluster::stage;

#[test]
fn chromium_operates_the_mesh_through_accessible_views() {
    let axe = script::root().join("target/axe-tools").display().to_string();
    let screenshots = std::env::var("CONSOLE_SCREENSHOTS").unwrap_or_default();
    let programs = ["chromium", "chromedriver", &format!("{axe}/bin/python")];
    works_with("console", &[&axe, &screenshots], &programs, stage::turn_alone());
}
