//! Sends the records of real-time logs to their streams (Kinesis' `PutRecords`).
//!
//! A stream that is gone, slow or full harms nobody: its records wait in bounded memory, those that
//! it refused are sent again, and what is lost is counted.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use futures_util::StreamExt;
use gateway::AccessKey;
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use model::real_time_log::StreamArn;
use model::{Host, Origin, Party, RealTimeLogConfig};
use serde::Deserialize;
use serde_json::json;
use serve::{Body, Chunk, OriginRequest, Origins};
use tokio::runtime::Handle;
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::time::{Instant, sleep, timeout_at};

use crate::host::Machine;

/// Records and bytes in one call: what Kinesis takes.
const RECORDS_MAX: usize = 500;
const BYTES_MAX: usize = 4 * 1024 * 1024;
/// How long a record waits for others that are sent with it.
const GATHERED: Duration = Duration::from_millis(500);
/// Bytes that wait for one stream, and for all of them.
const WAITING_MAX: usize = 2 * 1024 * 1024;
const WAITING_MAX_TOGETHER: usize = 16 * 1024 * 1024;
/// How often records are sent before they are lost, and the longest pause between.
const ATTEMPTS: u32 = 8;
const PAUSE_MAX: Duration = Duration::from_secs(10);
const ANSWER_BYTES_MAX: usize = 1024 * 1024;
/// The variable by which programs of AWS find another server than Amazon's.
const ENDPOINT: &str = "AWS_ENDPOINT_URL_KINESIS";

/// The streams that have got records.
pub(crate) struct Streams {
    way: Arc<Way>,
    runtime: Handle,
    open: HashMap<StreamArn, Queue>,
}

/// How streams are reached.
struct Way {
    origins: Arc<dyn Origins>,
    key: Option<AccessKey>,
    waiting: AtomicUsize,
    lost: Arc<AtomicU64>,
}

struct Queue {
    records: Sender<Vec<u8>>,
    waiting: Arc<AtomicUsize>,
}

/// Some records for a stream, and who must know when they are gone.
struct Batch<'a> {
    way: &'a Way,
    waiting: &'a AtomicUsize,
    records: Vec<Vec<u8>>,
}

impl Streams {
    /// Sends records through `origins`, signed with `key`, and counts those that are `lost`. Must
    /// be called inside a runtime.
    pub(crate) fn new(
        origins: Arc<dyn Origins>,
        key: Option<AccessKey>,
        lost: Arc<AtomicU64>,
    ) -> Streams {
        let way = Way { origins, key, waiting: AtomicUsize::new(0), lost };
        Streams { way: Arc::new(way), runtime: Handle::current(), open: HashMap::new() }
    }

    /// Has a record sent to the stream of `log`. Never waits.
    pub(crate) fn send(&mut self, log: &RealTimeLogConfig, record: Vec<u8>) {
        let Some(end_point) = log.end_points.first() else { return };
        let stream = &end_point.kinesis_stream_config.stream_arn;
        let queue = self.open.entry(stream.clone()).or_insert_with(|| {
            let (records, received) = channel(WAITING_MAX / 32);
            let waiting = Arc::new(AtomicUsize::new(0));
            let work = drain(stream.clone(), self.way.clone(), received, waiting.clone());
            self.runtime.spawn(work);
            Queue { records, waiting }
        });
        let bytes = record.len();
        let has_room = queue.waiting.load(Relaxed) + bytes <= WAITING_MAX
            && self.way.waiting.load(Relaxed) + bytes <= WAITING_MAX_TOGETHER;
        if !has_room || queue.records.try_send(record).is_err() {
            self.way.lost.fetch_add(1, Relaxed);
            return;
        }
        queue.waiting.fetch_add(bytes, Relaxed);
        self.way.waiting.fetch_add(bytes, Relaxed);
    }
}

/// Sends the records of one stream, as long as there are any.
async fn drain(
    stream: StreamArn,
    way: Arc<Way>,
    mut records: Receiver<Vec<u8>>,
    waiting: Arc<AtomicUsize>,
) {
    while let Some(first) = records.recv().await {
        let (mut bytes, mut gathered) = (first.len(), vec![first]);
        let until = Instant::now() + GATHERED;
        while gathered.len() < RECORDS_MAX && bytes < BYTES_MAX {
            let Ok(Some(next)) = timeout_at(until, records.recv()).await else { break };
            bytes += next.len();
            gathered.push(next);
        }
        Batch { way: &way, waiting: &waiting, records: gathered }.deliver(&stream).await;
    }
}

