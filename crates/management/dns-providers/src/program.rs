//! A program of the operator, for any other provider.
//!
//! `PROGRAM get NAME` prints the records of that name as lines `TYPE TTL VALUE`. `PROGRAM set NAME
//! TYPE…` reads such lines, which replace the name's records of these types.

use std::path::PathBuf;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use dns_records::{Error, Listing, Purpose, Replacement, Results, ancestors};
use follow::join_all;
use model::dns::{DnsRecord, RecordType};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::process::Command;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::{Backend, Zone};

const TIMEOUT: Duration = Duration::from_secs(30);
const OUTPUT_BYTES_MAX: u64 = 64 * 1024;
const PROCESSES_MAX: usize = 8;

pub(crate) struct Program {
    path: PathBuf,
    processes: Semaphore,
}

impl Program {
    pub(crate) fn new(path: PathBuf) -> Program {
        Program { path, processes: Semaphore::new(PROCESSES_MAX) }
    }

    /// Returns its output. It is killed when the future is dropped.
    async fn run(&self, arguments: &[&str], input: &str) -> Result<String, Error> {
        let _turn = self.processes.acquire().await;
        let run = async {
            let mut command = Command::new(&self.path);
            command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped());
            let mut child = command.stderr(Stdio::piped()).kill_on_drop(true).spawn()?;
            if let Some(mut stdin) = child.stdin.take() {
                // A program that ends without reading gives its own reason.
                drop(stdin.write_all(input.as_bytes()).await);
            }
            let outputs = tokio::try_join!(read(child.stdout.take()), read(child.stderr.take()))?;
            Ok((child.wait().await?, outputs))
        };
        let ended = timeout(TIMEOUT, run).await;
        let ended = ended.unwrap_or_else(|_| Err(std::io::Error::other("timed out after 30 s")));
        let (status, (output, errors)) = ended
            .map_err(|error| Error::Unanswered(format!("{}: {error}", self.path.display())))?;
        let reason = errors.lines().rfind(|it| !it.trim().is_empty()).unwrap_or("no reason given");
        match status.success() {
            true => Ok(output),
            false => Err(Error::refused(&format!("the program failed with {status}: {reason}"))),
        }
    }
}

async fn read(pipe: Option<impl AsyncRead + Unpin>) -> std::io::Result<String> {
    let mut bytes = Vec::new();
    if let Some(pipe) = pipe
        && pipe.take(OUTPUT_BYTES_MAX + 1).read_to_end(&mut bytes).await? as u64 > OUTPUT_BYTES_MAX
    {
        return Err(std::io::Error::other("it printed more than 64 KiB"));
    }
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

impl Backend for Program {
    fn zones<'a>(&'a self, names: &'a [&'a str]) -> Results<'a, Arc<Zone>> {
        // Only the program knows the zone, so wildcards are looked for up to the last two labels.
        let apex = |name| ancestors(name).filter(|it| it.contains('.')).last().unwrap_or(name);
        let zones = names
            .iter()
            .map(|it| Ok(Arc::new(Zone { name: apex(it).to_owned(), ..Zone::default() })));
        Box::pin(std::future::ready(zones.collect()))
    }

    fn read<'a>(&'a self, _: &'a Zone, listings: Vec<Listing>) -> Results<'a, Listing> {
        join_all(listings.into_iter().map(|mut listing| async move {
            let output = self.run(&["get", &listing.set.name], "").await?;
            for line in output.lines().filter(|it| !it.trim().is_empty()) {
                let malformed = Error::Malformed("expected lines such as `A 60 192.0.2.1`");
                let (kind, ttl, value) = parse_line(line).ok_or(malformed)?;
                listing.add(kind, value, ttl, "");
            }
            Ok(listing)
        }))
    }

    fn replace<'a>(
        &'a self,
        _: &'a Zone,
        all: Vec<&'a Replacement>,
    ) -> Results<'a, Option<String>> {
        join_all(all.into_iter().map(|Replacement { from, to, .. }| async move {
            let purpose = from.set.purpose;
            let types =
                if purpose == Purpose::Challenges { &[RecordType::Txt] } else { purpose.types() };
            let mut arguments = vec!["set", &from.set.name];
            arguments.extend(types.iter().map(|it| it.as_str()));
            let lines = to.iter().map(|DnsRecord { kind, value, ttl_seconds, .. }| {
                let dot = if matches!(kind, RecordType::Cname | RecordType::Ns) { "." } else { "" };
                format!("{} {ttl_seconds} {value}{dot}\n", kind.as_str())
            });
            self.run(&arguments, &String::from_iter(lines)).await.map(|_| None)
        }))
    }
}

fn parse_line(line: &str) -> Option<(&str, u32, &str)> {
    let (kind, rest) = line.trim().split_once(char::is_whitespace)?;
    let (ttl, value) = rest.trim_start().split_once(char::is_whitespace)?;
    let is_type = kind.starts_with(char::is_alphabetic) && !kind.contains('.');
    is_type.then_some((kind, ttl.parse().ok()?, value.trim_start()))
}
