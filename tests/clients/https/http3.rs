//! HTTP/3, as aioquic and a browser see it.

use super::*;

/// Asks for several targets over one connection, and writes a line of JSON about each.
const VIEWER: &str = include_str!("http3.py");

/// The Python that has aioquic, which `tests/packages` installs.
fn python() -> String {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    root.join("target/http3-tools/bin/python").display().to_string()
}

impl Site {
    /// The same site, which wants HTTP/3 too.
    async fn open_for_http3() -> Result<Site> {
        let site = Site::open().await?;
        site.publish("shop", SHOP, json!({ "http_version": "http2and3" })).await?;
        Ok(site)
    }
}

#[test]
fn aioquic_fetches_parts_and_uploads_over_http3() {
    let python = python();
    with(&python, async || {
        let site = Site::open_for_http3().await?;
        let port = site.door.port().to_string();
        let asked = [
            "GET /page",
            "GET /page",
            "GET /large?bytes=3000000&max-age=60",
            "GET /large?bytes=3000000&max-age=60 range=bytes=5-9",
            "POST /echo",
        ];
        let arguments = [&["-c", VIEWER, &port, "both.pem", SHOP][..], &asked].concat();
        let output = run(&python, &arguments, site.directory.path()).await?;
        let out = String::from_utf8(output.stdout)?;
        let told: Vec<Value> = out.lines().map(serde_json::from_str).collect::<Result<_, _>>()?;
        let words = String::from_utf8_lossy(&output.stderr).into_owned();
        ensure!(told.len() == asked.len(), "{out}{words}");
        let found = told.iter().map(|one| (one["head"][":status"].as_str(), one["bytes"].as_u64()));
        let found: Vec<_> = found.collect();
        ensure!(told[0]["text"].as_str().is_some_and(|text| text.starts_with("/page")), "{out}");
        let expect =
            [(Some("200"), Some(3_000_000)), (Some("206"), Some(5)), (Some("200"), Some(100_000))];
        ensure!(found[2..] == expect, "{found:?}");
        ensure!(
            told[1]["head"]["x-cache"].as_str().is_some_and(|hit| hit.starts_with("Hit")),
            "{out}"
        );
        let offer = format!("h3=\":{port}\"; ma=86400");
        ensure!(told[0]["head"]["alt-svc"] == json!(offer), "{out}");
        site.stage.end().await
    });
}

#[test]
fn a_browser_loads_a_page_by_http3_alone() {
    with("chromium", async || {
        let site = Site::open_for_http3().await?;
        let port = site.door.port();
        // It then uses nothing else, and shows an error page if that fails.
        let force = format!("--origin-to-force-quic-on={SHOP}:{port}");
        let (page, words) = site.browse(&[&force], &format!("https://{SHOP}:{port}/page")).await?;
        ensure!(page.contains("/page version"), "{page}\n{words}");
        site.stage.end().await
    });
}

#[test]
fn session_resumes_over_http3_on_another_node_for_its_own_name() {
    let python = python();
    with(&python, async || {
        let site = Site::with_nodes(&["all-eu-1", "all-eu-2"]).await?;
        for (name, host) in [("shop", SHOP), ("bank", BANK)] {
            site.publish(name, host, json!({ "http_version": "http2and3" })).await?;
        }
        let ports = site.stage.running().map(|node| Ok(node.https()?.port().to_string()));
        let ports = ports.collect::<Result<Vec<_>>>()?;
        eventually("both nodes have the same key", async || {
            let arguments =
                ["-c", include_str!("http3_resume.py"), &ports[0], &ports[1], SHOP, BANK];
            let output = run(&python, &arguments, site.directory.path()).await?;
            ensure!(output.stdout == b"True\nFalse\n", "{output:?}");
            Ok(())
        })
        .await?;
        site.stage.end().await
    });
}
