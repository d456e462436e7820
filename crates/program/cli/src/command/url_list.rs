//! Files with URLs, for `purge` and `warm`: one on each line, perhaps with further columns, or a
//! sitemap.

use anyhow::{Context, bail, ensure};
use quick_xml::Reader;
use quick_xml::escape::unescape;
use quick_xml::events::Event;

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
    let is_url = |word: &str| word.starts_with('/') || word.contains("://");
    if let Some(rows) = super::sheet::rows(text, is_heading, |cell| {
        cell.starts_with('/') || cell.starts_with("http")
    }) {
        let cells =
            rows.into_iter().filter_map(|(line, cells)| Some((line, cells.into_iter().next()?)));
        let urls = Vec::from_iter(cells.filter(|(_, url)| !url.is_empty()));
        if let Some((line, _)) =
            urls.iter().find(|(_, url)| url.split_whitespace().skip(1).any(is_url))
        {
            bail!("{name}:{line}: several URLs, expected one on each line");
        }
        return Ok(UrlList { urls, warnings: Vec::new() });
    }
    if text.trim_start().starts_with('<') {
        let urls = sitemap(text).context(name.to_owned())?;
        return Ok(UrlList { urls, warnings: Vec::new() });
    }
    let lines = (1..).zip(text.lines().map(str::trim));
    let mut lines = lines.filter(|(_, it)| !it.is_empty() && !it.starts_with('#')).peekable();
    let header = lines.next_if(|(_, line)| is_header(line));
    let separator = header.and_then(|(_, line)| line.chars().find(|it| ",;".contains(*it)));
    let mut list = UrlList::default();
    for (number, line) in lines {
        let (url, rest) = first_column(line, separator);
        let has_second = !rest.starts_with(['\t', ',', ';']) && is_url(rest.trim_start());
        ensure!(
            !has_second && !url.split(' ').skip(1).any(is_url),
            "{name}:{number}: several URLs, expected one on each line"
        );
        let is_doubtful = url == line && may_have_columns(line);
        if is_doubtful && list.warnings.len() < WARNINGS_MAX {
            list.warnings.push(format!(
                "{name}:{number}: \"{line:.100}\" is taken as one URL. If it has several columns, \
                 begin the file with a header row such as url,status"
            ));
        }
        if !url.is_empty() {
            list.urls.push((number, url));
        }
    }
    Ok(list)
}

fn is_header(line: &str) -> bool {
    let first = line.split([',', ';', '\t']).next().unwrap_or(line);
    is_heading(first)
}

fn is_heading(cell: &str) -> bool {
    HEADINGS.contains(&cell.trim_matches([' ', '"']).to_lowercase().as_str())
}

/// A tab always ends it. A comma or semicolon may be part of a URL, so it needs a header row.
fn first_column(line: &str, separator: Option<char>) -> (String, &str) {
    if let Some(quoted) = line.strip_prefix('"')
        && let Some((url, rest)) = quoted.split_once('"')
    {
        return (url.trim().to_owned(), rest);
    }
    let end = line.find(|it| it == '\t' || Some(it) == separator).unwrap_or(line.len());
    (line[..end].trim_end().to_owned(), &line[end..])
}

fn may_have_columns(line: &str) -> bool {
    line.contains([',', ';', ' '])
}

/// The `<loc>` elements of a sitemap, without those of images and videos.
fn sitemap(text: &str) -> anyhow::Result<Vec<(usize, String)>> {
    let mut reader = Reader::from_str(text);
    let mut urls = Vec::new();
    let mut line = 1;
    loop {
        let start = usize::try_from(reader.buffer_position())?;
        let event =
            reader.read_event().with_context(|| format!("line {line}: expected a sitemap"))?;
        match event {
            Event::Start(tag) if tag.name().as_ref() == "sitemapindex" => {
                bail!("this is an index of sitemaps: give each of those that it lists instead")
            }
            Event::Start(tag) if tag.name().as_ref() == "loc" => {
                let span =
                    reader.read_to_end(tag.name()).with_context(|| format!("line {line}"))?;
                let content = text[usize::try_from(span.start)?..usize::try_from(span.end)?].trim();
                let data = content.strip_prefix("<![CDATA[").and_then(|it| it.strip_suffix("]]>"));
                let url = data.map_or_else(|| unescape(content), |data| Ok(data.into()));
                urls.push((line, url.with_context(|| format!("line {line}"))?.trim().to_owned()));
            }
            Event::Eof => return Ok(urls),
            _ => {}
        }
        line += text[start..usize::try_from(reader.buffer_position())?].matches('\n').count();
    }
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
             <image:image><image:loc>/x</image:loc></image:image></url>\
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
        for (text, expected) in [("/a\n/b /c", "a.txt:2: several"), ("<sitemapindex>", "an index")]
        {
            let error = format!("{:#}", parse("a.txt", text).unwrap_err());
            assert!(error.contains(expected), "{error}");
        }
    }
}
