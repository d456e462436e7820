//! promtool: every alert fires when it should, and stays silent when it should not.

use super::*;
use crate::cluster::serve_process::ServeProcess;

const DIRECTORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../cluster/prometheus");

#[test]
fn promtool_finds_that_every_alert_fires_when_it_should() {
    with("promtool", async || {
        let arguments = ["test", "rules", "alerts.test.yml"];
        let output = run("promtool", &arguments, Path::new(DIRECTORY)).await?;
        let said = [output.stdout, output.stderr].concat();
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&said));
        Ok(())
    });
}

#[test]
fn promtool_accepts_the_metrics_that_curl_gets() {
    with_all(&["promtool", "curl"], async || {
        let _turn = crate::cluster::stage::turn().await?;
        let home = tempfile::tempdir()?;
        let origin = local::Origin::start().await?;
        let mut node = ServeProcess::new(&home.path().join("node"))?;
        node.start(&format!("--origin {} {}", origin.address, node.ports())).await?;
        let line = format!(
            "curl -fs {}/page > /dev/null && curl -fs {}/metrics > page && grep -q _total page && \
             promtool check metrics < page",
            node.http, node.admin
        );
        let output = run("sh", &["-c", &line], home.path()).await?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        node.stop().await
    });
}

#[test]
fn every_alert_has_a_test_in_which_it_fires() -> Result<()> {
    let read = |file: &str| fs::read_to_string(Path::new(DIRECTORY).join(file));
    let (alerts, tests) = (read("alerts.yml")?, read("alerts.test.yml")?);
    let names = alerts.lines().filter_map(|line| line.trim_start().strip_prefix("- alert: "));
    let untested = |name: &&str| !tests.contains(&format!("alertname=\"{name}\""));
    let untested: Vec<&str> = names.clone().filter(untested).collect();
    ensure!(names.count() > 5 && untested.is_empty(), "no test in which they fire: {untested:?}");
    Ok(())
}
