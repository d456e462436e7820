//! Outages of an origin, as the operator sees them: one line in the log when one begins, one when
//! it ends, and metrics that an alert can use.

use anyhow::{Result, ensure};
use http::StatusCode;
use local::Spec;
use local::client::{self, Call};

use crate::cluster::stage::{DEADLINE, Stage, eventually, get};

const REQUESTS: usize = 20;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_outage_is_one_line_when_it_begins_and_one_when_it_ends() -> Result<()> {
    let stage = Stage::serving(&[Spec::new("all-eu-1", "eu", "edge,regional,shield")], 1).await?;
    let node = stage.anyone()?;
    let lines = |words: &str| -> Result<Vec<String>> {
        let log = node.log()?;
        Ok(log.lines().filter(|line| line.contains(words)).map(str::to_owned).collect())
    };
    let requests = |class: &str| {
        format!(
            "shoal_origin_requests_total{{distribution=\"demo\",\
        origin=\"origin\",class=\"{class}\"}}"
        )
    };

    eventually("the origin is listed before anybody asks", async || {
        ensure!(value(&stage, &requests("5xx")).await? == 0.0);
        Ok(())
    })
    .await?;
    stage.origin.ail(Some(StatusCode::BAD_GATEWAY));
    for number in 0..REQUESTS {
        let answer = get(node.http, &format!("/ailing/{number}")).await?;
        ensure!(answer.status == StatusCode::BAD_GATEWAY, "{}", answer.status);
    }
    eventually("the outage is logged", async || {
        ensure!(lines("an origin fails: 502 Bad Gateway")?.len() == 1, "{}", node.log()?);
        Ok(())
    })
    .await?;
    ensure!(value(&stage, &requests("5xx")).await? == REQUESTS as f64, "all are counted");
    let failing = "shoal_origin_failing{distribution=\"demo\",origin=\"origin\"}";
    ensure!(value(&stage, failing).await? == 1.0, "it counts as failing");

    // The same outage goes on in another way.
    stage.origin.close();
    eventually("the origin has closed", async || {
        ensure!(tokio::net::TcpStream::connect(stage.origin.address).await.is_err());
        Ok(())
    })
    .await?;
    ensure!(get(node.http, "/closed").await?.status == StatusCode::BAD_GATEWAY);
    let failed = value(&stage, &requests("failed")).await?;
    ensure!(failed == 2.0, "{failed}: a failed connection is tried once more");

    stage.origin.ail(None);
    stage.origin.open()?;
    ensure!(get(node.http, "/well").await?.status == StatusCode::OK);
    eventually("the end is logged", async || {
        ensure!(lines("an origin works again after")?.len() == 1, "{}", node.log()?);
        Ok(())
    })
    .await?;
    ensure!(value(&stage, failing).await? == 0.0, "it works");
    ensure!(lines("an origin fails")?.len() == 1, "{}", node.log()?);
    stage.end().await
}

/// The value of a series of the only node.
async fn value(stage: &Stage, series: &str) -> Result<f64> {
    let call = Call::get("localhost", "/metrics");
    let answer = client::send(stage.anyone()?.admin, call, DEADLINE).await?;
    let page = String::from_utf8_lossy(&answer.body).into_owned();
    let value = page.lines().find_map(|line| line.strip_prefix(series)?.trim().parse().ok());
    value.ok_or_else(|| anyhow::anyhow!("{series} is not in\n{page}"))
}
