//! The file that `shoal apply` reads: the sites that a mesh serves.

mod sections;

use std::collections::BTreeSet;
use std::path::Path;

use control::Refusal;
use model::distribution::Misfit;
use model::resource::{self, Document};
use model::{CachePolicy, Distribution, DistributionName};
use serde::Serialize;

use super::acme::Acme;
use super::screening::{self, Authorize};
use super::sources::Sources;
use super::{aliases, contents, rule_files, secrets, short_forms, spelling};
use crate::expansion::Expansion;
use crate::preset::Preset;
use crate::schema::SITE;
use crate::written::{self, Error, Mistake};

/// Bytes of a file. Only what differs from the mesh is sent, so it may be larger than a command.
const FILE_BYTES_MAX: usize = 64 << 20;

/// The file.
#[derive(Debug, Default, Serialize)]
pub struct Site {
    /// From whom the mesh orders certificates.
    pub acme: Option<Acme>,
    /// What distributions may refer to by name: keys, key groups, policies and so on.
    pub definitions: Vec<Document>,
    /// The distributions.
    pub distribution: Vec<Distribution>,
    /// The sites whose `https = true` orders certificates.
    #[serde(skip)]
    pub with_https: Vec<DistributionName>,
    /// For each of the distributions, what the mesh must still decide or check.
    #[serde(skip)]
    pub expansions: Vec<Expansion>,
    /// Its settings that do not do what they say, each with its place.
    #[serde(skip)]
    pub warnings: Vec<Mistake>,
}

impl Site {
    /// Reads `file`, or standard input if it is `-`. Errors have the place of the mistake.
    pub fn read(file: &Path) -> Result<Site, Error> {
        Site::read_with(file, |beside| Sources::Beside(beside))
    }

    /// The same with placeholders for the secrets that it names, whose files need not exist.
    pub fn read_without_secrets(file: &Path) -> Result<Site, Error> {
        Site::read_with(file, |beside| Sources::Public(beside))
    }

    fn read_with(file: &Path, sources: fn(&Path) -> Sources<'_>) -> Result<Site, Error> {
        let text = text::read_or_stdin(file, FILE_BYTES_MAX)?;
        let beside = file.parent().unwrap_or(Path::new(""));
        Site::parse_with(&text, sources(beside), &|_| Ok(()))
            .map_err(|mistake| Error::Mistake(name_of(file), mistake.into()))
    }

    /// Its warnings, one line each, if it was read from `file`.
    pub fn warnings_in(&self, file: &Path) -> Vec<String> {
        self.warnings.iter().map(|warning| warning.summary(&name_of(file))).collect()
    }

    /// Parses `text`, and checks it as the mesh would. It may name no file and no environment
    /// variable.
    pub fn parse(text: &str) -> Result<Site, Mistake> {
        Site::parse_for(text, &|_| Ok(()))
    }

    /// The same for somebody who may write only some distributions.
    pub fn parse_for(text: &str, authorize: Authorize<'_>) -> Result<Site, Mistake> {
        Site::parse_with(text, Sources::None, authorize)
    }

    /// The same, but the files that it names are relative to the directory `beside`.
    #[cfg(test)]
    pub(crate) fn parse_beside(text: &str, beside: &Path) -> Result<Site, Mistake> {
        Site::parse_with(text, Sources::Beside(beside), &|_| Ok(()))
    }

    /// The only site in `text`, which may have what an earlier release has accepted.
    pub(crate) fn parse_unchecked(text: &str) -> Result<(Distribution, Expansion), Mistake> {
        let (mut site, _) = Site::expand(text, Sources::None, &|_| Ok(()))?;
        Ok(site.distribution.pop().zip(site.expansions.pop()).expect("the text has a site"))
    }

