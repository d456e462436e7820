//! How often `versioned_files = true` misjudges the files of real packages.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use http::header::CACHE_CONTROL;
use http::{HeaderMap, HeaderValue};
use model::VersionedFiles;
use policy::versioned::{is_code, is_versioned};

use super::script;
use crate::clients::with_all;

/// Directories that only a bundler writes to: Vite twice, SvelteKit, webpack and Nuxt.
const BUNDLED: [&str; 5] = [
    "/streamlit/static/static/",
    "/gradio/templates/frontend/assets/",
    "/_app/immutable/",
    "/jupyterlab/static/",
    "/argilla_server/static/_nuxt/",
];
/// Directories whose files people have named.
const WRITTEN: [&str; 4] = ["/wordpress/", "/mediawiki/", "/django/", "/wagtail/"];

#[test]
fn hashed_names_are_versioned_and_written_ones_are_pages() {
    let target = script::root().join("target");
    let tools = ["streamlit-1.66.0", "deploy-tools", "app-tools"].map(|it| target.join(it));
    let pythons = tools.each_ref().map(|it| it.join("bin/python").display().to_string());
    with_all(&pythons.each_ref().map(String::as_str), async || {
        let mut all = Vec::new();
        for directory in tools
            .iter()
            .cloned()
            .chain(["/usr/share/wordpress", "/usr/share/mediawiki"].map(Into::into))
        {
            list(&directory, &mut all)?;
        }
        // The most errors in 1,000 files, without `immutable` and with it.
        for (directories, is_hashed, limits) in
            [(&BUNDLED[..], true, [120, 20]), (&WRITTEN, false, [0, 1])]
        {
            let mut paths = BTreeSet::new();
            for directory in directories {
                let below =
                    Vec::from_iter(all.iter().filter_map(|it| it.get(it.find(directory)?..)));
                ensure!(!below.is_empty(), "no files in {directory}");
                paths.extend(below);
            }
            for (said, limit) in
                ["max-age=86400", "max-age=86400, immutable"].into_iter().zip(limits)
            {
                let wrong =
                    Vec::from_iter(paths.iter().filter(|it| verdict(it, said) != is_hashed));
                eprintln!(
                    "hashed: {is_hashed}; {said}: {} of {} are misjudged",
                    wrong.len(),
                    paths.len()
                );
                ensure!(wrong.len() * 1_000 <= paths.len() * limit, "{wrong:?}");
            }
        }
        Ok(())
    });
}

fn verdict(path: &str, cache_control: &'static str) -> bool {
    let response = HeaderMap::from_iter([(CACHE_CONTROL, HeaderValue::from_static(cache_control))]);
    let day = Duration::from_secs(86_400);
    model::Path::parse(path)
        .is_ok_and(|it| is_versioned(&VersionedFiles::Hashed(true), &it, &response, day))
}

fn list(directory: &Path, all: &mut Vec<String>) -> Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        match entry.file_type()?.is_dir() {
            true => list(&entry.path(), all)?,
            false => all.extend(Some(entry.path().display().to_string()).filter(|it| is_code(it))),
        }
    }
    Ok(())
}
