//! A page of five fragments, which are cached like its template.

use local::{Manner, Origin};

use crate::work::Work;

const FRAGMENTS: usize = 5;

/// Varnish assembles only the responses that its VCL names.
pub(crate) const VCL: &str = "sub vcl_backend_response { \
    if (beresp.http.Surrogate-Control ~ \"ESI/1.0\") { set beresp.do_esi = true; } }\n";

/// Makes the first object of `work` a template. Half of the page is its text, half are fragments.
pub(crate) fn prepare(origin: &Origin, work: &Work) {
    let bytes = work.body_bytes / FRAGMENTS / 2;
    let text = format!("<p>{}</p>", "x".repeat(bytes - "<p></p>".len()));
    let part = |number| format!("{text}<esi:include src=\"/part/{number}?bytes={bytes}\"/>");
    let template = Some((0..FRAGMENTS).map(part).collect());
    origin.behave(&format!("/{}/0", work.body_bytes), Manner { template, ..Manner::default() });
}
