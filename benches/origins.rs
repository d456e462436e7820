//! Origins that fail, on real processes: what viewers notice, and for how long.
//!
//! Seven nodes on loopback, with an origin and its substitute. Prints Markdown. Budget: no errors
//! for viewers, and after a second nobody waits for an origin that refuses or answers 503; for one
//! whose packets are lost, a second more than the connection timeout. Run it with `cargo bench -p
//! shoal --bench origins`; it takes about three minutes.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use http::{Method, StatusCode};
use local::client::{self, Call};
use terminal::output::line;

use local::{LocalMesh, Manner, Origin, Spec};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

const HOST: &str = "demo.example";
const DEADLINE: Duration = Duration::from_secs(60);
/// The connection timeout of both origins.
const CONNECT: Duration = Duration::from_secs(2);
/// How long an origin fails, and the pause between two requests meanwhile.
const OUTAGE: Duration = Duration::from_secs(8);
const PAUSE: Duration = Duration::from_millis(10);
/// A viewer who waits longer has noticed something.
const NOTICED: Duration = Duration::from_millis(300);
/// Viewers who want one new object at once.
const CROWD: usize = 10_000;
/// The object that is being sent when its shield dies.
const BODY_BYTES: usize = 1_000_000;

/// How an origin fails.
#[derive(Clone, Copy, Debug)]
enum Way {
    Refuses,
    LosesPackets,
    Answers503,
    TakesHalfAMinute,
    BreaksOff,
}

const WAYS: [(Way, &str); 5] = [
    (Way::Refuses, "refuses connections"),
    (Way::LosesPackets, "loses all packets"),
    (Way::Answers503, "answers 503"),
    (Way::TakesHalfAMinute, "takes 30 s"),
    (Way::BreaksOff, "breaks bodies off"),
];

fn main() -> Result<()> {
    tokio::runtime::Runtime::new()?.block_on(run())
}

async fn run() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let [main, backup] = [Origin::start().await?, Origin::start().await?];
    let program = Path::new(env!("CARGO_BIN_EXE_shoal"));
    // All viewers have one address here.
    let config = directory.path().join("node.toml");
    std::fs::write(&config, format!("[http]\nconnections_per_viewer_max = {CROWD}\n"))?;
    let config = format!("--config={}", config.display());
    let mut mesh = LocalMesh::start(directory.path(), program, &seven(), &[&config]).await?;
    put(&mesh, &main, &backup).await?;
    sleep(Duration::from_secs(2)).await;

    line("| the origin | requests | errors | cached: errors | nobody waits after | it got |");
    line("|---|---|---|---|---|---|");
    for (way, name) in WAYS {
        line(format!("| {name} | {} |", outage(&mesh, &main, way).await?));
    }
    line("");
    let got = crowd(&mesh, &main).await?;
    line(format!("{CROWD} viewers want a new object that takes 500 ms: {got}"));
    let got = shield_dies(&mut mesh, [&main, &backup]).await?;
    line(format!("the shield dies while it fetches an object for 100 viewers: {got}"));
    Ok(())
}

fn seven() -> Vec<Spec> {
    let inner = ["eu", "us", "ap"];
    let inner = inner.map(|region| Spec::new(&format!("mid-{region}"), region, "regional,shield"));
    let edges = [("edge-eu-1", "eu"), ("edge-eu-2", "eu"), ("edge-us", "us"), ("edge-ap", "ap")];
    inner.into_iter().chain(edges.map(|(name, region)| Spec::new(name, region, "edge"))).collect()
}

fn doors(mesh: &LocalMesh) -> Vec<SocketAddr> {
    mesh.edges().iter().map(|edge| edge.http).collect()
}

/// Creates a site whose content both origins have.
async fn put(mesh: &LocalMesh, main: &Origin, backup: &Origin) -> Result<()> {
    let mut site = main.distribution("demo");
    let mut second = backup.distribution("demo")["origins"][0].take();
    second["id"] = "backup".into();
    site["origins"].as_array_mut().context("a list")?.push(second);
    for origin in site["origins"].as_array_mut().context("a list")? {
        origin["connection_timeout_seconds"] = CONNECT.as_secs().into();
    }
    site["origin_groups"] = json!([{ "id": "both", "members": ["origin", "backup"] }]);
    site["default_cache_behavior"]["target_origin_id"] = "both".into();
    command(mesh, Method::PUT, "/v1/distributions/demo", &site).await
}

