//! Functions at the edges of a mesh: the example of docs/guides/functions.md as it is written there, and
//! what holds across the tiers.

use anyhow::{Context, Result, ensure};
use http::Method;
use local::client::{self, Call};
use serde_json::json;

use crate::cluster::program::shoal_at;
use crate::cluster::stage::{
    DEADLINE, HOST, Stage, cast, command, eventually, field, get, long_timeouts,
};

const GUIDE: &str = include_str!("../../docs/guides/functions.md");
const NODES: [&str; 3] = ["mid-eu-1", "edge-eu-1", "edge-us-1"];

const STRIP: &str = "function handler(event) {
    event.request.uri = event.request.uri.replace('/api', '');
    return event.request;
}";
const MARK: &str = "function handler(event) {
    const country = event.request.headers['cloudfront-viewer-country'].value;
    event.response.headers['x-from'] = { value: event.request.uri };
    event.response.headers['x-country'] = { value: country };
    return event.response;
}";
const PICK: &str = "import cf from 'cloudfront';
function handler(event) {
    const both = { originIds: ['api', 'origin'] };
    if (event.request.uri === '/pick/api') cf.selectRequestOriginById('api');
    else if (event.request.uri === '/pick/both') cf.createRequestOriginGroup(both);
    else cf.updateRequestOrigin({ originPath: '/v3' });
    return event.request;
}";
const DENY: &str = "function handler(event) { throw new Error('closed'); }";

