//! BIRD announces an edge as long as that answers, and leads viewers to another one within seconds.

use super::*;

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/clients/anycast.sh");
const BIRD: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../cluster/bird/edge.conf");
/// What may happen, and the milliseconds until the route must be gone. They are twice what
/// docs/guides/dns.md says, since other tests run meanwhile.
const LIMITS: [(&str, u64); 4] =
    [("killed", 1_000), ("frozen", 3_000), ("all-frozen", 8_000), ("silent", 2_000)];

#[test]
fn an_edge_that_does_not_answer_is_withdrawn_and_one_that_drains_is_the_last_resort() {
    if !rustix::process::geteuid().is_root() || !Path::new("/dev/net/tun").exists() {
        return crate::skip::missing("root and /dev/net/tun");
    }
    with_all(&["bird", "ip", "curl"], async || {
        let _turn = stage::turn().await?;
        let directory = tempfile::tempdir()?;
        let arguments = [SCRIPT, env!("CARGO_BIN_EXE_shoal"), BIRD];
        let output = run("bash", &arguments, directory.path()).await?;
        let said = String::from_utf8_lossy(&output.stdout);
        let error = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "{said}{error}");
        eprintln!("{said}");
        let value = |word: &str| -> Option<u64> {
            said.lines().find_map(|line| line.strip_prefix(word)?.strip_prefix(' ')?.parse().ok())
        };
        for (word, limit) in LIMITS {
            let took = value(word).with_context(|| format!("no {word}: {said}{error}"))?;
            ensure!(took <= limit, "{word}: the route was there for {took} ms");
        }
        ensure!(value("drained") == Some(0), "requests failed while an edge drained: {said}");
        ensure!(value("community") == Some(1), "the last resort is not marked: {said}");
        Ok(())
    });
}
