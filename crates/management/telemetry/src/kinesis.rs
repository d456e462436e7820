//! Sends the records of real-time logs to their streams (Kinesis' `PutRecords`).
//!
//! A stream that is gone, slow or full harms nobody: its records wait in bounded memory, those that
//! it refused are sent again, and what is lost is counted.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use futures_util::StreamExt;
use http::{HeaderMap, HeaderName, HeaderValue, header};
use model::RealTimeLogConfig;
use model::real_time_log::StreamArn;
use policy::sigv4;
use ports::Origins;
use serde::Deserialize;
use serde_json::json;
use text::aws::AwsCredentials;
use tokio::runtime::Handle;
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::time::sleep;

use crate::endpoint::{Endpoint, Response, batches, wall_clock};

/// Records in one call: what Kinesis takes. It also takes 5 MiB, more than ever waits.
const RECORDS_MAX: usize = 500;
/// Calls in flight for one stream, so that memory limits its throughput, and not the round trip.
const CALLS_MAX: usize = 16;
/// How long a record waits for others that are sent with it.
const GATHERED: Duration = Duration::from_millis(500);
/// Bytes that wait for one stream, and for all of them.
const WAITING_MAX: usize = 2 * 1024 * 1024;
const WAITING_MAX_TOGETHER: usize = 16 * 1024 * 1024;
/// How often records are sent before they are lost, and the longest pause between.
const ATTEMPTS: u32 = 8;
const PAUSE_MAX: Duration = Duration::from_secs(10);
/// The variable by which programs of AWS find another server than Amazon's.
const ENDPOINT: &str = "AWS_ENDPOINT_URL_KINESIS";

/// The streams that have got records.
pub struct Streams {
    way: Arc<Way>,
    runtime: Handle,
    open: HashMap<StreamArn, Queue>,
}

/// How streams are reached.
struct Way {
    origins: Arc<dyn Origins>,
    credentials: AwsCredentials,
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
    /// Sends records through `origins`, signed with `credentials`, and counts those that are
    /// `lost`. Must be called inside a runtime.
    pub fn new(
        origins: Arc<dyn Origins>,
        credentials: AwsCredentials,
        lost: Arc<AtomicU64>,
    ) -> Streams {
        let way = Way { origins, credentials, waiting: AtomicUsize::new(0), lost };
        Streams { way: Arc::new(way), runtime: Handle::current(), open: HashMap::new() }
    }

