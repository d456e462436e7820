//! The `_redirects` of Netlify and Cloudflare Pages as a redirect list.

use model::redirect_list::ListedRedirect;
use text::redirects::{Row, is_parameter, is_row, is_url, lines};

use super::{Rows, redirect};

/// Whether one of the first two rows has a source and a target with only spaces or tabs between them.
pub(super) fn is_format_of(text: &str) -> bool {
    // A sheet with tabs has them in every row, and may have a header, or spaces in its URLs.
    let has_tabs =
        text.lines().filter(|it| is_row(it)).all(|it| it.contains('\t') && !it.contains('!'));
    let has_header =
        lines(text).next().is_some_and(|(_, words)| !words.iter().any(|it| is_url(it)));
    let is_sheet =
        has_tabs && (has_header || super::sheet::read(text, &mut Rows::default()).is_ok());
    !is_sheet && lines(text).take(2).any(|(_, words)| has_source_and_target(&words))
}

fn has_source_and_target(words: &[&str]) -> bool {
    let [from, rest @ ..] = words else { return false };
    let Some(to) = rest.iter().find(|word| !is_parameter(word)) else { return false };
    let has_cell = [",/", ";/", ",http", ";http", ",\"", ";\""].iter().any(|it| from.contains(it));
    is_url(from) && is_url(to) && !from.ends_with([',', ';']) && !has_cell
}

pub(super) fn read(text: &str, rows: &mut Rows) -> Result<(), (u64, String)> {
    rows.is_ordered = true;
    let mut mistakes = Vec::new();
    for (line, words) in lines(text) {
        match row(&words) {
            Ok(Ok(row)) => rows.add(line, row).map_err(|problem| (line, problem))?,
            Ok(Err(reason)) => rows.skip(line, reason),
            Err(problem) => mistakes.push((line, problem)),
        }
    }
    // With more mistakes than redirects, it is probably another format.
    if mistakes.len() > rows.all.len() {
        return Err(mistakes.swap_remove(0));
    }
    mistakes.iter().for_each(|(line, problem)| rows.skip(*line, problem));
    Ok(())
}

/// The inner error is about a valid row that a list cannot express.
fn row(words: &[&str]) -> Result<Result<ListedRedirect, &'static str>, String> {
    let Row { from, to, status, is_forced, conditions } = Row::parse(words)?;
    Ok(match status {
        _ if !conditions.is_empty() => Err("a list has no conditions: write a rule with `when`"),
        "200" if to.starts_with('/') => {
            Err("it is a rewrite: use fallback_page, or a rule with `rewrite`")
        }
        "200" => Err("it is a proxy: write a rule with `origin`"),
        "404" => Err("it names a page for errors: write a rule with `respond` and `page`"),
        code => Ok(ListedRedirect { force: is_forced, ..redirect(&from, to, code)? }),
    })
}
