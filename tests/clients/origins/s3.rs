//! A private bucket as an origin: the service that checks the signatures is `moto`.

use std::net::Ipv4Addr;

use http::Method;
use tokio::io::{AsyncBufReadExt, BufReader};

use super::*;

const BUCKET: &str = include_str!("s3.py");

/// The Python that has `moto`, which `tests/packages` installs.
pub(crate) fn python() -> String {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    root.join("target/origin-tools/bin/python").display().to_string()
}

/// Starts a service that `script` plays, and returns its first line.
pub(crate) async fn play(script: &str) -> Result<(Child, String)> {
    let mut service = Command::new(python());
    service.args(["-c", script]).stdin(Stdio::null()).stdout(Stdio::piped());
    let mut service = service.stderr(Stdio::null()).kill_on_drop(true).spawn()?;
    let mut said = String::new();
    let out = service.stdout.take().context("it has an output")?;
    tokio::time::timeout(stage::PATIENCE, BufReader::new(out).read_line(&mut said)).await??;
    Ok((service, said.trim().to_owned()))
}

/// The same for a service of AWS: its port and the key for it.
pub(crate) async fn play_aws(script: &str) -> Result<(Child, [String; 3])> {
    let (service, said) = play(script).await?;
    let [port, id, secret] = said.split_whitespace().collect::<Vec<_>>()[..] else {
        bail!("expected a port and a key, not {said:?}");
    };
    Ok((service, [port, id, secret].map(str::to_owned)))
}

/// Starts a node with this key in its environment, and applies `site`. It finds streams at `port`.
pub(crate) async fn serve(
    directory: &Path,
    site: &str,
    [port, id, secret]: [&str; 3],
) -> Result<(local::CheckedChild, SocketAddr)> {
    let free = || local::free_port().map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
    let (http, admin) = (free()?, free()?);
    let mut node = Command::new(env!("CARGO_BIN_EXE_shoal"));
    node.args(["serve", "--origin=http://127.0.0.1:9"]).kill_on_drop(true);
    node.arg(format!("--data-dir={}", directory.join(id).display()));
    node.arg(format!("--http={http}")).arg(format!("--admin-listen={admin}"));
    node.arg(format!("--https={}", free()?)).arg(format!("--listen={}", free()?));
    node.env("AWS_ENDPOINT_URL_KINESIS", format!("http://127.0.0.1:{port}"));
    node.env("AWS_ACCESS_KEY_ID", id).env("AWS_SECRET_ACCESS_KEY", secret);
    let log = directory.join("node.log");
    node.stdin(Stdio::null()).stdout(Stdio::null()).stderr(fs::File::create(&log)?);
    let node = local::CheckedChild::new(node.spawn()?, &log)?;
    let file = directory.join("site.toml");
    fs::write(&file, site)?;
    let file = file.display().to_string();
    eventually("the site is written", async || {
        let said = shoal_at(admin, &["get", "distributions"]).await?.well()?;
        ensure!(said.contains("http_port = 9"), "{said}");
        shoal_at(admin, &["apply", "-f", &file]).await?.well()
    })
    .await?;
    Ok((node, http))
}

#[test]
fn a_private_bucket_answers_a_node_that_has_the_key() {
    let python = python();
    with(&python, async || {
        let (_turn, directory) = (stage::turn().await?, tempfile::tempdir()?);
        let (_bucket, [port, id, secret]) = play_aws(BUCKET).await?;
        let site = format!(
            "[[distribution]]\nname = \"site\"\n[[distribution.origins]]\n\
             domain_name = \"127.0.0.1\"\nhttp_port = {port}\norigin_path = \"/files\"\n\
             host = \"origin\"\n\
             access = {{ kind = \"s3\", region = \"eu-central-1\", credentials = \"env\" }}\n\
             [[distribution.cache_behaviors]]\npath_pattern = \"/new\"\nallowed_methods = \
             [\"GET\", \"HEAD\", \"OPTIONS\", \"PUT\", \"POST\", \"PATCH\", \"DELETE\"]\n"
        );
        for (secret, expect) in [("of somebody else", 403), (&secret, 200)] {
            let (mut node, door) = serve(directory.path(), &site, [&port, &id, secret]).await?;
            // Each character that S3 encodes in its own way.
            let target = "/a%20b/%c3%bc+'(1)$.txt";
            let answer = client::send(door, Call::get("a", target), stage::PATIENCE).await?;
            let body = String::from_utf8_lossy(&answer.body);
            ensure!(answer.status == expect, "{}: {body}", answer.status);
            ensure!((expect == 200) == (body == "private"), "{body}");
            let acl = Call::get("a", "/a%20b/%c3%bc+'(1)$.txt?acl");
            let answer = client::send(door, acl, stage::PATIENCE).await?;
            ensure!((expect == 200) == (answer.body == "private"), "{:?}", answer.body);
            let answer =
                client::send(door, Call::get("a", "/?list-type=2"), stage::PATIENCE).await?;
            ensure!(answer.status == 403, "{}", answer.status);
            let body = bytes::Bytes::from_static(b"new");
            let upload = Call { method: Method::PUT, body, ..Call::get("a", "/new") };
            let answer = client::send(door, upload, stage::PATIENCE).await?;
            ensure!(answer.status == expect, "{}", answer.status);
            let removal = Call { method: Method::DELETE, ..Call::get("a", target) };
            let answer = client::send(door, removal, stage::PATIENCE).await?;
            ensure!(answer.status == 405, "{}", answer.status);
            node.kill().await?;
            fs::remove_dir_all(directory.path().join(&id))?;
        }
        Ok(())
    });
}
