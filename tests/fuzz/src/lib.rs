//! Fuzz targets for our own parsers.
//!
//! Each module has a `check` that takes any bytes, and panics if a parser panics or breaks a
//! property. `tests/fuzz/run` calls them under libFuzzer. The test below calls them with the files
//! in `inputs`: seeds, and inputs that once failed.

pub mod cloudfront;
pub mod connection;
pub mod disk;
pub mod esi;
pub mod folder;
pub mod http1;
pub mod http3;
pub mod purge;
pub mod rules;
pub mod signed;
pub mod url;
pub mod wire;

use std::fmt::Debug;

use bytes::Bytes;

/// What `parse` makes of `input`, which must not depend on the pieces in which that arrives.
fn parse_in_pieces<T: Debug + PartialEq>(input: &[u8], parse: impl Fn(&[Bytes]) -> T) -> T {
    let input = Bytes::copy_from_slice(input);
    let split = |bytes| input.chunks(bytes).map(|piece| input.slice_ref(piece)).collect::<Vec<_>>();
    let whole = parse(&split(usize::MAX));
    for bytes in [1, 2 + input.len() % 29] {
        assert_eq!(parse(&split(bytes)), whole, "in pieces of {bytes} bytes");
    }
    whole
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::panic::catch_unwind;
    use std::path::{Path, PathBuf};

    /// The files of `target` with their content, sorted.
    pub(crate) fn inputs(target: &str) -> Vec<(PathBuf, Vec<u8>)> {
        let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("inputs").join(target);
        let paths = fs::read_dir(directory).unwrap().map(|file| file.unwrap().path());
        let mut inputs: Vec<_> =
            paths.map(|path| (path.clone(), fs::read(path).unwrap())).collect();
        assert!(!inputs.is_empty(), "{target} has no inputs");
        inputs.sort();
        inputs
    }

    fn replay(target: &str, check: fn(&[u8])) {
        let fails = |(_, input): &(_, Vec<u8>)| catch_unwind(|| check(input)).is_err();
        let paths: Vec<_> =
            inputs(target).into_iter().filter(fails).map(|(path, _)| path).collect();
        assert!(paths.is_empty(), "these inputs fail: {paths:#?}");
    }

    #[test]
    fn cloudfront_inputs_pass() {
        replay("cloudfront", crate::cloudfront::check);
    }

    #[test]
    fn connection_inputs_pass() {
        replay("connection", crate::connection::check);
    }

    #[test]
    fn disk_inputs_pass() {
        replay("disk", crate::disk::check);
    }

    #[test]
    fn esi_inputs_pass() {
        replay("esi", crate::esi::check);
    }

    #[test]
    fn headers_inputs_pass() {
        replay("headers", crate::folder::check_headers);
    }

    #[test]
    fn http1_inputs_pass() {
        replay("http1", crate::http1::check);
    }

    #[test]
    fn http3_inputs_pass() {
        replay("http3", crate::http3::check);
    }

    #[test]
    fn purge_inputs_pass() {
        replay("purge", crate::purge::check);
    }

    #[test]
    fn redirects_inputs_pass() {
        replay("redirects", crate::folder::check_redirects);
    }

    #[test]
    fn rules_inputs_pass() {
        replay("rules", crate::rules::check);
    }

    #[test]
    fn signed_inputs_pass() {
        replay("signed", crate::signed::check);
    }

    #[test]
    fn url_inputs_pass() {
        replay("url", crate::url::check);
    }

    #[test]
    fn wire_inputs_pass() {
        replay("wire", crate::wire::check);
    }
}
