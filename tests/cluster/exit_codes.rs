//! Exit code 1 means that nothing changed. Anything less certain is 2, with a key for a retry that
//! applies at most once.

use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use futures_util::future::try_join_all;
use local::Origin;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use crate::cluster::program::{Said, shoal_at};
use crate::cluster::serve_process::{ServeProcess, free_address};
use crate::cluster::stage::{Stage, cast, certify, eventually, name, turn};

/// `@` is the directory of the files. Each line has a command whose answer is lost; one that is
/// run before its retry; and one that shows afterwards that the retry did not undo that.
const RETRIED: [[&str; 4]; 11] = [
    ["apply -f @/a.toml", "apply -f @/b.toml", "get distributions shop", "b.example"],
    ["delete site shop", "apply -f @/a.toml", "get distributions shop", "a.example"],
    ["kv put s k old", "kv put s k new", "kv get s k", "new"],
    ["kv delete s k", "kv put s k back", "kv get s k", "back"],
    ["kv import s @/kv.json", "kv put s k later", "kv get s k", "later"],
    ["function put @/f.js", "delete function f", "get functions --json", "[]"],
    ["function put @/f.js", "function publish f", "get functions --json", "\"f\""],
    ["function publish f", "delete function f", "get functions --json", "[]"],
    ["delete store s", "kv put s k again", "kv get s k", "again"],
    [
        "import certificate c --chain=@/a.pem --key=@/a.key",
        "import certificate c --chain=@/b.pem --key=@/b.key",
        "get certificates",
        "b.example",
    ],
    [
        "delete certificate c",
        "import certificate c --chain=@/a.pem --key=@/a.key",
        "get certificates",
        "a.example",
    ],
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lost_answer_is_code_2_and_the_retry_applies_at_most_once() -> Result<()> {
    let (_turn, origin, files) = (turn().await?, Origin::start().await?, Files::write()?);
    let mut node = ServeProcess::new(&files.0.path().join("node"))?;
    node.start(&format!("--origin=http://{} {}", origin.address, node.ports())).await?;
    let (lossy, _proxy) = lossy_proxy(node.admin).await?;
    for [command, between, check, expected] in RETRIED {
        let key =
            key_of(&files.run(lossy, &format!("{command} --json")).await?, "outcome-unknown")?;
        files.run(node.admin, between).await?.well().context(between)?;
        let retry = format!("{command} --idempotency-key={key}");
        files.run(node.admin, &retry).await?.well().context(retry)?;
        let shown = files.run(node.admin, check).await?.well().context(check)?;
        ensure!(shown.contains(expected), "{command} was applied twice: {shown}");
    }

    let lost = files.run(lossy, "invite").await?;
    ensure!(lost.code == 2 && lost.err.starts_with("unknown: retry with"), "{lost:?}");
    let key = lost.err.split_whitespace().skip_while(|word| *word != "--idempotency-key").nth(1);
    let retry = format!("invite --json --idempotency-key={}", key.context("no key")?);
    let invite = node.run(&retry).await?.well()?;
    ensure!(invite.contains("node-2") && invite == node.run(&retry).await?.well()?, "{invite}");
    ensure!(node.run("invite --json").await?.well()?.contains("node-3"));
    node.run("invite --idempotency-key=short").await?.refuses(&["32 random characters"])?;

    // A refusal whose answer was lost is a refusal in the retry.
    let renew = "renew certificate nowhere.example";
    let key = key_of(&files.run(lossy, &format!("{renew} --json")).await?, "outcome-unknown")?;
    node.run(&format!("{renew} --idempotency-key={key}")).await?.refuses(&["no domain"])?;
    // One key for two changes swallows neither.
    for value in ["one", "two"] {
        node.run(&format!("kv put s k {value} --idempotency-key=deploy")).await?.well()?;
        ensure!(node.run("kv get s k").await?.well()?.trim() == value);
    }
    partial_success(&node, &files).await?;
    files.run(free_address()?, "kv put s k v").await?.refuses(&["no node answers"])?;
    node.stop().await
}

async fn partial_success(node: &ServeProcess, files: &Files) -> Result<()> {
    let has = async |what| anyhow::Ok(node.run(what).await?.code == 0);
    files.run(node.admin, "apply -f @/acme.toml").await?.refuses(&["eab.key"])?;
    ensure!(!has("get distributions blog").await?);
    std::fs::write(files.0.path().join("eab.key"), "not base64!")?;
    key_of(&files.run(node.admin, "apply -f @/acme.toml --json").await?, "partly-applied")?;
    ensure!(has("get distributions blog").await?);

    let import = async |count: usize, last: usize| {
        let pair =
            |key: usize, bytes| json!({ "key": key.to_string(), "value": "v".repeat(bytes) });
        let data: Vec<_> = (0..count).map(|at| pair(at, 1024)).chain([pair(count, last)]).collect();
        std::fs::write(files.0.path().join("big.json"), json!({ "data": data }).to_string())?;
        files.run(node.admin, "kv import big @/big.json --json").await
    };
    ensure!(import(1100, 1025).await?.code == 1 && !has("kv get big 0").await?);
    // An import is one change, so nothing of one that is too large for a store remains.
    ensure!(import(5200, 1).await?.code == 1 && !has("kv get big 0").await?);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_quorum_every_change_is_code_2_and_succeeds_when_retried() -> Result<()> {
    let mut stage =
        Stage::serving(&cast(&["mid-eu-1", "mid-eu-2", "mid-eu-3", "edge-eu-1"]), 3).await?;
    let (files, admin) = (Files::write()?, stage.mesh.node(&name("mid-eu-1")).admin);
    for node in ["edge-eu-1", "mid-eu-2", "mid-eu-3"] {
        stage.kill(&name(node)).await?;
    }
    let commands = [
        "apply -f @/a.toml",
        "delete site demo",
        "delete node edge-eu-1 --force",
        "delete node stolen --revoke",
        "drain mid-eu-3 --no-wait",
        "undrain mid-eu-2",
        "function put @/f.js",
        "kv put s k v",
    ];
    let unknown = async |command| {
        key_of(&files.run(admin, &format!("{command} --json")).await?, "outcome-unknown")
    };
    let keys = try_join_all(commands.map(unknown)).await?;
    stage.revive(&name("mid-eu-2")).await?;
    for (command, key) in commands.iter().zip(keys) {
        let retry = format!("{command} --json --idempotency-key={key}");
        let index = async || {
            let said = files.run(admin, &retry).await?;
            let answer: Value = serde_json::from_str(&said.well().context(retry.clone())?)?;
            Ok(answer.get("receipt").unwrap_or(&answer)["log_index"].as_u64())
        };
        let first = eventually("the retry succeeds", index).await?;
        ensure!(first == index().await? && (first.is_some() || command.starts_with("apply")));
    }
    stage.end().await
}

#[tokio::test]
async fn answers_of_proxies_slow_meshes_and_older_nodes_have_their_codes() -> Result<()> {
    let problem = |status: u16, code: &str, detail: &str| {
        let kind = format!("urn:shoal:problem:{code}");
        (status, json!({ "type": kind, "title": "", "status": status, "detail": detail }))
    };
    let receipt = |level: &str| {
        let receipt = json!({
            "id": "1", "idempotency_key": "1", "epoch": 0, "log_index": 7, "level": level,
            "wanted": "applied", "committed_ms": 1, "applied": [], "pending": ["slow"],
            "silent": [], "expired": [], "responses_cut": 0,
        });
        (200, receipt)
    };
    let put = async |answers: Vec<(u16, Value)>| {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let admin = listener.local_addr()?;
        let answer = async {
            for (status, body) in answers {
                let (mut client, _) = listener.accept().await?;
                client.read_u8().await?;
                client.write_all(format!("HTTP/1.1 {status} -\r\n\r\n{body}").as_bytes()).await?;
                client.shutdown().await?;
                client.read_to_end(&mut Vec::new()).await?;
            }
            std::future::pending().await
        };
        tokio::select! {
            said = shoal_at(admin, &["kv", "put", "s", "k", "v", "--json"]) => said,
            failed = answer => failed,
        }
    };
    key_of(&put(vec![(504, json!("Gateway Timeout"))]).await?, "outcome-unknown")?;
    ensure!(put(vec![problem(503, "busy", "try again")]).await?.code == 1);
    let late = put(vec![receipt("committed")]).await?;
    ensure!(late.code == 0 && late.err.contains("without it: slow"), "{late:?}");
    let old = || problem(400, "malformed", "query: unknown field `idempotency_key`");
    put(vec![old(), receipt("applied")]).await?.well()?;
    let unknown = put(vec![old(), problem(503, "outcome-unknown", "no quorum")]).await?;
    ensure!(unknown.code == 2 && unknown.out.contains("\"idempotency_key\":null"), "{unknown:?}");
    Ok(())
}

/// The key in the JSON of a command that ended with exit code 2 and this `code`.
fn key_of(said: &Said, code: &str) -> Result<String> {
    let json: Value = serde_json::from_str(&said.out).with_context(|| format!("{said:?}"))?;
    ensure!(said.code == 2 && json["code"] == code, "{said:?}");
    ensure!(!said.out.contains("nothing was"), "{said:?}");
    Ok(json["idempotency_key"].as_str().context("no key")?.to_owned())
}

/// What the commands read.
struct Files(TempDir);

impl Files {
    fn write() -> Result<Files> {
        let directory = tempfile::tempdir()?;
        let write = |file: &str, text: &str| std::fs::write(directory.path().join(file), text);
        let nobody = free_address()?;
        let site = |name, alias| {
            let origin = format!("origin = 'http://{nobody}'");
            format!("[[distribution]]\nname = '{name}'\naliases = ['{alias}.example']\n{origin}\n")
        };
        for alias in ["a", "b"] {
            write(&format!("{alias}.toml"), &site("shop", alias))?;
            certify(directory.path(), alias, &[&format!("{alias}.example")])?;
        }
        let acme = format!("[acme]\ndirectory = 'https://{nobody}/'\n");
        let binding = "eab_key_id = 'id'\neab_key_file = 'eab.key'\n";
        write("acme.toml", &(acme + binding + &site("blog", "blog")))?;
        write("kv.json", r#"{"data": [{"key": "k", "value": "imported"}]}"#)?;
        write("f.js", "function handler(event) { return event.request; }")?;
        Ok(Files(directory))
    }

    async fn run(&self, admin: SocketAddr, command: &str) -> Result<Said> {
        let command = command.replace('@', &self.0.path().display().to_string());
        shoal_at(admin, &command.split(' ').collect::<Vec<_>>()).await
    }
}

/// Forwards requests to `node`, but closes the connection instead of answering any but a GET.
async fn lossy_proxy(node: SocketAddr) -> Result<(SocketAddr, JoinSet<Result<()>>)> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let (address, mut task) = (listener.local_addr()?, JoinSet::new());
    task.spawn(async move {
        loop {
            let (mut client, _) = listener.accept().await?;
            let (mut upstream, mut method) = (TcpStream::connect(node).await?, [0]);
            client.peek(&mut method).await?;
            let ((mut request, mut back), (mut answer, mut on)) =
                (client.split(), upstream.split());
            let mut bytes = Vec::new();
            tokio::select! {
                _ = tokio::io::copy(&mut request, &mut on) => {}
                _ = answer.read_to_end(&mut bytes) => {}
            }
            if &method == b"G" {
                back.write_all(&bytes).await?;
            }
        }
    });
    Ok((address, task))
}