    /// Reads `text` with all that it leaves out or names. Also returns warnings, each with its key.
    fn expand(
        text: &str,
        sources: Sources<'_>,
        authorize: Authorize<'_>,
    ) -> Result<(Site, Vec<(String, String)>), Mistake> {
        let mistake = |bad: contents::Unusable| Mistake::at(text, bad.key, bad.problem);
        let mut literals = Vec::new();
        let mut parsed = written::parse(text)?;
        let root = parsed.get_mut();
        SITE.wrap_lists(root);
        let forms = short_forms::expand(root).map_err(mistake)?;
        SITE.convert_units(root, &mut literals).map_err(mistake)?;
        spelling::correct(root);
        let mut policies = toml::de::DeTable::new();
        for (key, list) in root.iter().filter(|it| it.0.get_ref().ends_with("_policy")) {
            policies.insert(key.clone(), list.clone());
        }
        let mut expansions = Vec::new();
        for ((at, site), form) in contents::tables(root, "distribution").zip(forms) {
            let within =
                |bad: contents::Unusable| mistake(bad.within(&format!("distribution[{at}]")));
            expansions.push(Expansion::of(site, form, &policies).map_err(within)?);
        }
        screening::check(root, authorize).map_err(mistake)?;
        let mut warnings = aliases::reduce(root).map_err(mistake)?;
        secrets::read(root, sources).map_err(mistake)?;
        warnings.extend(rule_files::read(root, sources).map_err(mistake)?);
        contents::read(root, sources).map_err(mistake)?;
        let mut site: Site = written::read(text, parsed)?;
        for (one, expansion) in site.distribution.iter_mut().zip(&expansions) {
            expansion.complete(one);
            if expansion.form.has_https && one.orders_certificates() {
                site.with_https.push(one.name.clone());
            }
        }
        Ok((Site { expansions, ..site }, warnings))
    }

    fn parse_with(
        text: &str,
        sources: Sources<'_>,
        authorize: Authorize<'_>,
    ) -> Result<Site, Mistake> {
        let (mut site, mut warnings) = Site::expand(text, sources, authorize)?;
        if site.distribution.is_empty() && site.acme.is_none() && site.definitions.is_empty() {
            let problem = "no site in it: expected at least one [[site]] with a name and an origin";
            return Err(Mistake::at(text, String::new(), problem.into()));
        }
        let mistake = |misfit: Misfit| Mistake::at(text, misfit.key, misfit.problem);
        site.acme.as_ref().map_or(Ok(()), Acme::check).map_err(mistake)?;
        warnings.extend(site.prepare_definitions().map_err(mistake)?);
        let policies = Vec::from_iter(site.definitions.iter().filter_map(cache_policy));
        for (at, (one, expansion)) in site.distribution.iter_mut().zip(&site.expansions).enumerate()
        {
            let within = |key: &str| format!("distribution[{at}].{}", as_written(key, text));
            let mistake = |misfit: Misfit| Mistake::at(text, within(&misfit.key), misfit.problem);
            let found = lint::prepare(one).map_err(mistake)?;
            expansion.check_guards(one).map_err(mistake)?;
            if !expansion.inherited_policies(one).is_empty() {
                policies
                    .iter()
                    .try_for_each(|it| expansion.check_policy(one, it))
                    .map_err(mistake)?;
            }
            let found = found.into_iter().filter(|it| !expansion.excuses(&it.key));
            warnings.extend(found.map(|it| (within(&it.key), it.message)));
        }
        match control::check_together(&site.distribution) {
            Ok(()) => Ok(Site { warnings: Mistake::all_at(text, warnings), ..site }),
            Err(refusal) => Err(site.mistake(text, refusal)),
        }
    }

    /// The names of its distributions.
    pub fn distribution_names(&self) -> Vec<&str> {
        self.distribution.iter().map(|one| one.name.as_str()).collect()
    }

