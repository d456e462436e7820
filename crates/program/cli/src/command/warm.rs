//! `shoal warm`: fills the caches ahead of viewers.
//!
//! An edge of each region requests each URL as a viewer would, so the regionals and shields have
//! the content too, and the limits of the origin hold.

mod queue;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use http::Method;
use manage::view::{Status, WarmRequest, Warmed};
use model::{Invalid, Region, Url};
use serde::Serialize;
use terminal::output::{self, BAD, paint};
use terminal::units::{count, grouped};

use super::{url_list, warnings};
use crate::client::Globals;
use queue::{Job, Queue};

/// Longer than a node waits for the edge.
const DEADLINE: Duration = Duration::from_secs(130);
/// How often a URL is tried again while the origin gets as many requests as it takes.
const RETRIES: u32 = 20;
/// The pause before that.
const PAUSE: Duration = Duration::from_secs(1);
/// URLs that are named for one reason.
const SHOWN_MAX: usize = 5;
/// Bytes of a list: about a million URLs.
const FILE_BYTES_MAX: usize = 128 * 1024 * 1024;

/// Fill the caches ahead of viewers.
///
/// One edge of each region requests each URL as a browser would, and for an HLS playlist its variants
/// and segments too. No signature is needed. The exit status is 0 if all of them are cached then.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// A URL or playlist; with --file, the site to which its paths are relative.
    #[arg(value_parser = Url::parse)]
    url: Url,
    /// A sitemap, or a file with a URL or path in the first column of each line; `-` reads standard
    /// input. Lines that start with # are skipped. Without a file, only the URL itself is requested.
    #[arg(short, long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// The region whose caches are filled [default: all that have edges].
    #[arg(long)]
    region: Option<Region>,
    /// A request header, such as `Origin: https://www.shop.example`.
    #[arg(short = 'H', value_name = "HEADER")]
    header: Vec<String>,
    /// Concurrent requests.
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u8).range(1..=64))]
    at_once: u8,
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<ExitCode> {
    let urls = urls(&arguments)?;
    let regions = match arguments.region.clone() {
        Some(region) => [(region, true)].into(),
        None => edge_regions(globals).await?,
    };
    let only = regions.keys().next().filter(|_| regions.len() == 1);
    let mut summary =
        Summary { total: Report::of(only.cloned()), regions: Vec::new(), notes: BTreeMap::new() };
    for (region, &has_live_edge) in &regions {
        let mut report = Report::of(Some(region.clone()));
        let mut queue = Queue::of(&urls);
        let mut running = FuturesUnordered::new();
        let headers = &arguments.header;
        let start = |job: Job| async move {
            if !has_live_edge {
                let problem = Some(format!("no edge is alive in {region}"));
                return (Ok(Warmed { problem, ..Warmed::default() }), job);
            }
            let url = job.url.clone();
            let request = WarmRequest { url, region: region.clone(), headers: headers.clone() };
            (warm(&request, globals).await, job)
        };
        loop {
            let room = usize::from(arguments.at_once) - running.len();
            running.extend(std::iter::from_fn(|| queue.pop()).take(room).map(start));
            let Some((warmed, job)) = running.next().await else { break };
            let mut warmed = warmed?;
            if let Some(playlist) = warmed.playlist.take() {
                queue.follow(&job, &playlist, warmed.signature_in_path);
            }
            summary.total.add(job.url.clone(), warmed.clone());
            report.add(job.url, warmed);
            let Report { cached, failed, bytes, .. } = report;
            let done = format!("{} of {} URLs", cached + failed, queue.known());
            output::progress(format!("{region}: {done}  {}  {failed} failed", mebibytes(bytes)));
        }
        for (reason, urls) in queue.notes {
            summary.notes.entry(reason).or_default().extend(urls);
        }
        summary.regions.push(report);
    }
    output::clear_progress();
    globals.show(&summary, || &summary)?;
    Ok(if summary.total.failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

async fn warm(request: &WarmRequest, globals: &Globals) -> anyhow::Result<Warmed> {
    let body = serde_json::to_vec(request)?;
    let mut retries = 0;
    loop {
        let answer = globals.admin.expect(Method::POST, "/v1/warm", body.clone().into(), DEADLINE);
        let warmed: Warmed = globals.admin.read(&answer.await?)?;
        if !warmed.try_again || retries == RETRIES {
            return Ok(warmed);
        }
        retries += 1;
        tokio::time::sleep(PAUSE).await;
    }
}

/// The regions with edges, and whether one of these is alive.
async fn edge_regions(globals: &Globals) -> anyhow::Result<BTreeMap<Region, bool>> {
    let status: Status = globals.admin.get("/v1/status", DEADLINE).await?;
    let mut regions = BTreeMap::new();
    for edge in status.nodes.iter().filter(|node| node.tiers.iter().any(|tier| tier == "edge")) {
        *regions.entry(edge.region.parse()?).or_default() |= edge.alive;
    }
    ensure!(!regions.is_empty(), "the mesh has no edge: add one with `shoal invite`");
    Ok(regions)
}

/// The URLs to request.
fn urls(arguments: &Arguments) -> anyhow::Result<Vec<String>> {
    let Arguments { url, file, .. } = arguments;
    let Some(file) = file else { return Ok(vec![url.to_string()]) };
    let text = text::read_or_stdin(file, FILE_BYTES_MAX)?;
    let name = if file == "-" { text::STDIN.to_owned() } else { file.display().to_string() };
    let list = url_list::parse(&name, &text)?;
    let mut urls = Vec::new();
    for (number, line) in &list.urls {
        urls.push(resolve(url, line).with_context(|| format!("{name}:{number}"))?.to_string());
    }
    warnings::print(&list.warnings);
    if urls.is_empty() {
        bail!("{name}: no URLs in it: expected one in each line");
    }
    Ok(urls)
}

/// A line of the file as a URL. Without a scheme it has the site's, and on its host its port.
fn resolve(site: &Url, line: &str) -> Result<Url, Invalid> {
    let is_on_site = |url: &Url| url.authority.host == site.authority.host;
    if !Url::is_absolute(line) && !Url::parse(line).is_ok_and(|url| is_on_site(&url)) {
        let base = site.path.without_query().trim_end_matches('/');
        let path = line.trim_start_matches('/');
        return Url::parse(&format!("{}://{}{base}/{path}", site.scheme(), site.authority));
    }
    let mut url = Url::parse(line)?;
    if url.is_https.is_none() {
        url.is_https = site.is_https;
        url.authority.port =
            url.authority.port.or(site.authority.port.filter(|_| is_on_site(&url)));
    }
    Ok(url)
}

/// The reports of all regions, and their sum.
#[derive(Debug, Serialize)]
struct Summary {
    #[serde(flatten)]
    total: Report,
    regions: Vec<Report>,
    /// What playlists name that needs a look, by the reason.
    notes: BTreeMap<&'static str, BTreeSet<String>>,
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.regions.iter().try_for_each(|report| write!(f, "{report}"))?;
        if !self.notes.is_empty() {
            writeln!(f, "In the playlists:")?;
        }
        self.notes.iter().try_for_each(|(reason, urls)| write_urls(f, reason, urls.iter()))
    }
}

/// What became of the URLs.
#[derive(Debug, Serialize)]
struct Report {
    /// None for the sum of several.
    region: Option<Region>,
    /// URLs whose content is cached now.
    cached: u64,
    /// Of these, how many were cached before.
    were_cached: u64,
    /// Bytes of all responses.
    bytes: u64,
    /// URLs whose content is not cached.
    failed: u64,
    /// These URLs, by reason.
    problems: BTreeMap<String, Vec<String>>,
}

impl Report {
    fn of(region: Option<Region>) -> Report {
        let problems = BTreeMap::new();
        Report { region, cached: 0, were_cached: 0, bytes: 0, failed: 0, problems }
    }

    fn add(&mut self, url: String, warmed: Warmed) {
        self.bytes += warmed.bytes;
        match warmed.problem {
            None => {
                self.cached += 1;
                self.were_cached += u64::from(warmed.was_cached);
            }
            Some(problem) => {
                self.failed += 1;
                self.problems.entry(problem).or_default().push(url);
            }
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Report { region, cached, were_cached, bytes, failed, problems } = self;
        let region = region.as_ref().map_or("all regions", Region::as_str);
        let urls = count(*cached, "URL is", "URLs are");
        let (new, before) = (grouped(cached - were_cached), grouped(*were_cached));
        let bytes = mebibytes(*bytes);
        writeln!(f, "{urls} cached in {region}: {new} new, {before} from before; {bytes}")?;
        if *failed > 0 {
            let failed = count(*failed, "URL is", "URLs are");
            writeln!(f, "{}", paint(BAD, format!("{failed} not cached:")))?;
        }
        problems.iter().try_for_each(|(problem, urls)| write_urls(f, problem, urls.iter()))
    }
}

fn write_urls<'a>(
    f: &mut fmt::Formatter<'_>,
    reason: &str,
    urls: impl ExactSizeIterator<Item = &'a String>,
) -> fmt::Result {
    let all = urls.len();
    writeln!(f, "  {reason}: {}", count(all as u64, "URL", "URLs"))?;
    urls.take(SHOWN_MAX).try_for_each(|url| writeln!(f, "    {}", output::inline(url)))?;
    if all > SHOWN_MAX {
        writeln!(f, "    … (--json has all)")?;
    }
    Ok(())
}

fn mebibytes(bytes: u64) -> String {
    format!("{:.1} MiB", bytes as f64 / f64::from(1 << 20))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::receipt::tests::plain;

    #[test]
    fn lines_are_urls_or_paths_of_the_site() {
        for (line, expect) in [
            ("/a/b?c", "http://shop.example:8080/a/b?c"),
            ("a.css", "http://shop.example:8080/a.css"),
            ("img/my café.jpg#top", "http://shop.example:8080/img/my%20caf%C3%A9.jpg"),
            ("/go?to=https://a.example/", "http://shop.example:8080/go?to=https://a.example/"),
            ("Shop.Example/a", "http://shop.example:8080/a"),
            ("shop.example", "http://shop.example:8080/"),
            ("p.example/a", "http://p.example/a"),
            ("https://other.example", "https://other.example/"),
        ] {
            let site = Url::parse("http://shop.example:8080").unwrap();
            assert_eq!(resolve(&site, line).unwrap().to_string(), expect);
        }
    }

    #[test]
    fn list_may_come_from_windows_and_errors_name_their_line() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let read = |text: &str| {
            std::fs::write(&file, text).unwrap();
            let url = Url::parse("p.example").unwrap();
            urls(&Arguments {
                url,
                file: Some(file.path().into()),
                region: None,
                header: Vec::new(),
                at_once: 1,
            })
        };
        assert_eq!(read("\u{feff}p.example/a\r\n\r\n# b\r\n").unwrap(), ["https://p.example/a"]);
        let error = format!("{:#}", read("/a\n\nftp://p.example/b").unwrap_err());
        assert!(error.contains(":3: URL \"ftp://p.example/b\" is not valid"), "{error}");
    }

    #[test]
    fn failures_are_listed_by_their_reason() {
        let mut report = Report::of("eu".parse().ok());
        let warmed = |status, problem: Option<&str>| Warmed {
            status,
            bytes: 1 << 20,
            problem: problem.map(str::to_owned),
            ..Warmed::default()
        };
        report.add("https://a/1".into(), warmed(200, None));
        (0..7)
            .for_each(|at| report.add(format!("https://a/{at}"), warmed(404, Some("status 404"))));
        let expect = "\
1 URL is cached in eu: 1 new, 0 from before; 8.0 MiB
7 URLs are not cached:
  status 404: 7 URLs
    https://a/0
    https://a/1
    https://a/2
    https://a/3
    https://a/4
    … (--json has all)
";
        assert_eq!(plain(&report.to_string()), expect);
    }
}
