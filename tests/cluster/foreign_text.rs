//! Text that others wrote reaches an operator as text, and errors have no secrets.

use anyhow::{Result, ensure};
use http::Method;
use local::Spec;
use serde_json::{Value, json};

use crate::cluster::program::{shoal, shoal_at};
use crate::cluster::stage::{Stage, command};

const HOSTILE: &str = "a\u{1b}[1m\u{9b}\u{202e}\u{7f}\nb";
const ESCAPED: &str = r"a\u001b[1m\u009b\u202e\u007f\nb";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn control_characters_are_escaped_for_people_and_kept_for_programs() -> Result<()> {
    let stage = Stage::serving(&[Spec::new("alone", "eu", "edge,regional,shield")], 1).await?;
    let admin = stage.mesh.nodes[0].admin;
    for query in [json!({ "a": "1" }), json!({ "a": "1", HOSTILE: "1" })] {
        let rules = json!([{ "block": true, "when": { "query": query } }]);
        let site =
            json!({ "name": "a", "aliases": ["a.test"], "origin": "http://app", "rules": rules });
        let answer = command(admin, Method::PUT, "/v1/distributions/a", &site).await?;
        ensure!(answer.status.is_success(), "{}", local::client::problem(&answer));
    }
    shoal_at(admin, &["kv", "put", "s", "k", HOSTILE]).await?.well()?;
    for words in ["history site a", "diff site a", "kv get s"] {
        let shown = shoal_at(admin, &words.split(' ').collect::<Vec<_>>()).await?.well()?;
        ensure!(shown.contains(ESCAPED), "{words}: {shown:?}");
    }
    let value = shoal_at(admin, &["kv", "get", "s", "k"]).await?.well()?;
    ensure!(value == format!("{HOSTILE}\n"), "{value:?}");
    let json = shoal_at(admin, &["kv", "get", "s", "k", "--json"]).await?.well()?;
    ensure!(json == format!("{}\n", Value::from(HOSTILE)), "{json:?}");
    stage.end().await
}

#[tokio::test]
async fn a_secret_in_the_wrong_argument_is_not_repeated() -> Result<()> {
    let digits = "5ec7e7".repeat(10);
    for words in [
        format!("status --admin ftp://alice:{digits}@localhost"),
        format!("status --admin-token-file shoal_{digits}"),
        format!("status shoal_{digits}"),
        format!("apply --check -f shoal_{digits}"),
    ] {
        for json in [None, Some("--json")] {
            let said = shoal(&words.split(' ').chain(json).collect::<Vec<_>>()).await?;
            ensure!(said.code == 1 && !format!("{said:?}").contains("5ec7e7"), "{said:?}");
        }
    }
    Ok(())
}