impl Batch<'_> {
    /// Sends the records until the stream has all of them, or they are lost.
    async fn deliver(mut self, stream: &StreamArn) {
        let mut pause = Duration::from_millis(100);
        for _ in 0..ATTEMPTS {
            let problem = match put(self.way, stream, &self.records).await {
                Ok(refused) => {
                    self.keep(&refused);
                    if self.records.is_empty() {
                        return;
                    }
                    "it refused some records".to_owned()
                }
                Err(Failure::Final(problem)) => {
                    tracing::warn!(%stream, %problem, "records of a real-time log are lost");
                    break;
                }
                Err(Failure::Passing(problem)) => problem,
            };
            tracing::debug!(%stream, %problem, "sending records again");
            sleep(pause).await;
            pause = (pause * 2).min(PAUSE_MAX);
        }
        self.way.lost.fetch_add(self.records.len() as u64, Relaxed);
        self.keep(&[]);
    }

    /// Keeps the records at these places, and frees the room of the others.
    fn keep(&mut self, places: &[usize]) {
        let all = std::mem::take(&mut self.records);
        for (place, record) in all.into_iter().enumerate() {
            if places.contains(&place) {
                self.records.push(record);
            } else {
                self.waiting.fetch_sub(record.len(), Relaxed);
                self.way.waiting.fetch_sub(record.len(), Relaxed);
            }
        }
    }
}

/// Why a stream took nothing.
pub(crate) enum Failure {
    /// It may take the records later.
    Passing(String),
    /// It never will.
    Final(String),
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Taken {
    records: Vec<One>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct One {
    error_code: Option<String>,
}

/// Sends `records`, and returns the places of those that were refused.
async fn put(way: &Way, stream: &StreamArn, records: &[Vec<u8>]) -> Result<Vec<usize>, Failure> {
    let data = records.iter().map(|record| {
        let key = format!("{:032x}", rand::random::<u128>());
        json!({ "Data": BASE64_STANDARD.encode(record), "PartitionKey": key })
    });
    let call = json!({ "StreamARN": stream.as_str(), "Records": data.collect::<Vec<_>>() });
    let (status, answer) = ask(way, stream.region(), call.to_string().into()).await?;
    if status.is_success() {
        let taken: Taken = serde_json::from_slice(&answer)
            .map_err(|error| Failure::Passing(format!("its answer makes no sense: {error}")))?;
        let refused = taken.records.iter().enumerate().filter(|(_, one)| one.error_code.is_some());
        return Ok(refused.map(|(place, _)| place).collect());
    }
    let words = String::from_utf8_lossy(&answer);
    let problem = format!("{status}: {}", words.trim());
    let is_passing =
        status.is_server_error() || words.contains("Exceeded") || words.contains("Throttl");
    Err(if is_passing { Failure::Passing(problem) } else { Failure::Final(problem) })
}

async fn ask(way: &Way, region: &str, call: Bytes) -> Result<(StatusCode, Vec<u8>), Failure> {
    let refuse = |problem: &str| Failure::Final(problem.to_owned());
    let key = way.key.as_ref().ok_or_else(|| {
        refuse("the node has no key: start it with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
    })?;
    let server = std::env::var(ENDPOINT).ok().filter(|server| !server.is_empty());
    let server = server.unwrap_or_else(|| format!("https://kinesis.{region}.amazonaws.com"));
    let host = host_of(&server).map_err(Failure::Final)?;
    let mut headers = HeaderMap::new();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/x-amz-json-1.1"));
    let target = HeaderValue::from_static("Kinesis_20131202.PutRecords");
    headers.insert(HeaderName::from_static("x-amz-target"), target);
    let service = ("kinesis", region);
    gateway::sign_call(key, service, host.as_str(), &mut headers, &call, Machine.wall())
        .map_err(|_| refuse("the node's AWS key cannot stand in a header field"))?;
    post(&*way.origins, &server, "/", headers, call).await
}

/// Sends `call` to `target` at `server`, and returns the answer.
pub(crate) async fn post(
    origins: &dyn Origins,
    server: &str,
    target: &str,
    headers: HeaderMap,
    call: Bytes,
) -> Result<(StatusCode, Vec<u8>), Failure> {
    let server = server.trim_end_matches('/');
    let origin = Origin::at(server).map_err(|bad| Failure::Final(bad.to_string()))?;
    let request = OriginRequest {
        method: Method::POST,
        tls: server.starts_with("https:"),
        host: host_of(server).map_err(Failure::Final)?.into(),
        forwarded_host: None,
        target: target.to_owned(),
        headers,
        body: Body::from_bytes(call),
        websocket: None,
        interim: None,
        party: Party::NOBODY,
        connection: None,
    };
    let answer = origins.fetch(&origin, request).await;
    let mut answer = answer.map_err(|error| Failure::Passing(error.to_string()))?;
    let mut text = Vec::new();
    while let Some(chunk) = answer.body.next().await {
        match chunk {
            Ok(Chunk::Data(data)) if text.len() + data.len() <= ANSWER_BYTES_MAX => {
                text.extend(data);
            }
            Ok(Chunk::Trailers(_)) => {}
            Ok(Chunk::Data(_)) => return Err(Failure::Passing("its answer is too long".into())),
            Err(error) => return Err(Failure::Passing(error.to_string())),
        }
    }
    Ok((answer.status, text))
}

fn host_of(server: &str) -> Result<Host, String> {
    let host = server.split_once("://").map_or("", |(_, host)| host.trim_end_matches('/'));
    Host::parse(host).map_err(|bad| bad.to_string())
}