    /// Checks and normalizes the definitions. Returns the keys and messages of their warnings.
    fn prepare_definitions(&mut self) -> Result<Vec<(String, String)>, Misfit> {
        let paths: Vec<_> = resource::paths(self.definitions.iter().map(Document::kind)).collect();
        let (mut keys, mut warnings) = (BTreeSet::new(), Vec::new());
        for (one, path) in self.definitions.iter_mut().zip(paths) {
            if !keys.insert(one.key()) {
                let problem = format!("{} is defined twice: remove or rename one", one.key());
                return Err(Misfit { key: format!("{path}.name"), problem });
            }
            let found = lint::prepare_document(one).map_err(|misfit| misfit.within(&path))?;
            warnings.extend(found.into_iter().map(|it| (format!("{path}.{}", it.key), it.message)));
        }
        Ok(warnings)
    }

    /// The mistake for which the mesh would refuse the file.
    fn mistake(&self, text: &str, refusal: Refusal) -> Mistake {
        match refusal {
            Refusal::Misfit { key, problem } => {
                Mistake::at(text, key.replacen("distributions", "distribution", 1), problem)
            }
            Refusal::AliasTaken { host, holder } => {
                let has = |one: &Distribution| one.name != holder && one.aliases.contains(&host);
                let at = self.distribution.iter().position(has).unwrap_or_default();
                let place = self.distribution[at].aliases.iter().position(|one| *one == host);
                let key = format!("distribution[{at}].aliases[{}]", place.unwrap_or_default());
                let problem = match host.as_str() {
                    "*" => format!(
                        "{holder} answers for all other hosts already: give this one its own, such \
                         as domains = [\"www.example.org\"]"
                    ),
                    _ => format!("{holder} has \"{host}\" already"),
                };
                Mistake::at(text, key, problem)
            }
            other => Mistake::at(text, String::new(), other.to_string()),
        }
    }
}

/// The `[[site]]` with the name, domains and origins of `plain`, and no other key but `preset`.
pub fn with_defaults(plain: Distribution, preset: Option<Preset>) -> Result<Distribution, Error> {
    let mut keys = toml::toml! { name = "site" origin = "http://origin" };
    keys.extend(preset.map(toml::Value::try_from).transpose()?.map(|it| ("preset".to_owned(), it)));
    let parsed = Site::parse_unchecked(&format!("[[site]]\n{keys}"));
    let (site, expansion) = parsed.map_err(|it| Error::Mistake("preset".into(), it.into()))?;
    let Distribution { name, aliases, origins, .. } = plain;
    let mut site = Distribution { name, aliases, origins, ..site };
    expansion.complete(&mut site);
    Ok(site)
}

/// The cache policy that `document` is, if it is one.
pub fn cache_policy(document: &Document) -> Option<&CachePolicy> {
    match document {
        Document::CachePolicy(named) => Some(named.policy()),
        _ => None,
    }
}

/// What messages call `file`.
pub fn name_of(file: &Path) -> String {
    if file == Path::new("-") { text::STDIN.to_owned() } else { file.display().to_string() }
}