    /// Has a record sent to the stream of `log`. Never waits.
    pub fn send(&mut self, log: &RealTimeLogConfig, record: Vec<u8>) {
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
    records: Receiver<Vec<u8>>,
    waiting: Arc<AtomicUsize>,
) {
    let deliver = |records| Batch { way: &way, waiting: &waiting, records }.deliver(&stream);
    batches(records, RECORDS_MAX, GATHERED).for_each_concurrent(CALLS_MAX, deliver).await;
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
            pause = model::duration::back_off(pause, 1, PAUSE_MAX);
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
enum Failure {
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
    let Response { status, body: answer, .. } = ask(way, stream, call.to_string().into()).await?;
    if status.is_success() {
        let taken: Taken = serde_json::from_slice(&answer)
            .map_err(|error| Failure::Passing(format!("its answer makes no sense: {error}")))?;
        let refused = taken.records.iter().enumerate().filter(|(_, one)| one.error_code.is_some());
        return Ok(refused.map(|(place, _)| place).collect());
    }
    let words = String::from_utf8_lossy(&answer);
    let problem = format!("{status}: {}", words.trim());
    // An expired key may be replaced in its file meanwhile.
    let is_passing = status.is_server_error()
        || ["Exceeded", "Throttl", "ExpiredToken"].iter().any(|word| words.contains(word));
    Err(if is_passing { Failure::Passing(problem) } else { Failure::Final(problem) })
}

async fn ask(way: &Way, stream: &StreamArn, call: Bytes) -> Result<Response, Failure> {
    let key = way.credentials.current().map_err(|error| Failure::Final(error.to_string()))?;
    let server = std::env::var(ENDPOINT).ok().filter(|server| !server.is_empty());
    let server = Endpoint::parse(&server.unwrap_or_else(|| amazons_endpoint(stream)));
    let server = server.map_err(|error| Failure::Final(format!("{ENDPOINT}: {error}")))?;
    if server.path != "/" {
        return Err(Failure::Final(format!("{ENDPOINT}: expected a URL without a path")));
    }
    let mut headers = HeaderMap::new();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/x-amz-json-1.1"));
    let target = HeaderValue::from_static("Kinesis_20131202.PutRecords");
    headers.insert(HeaderName::from_static("x-amz-target"), target);
    let service = ("kinesis", stream.region());
    sigv4::sign_call(&key, service, server.host.as_str(), &mut headers, &call, wall_clock())
        .map_err(|_| Failure::Final("the node's AWS key is not valid in a header".into()))?;
    let response = server.post(&*way.origins, headers, call).await;
    response.map_err(|error| Failure::Passing(error.to_string()))
}

/// The URL of Kinesis for `stream`. Each partition of AWS has its own domain.
fn amazons_endpoint(stream: &StreamArn) -> String {
    let domain = match stream.partition() {
        "aws-cn" => "amazonaws.com.cn",
        "aws-eusc" => "amazonaws.eu",
        "aws-iso" => "c2s.ic.gov",
        "aws-iso-b" => "sc2s.sgov.gov",
        "aws-iso-e" => "cloud.adc-e.uk",
        "aws-iso-f" => "csp.hci.ic.gov",
        _ => "amazonaws.com",
    };
    format!("https://kinesis.{}.{domain}", stream.region())
}

#[cfg(test)]
mod tests {
    use policy::sigv4::AccessKey;
    use tokio::time::timeout;

    use super::*;
    use crate::endpoint::testing::service;

    const TIMEOUT: Duration = Duration::from_secs(60);
    const TAKEN: &str = r#"{"Records":[]}"#;

    fn arn(partition: &str, region: &str) -> StreamArn {
        format!("arn:{partition}:kinesis:{region}:123456789012:stream/log").try_into().unwrap()
    }

    /// Sends `count` records through `origins`, and returns how many are lost.
    async fn send(origins: Arc<dyn Origins>, count: usize) -> u64 {
        let key = AccessKey { id: "id".into(), secret: "secret".into(), session_token: None };
        let (credentials, lost) = (AwsCredentials::fixed(key), Arc::<AtomicU64>::default());
        let way = Way { origins, credentials, waiting: count.into(), lost: lost.clone() };
        let (records, received) = channel(count);
        (0..count).for_each(|_| records.try_send(vec![b'x']).unwrap());
        drop(records);
        drain(arn("aws", "eu-central-1"), way.into(), received, Arc::new(count.into())).await;
        lost.load(Relaxed)
    }

    #[tokio::test]
    async fn calls_do_not_wait_for_each_other_up_to_the_limit() {
        let (service, mut calls) = service();
        let sending = tokio::spawn(send(service, (CALLS_MAX + 1) * RECORDS_MAX));
        let mut open = Vec::new();
        while open.len() < CALLS_MAX {
            open.push(timeout(TIMEOUT, calls.recv()).await.unwrap().unwrap());
        }
        tokio::task::yield_now().await;
        assert!(calls.is_empty());
        open.into_iter().for_each(|call| call.answer(200, HeaderMap::new(), TAKEN));
        calls.recv().await.unwrap().answer(200, HeaderMap::new(), TAKEN);
        assert_eq!(sending.await.unwrap(), 0);
    }

    #[tokio::test]
    async fn records_are_sent_again_after_the_key_expired() {
        let (service, mut calls) = service();
        let sending = tokio::spawn(send(service, 1));
        for (status, body) in [(400, r#"{"__type":"ExpiredTokenException"}"#), (200, TAKEN)] {
            calls.recv().await.unwrap().answer(status, HeaderMap::new(), body);
        }
        assert_eq!(sending.await.unwrap(), 0);
    }

    #[test]
    fn the_endpoint_is_in_the_domain_of_the_partition() {
        for (partition, region, expect) in [
            ("aws", "eu-central-1", "https://kinesis.eu-central-1.amazonaws.com"),
            ("aws-us-gov", "us-gov-west-1", "https://kinesis.us-gov-west-1.amazonaws.com"),
            ("aws-cn", "cn-north-1", "https://kinesis.cn-north-1.amazonaws.com.cn"),
        ] {
            assert_eq!(amazons_endpoint(&arn(partition, region)), expect);
        }
    }
}
