//! gRPC from `grpcio` to `grpcio`, through a node that reaches its origin with and without TLS,
//! and through a tunnel.

use tokio::io::{AsyncBufReadExt, BufReader};

use super::*;
use crate::cluster::connector::{self, Connector};

/// Both ends: an origin, and a viewer.
const BOTH: &str = include_str!("grpc.py");
/// What the viewer prints: a call of each kind, and one that fails.
const HEARD: &str = "b'one' 1 2\n[b'down', b'down', b'down']\nb'up'\nb'both'\nb'ways'\n[]\n\
    NOT_FOUND no such thing\n";

/// The Python that has `grpcio`, which `tests/packages` installs.
fn python() -> String {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    root.join("target/origin-tools/bin/python").display().to_string()
}

#[test]
fn calls_of_all_kinds_pass_with_their_trailers() {
    let python = python();
    with(&python, async || {
        let site = Site::open().await?;
        let directory = site.directory.path();
        let file = |name: &str| directory.join(name).display().to_string();
        let mut command = Command::new(&python);
        command.args(["-c", BOTH, "serve", &file("both.pem"), &file("both.key")]);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).kill_on_drop(true);
        let mut origin = command.spawn()?;
        let mut ports = String::new();
        let out = origin.stdout.take().context("it has an output")?;
        tokio::time::timeout(stage::PATIENCE, BufReader::new(out).read_line(&mut ports)).await??;
        let (plain, secured) = ports.trim().split_once(' ').context("two ports")?;
        let (plain, secured): (u16, u16) = (plain.parse()?, secured.parse()?);
        let roots = fs::read_to_string(file("both.pem"))?;
        let token = connector::create(site.stage.anyone()?.admin, "shop").await?;
        let connector = Connector::start(&token, &format!("127.0.0.1:{plain}"), directory)?;
        connector.says("is connected to", 1).await?;
        for keys in [
            json!({ "http_port": plain }),
            json!({ "https_port": secured, "protocol_policy": "https-only", "roots": roots }),
            json!({ "domain_name": "tunnel://shop", "http_port": 80 }),
        ] {
            let mut origins = site.stage.origin.distribution("shop")["origins"].take();
            origins[0]["http_version"] = json!("http2");
            for (key, value) in keys.as_object().into_iter().flatten() {
                origins[0][key] = value.clone();
            }
            site.publish("shop", SHOP, json!({ "origins": origins })).await?;
            let door = site.door.port().to_string();
            let arguments = ["-c", BOTH, "call", &door, SHOP, "both.pem"];
            let output = run(&python, &arguments, directory).await?;
            let heard = String::from_utf8_lossy(&output.stdout);
            let error = String::from_utf8_lossy(&output.stderr);
            ensure!(heard == HEARD, "{keys}: {heard}{error}");
        }
        site.stage.end().await
    });
}
