//! Reads the problem documents of a CA (RFC 8555 §6.7).

use instant_acme::Problem;

/// Whether a problem is of this type (RFC 8555 §6.7).
pub(crate) fn is_of(problem: &Problem, kind: &str) -> bool {
    let named = problem.r#type.as_deref().and_then(|name| name.rsplit(':').next());
    named == Some(kind)
}

/// The problem in the authority's words.
pub(crate) fn said(problem: &Problem) -> String {
    let details = problem.subproblems.iter().filter_map(|one| one.detail.as_deref());
    let all: Vec<&str> = problem.detail.as_deref().into_iter().chain(details).collect();
    match all.is_empty() {
        true => problem.r#type.clone().unwrap_or_else(|| "it gives no reason".into()),
        false => all.join("; "),
    }
}
