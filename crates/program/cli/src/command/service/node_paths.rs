//! The paths in a node's file, for a node whose data directory moves.

use std::path::{Path, PathBuf};

use toml_edit::visit_mut::{self, VisitMut};
use toml_edit::{DocumentMut, Formatted, Item, KeyMut};

use super::sandbox::Access;

/// The keys with paths. A table stands for all its values.
const KEYS: [(&str, Access); 19] = [
    ("admin.audit_file", Access::Write),
    ("admin.certificate", Access::Read),
    ("admin.key", Access::Read),
    ("admin.token_file", Access::Read),
    ("cache.disk.path", Access::Cache),
    ("data_dir", Access::Write),
    ("http.countries_file", Access::Read),
    ("https.certificate.chain", Access::Read),
    ("https.certificate.key", Access::Read),
    ("https.dns_hook", Access::Read),
    ("join_secret_file", Access::Read),
    ("local_origins", Access::Read),
    ("local_origins_allow", Access::Read),
    ("logs.directory", Access::Write),
    ("origins.client_certificate", Access::Read),
    ("origins.client_key", Access::Read),
    ("origins.credentials_file", Access::Read),
    ("routing.dns_program", Access::Read),
    ("tls_dir", Access::Write),
];

/// Only their owner may read these, and the user needs them too. With the names of their copies.
const SECRETS: [(&str, &str); 2] =
    [("admin.token_file", "admin-token"), ("join_secret_file", "join-secret")];

/// Where a node's files are before and after a move.
pub(super) struct Directories<'a> {
    /// The directory that relative paths begin in.
    pub(super) working: &'a Path,
    pub(super) from: &'a Path,
    pub(super) to: &'a Path,
}

/// What a node needs outside its data directory.
#[derive(Default)]
pub(super) struct Paths {
    pub(super) outside: Vec<(PathBuf, Access)>,
    /// Files that must be copied into it, each with its place there.
    pub(super) secrets: Vec<(PathBuf, PathBuf)>,
}

struct Rewriter<'a> {
    directories: &'a Directories<'a>,
    key: Vec<String>,
    paths: Paths,
}

/// Makes all paths in `file` right for the new place.
pub(super) fn rewrite(file: &mut DocumentMut, directories: &Directories<'_>) -> Paths {
    let mut rewriter = Rewriter { directories, key: Vec::new(), paths: Paths::default() };
    rewriter.visit_document_mut(file);
    rewriter.paths
}

impl VisitMut for Rewriter<'_> {
    fn visit_table_like_kv_mut(&mut self, key: KeyMut<'_>, node: &mut Item) {
        self.key.push(key.get().to_owned());
        visit_mut::visit_table_like_kv_mut(self, key, node);
        self.key.pop();
    }

    fn visit_string_mut(&mut self, node: &mut Formatted<String>) {
        let key = self.key.join(".");
        let Some((known, access)) = KEYS.iter().find(|it| it.0 == key || it.0 == self.key[0])
        else {
            return;
        };
        let given = node.value().as_str();
        let is_dot_name = *known == "local_origins_allow" && !given.contains('/');
        if is_dot_name || given == "-" {
            return;
        }
        let (prefix, path, access) = match given.strip_prefix("unix:") {
            Some(socket) => ("unix:", socket, Access::Connect),
            None => ("", given, *access),
        };
        let Directories { working, from, to } = self.directories;
        let path = PathBuf::from_iter(working.join(path).components());
        let real = path.canonicalize().unwrap_or_else(|_| path.clone());
        let path = match path.strip_prefix(from).or(real.strip_prefix(from)) {
            // The flag --data-dir has overridden it.
            _ if *known == "data_dir" => to.to_path_buf(),
            Ok(inside) => PathBuf::from_iter(to.join(inside).components()),
            Err(_)
                if let Some((_, name)) = SECRETS.iter().find(|it| it.0 == *known && from != to) =>
            {
                self.paths.secrets.push((path.clone(), to.join(name)));
                to.join(name)
            }
            Err(_) => {
                // systemd takes no `..`.
                let path = if path.iter().any(|it| it == "..") { real } else { path };
                self.paths.outside.push((path.clone(), access));
                path
            }
        };
        let value = format!("{prefix}{}", path.display());
        if value != given {
            let decor = node.decor().clone();
            *node = Formatted::new(value);
            *node.decor_mut() = decor;
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    #[test]
    fn paths_follow_the_directory_or_become_absolute() {
        let before = "data_dir = '/old'  # here\ntls_dir = '/w/node/tls'\n\
            [local_origins]\nsite = './dist'\napp = 'unix:/run/a.sock'\n\
            [local_origins_allow]\nsite = ['.net', '/srv/media']\n[logs]\ndirectory = '-'\n[admin]\ntoken_file = 'token'\n\
            [[cache.disk]]\npath = 'node/cache'\n[[cache.disk]]\npath = '/mnt/ssd'\n";
        let mut file: DocumentMut = before.parse().unwrap();
        let [working, from, to] = ["/w", "/w/node", "/new"].map(Path::new);
        let Paths { outside, secrets } = rewrite(&mut file, &Directories { working, from, to });
        assert_eq!(secrets, [("/w/token".into(), "/new/admin-token".into())]);
        let after = before.replace("'/old'", "\"/new\"").replace("'/w/node/tls'", "\"/new/tls\"");
        let after =
            after.replace("'./dist'", "\"/w/dist\"").replace("'node/cache'", "\"/new/cache\"");
        assert_eq!(file.to_string(), after.replace("'token'", "\"/new/admin-token\""));
        let expected = [
            ("/w/dist", Access::Read),
            ("/run/a.sock", Access::Connect),
            ("/srv/media", Access::Read),
            ("/mnt/ssd", Access::Cache),
        ];
        assert_eq!(outside, expected.map(|(path, access)| (path.into(), access)));
    }

    #[test]
    fn every_key_that_names_a_file_is_listed() {
        let schema = include_str!("../../../../../../cluster/node.schema.json");
        let schema: Value = serde_json::from_str(schema).unwrap();
        let tables = schema["$defs"].as_object().or(schema["definitions"].as_object()).unwrap();
        let keys = tables.values().chain([&schema]).filter_map(|it| it["properties"].as_object());
        let endings = ["_file", "_dir", "directory", "path", "_hook", "_program"];
        for (key, _) in keys.flatten().filter(|(key, _)| endings.iter().any(|it| key.ends_with(it)))
        {
            assert!(
                key == "as_path" || KEYS.iter().any(|it| it.0.ends_with(key.as_str())),
                "{key}"
            );
        }
    }
}
