//! The real folder server, for tests that have no runtime.

use std::{fs, io};

use folder::LocalOrigin;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::runtime::{Builder, Runtime};

/// A temporary folder, and its server.
pub struct Folder {
    root: tempfile::TempDir,
    origin: LocalOrigin,
    runtime: Runtime,
}

impl Folder {
    /// An empty one.
    pub fn new() -> io::Result<Folder> {
        let root = tempfile::Builder::new().prefix("www").tempdir()?;
        let origin = root.path().to_str().and_then(LocalOrigin::parse);
        let origin = origin.ok_or_else(|| io::Error::other("TMPDIR must be an absolute path"))?;
        Ok(Folder { root, origin, runtime: Builder::new_current_thread().build()? })
    }

    /// Writes the file that has the URL `path`.
    pub fn write(&self, path: &str, content: &str) -> io::Result<()> {
        let file = self.root.path().join(path.trim_start_matches('/'));
        file.parent().map_or(Ok(()), fs::create_dir_all)?;
        fs::write(file, content)
    }

    /// The whole response to a `GET` of `target`, in HTTP/1.1. Each line of `headers` ends in CRLF.
    pub fn get(&self, target: &str, headers: &str) -> io::Result<String> {
        self.runtime.block_on(async {
            let mut stream = self.origin.connect().await?;
            let request =
                format!("GET {target} HTTP/1.1\r\nhost: a\r\nconnection: close\r\n{headers}\r\n");
            stream.write_all(request.as_bytes()).await?;
            let mut response = String::new();
            stream.read_to_string(&mut response).await?;
            Ok(response)
        })
    }
}