async fn command(mesh: &LocalMesh, method: Method, target: &str, body: &Value) -> Result<()> {
    let headers = &[("content-type", "application/json")];
    let at = Call::get("localhost", target);
    let call = Call { method, headers, body: body.to_string().into(), ..at };
    let answer = client::send(mesh.nodes[0].admin, call, DEADLINE).await?;
    ensure!(answer.status.is_success(), "{}", client::problem(&answer));
    Ok(())
}

/// One request of a viewer.
struct Visit {
    /// When it began, since the origin failed.
    at: Duration,
    took: Duration,
    is_good: bool,
    is_cached: bool,
}

async fn visit(door: SocketAddr, path: String, began: Instant, is_cached: bool) -> Visit {
    let asked = Instant::now();
    let answer = client::send(door, Call::get(HOST, &path), DEADLINE).await;
    let is_good = answer.is_ok_and(|answer| {
        let found = Origin::read(&answer.body).map(|(path, _)| path.to_owned());
        answer.status == StatusCode::OK && found.as_deref() == Some(&*path)
    });
    Visit { at: asked - began, took: asked.elapsed(), is_good, is_cached }
}

/// Lets the origin fail while viewers come, and returns a row of the table.
async fn outage(mesh: &LocalMesh, main: &Origin, way: Way) -> Result<String> {
    let doors = doors(mesh);
    for door in &doors {
        ensure!(visit(*door, "/kept".into(), Instant::now(), true).await.is_good, "not warm");
    }
    let before = main.all_requests();
    let failing = fail(main, way).await?;
    let (began, mut visits) = (Instant::now(), JoinSet::new());
    for number in 0.. {
        if began.elapsed() > OUTAGE {
            break;
        }
        let door = doors[number % doors.len()];
        let is_cached = number % 10 == 0;
        let path = if is_cached { "/kept".into() } else { format!("/{way:?}/{number}") };
        visits.spawn(visit(door, path, began, is_cached));
        sleep(PAUSE).await;
    }
    let visits = visits.join_all().await;
    let got = main.all_requests() - before + failing.requests();
    drop(failing);
    heal(mesh, main).await?;
    let errors =
        |cached| visits.iter().filter(|visit| visit.is_cached == cached && !visit.is_good).count();
    let waits = visits.iter().filter(|visit| visit.took > NOTICED).map(|visit| visit.at).max();
    let waits = waits.map_or("0 s".to_owned(), |last| format!("{:.1} s", last.as_secs_f64()));
    let (all, others, cached) = (visits.len(), errors(false), errors(true));
    Ok(format!("{all} | {others} | {cached} | {waits} | {got}"))
}

/// What takes the place of an origin that fails, until it is dropped.
struct Failing {
    task: Option<tokio::task::JoinHandle<()>>,
    requests: Arc<std::sync::atomic::AtomicU64>,
}

impl Failing {
    fn requests(&self) -> u64 {
        self.requests.load(std::sync::atomic::Ordering::Relaxed)
    }
}

impl Drop for Failing {
    fn drop(&mut self) {
        self.task.take().into_iter().for_each(|task| task.abort());
    }
}

async fn fail(main: &Origin, way: Way) -> Result<Failing> {
    let requests = Arc::default();
    let task = match way {
        Way::Refuses => {
            main.close();
            None
        }
        Way::Answers503 => {
            main.ail(Some(StatusCode::SERVICE_UNAVAILABLE));
            None
        }
        Way::TakesHalfAMinute => {
            main.delay(Duration::from_secs(30));
            None
        }
        Way::LosesPackets => {
            main.close();
            Some(tokio::spawn(lose_packets(listen(main.address, 0).await?, main.address)))
        }
        Way::BreaksOff => {
            main.close();
            let listener = listen(main.address, 1_024).await?;
            Some(tokio::spawn(break_off(listener, Arc::clone(&requests))))
        }
    };
    Ok(Failing { task, requests })
}

async fn listen(at: SocketAddr, backlog: u32) -> Result<TcpListener> {
    // The origin's own listener takes a moment to close.
    sleep(Duration::from_millis(100)).await;
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind(at)?;
    Ok(socket.listen(backlog)?)
}

