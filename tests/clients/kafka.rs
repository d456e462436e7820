//! The recipe in docs/operating/monitoring.md that sends access logs to Kafka, as it is written there.

use std::time::Duration;

use super::*;
use crate::cluster::stage::{Stage, eventually};
use local::Spec;
use local::client::{self, Call};
use tokio::io::{AsyncBufReadExt, BufReader};

const DOCUMENT: &str = include_str!("../../docs/operating/monitoring.md");
const BROKER: &str = include_str!("kafka.py");
const REQUESTS: usize = 5;

#[test]
fn rsyslog_carries_every_line_to_kafka() {
    let python = super::origins::s3::python().replace("origin-tools", "kafka-tools");
    with_all(&["rsyslogd", &python], async || {
        let stage = Stage::set(&[Spec::new("all-eu-1", "eu", "edge,regional,shield")], 1).await?;
        let mut broker = Command::new(&python);
        broker.args(["-c", BROKER]).stdin(Stdio::null()).stdout(Stdio::piped());
        let mut broker = broker.stderr(Stdio::null()).kill_on_drop(true).spawn()?;
        let mut said = BufReader::new(broker.stdout.take().context("it is piped")?).lines();
        let address = said.next_line().await?.context("no broker")?;

        let directory = stage.directory();
        let (_, recipe) = DOCUMENT.split_once("```rsyslog\n").context("no recipe")?;
        let recipe = recipe.split_once("```").context("a fence without an end")?.0;
        let logs = directory.join("all-eu-1/logs").display().to_string();
        let recipe = recipe.replace("/var/lib/shoal/logs", &logs);
        let recipe = recipe.replace("kafka-1.example:9092", &address);
        let own = format!("global(workDirectory=\"{}\")\n{recipe}", directory.display());
        fs::write(directory.join("rsyslog.conf"), own)?;
        let node = stage.anyone()?;
        let mut site = stage.origin.distribution("demo");
        site["logging"] = serde_json::json!({ "format": "combined" });
        let target = "/v1/distributions/demo?wait=applied";
        let answer = stage::command(node.admin, http::Method::PUT, target, &site).await?;
        ensure!(answer.status.is_success(), "{}", client::problem(&answer));
        for at in 0..REQUESTS {
            let target = format!("/shipped/{at}");
            let ask = async || {
                let call = Call::get(stage::HOST, &target);
                let answer = client::send(node.http, call, stage::DEADLINE).await?;
                ensure!(answer.status == 200, "{}", answer.status);
                Ok(())
            };
            eventually("the site is served", ask).await?;
        }
        let mut shipper = Command::new("rsyslogd");
        shipper.args(["-n", "-f", "rsyslog.conf", "-i", "NONE"]).current_dir(directory);
        let mut shipper = shipper.stdin(Stdio::null()).kill_on_drop(true).spawn()?;

        let mut left: Vec<String> = (0..REQUESTS).map(|at| format!("/shipped/{at} ")).collect();
        while !left.is_empty() {
            let line = tokio::time::timeout(Duration::from_secs(20), said.next_line()).await;
            let line = line.with_context(|| format!("never came: {left:?}"))??;
            let line = line.context("the broker has ended")?;
            ensure!(line.contains("\"GET /shipped/"), "{line}");
            left.retain(|target| !line.contains(target.as_str()));
        }
        shipper.kill().await?;
        stage.end().await
    });
}
