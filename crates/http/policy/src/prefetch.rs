//! Which media segment follows another, by the number in its name.

use http::StatusCode;
use model::{CacheBehavior, Path, RequestHeaders};

/// File name extensions of HLS and DASH segments.
const EXTENSIONS: [&str; 11] =
    ["aac", "cmfa", "cmft", "cmfv", "m4a", "m4s", "m4v", "mp4", "ts", "vtt", "webm"];

/// `path` with the last number of its file name raised by one; `None` if it is no numbered segment.
pub fn next(path: &Path) -> Option<Path> {
    let (directory, file) = path.without_query().rsplit_once('/')?;
    let (stem, extension) = file.rsplit_once('.')?;
    EXTENSIONS.iter().find(|known| extension.eq_ignore_ascii_case(known))?;
    let (numbered, suffix) = stem.split_at(stem.rfind(|it: char| it.is_ascii_digit())? + 1);
    let mut start = numbered.trim_end_matches(|it: char| it.is_ascii_digit()).len();
    if let Some(escape) = numbered.rfind('%') {
        start = start.max(escape + "%20".len());
    }
    let (prefix, digits) = numbered.split_at_checked(start)?;
    let (number, width) = (digits.parse::<u64>().ok()?.checked_add(1)?, digits.len());
    let next = format!("{directory}/{prefix}{number:0width$}{suffix}.{extension}");
    Some(Path::parse(&next).ok()?.with_query(path.query()))
}

/// Whether a request is a prefetch.
pub fn is_prefetch(behavior: &CacheBehavior, request: &RequestHeaders) -> bool {
    behavior.prefetch_segments && request.metadata.is_prefetch
}

/// Whether `status` is an error for a prefetch. Nothing may remember it: a live stream has the
/// segment a moment later.
pub fn has_failed(behavior: &CacheBehavior, request: &RequestHeaders, status: StatusCode) -> bool {
    status.as_u16() >= 400 && is_prefetch(behavior, request)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_number_of_a_segment_is_raised() {
        for (path, expect) in [
            ("/v1/720p_009.ts?t=5", Some("/v1/720p_010.ts?t=5")),
            ("/9.M4S", Some("/10.M4S")),
            ("/chunk-stream0-00099-a.m4s", Some("/chunk-stream0-00100-a.m4s")),
            ("/part%209.ts", Some("/part%2010.ts")),
            ("/my%20part.ts", None),
            ("/5/init.mp4", None),
            ("/index5.m3u8", None),
            ("/photo5.jpg", None),
            ("/18446744073709551615.ts", None),
        ] {
            let next = next(&Path::parse(path).unwrap());
            assert_eq!(next.as_ref().map(Path::as_str), expect, "{path}");
        }
    }
}
