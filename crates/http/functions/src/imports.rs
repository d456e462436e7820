//! Turns `import` statements into declarations.
//!
//! The code of a function runs anew for each call, so it is the body of a function and no module.
//! Every line keeps its number. What is no valid import stays as it is, for the compiler to refuse.

use std::iter::Peekable;

use crate::tokens::{Token, Tokens};

/// The name under which code finds what loads a module, or one of its exports.
pub(crate) const IMPORT: &str = "__import";

/// `code` with a `const` in place of each `import`.
pub(crate) fn rewrite(code: &str) -> String {
    let mut tokens = Tokens::of(code).peekable();
    let (mut rewritten, mut copied) = (String::with_capacity(code.len()), 0);
    while let Some(token) = tokens.next() {
        if token.text != "import" || token.depth > 0 {
            continue;
        }
        let Some((declaration, end)) = declaration(&mut tokens) else { continue };
        rewritten += &code[copied..token.start];
        rewritten += &declaration;
        rewritten.extend(code[token.start..end].matches('\n'));
        copied = end;
    }
    rewritten + &code[copied..]
}

/// Reads what follows `import`. Returns the declaration for it, and where the statement ends.
fn declaration(tokens: &mut Peekable<Tokens<'_>>) -> Option<(String, usize)> {
    let mut clause = Vec::new();
    let is_in_clause = |token: &Token<'_>| token.is_word() || "{},*".contains(token.text);
    while let Some(token) = tokens.next_if(is_in_clause) {
        clause.push(token.text);
    }
    let module = tokens.next_if(|token| token.text.starts_with(['"', '\'']))?;
    let load = |export: Option<&str>| {
        let export = export.map(|name| format!(",'{name}'")).unwrap_or_default();
        format!("{IMPORT}({}{export});", module.text)
    };
    let declaration = match clause.as_slice() {
        [] => load(None),
        [clause @ .., "from"] => {
            let declare = |(name, export)| format!("const {name}={}", load(export));
            bindings(clause)?.into_iter().map(declare).collect()
        }
        _ => return None,
    };
    Some((declaration, module.start + module.text.len()))
}

/// The names that a clause declares, each with its export; none is the whole module.
fn bindings<'a>(clause: &[&'a str]) -> Option<Vec<(&'a str, Option<&'a str>)>> {
    match clause {
        [name] | ["*", "as", name] => Some(vec![(name, None)]),
        [name, ",", rest @ ..] => Some([vec![(*name, None)], bindings(rest)?].concat()),
        ["{", list @ .., "}"] => {
            let binding = |words: &[&'a str]| match *words {
                ["default", "as", name] => Some((name, None)),
                [export, "as", name] => Some((name, Some(export))),
                [name] => Some((name, Some(name))),
                _ => None,
            };
            list.split(|word| *word == ",").filter(|words| !words.is_empty()).map(binding).collect()
        }
        _ => None,
    }
}
