//! Finds the files that `-f` names, and joins them into one site.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use control::Refusal;
use manage::view::AuthorityRequest;
use model::resource::{Document, Key};
use sitefile::{Site, name_of};

/// The content of all files.
#[derive(Default)]
pub(super) struct Files {
    pub(super) site: Site,
    /// One line each, with its file and place.
    pub(super) warnings: Vec<String>,
    /// The arguments, for errors.
    pub(super) name: String,
    /// The file in which each resource stands.
    sources: BTreeMap<Key, PathBuf>,
}

impl Files {
    /// Reads files and directories. A file that is named twice is read once.
    pub(super) fn read(paths: &[PathBuf], needs_secrets: bool) -> anyhow::Result<Files> {
        let mut found = Vec::new();
        for path in paths {
            let before = found.len();
            collect(path, &mut found, &mut BTreeSet::new())?;
            ensure!(
                found.len() > before,
                "{}: no *.toml file is in this directory",
                path.display()
            );
        }
        let mut seen = BTreeSet::new();
        found.retain(|file| seen.insert(real_path(file)));
        let name =
            paths.iter().map(|path| path.display().to_string()).collect::<Vec<_>>().join(", ");
        let mut files = Files { name, ..Files::default() };
        let read = if needs_secrets { Site::read } else { Site::read_without_secrets };
        found.iter().try_for_each(|file| files.add(file, read(file)?))?;
        if found.len() > 1 {
            control::check_together(&files.site.distribution).map_err(|it| files.conflict(it))?;
        }
        Ok(files)
    }

    /// The table `[acme]` with the content of the files that it names.
    pub(super) fn authority(&self) -> anyhow::Result<Option<AuthorityRequest>> {
        let acme = self.site.acme.as_ref().zip(self.sources.get(&Key::acme()));
        acme.map(|(acme, file)| super::authority::request(acme, file)).transpose()
    }

    /// The name of the file that has the resource.
    pub(super) fn source_of(&self, key: &Key) -> String {
        self.sources.get(key).map(|file| name_of(file)).unwrap_or_default()
    }

    fn add(&mut self, file: &Path, site: Site) -> anyhow::Result<()> {
        self.warnings.extend(site.warnings_in(file));
        let keys = site.distribution.iter().map(|one| Key::from(&one.name));
        let keys = keys.chain(site.definitions.iter().map(Document::key));
        for key in keys.chain(site.acme.iter().map(|_| Key::acme())) {
            if let Some(first) = self.sources.insert(key.clone(), file.to_owned()) {
                let (first, second) = (name_of(&first), name_of(file));
                bail!("{second}: the {key} is also in {first}: remove or rename one");
            }
        }
        self.site.distribution.extend(site.distribution);
        self.site.with_https.extend(site.with_https);
        self.site.expansions.extend(site.expansions);
        self.site.definitions.extend(site.definitions);
        self.site.acme = self.site.acme.take().or(site.acme);
        Ok(())
    }

    /// Why files that are right by themselves do not fit together.
    fn conflict(&self, refusal: Refusal) -> anyhow::Error {
        let Refusal::AliasTaken { host, holder } = &refusal else {
            return anyhow::anyhow!("{}: {refusal}", self.name);
        };
        let mut sites = self.site.distribution.iter();
        let other = sites.find(|one| one.name != *holder && one.aliases.contains(host));
        let other = other.map_or(holder, |one| &one.name);
        anyhow::anyhow!(
            "{}: {other} has the domain \"{host}\", and so has {holder} in {}: give each site \
             its own domains",
            self.source_of(&other.into()),
            self.source_of(&holder.into()),
        )
    }
}

/// Adds `path`, or the TOML files below it by name. Hidden entries, such as `.git`, are skipped, as
/// are the data directories of nodes. `seen` has the real paths, which ends loops of links.
fn collect(
    path: &Path,
    found: &mut Vec<PathBuf>,
    seen: &mut BTreeSet<PathBuf>,
) -> anyhow::Result<()> {
    if !seen.insert(real_path(path)) {
        return Ok(());
    }
    if !path.is_dir() {
        found.push(path.to_owned());
        return Ok(());
    }
    let entries = fs::read_dir(path).and_then(|all| all.map(|entry| Ok(entry?.path())).collect());
    let entries: BTreeSet<PathBuf> = entries.with_context(|| path.display().to_string())?;
    let is_wanted = |entry: &&PathBuf| {
        let is_hidden = entry.file_name().is_some_and(|it| it.as_encoded_bytes().starts_with(b"."));
        let is_toml = entry.extension().is_some_and(|it| it.eq_ignore_ascii_case("toml"));
        let is_data_dir = entry.join("member.toml").exists();
        !is_hidden && !is_data_dir && (is_toml || entry.is_dir())
    };
    entries.iter().filter(is_wanted).try_for_each(|entry| collect(entry, found, seen))
}

fn real_path(path: &Path) -> PathBuf {
    fs::canonicalize(path).unwrap_or_else(|_| path.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn site(name: &str, alias: &str) -> String {
        format!("[[distribution]]\nname = '{name}'\naliases = ['{alias}']\norigin = 'http://app'\n")
    }

    fn read(files: &[(&str, String)], paths: &[&str]) -> Result<Vec<String>, String> {
        let home = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let path = home.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        std::os::unix::fs::symlink(".", home.path().join("sites/loop")).unwrap();
        let paths: Vec<_> = paths.iter().map(|path| home.path().join(path)).collect();
        let files = Files::read(&paths, true).map_err(|error| error.to_string())?;
        Ok(files.site.distribution.iter().map(|one| one.name.to_string()).collect())
    }

    #[test]
    fn directory_is_read_at_any_depth_and_each_file_once() {
        let files = [
            ("sites/b.toml", site("b", "b.test")),
            ("sites/a/site.TOML", site("a", "a.test")),
            ("sites/.git/c.toml", "no TOML".into()),
            ("sites/README.md", "no TOML".into()),
        ];
        assert_eq!(read(&files, &["sites", "sites/b.toml", "sites/a"]).unwrap(), ["a", "b"]);
    }

    #[test]
    fn conflict_between_files_names_both() {
        for (second, expect) in
            [(site("a", "b.test"), "is also in"), (site("b", "a.test"), "so has a")]
        {
            let files = [("sites/1.toml", site("a", "a.test")), ("sites/2.toml", second)];
            let error = read(&files, &["sites"]).unwrap_err();
            assert!([expect, "1.toml", "2.toml"].iter().all(|it| error.contains(it)), "{error}");
        }
    }

    #[test]
    fn directory_without_files_is_an_error_and_so_prunes_nothing() {
        let files = [("sites/README.md", String::new()), ("a.toml", site("a", "a.test"))];
        assert!(read(&files, &["a.toml", "sites"]).unwrap_err().contains("no *.toml file"));
    }
}
