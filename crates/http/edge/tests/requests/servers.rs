//! Origins for the tests of guards: models of how common servers read a path.

use model::percent;

/// How a server finds a file. These do not share code with `policy::readings`.
#[derive(Clone, Copy, Debug)]
pub(super) enum Server {
    /// Decodes, merges slashes, and removes dot segments.
    Nginx,
    /// Removes dot segments, in which an empty segment counts, and then merges slashes.
    Rfc,
    /// Drops parameters first.
    Tomcat,
    /// Takes `\` for `/`, and ignores case.
    Iis,
    /// `new URL()`, then `decodeURIComponent` and `path.join`.
    Node,
    /// Only decodes.
    S3,
}

impl Server {
    pub(super) fn file(self, target: &str) -> String {
        let path = target.split('?').next().unwrap();
        let decode = |path: &str| String::from_utf8(percent::decode(path.as_bytes())).unwrap();
        let resolve = |path: &str, is_merged: bool| {
            let mut kept = Vec::new();
            for segment in path.split('/').skip(1) {
                match segment {
                    "" if is_merged => {}
                    "." => {}
                    ".." => drop(kept.pop()),
                    segment => kept.push(segment),
                }
            }
            format!("/{}", kept.join("/"))
        };
        match self {
            Server::Nginx => resolve(&decode(path), true),
            Server::Rfc => resolve(&resolve(&decode(path), false), true),
            Server::Tomcat => {
                let segments = path.split('/').map(|segment| segment.split(';').next().unwrap());
                resolve(&decode(&Vec::from_iter(segments).join("/")), true)
            }
            Server::Iis => resolve(&decode(path).replace('\\', "/").to_lowercase(), true),
            Server::Node => resolve(&decode(&resolve(&path.replace('\\', "/"), false)), true),
            Server::S3 => decode(path),
        }
    }
}
