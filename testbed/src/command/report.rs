//! `testbed report`: measures the running mesh, and writes a page with all measurements so far.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context as _, bail};
use clap::ValueEnum;
use model::duration;
use serde_json::json;
use terminal::output;

use crate::cli::Context;
use crate::launch::{self, Settings};
use crate::measure::links::{self, Downloads, LinkEffort, LinkResults};
use crate::measure::{self, BUILD, Bench, Effort, Section};
use crate::report;
use crate::scene::Scene;

/// Measure the running mesh, and write an HTML page and Markdown.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Directory for figures and pages. The page also shows figures that are already there.
    out: PathBuf,
    /// Measure nothing, and write the page from figures that are already there.
    #[arg(long)]
    only_write: bool,
    /// Measure only these sections; earlier figures of the others stay [default: all].
    #[arg(long, value_enum, value_delimiter = ',', conflicts_with = "only_write")]
    only: Vec<Section>,
    /// For throughput: viewers x megabytes for each.
    #[arg(long, value_delimiter = ',', default_value = "1x50,16x4")]
    downloads: Vec<Downloads>,
    /// For throughput and mobile: the number of rounds.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=100))]
    rounds: u32,
    /// Number of purges for each scope, of configuration changes, and of small misses.
    #[arg(long, default_value_t = 20)]
    repeats: usize,
    /// Requests per second of the load.
    #[arg(long, default_value_t = 100.0)]
    rate: f64,
    /// How long the load and each case on a link last.
    #[arg(long = "for", value_parser = duration::parse, default_value = "20s", value_name = "20s")]
    load: Duration,
    /// An outcome.json of `testbed chaos` to include in the page; can be repeated.
    #[arg(long, value_name = "FILE")]
    chaos: Vec<PathBuf>,
}

/// Runs the command.
pub(crate) async fn run(context: &Context, arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let out = &arguments.out;
    std::fs::create_dir_all(out).with_context(|| out.display().to_string())?;
    for (number, file) in arguments.chaos.iter().enumerate() {
        let to = out.join(format!("chaos-{number}.json"));
        std::fs::copy(file, to).with_context(|| file.display().to_string())?;
    }
    if !arguments.only_write {
        measure(&Scene::load(&context.state)?, arguments).await?;
    }
    report::write(out)?;
    let (page, markdown) = (out.join("index.html"), out.join("report.md"));
    match context.json {
        true => output::line(json!({ "page": page, "markdown": markdown })),
        false => {
            output::line(format!("wrote {}, and report.md in the same directory", page.display()))
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Measures the chosen sections, and stores the figures of each as soon as it has them.
async fn measure(scene: &Scene, arguments: &Arguments) -> anyhow::Result<()> {
    let Arguments { repeats, rate, load, rounds, .. } = *arguments;
    let effort = Effort { repeats, rate, load };
    let downloads = arguments.downloads.clone();
    let link_effort = LinkEffort { rounds, downloads, repeats, duration: load };
    let file = |kind: &str| {
        arguments.out.join(format!("{kind}-{}-{}.json", scene.topology, scene.backend))
    };
    let (sections, skipped) = sections(scene, &arguments.only)?;
    let expected = sections.iter().map(|section| match section {
        Section::Mesh => measure::expected(scene, effort),
        Section::Launch => launch::expected(scene, Settings::DEFAULT),
        link => links::expected(scene, *link, &link_effort),
    });
    output::note(format!(
        "measuring {} nodes, which takes about {} min (less with --only, --repeats and --for)",
        scene.nodes.len(),
        expected.sum::<Duration>().as_secs().div_ceil(60)
    ));
    let mut results = match std::fs::read(file("links")) {
        Ok(earlier) => {
            serde_json::from_slice(&earlier).with_context(|| file("links").display().to_string())?
        }
        Err(_) => LinkResults::default(),
    };
    results.mesh = format!("{} ({}, {BUILD} build)", scene.topology, scene.backend);
    if let Some(why) = skipped {
        output::note(why);
        results.skipped = Some(why.to_owned());
        std::fs::write(file("links"), serde_json::to_vec_pretty(&results)?)?;
    }
    for section in sections {
        match section {
            Section::Mesh => {
                let measured = measure::take(scene, effort).await?;
                std::fs::write(file("measured"), serde_json::to_vec_pretty(&measured)?)?;
            }
            Section::Launch => {
                let outcome = launch::run(scene, Settings::DEFAULT).await?;
                std::fs::write(file("launch"), serde_json::to_vec_pretty(&outcome)?)?;
            }
            link => {
                results.measure(&Bench::open(scene).await?, link, &link_effort).await?;
                std::fs::write(file("links"), serde_json::to_vec_pretty(&results)?)?;
            }
        }
    }
    Ok(())
}

/// The sections to measure, and why others are skipped. One that was asked for is never skipped.
fn sections(
    scene: &Scene,
    only: &[Section],
) -> anyhow::Result<(Vec<Section>, Option<&'static str>)> {
    let (mut sections, mut skipped) = (Vec::new(), None);
    for section in if only.is_empty() { Section::value_variants() } else { only } {
        match links::obstacle(scene, *section).filter(|_| links::SECTIONS.contains(section)) {
            None => sections.push(*section),
            Some(why) if only.is_empty() => skipped = Some(why),
            Some(why) => bail!(why),
        }
    }
    Ok((sections, skipped))
}
