//! The paths and URLs of a purge: as arguments, or in a file with one on each line.

use std::collections::BTreeSet;

use anyhow::{Context, bail};
use model::{Invalid, Scope, Url};

use crate::command::{url_list, warnings};

/// The maximum number of bytes read: far more than one purge allows, even before folding.
const FILE_BYTES_MAX: usize = 64 * 1024 * 1024;

/// A path or URL as it was given.
#[derive(Clone, Debug)]
pub(super) struct Item {
    /// What it covers.
    pub(super) scope: Scope,
    /// Whether it has a host but no scheme.
    lacks_scheme: bool,
}

impl Item {
    pub(super) fn parse(given: &str) -> Result<Item, Invalid> {
        let lacks_scheme = Url::parse(given).is_ok_and(|url| url.is_https.is_none());
        Ok(Item { scope: Scope::parse(given)?, lacks_scheme })
    }
}

/// Writes `scopes` for the API. A host that was given without a scheme stays so: the node then
/// checks that it is a host, and not a directory that lacks its slash.
pub(super) fn to_paths(scopes: &[Scope], given: &[Item]) -> Vec<String> {
    let unsure = given.iter().filter(|item| item.lacks_scheme);
    let unsure: BTreeSet<_> = unsure.map(|item| item.scope.host()).collect();
    let path = |scope: &Scope| {
        let text = scope.to_string();
        let bare = text.strip_prefix("https://").filter(|_| unsure.contains(&scope.host()));
        bare.filter(|bare| Url::is_absolute(bare)).unwrap_or(&text).to_owned()
    };
    scopes.iter().map(path).collect()
}

/// Reads the file, or standard input for `-`.
pub(super) fn read(file: &str) -> anyhow::Result<Vec<Item>> {
    let name = if file == "-" { text::STDIN } else { file };
    parse(name, &text::read_or_stdin(file, FILE_BYTES_MAX)?)
}

fn parse(name: &str, text: &str) -> anyhow::Result<Vec<Item>> {
    let list = url_list::parse(name, text)?;
    let mut items = Vec::new();
    for (number, url) in &list.urls {
        items.push(Item::parse(url).with_context(|| format!("{name}:{number}"))?);
    }
    warnings::print(&list.warnings);
    match items.is_empty() {
        true => bail!("{name}: no paths in it: expected one path or full URL on each line"),
        false => Ok(items),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blank_lines_and_comments_are_skipped() {
        let text = "# old style\n\n /a.css \r\nhttps://shop.example/img/*\n";
        let items = parse("paths.txt", text).unwrap();
        let texts: Vec<String> = items.iter().map(|item| item.scope.to_string()).collect();
        assert_eq!(texts, ["/a.css", "https://shop.example/img/*"]);
    }

    #[test]
    fn a_mistake_is_named_with_its_file_line_and_what_was_expected() {
        let error = format!("{:#}", parse("paths.txt", "/a\n#\nb.css\n").unwrap_err());
        assert!(error.starts_with("paths.txt:3: "), "{error}");
        assert!(
            error.contains("\"b.css\" is not valid: expected a path starting with /"),
            "{error}"
        );
        let error = parse("paths.txt", "# nothing\n").unwrap_err().to_string();
        assert!(error.contains("paths.txt: no paths in it"), "{error}");
        assert!(read("/nowhere/paths.txt").unwrap_err().to_string().contains("/nowhere/paths.txt"));
    }
}