/// The name of `key` in `text`, where `ca_file` stands for `roots`.
fn as_written(key: &str, text: &str) -> String {
    match key.strip_suffix(".roots") {
        Some(origin) if text.contains("ca_file") => format!("{origin}.ca_file"),
        Some(_) | None => key.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONG: &str = "[[distribution]]\nname = \"shop\"\naliases = [\"*\"]\n\n\
        [[distribution.origins]]\nid = \"origin\"\ndomain_name = \"127.0.0.1\"\n\
        http_port = 3000\n\n\
        [distribution.default_cache_behavior]\ntarget_origin_id = \"origin\"\n";

    #[test]
    fn one_origin_needs_one_line() {
        let short = "[[distribution]]\nname = \"shop\"\norigin = \"http://127.0.0.1:3000\"\n";
        let [short, long] = [short, LONG].map(|text| Site::parse(text).unwrap().distribution);
        assert_eq!(short, long);
        let named = Distribution::of_origin(short[0].name.clone(), "http://127.0.0.1:3000");
        assert_eq!(named.as_ref(), Ok(&short[0]));
    }

    #[test]
    fn text_without_a_directory_reads_no_file_and_no_variable() {
        let site = "[[distribution]]\nname = 'a'\n";
        let origin = |keys| format!("{site}origins = [{{ domain_name = 'app', {keys} }}]");
        let rule = |keys| format!("{site}origin = 'http://app'\nrules = [{{ {keys} }}]");
        for text in [
            origin("ca_file = 'Cargo.toml'"),
            origin("custom_headers = [{ name = 'A', value_file = 'Cargo.toml' }]"),
            origin("custom_headers = [{ name = 'A', value_env = 'PATH' }]"),
            rule("basic_auth = { htpasswd_file = 'Cargo.toml' }"),
            rule("jwt = { key_file = 'Cargo.toml' }"),
            rule("jwt = { secret_file = 'Cargo.toml' }"),
            rule("jwt = { secret_env = 'PATH' }"),
            "[[public_key]]\nname = 'a'\npem_file = 'Cargo.toml'".into(),
            "[[redirect_list]]\nname = 'a'\ncsv_file = 'Cargo.toml'".into(),
        ] {
            let message = Site::parse(&text).unwrap_err().message();
            assert!(message.contains("only `shoal apply` reads files"), "{text}: {message}");
        }
    }

    #[test]
    fn the_example_that_we_ship_has_no_warnings() {
        let site = Site::parse(include_str!("../../../../cluster/site.toml")).unwrap();
        assert_eq!(site.warnings_in(Path::new("site.toml")), [""; 0]);
    }

    #[test]
    fn path_of_the_origin_url_is_origin_path() {
        for (path, expect) in [("/app", "/app"), ("/a/b/#top", "/a/b"), ("/my app", "/my%20app")] {
            let text = format!("[[distribution]]\nname = 'a'\norigin = 'http://app:3000{path}'");
            let origin = &Site::parse(&text).unwrap().distribution[0].origins[0];
            assert_eq!(origin.server(), "app:3000");
            assert_eq!(origin.origin_path.as_ref().unwrap().as_str(), expect);
        }
    }

    #[test]
    fn aliases_may_be_urls_and_a_port_gets_a_warning() {
        let text = "[[distribution]]\nname = 'a'\norigin = 'http://app'\n\
            aliases = ['https://A.example/',\n  'b.example:8080', '.c.example']";
        let site = Site::parse(text).unwrap();
        let aliases: Vec<_> = site.distribution[0].aliases.iter().map(|it| it.as_str()).collect();
        assert_eq!(aliases, ["a.example", "b.example", "c.example", "*.c.example"]);
        let expect = "standard input:5:3: distribution[0].aliases[1]: the port has no effect, \
            since a site answers on all ports of a node: write \"b.example\"";
        assert_eq!(site.warnings_in(Path::new("-")), [expect]);
    }

    #[test]
    fn encoding_and_line_ends_do_not_change_a_site() {
        let home = tempfile::tempdir().unwrap();
        let file = home.path().join("site.toml");
        let read = |bytes: &[u8]| {
            std::fs::write(&file, bytes).unwrap();
            Site::read(&file).map(|site| site.distribution).map_err(|error| format!("{error:#}"))
        };
        let plain = format!("{LONG}fixed_response.body = \"\"\"\ncafé\n\"\"\"\n");
        let windows = format!("\u{feff}\r\n{}", plain.replace('\n', "\r\n"));
        let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let expect = read(plain.as_bytes()).unwrap();
        assert_eq!(read(windows.as_bytes()).unwrap(), expect);
        assert_eq!(read(&utf16).unwrap(), expect);
        let latin1 = read(b"[[distribution]]\n# caf\xe9\n").unwrap_err();
        assert!(latin1.contains("site.toml: line 2: not UTF-8"), "{latin1}");
        std::fs::File::create(&file).unwrap().set_len(FILE_BYTES_MAX as u64 + 1).unwrap();
        assert!(Site::read(&file).unwrap_err().to_string().contains("too large"));
    }
}
