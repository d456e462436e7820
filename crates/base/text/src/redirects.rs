//! The syntax of `_redirects` at Netlify and Cloudflare Pages:
//! `FROM [NAME=VALUE…] TO [STATUS[!]] [CONDITION…]`.

/// One row, whose parts are not checked yet.
#[derive(Debug, PartialEq, Eq)]
pub struct Row<'a> {
    /// The source, with the parameters that it demands as its query.
    pub from: String,
    /// The target.
    pub to: &'a str,
    /// The status without its `!`.
    pub status: &'a str,
    /// Whether it applies even if there is a file.
    pub is_forced: bool,
    /// Such as `Country=de`.
    pub conditions: &'a [&'a str],
}

impl<'a> Row<'a> {
    /// The row with these `words`. The error says what is expected.
    pub fn parse(words: &'a [&'a str]) -> Result<Row<'a>, &'static str> {
        const EXPECTED: &str = "expected a source, a target and perhaps a status";
        let (path, rest) = words.split_first().ok_or(EXPECTED)?;
        let (query, rest) = rest.split_at(rest.iter().take_while(|it| is_parameter(it)).count());
        let (to, status, conditions) = match rest {
            [] => return Err(EXPECTED),
            [to, status, conditions @ ..] if !is_parameter(status) => (*to, *status, conditions),
            [to, conditions @ ..] => (*to, "301", conditions),
        };
        let from = match query {
            [] => (*path).to_owned(),
            query => format!("{path}?{}", query.join("&")),
        };
        let is_forced = status.ends_with('!');
        Ok(Row { from, to, status: status.trim_end_matches('!'), is_forced, conditions })
    }
}

/// The number and the words of each line that is a row.
pub fn lines(text: &str) -> impl Iterator<Item = (u64, Vec<&str>)> {
    let rows = (1..).zip(text.lines()).filter(|(_, line)| is_row(line));
    rows.map(|(number, line)| {
        (number, line.split_whitespace().take_while(|word| !word.starts_with('#')).collect())
    })
}

/// Whether `line` is neither empty nor a comment.
pub fn is_row(line: &str) -> bool {
    !line.trim().is_empty() && !line.trim_start().starts_with('#')
}

/// Whether `word` is a path or a URL.
pub fn is_url(word: &str) -> bool {
    ["/", "http://", "https://"].iter().any(|start| word.starts_with(start))
}

/// Whether `word` is `NAME=VALUE`.
pub fn is_parameter(word: &str) -> bool {
    word.contains('=') && !is_url(word)
}
