//! What a new user reads when HTTPS cannot work, or a file does less than it seems to.

use std::fs;
use std::sync::{Arc, Mutex};

use anyhow::{Result, ensure};

use crate::clients::pebble::{Open, Pebble};
use crate::clients::with_all;
use crate::cluster::serve_process::{ServeProcess, free_address};
use crate::cluster::stage::turn;

/// The exit code and all output of a line.
async fn run(node: &ServeProcess, line: &str) -> Result<(i32, String)> {
    let output = node.shell(line)?.output().await?;
    let text = String::from_utf8([output.stdout, output.stderr].concat())?;
    Ok((output.status.code().unwrap_or(-1), text))
}

async fn apply(node: &ServeProcess, keys: &str, flags: &str) -> Result<(i32, String)> {
    let site = "[[site]]\nname = 'shop'\ndomains = 'shop.example'\norigin = 'localhost:1'";
    fs::write(node.data.join("shop.toml"), format!("{site}\n{keys}"))?;
    run(node, &format!("shoal apply shop.toml {flags}")).await
}

#[test]
fn certificate_that_cannot_be_ordered_is_no_success() {
    with_all(&["curl", "pebble"], async || {
        let _turn = turn().await?;
        let home = tempfile::tempdir()?;
        let mut node = ServeProcess::new(&home.path().join("node"))?;
        // The CA's way to the domain ends at a closed port.
        let pebble =
            Pebble::start(Open::Https, &Arc::new(Mutex::new(vec![free_address()?]))).await?;
        node.order_from(&pebble);
        node.start(&format!("--origin 1 {}", node.ports())).await?;

        let (_, token) = run(&node, "shoal token create shop --can read,write --site shop").await?;
        let token = token.split_whitespace().find(|word| word.starts_with("shoal_")).unwrap_or("");
        fs::write(node.data.join("token"), token)?;
        let (code, said) = apply(&node, "https = true", "--admin-token-file token").await?;
        ensure!(code == 1 && said.contains("only a token for the whole mesh"), "{said}");

        let (code, said) = apply(&node, "https = true", "--dry-run").await?;
        ensure!(code == 0 && said.contains("accepts the terms"), "{said}");
        let (code, said) = apply(&node, "viewer_certificate.certificate = 'auto'", "").await?;
        ensure!(code == 0 && said.contains("the mesh has no CA"), "{said}");

        let (code, said) = apply(&node, "https = true", "").await?;
        ensure!(code == 2 && said.contains("no certificate for shop.example: "), "{said}");
        let (code, said) = apply(&node, "https = true", "").await?;
        ensure!(code == 0, "a domain that is not new fails the apply: {said}");
        apply(&node, "", "").await?;
        let (code, said) = apply(&node, "https = true", "--json").await?;
        ensure!(code == 2 && said.contains(r#""code":"partly-applied""#), "{said}");

        let log = node.start("--domain blog.example").await?;
        ensure!(log.contains("no certificate for blog.example: "), "{log}");
        ensure!(!log.contains("https://blog.example"), "{log}");
        node.stop().await
    });
}

#[test]
fn nothing_is_accepted_and_then_ignored() {
    with_all(&[], async || {
        let _turn = turn().await?;
        let home = tempfile::tempdir()?;
        let mut node = ServeProcess::new(&home.path().join("node"))?;
        node.start(&format!("--origin 1 {}", node.ports())).await?;
        let list = "[[redirect_list]]\nname = 'm'\nredirects = [{ from = '/a', to = '/b' }]";
        for (keys, expected) in [
            ("rules = [{ when.country = 'DE', block = true }]", "shoal import countries"),
            (list, "no site uses it"),
        ] {
            let (code, said) = apply(&node, keys, "").await?;
            ensure!(code == 0 && said.contains(expected), "{said}");
        }
        let (_, said) = apply(&node, &format!("rules.redirect_list = 'm'\n{list}"), "").await?;
        ensure!(!said.contains("warning"), "{said}");

        for content in ["", "\"shoal_abc\"", "SHOAL_ADMIN_TOKEN=shoal_abc"] {
            fs::write(node.data.join("token"), content)?;
            let (code, said) = run(&node, "shoal block 192.0.2.1 --admin-token-file token").await?;
            ensure!(code == 1 && said.contains("--admin-token-file token: "), "{said}");
        }
        node.stop().await
    });
}