/// Fills the queue of a listener that accepts nobody: then the system drops all packets.
async fn lose_packets(_listener: TcpListener, at: SocketAddr) {
    let fill = (0..4).map(|_| tokio::time::timeout(DEADLINE, TcpStream::connect(at)));
    let _held = futures_util::future::join_all(fill).await;
    std::future::pending().await
}

/// Sends half of every body.
async fn break_off(listener: TcpListener, requests: Arc<std::sync::atomic::AtomicU64>) {
    while let Ok((mut viewer, _)) = listener.accept().await {
        let requests = Arc::clone(&requests);
        tokio::spawn(async move {
            let mut head = vec![0; 8_192];
            let length = viewer.read(&mut head).await.unwrap_or_default();
            let head = String::from_utf8_lossy(&head[..length]);
            let path = head.split(' ').nth(1).unwrap_or_default();
            requests.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
            let body = Origin::body(path, 0, path.len() + " version 0\n".len());
            let bytes = body.len();
            let head = format!(
                "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: {bytes}\r\n\
                 Cache-Control: max-age=3600\r\nETag: \"0-{bytes}\"\r\n\r\n"
            );
            let half = [head.as_bytes(), &body[..bytes / 2]].concat();
            let _ = viewer.write_all(&half).await;
        });
    }
}

/// Repairs the origin, and waits until the mesh asks it again.
async fn heal(mesh: &LocalMesh, main: &Origin) -> Result<()> {
    main.ail(None);
    main.delay(Duration::ZERO);
    let began = Instant::now();
    while main.open().is_err() {
        ensure!(began.elapsed() < DEADLINE, "the port of the origin stays in use");
        sleep(Duration::from_millis(100)).await;
    }
    let mut calm = 0;
    for number in 0.. {
        let before = main.all_requests();
        for door in doors(mesh) {
            let path = format!("/healed/{:?}/{number}", began);
            visit(door, path.replace(' ', ""), began, false).await;
        }
        calm = if main.all_requests() > before { calm + 1 } else { 0 };
        if calm == 20 {
            return Ok(());
        }
        ensure!(began.elapsed() < DEADLINE, "the origin is not asked again");
        sleep(Duration::from_millis(100)).await;
    }
    Ok(())
}

async fn crowd(mesh: &LocalMesh, main: &Origin) -> Result<String> {
    main.behave("/cold", Manner { delay: Duration::from_millis(500), ..Manner::default() });
    let (doors, mut visits) = (doors(mesh), JoinSet::new());
    for number in 0..CROWD {
        visits.spawn(visit(doors[number % doors.len()], "/cold".into(), Instant::now(), false));
    }
    let visits = visits.join_all().await;
    let errors = visits.iter().filter(|visit| !visit.is_good).count();
    let slowest = visits.iter().map(|visit| visit.took).max().unwrap_or_default();
    let requests = main.requests("/cold");
    Ok(format!("{requests} requests to the origin, {errors} errors, {slowest:.0?} at most"))
}

async fn shield_dies(mesh: &mut LocalMesh, origins: [&Origin; 2]) -> Result<String> {
    let doors = doors(mesh);
    let answer = client::send(doors[0], Call::get(HOST, "/big"), DEADLINE).await?;
    let trail = answer.headers.get("cache-status").context("no trail")?.to_str()?;
    let shield = trail.split(';').next().unwrap_or_default().trim_matches('"').to_owned();
    let purge = json!({ "distribution": "demo", "paths": ["/big"], "wait": "fenced" });
    command(mesh, Method::POST, "/v1/invalidations", &purge).await?;
    let pause = Duration::from_millis(30);
    for origin in origins {
        origin.behave("/big", Manner { bytes: Some(BODY_BYTES), pause, ..Manner::default() });
    }
    let requests = || origins.map(|origin| origin.requests("/big")).iter().sum::<u64>();
    let (before, mut visits) = (requests(), JoinSet::new());
    for number in 0..100 {
        visits.spawn(visit(doors[number % doors.len()], "/big".into(), Instant::now(), false));
    }
    sleep(Duration::from_millis(700)).await;
    mesh.node_mut(&shield.parse()?).kill().await?;
    let errors = visits.join_all().await.iter().filter(|visit| !visit.is_good).count();
    let requests = requests() - before;
    Ok(format!("{requests} requests to the origin, {errors} errors ({shield} was killed)"))
}
