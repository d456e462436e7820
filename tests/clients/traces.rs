//! Traces through all tiers, for a collector of OpenTelemetry.

use serde_json::Value;

use super::origins::s3;
use super::*;
use crate::cluster::stage::{HOST, Stage, eventually, name};
use local::Spec;
use local::client::{self, Call};

/// A script that is given as text has no directory in which it would find `harness`.
const COLLECTOR: &str = concat!(
    "import sys; sys.path.append(r'",
    env!("CARGO_MANIFEST_DIR"),
    "/../../tests')\n",
    include_str!("traces.py")
);
const TRACE: &str = "0af7651916cd43dd8448eb211c80319c";

#[test]
fn one_trace_has_all_tiers_and_the_origin() {
    with(&s3::python(), async || {
        let (_collector, said) = s3::play(COLLECTOR).await?;
        let (port, store) = said.split_once(' ').context("two ports")?;
        let config =
            format!("[tracing]\nendpoint = \"http://127.0.0.1:{port}\"\nsampling_rate = 100\n");
        let nodes = [
            Spec::new("shield-eu-1", "eu", "shield"),
            Spec::new("regional-us-1", "us", "regional"),
            Spec::new("edge-us-1", "us", "edge"),
        ];
        let stage = Stage::set_with(&nodes, 1, &config).await?;
        stage.publish().await?;
        let edge = stage.mesh.node(&name("edge-us-1"));
        let parent = format!("00-{TRACE}-b7ad6b7169203331-00");
        let headers = &[("traceparent", parent.as_str()), ("tracestate", "shoal=1,other=2")];
        let call = Call { headers, ..Call::get(HOST, "/traced") };
        ensure!(client::send(edge.http, call, stage::PATIENCE).await?.status == 200);
        let store = std::net::SocketAddr::from(([127, 0, 0, 1], store.parse()?));
        eventually("the whole trace", async || {
            let answer = client::send(store, Call::get("a", "/"), stage::PATIENCE).await?;
            let spans: Vec<Value> = serde_json::from_slice(&answer.body)?;
            let spans: Vec<&Value> = spans.iter().filter(|span| span["traceId"] == TRACE).collect();
            let (mut names, mut parent) = (Vec::new(), Value::from("b7ad6b7169203331"));
            while let Some(span) = spans.iter().find(|span| span["parentSpanId"] == parent) {
                names.extend(span["name"].as_str().and_then(|name| name.split(' ').nth(1)));
                parent = span["spanId"].clone();
            }
            let whole = ["edge", "regional", "regional", "shield", "shield", "origin"];
            ensure!(names == whole && spans.len() == whole.len(), "{names:?} in {spans:?}");
            Ok(())
        })
        .await?;
        stage.end().await
    });
}
