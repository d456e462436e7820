//! `shoal function`: the site's own code, which edges run for its viewers.

use std::fmt::{self, Display};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, anyhow};
use clap::Subcommand;
use http::Method;
use manage::view::{Candidate, FunctionRequest, FunctionTrial, FunctionTried};
use model::DefinitionName;
use serde_json::{Value, json};
use terminal::output::{self, BAD, DIM, inline, paint};

use super::staged::Staged;
use crate::client::{Change, Globals, Retry};
use node::trial;

const DEADLINE: Duration = Duration::from_secs(30);
/// Bytes of a file with code or an event. `test` also runs code that is too long for `put`.
const FILE_BYTES_MAX: usize = 1 << 20;

const EXAMPLES: &str = "\
Examples:
  shoal function test rewrite.js --event event.json   tries it on this machine
  shoal function put rewrite.js                       uploads it to the mesh
  shoal function publish rewrite                      publishes it to all edges
  shoal get functions                                 shows calls and failures

A site uses it with: functions = { viewer_request = \"rewrite\" }";

/// Run your own code at the edges, as CloudFront Functions do.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    what: What,
}

#[derive(Subcommand)]
enum What {
    /// Call a function once, and show its result, its log, and its CPU time and memory.
    Test {
        /// File with the code.
        file: PathBuf,
        /// File with the event, as CloudFront Functions get it. By default, a request for
        /// `/index.html`.
        #[arg(long, value_name = "FILE")]
        event: Option<PathBuf>,
        /// The key-value store of the mesh that it reads; for --on-node.
        #[arg(long, value_name = "NAME", requires = "on_node")]
        store: Option<DefinitionName>,
        /// Run it on a node, with the key-value stores of the mesh.
        #[arg(long)]
        on_node: bool,
    },
    /// Upload code to the development stage. Edges keep running the published version.
    Put {
        /// File with the code.
        file: PathBuf,
        /// The function's name. By default, that of the file.
        #[arg(long)]
        name: Option<DefinitionName>,
        /// The key-value store that it reads.
        #[arg(long, value_name = "NAME")]
        store: Option<DefinitionName>,
        #[command(flatten)]
        retry: Retry,
    },
    /// Publish the development stage to all edges.
    Publish {
        /// The function's name.
        name: DefinitionName,
        #[command(flatten)]
        retry: Retry,
        #[command(flatten)]
        staged: Staged,
    },
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<ExitCode> {
    let admin = &globals.admin;
    match arguments.what {
        What::Test { file, event, store, on_node } => {
            let event = event.map_or_else(|| Ok(sample()), |file| read_event(&file))?;
            let trial = FunctionTrial { code: read(&file)?, store, event };
            let findings = functions::check(&trial.code);
            let tried = match on_node {
                false => trial::run(trial, None),
                true => admin.post("/v1/functions/trial", &trial, DEADLINE).await?,
            };
            globals.show(&tried, || Shown(&tried))?;
            portable(&file, &findings);
            Ok(if tried.error.is_none() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
        }
        What::Put { file, name, store, retry } => {
            let stem = || file.file_stem().unwrap_or_default().to_string_lossy().parse();
            let name = name.map_or_else(stem, Ok).context("choose another name with --name")?;
            let code = read(&file)?;
            manage::check_code_size(&file.display().to_string(), &code)?;
            trial::validate(&code, store.is_some()).map_err(|failure| located(&file, failure))?;
            portable(&file, &functions::check(&code));
            let change = Change::new(Method::PUT, &format!("/v1/functions/{name}"));
            let change = change.json(&FunctionRequest { code, store })?;
            let receipt = retry.writer(admin).send(&change).await?.answer;
            let next = format!("function {name} written; next: shoal function publish {name}\n");
            globals.show(&receipt, || next)?;
            Ok(ExitCode::SUCCESS)
        }
        What::Publish { name, retry, staged } if staged.is_wanted() => {
            let candidate = Candidate { publish: vec![name], ..Candidate::default() };
            let outcome = staged.run(candidate, &mut retry.writer(admin), globals).await?;
            globals.show(&outcome, || &outcome)?;
            Ok(outcome.exit_code().into())
        }
        What::Publish { name, retry, .. } => {
            let target = format!("/v1/functions/{name}/publication?wait=applied");
            let receipt =
                retry.writer(admin).send(&Change::new(Method::POST, &target)).await?.answer;
            globals.show(&receipt, || format!("function {name} runs on all edges\n"))?;
            Ok(ExitCode::SUCCESS)
        }
    }
}

/// `failure` with its place, as compilers write it.
fn located(file: &Path, failure: functions::Failure) -> anyhow::Error {
    match failure {
        functions::Failure::Thrown { message, line: Some(line) } => {
            anyhow!("{}:{line}: {message}", file.display())
        }
        failure => anyhow!("{}: {failure}", file.display()),
    }
}

/// Says what CloudFront would refuse.
fn portable(file: &Path, findings: &[functions::Finding]) {
    for functions::Finding { line, what } in findings {
        let place = format!("{}:{line}", file.display());
        output::note(format!("{place}: works here, but CloudFront does not support {what}"));
    }
}

fn read(file: &Path) -> anyhow::Result<String> {
    Ok(text::read(file, FILE_BYTES_MAX)?)
}

fn read_event(file: &Path) -> anyhow::Result<Value> {
    serde_json::from_str(&read(file)?).with_context(|| format!("{}: not JSON", file.display()))
}

/// An event like that of a viewer's first request.
fn sample() -> Value {
    json!({
        "version": "1.0",
        "context": {
            "distributionDomainName": "www.example.com",
            "distributionId": "example",
            "eventType": "viewer-request",
            "requestId": "1",
        },
        "viewer": { "ip": "203.0.113.7" },
        "request": {
            "method": "GET",
            "uri": "/index.html",
            "querystring": {},
            "headers": { "host": { "value": "www.example.com" }, "accept": { "value": "*/*" } },
            "cookies": {},
        },
    })
}

struct Shown<'a>(&'a FunctionTried);

impl Display for Shown<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let FunctionTried { output, error, lines, microseconds, .. } = self.0;
        if let Some(output) = output {
            writeln!(f, "{output:#}")?;
        }
        if let Some(error) = error {
            writeln!(f, "{} {}", paint(BAD, "failed:"), inline(error))?;
        }
        for line in lines {
            writeln!(f, "{} {}", paint(DIM, "console:"), inline(line))?;
        }
        let needs = format!(
            "{:.2} ms of CPU time, {} % of what CloudFront allows; {} KB of memory",
            *microseconds as f64 / 1_000.0,
            self.0.compute_utilization,
            self.0.memory_bytes.div_ceil(1_000)
        );
        writeln!(f, "{}", paint(DIM, needs))
    }
}