/// The first example in `language`.
fn example(language: &str) -> Result<&'static str> {
    let (_, example) = GUIDE.split_once(&format!("```{language}\n")).context("no example")?;
    Ok(example.split_once("```").context("it has no end")?.0)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_example_in_the_guide_works_as_written() -> Result<()> {
    let stage = Stage::set(&long_timeouts(cast(&NODES)), 1).await?;
    let through = stage.anyone()?.admin;
    let file = |name: &str| stage.directory().join(name).display().to_string();
    let site = stage.origin.distribution("any");
    let origin = &site["origins"][0];
    let origin = format!(
        "http://{}:{}",
        origin["domain_name"].as_str().unwrap_or_default(),
        origin["http_port"]
    );
    std::fs::write(file("rewrite.js"), example("js")?)?;
    std::fs::write(file("site.toml"), example("toml")?.replace("http://127.0.0.1:3000", &origin))?;
    let shell = example("sh")?;
    for line in shell.lines().filter(|line| line.starts_with("shoal ")) {
        let (line, _) = line.split_once(" #").unwrap_or((line, ""));
        let words = line.split_whitespace().skip(1);
        let words = words.map(|word| match word {
            "rewrite.js" | "site.toml" => file(word),
            word => word.to_owned(),
        });
        let words: Vec<String> = words.collect();
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        shoal_at(through, &words).await?.well()?;
    }
    for door in stage.doors() {
        eventually("the site is served", async || {
            let page = get(door, "/new/").await?;
            ensure!(page.body.starts_with(b"/new/index.html version"), "{:?}", page.body);
            Ok(())
        })
        .await?;
        let moved = get(door, "/old.html").await?;
        ensure!(moved.status == 301 && field(&moved, "location") == "/new/", "{}", moved.status);
        ensure!(field(&moved, "x-cache") == "FunctionGeneratedResponse from shoal");
    }
    let said = shoal_at(through, &["get", "functions"]).await?.well()?;
    ensure!(said.contains("rewrite") && said.contains("live") && said.contains("site"), "{said}");
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn code_that_cannot_run_is_refused() -> Result<()> {
    let stage = Stage::set(&long_timeouts(cast(&NODES[..1])), 1).await?;
    let through = stage.anyone()?.admin;
    let file = stage.directory().join("f.js");
    let put = async |content: &[u8]| {
        std::fs::write(&file, content)?;
        shoal_at(through, &["function", "put", &file.display().to_string()]).await?.well()
    };
    for (code, by_command, by_route) in [
        ("function handler() {\n+;\n}", "f.js:2: SyntaxError", "function f: line 2: SyntaxError"),
        ("function main() {}", "f.js: TypeError: there is no handler", "there is no handler"),
    ] {
        let error = format!("{:#}", put(code.as_bytes()).await.err().context("it was taken")?);
        ensure!(error.contains(by_command), "{error}");
        let body = json!({ "code": code });
        let answer = command(through, Method::PUT, "/v1/functions/f", &body).await?;
        let problem = String::from_utf8_lossy(&answer.body);
        ensure!(answer.status == 400 && problem.contains(by_route), "{problem}");
    }
    // As Windows PowerShell saves it.
    let saved = format!("\u{feff}{}", PICK.replace('\n', "\r\n"));
    put(&saved.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>()).await?;
    let listed = shoal_at(through, &["get", "functions", "--json"]).await?.well()?;
    ensure!(listed.contains(&json!(PICK).to_string()), "{listed}");
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rewritten_url_keeps_its_behavior_in_every_tier() -> Result<()> {
    let stage = Stage::set(&long_timeouts(cast(&NODES)), 1).await?;
    let through = stage.anyone()?.admin;
    for (name, code) in [("strip", STRIP), ("mark", MARK), ("pick", PICK), ("deny", DENY)] {
        let put = format!("/v1/functions/{name}");
        let answer = command(through, Method::PUT, &put, &json!({ "code": code })).await?;
        ensure!(answer.status.is_success(), "{:?}", answer.body);
        shoal_at(through, &["function", "publish", name]).await?.well()?;
    }
    let mut site = stage.origin.distribution("demo");
    let mut api = site["origins"][0].clone();
    (api["id"], api["origin_path"]) = (json!("api"), json!("/v2"));
    site["origins"].as_array_mut().context("a list")?.push(api);
    let functions = json!({ "viewer_request": "strip", "viewer_response": "mark" });
    site["cache_behaviors"] = json!([
        { "path_pattern": "/api/*", "target_origin_id": "api", "functions": functions },
        { "path_pattern": "/pick/*", "functions": { "viewer_request": "pick" } },
        { "path_pattern": "/no/*", "functions": { "viewer_request": "deny" } },
    ]);
    let put = "/v1/distributions/demo?wait=applied";
    let answer = command(through, Method::PUT, put, &site).await?;
    ensure!(answer.status.is_success(), "{:?}", answer.body);
    let doors = stage.doors();
    for said in ["Miss from shoal", "Hit from shoal"] {
        for door in &doors {
            for (target, found) in [("/api/users", "/v2/users"), ("/users", "/users")] {
                let headers = &[("cloudfront-viewer-country", "DE")][..];
                let call = Call { headers, ..Call::get(HOST, target) };
                let page = client::send(*door, call, DEADLINE).await?;
                ensure!(
                    page.body.starts_with(format!("{found} version").as_bytes()),
                    "{:?}",
                    page.body
                );
                let marked = if target == found { "" } else { target };
                ensure!(field(&page, "x-from") == marked, "{target}");
                let country = if target == found { "" } else { "ZZ" };
                ensure!(field(&page, "x-country") == country, "a viewer chose its country");
                ensure!(said.starts_with("Miss") || field(&page, "x-cache") == said, "{target}");
            }
        }
    }
    // The URL that the origin was asked for is the one to purge.
    shoal_at(through, &["purge", "/users"]).await?.well()?;
    for target in ["/api/users", "/users"] {
        ensure!(field(&get(doors[0], target).await?, "x-cache") == "Miss from shoal", "{target}");
    }
    for (name, path) in [("api", "/v2"), ("both", "/v2"), ("own", "/v3")] {
        let page = get(doors[0], &format!("/pick/{name}")).await?;
        let expected = format!("{path}/pick/{name} version");
        ensure!(page.body.starts_with(expected.as_bytes()), "{:?}", page.body);
    }
    let denied = get(doors[0], "/no/entry").await?;
    ensure!(denied.status == 503, "{}", denied.status);
    ensure!(field(&denied, "x-cache") == "FunctionExecutionError from shoal");
    eventually("the status names the function that fails", async || {
        get(doors[0], "/no/entry").await?;
        let status = shoal_at(through, &["status"]).await?.well()?;
        ensure!(status.contains("unction deny "), "{status}");
        Ok(())
    })
    .await?;
    // Nobody can bring a behavior along.
    let used = shoal_at(through, &["delete", "function", "strip"]).await?;
    ensure!(used.well().is_err(), "a function that is in use was deleted");
    stage.end().await
}
