//! The routes that the console needs beside those of the commands.

use serde_json::{Value, json};

use crate::testing::{Caller, FakeBackend};

const WIKI: &str = "/v1/resources/distribution/wiki";
const TEXT: &str = "[[distribution]]\nname = 'wiki'\naliases = ['wiki.example']\n\
    [[distribution.origins]]\ndomain_name = 'app'\n\
    custom_headers = [{ name = 'X-Key', value = 's3cret' }]\n";

async fn check(caller: &Caller, toml: &str) -> Value {
    caller.send("POST", "/v1/site-file/check", json!({ "toml": toml })).await.json()
}

async fn write(caller: &Caller, report: &Value) -> u16 {
    let changes = json!({ "changes": [report["changes"][0]["change"]] });
    caller.send("POST", "/v1/resources", changes).await.status.as_u16()
}

async fn with_wiki() -> Caller {
    let caller = Caller::of(&FakeBackend::new());
    let report = check(&caller, TEXT).await;
    assert_eq!(report["changes"][0]["change"]["if_absent"], true, "{report}");
    assert_eq!(write(&caller, &report).await, 200);
    caller
}

async fn edited(caller: &Caller, alias: &str) -> Value {
    let read = caller.get(&format!("{WIKI}/toml")).await.json();
    check(caller, &read["toml"].as_str().unwrap().replace("wiki.example", alias)).await
}

#[tokio::test]
async fn toml_has_no_secret_and_an_edit_keeps_it() {
    let caller = with_wiki().await;
    assert!(!caller.get(&format!("{WIKI}/toml")).await.text.contains("s3cret"));
    assert_eq!(edited(&caller, "wiki.example").await["changes"], json!([]));
    let report = edited(&caller, "docs.example").await;
    let expect = r#"aliases: removed "wiki.example"; added "docs.example""#;
    assert_eq!(report["changes"][0]["differences"], json!([expect]));
    assert!(!report.to_string().contains("s3cret"));
    assert_eq!(write(&caller, &report).await, 200);
    assert!(caller.get("/v1/distributions/wiki?secrets=true").await.text.contains("s3cret"));
}

#[tokio::test]
async fn neither_edit_nor_rollback_overwrites_a_later_change() {
    let caller = with_wiki().await;
    let version = caller.get(WIKI).await.json()["version"].clone();
    let (mine, theirs) = (edited(&caller, "a.example").await, edited(&caller, "b.example").await);
    assert_eq!([write(&caller, &theirs).await, write(&caller, &mine).await], [200, 412]);
    let rollback = json!({ "to": 1, "if_version": version });
    assert_eq!(caller.send("POST", &format!("{WIKI}/rollback"), rollback).await.status, 412);
    assert!(caller.get(WIKI).await.text.contains("b.example"));
}

#[tokio::test]
async fn mistake_has_its_line_and_nothing_of_the_node_is_read() {
    let caller = Caller::of(&FakeBackend::new());
    for (text, line, words) in [
        (TEXT.replace("aliases", "alias"), 3, "aliases"),
        (TEXT.replace("wiki.example", "blog.example"), 3, "blog"),
        (TEXT.replace("value = 's3cret'", "value_env = 'PATH'"), 6, "only `shoal apply` reads"),
        (
            format!("{TEXT}[acme]\ndirectory = 'https://ca.example/'"),
            7,
            "the editor does not write",
        ),
    ] {
        let report = check(&caller, &text).await;
        assert_eq!(report["error"]["line"], line, "{report}");
        assert!(report["error"]["message"].as_str().unwrap().contains(words), "{report}");
    }
}

#[tokio::test]
async fn timeline_has_the_steps_of_its_range_and_marks() {
    let caller = with_wiki().await;
    for path in ["/a", "/b"] {
        let purge = json!({ "distribution": "shop", "paths": [path] });
        assert_eq!(caller.send("POST", "/v1/invalidations", purge).await.status, 200);
    }
    let read = async |query: &str| caller.get(&format!("/v1/timeline?{query}")).await;
    for (minutes, seconds, steps) in [(5, 5, 60), (15, 60, 15), (61, 900, 5), (1_440, 900, 96)] {
        let timeline = read(&format!("minutes={minutes}")).await.json();
        assert_eq!(timeline["step_seconds"], seconds);
        assert_eq!(timeline["steps"].as_array().unwrap().len(), steps);
    }
    assert_eq!(read("minutes=571680").await.status, 200);
    assert_eq!(read("minutes=571681").await.status, 400);
    let what = "purge of /b in shop";
    let mark = json!({ "at": 1_700_000_000, "kind": "purge", "what": what, "count": 2 });
    assert_eq!(read("distribution=shop").await.json()["marks"][0], mark);
    let marks = read("distribution=wiki").await.json()["marks"].to_string();
    assert!(marks.contains("site wiki: version 1") && !marks.contains("shop"), "{marks}");
}
