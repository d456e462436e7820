//! Files with URLs, for `purge` and `warm`: one on each line, perhaps with further columns, or a
//! sitemap.

use anyhow::{Context, ensure};
use serde::Deserialize;
use text::table::{Cells, Format, Table};

/// Lines that get a warning of their own.
const WARNINGS_MAX: usize = 5;
/// What exports call that column.
const HEADINGS: [&str; 9] =
    ["url", "urls", "uri", "path", "paths", "address", "page", "top pages", "loc"];

/// The content of such a file.
#[derive(Debug, Default)]
pub(super) struct UrlList {
    /// Each with the number of its line.
    pub(super) urls: Vec<(usize, String)>,
    /// About lines that may have been meant otherwise.
    pub(super) warnings: Vec<String>,
}

/// Reads `text`, the content of the file `name`.
pub(super) fn parse(name: &str, text: &str) -> anyhow::Result<UrlList> {
    let mut list = read(name, text)?;
    let pasted = list.urls.iter().filter_map(|(line, url)| {
        Some(format!("{name}:{line}: {}", lint::invisible_character(url)?))
    });
    list.warnings.extend(pasted.take(WARNINGS_MAX));
    Ok(list)
}

fn read(name: &str, text: &str) -> anyhow::Result<UrlList> {
    if text.trim_start().starts_with('<') {
        let urls = sitemap(text).context(name.to_owned())?;
        return Ok(UrlList { urls, warnings: Vec::new() });
    }
    // A comma or semicolon may be part of a URL, so it only ends one below a header or after quotes.
    let has_quotes = text.lines().any(|line| line.starts_with("\"/") || line.starts_with("\"http"));
    let fits: fn(&Cells, &Cells) -> bool = match has_quotes {
        true => |header, first| first.len() > 1 || has_columns(header, first),
        false => has_columns,
    };
    let is_header = |row: &Cells| row.iter().any(is_heading);
    let format = Format { delimiters: b"\t,;", is_value, is_certain: is_url, is_header, fits };
    let table = Table::of(text, format);
    let column = table.column(is_heading);
    let mut list = UrlList::default();
    if let [word] = Vec::from_iter(&table.header)[..]
        && !is_heading(word)
        && word.chars().all(|it| it.is_lowercase() || "-_".contains(it))
    {
        list.warnings
            .push(format!("{name}: \"{word:.100}\" is taken for a title. A path begins with /"));
    }
    for row in table.rows() {
        let (line, cells) = row.context(name.to_owned())?;
        let url = &cells[table.place(&cells, column)];
        ensure!(
            !url.split_whitespace().skip(1).any(is_url),
            "{name}:{line}: several URLs, expected one on each line"
        );
        let is_doubtful = !table.has_columns && cells.len() == 1 && url.contains([',', ';', ' ']);
        if is_doubtful && list.warnings.len() < WARNINGS_MAX {
            list.warnings.push(format!(
                "{name}:{line}: \"{url:.100}\" is taken as one URL. If it has several columns, \
                 begin the file with a header row such as url,status"
            ));
        }
        list.urls.extend((!url.is_empty()).then(|| (line, url.to_owned())));
    }
    Ok(list)
}

fn is_url(word: &str) -> bool {
    word.starts_with('/') || word.split(' ').next().is_some_and(|it| it.contains("://"))
}

/// A URL may lack its scheme, and a mistyped one its slash. A date is no URL.
fn is_value(cell: &str) -> bool {
    let word = cell.split([' ', ',', ';']).next().unwrap_or(cell);
    let is_number = word.starts_with(char::is_numeric) && !word.contains(char::is_alphabetic);
    word.trim_end_matches('.').contains(['/', '*', '.']) && !is_number
}

fn has_columns(header: &Cells, first: &Cells) -> bool {
    let is_declared = header.iter().any(|it| is_heading(it) || it == "sep=");
    header.len() > 1 && (is_declared || header.len() == first.len())
}

fn is_heading(cell: &str) -> bool {
    HEADINGS.contains(&cell.to_lowercase().as_str())
}

/// A sitemap, or an index of sitemaps.
#[derive(Deserialize)]
struct Sitemap {
    #[serde(default, rename = "$value")]
    entries: Vec<SitemapEntry>,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum SitemapEntry {
    Url {
        loc: Option<String>,
    },
    Sitemap,
    #[serde(other)]
    Other,
}

/// The `<loc>` elements of a sitemap, without those of images and videos.
fn sitemap(text: &str) -> anyhow::Result<Vec<(usize, String)>> {
    let Sitemap { entries } = quick_xml::de::from_str(text).context("expected a sitemap")?;
    ensure!(
        !entries.iter().any(|it| matches!(it, SitemapEntry::Sitemap)),
        "this is an index of sitemaps: give each of those that it lists instead"
    );
    let lines = (1..).zip(text.lines());
    let lines = lines.flat_map(|(number, line)| line.matches("<loc>").map(move |_| number));
    let urls = entries.into_iter().filter_map(|entry| match entry {
        SitemapEntry::Url { loc } => Some(loc?.trim().to_owned()),
        SitemapEntry::Sitemap | SitemapEntry::Other => None,
    });
    Ok(lines.chain(std::iter::repeat(1)).zip(urls).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> (Vec<String>, usize) {
        let list = parse("a.txt", text).unwrap();
        (list.urls.into_iter().map(|(_, url)| url).collect(), list.warnings.len())
    }

    #[test]
    fn exports_give_their_first_column() {
        for text in [
            "# list\n/a.css\n\n/b?c=1&d\n",
            "/a.css\t200\n/b?c=1&d\t404",
            "sep=;\nTop pages\n\nviews;title;url\n5;\"Two\nlines\";/a.css\n3;B;/b?c=1&d",
            "URL,Status\r\n/a.css,200\r\n/b?c=1&d,\r\n,\r\n",
            "\"Address\";\"Code\"\n\"/a.css\";200\n/b?c=1&d;200",
            "\"/a.css\",200\n\"/b?c=1&d\"",
            "<?xml version=\"1.0\"?><urlset><url><loc><![CDATA[/a.css]]></loc>\n\
             <image:image><image:loc>/x</image:loc></image:image></url><x:meta/><url></url>\
             <url><loc>\n/b?c=1&amp;d </loc></url></urlset>",
        ] {
            assert_eq!(read(text), (vec!["/a.css".into(), "/b?c=1&d".into()], 0), "{text}");
        }
    }

    #[test]
    fn what_may_be_two_columns_is_taken_as_written_with_a_warning() {
        assert_eq!(read("/a.css,200\n/b;"), (vec!["/a.css,200".into(), "/b;".into()], 2));
    }

    #[test]
    fn several_urls_on_a_line_and_indexes_are_refused() {
        for (text, expected) in [
            ("/a\n/b /c", "a.txt:2: several"),
            ("<sitemapindex><sitemap/></sitemapindex>", "an index"),
        ] {
            let error = format!("{:#}", parse("a.txt", text).unwrap_err());
            assert!(error.contains(expected), "{error}");
        }
    }
}
