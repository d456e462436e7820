//! The real folder server, for tests that have no runtime.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime};
use std::{fs, io};

use folder::LocalOrigin;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::runtime::{Builder, Runtime};

/// A temporary folder, and its server.
pub struct Folder {
    root: tempfile::TempDir,
    origin: LocalOrigin,
    runtime: Runtime,
    is_deploying: Arc<AtomicBool>,
}

impl Folder {
    /// An empty one, whose files are complete as soon as they are written.
    #[expect(clippy::disallowed_methods, reason = "it is compared with the times of real files")]
    pub fn new() -> io::Result<Folder> {
        let root = tempfile::Builder::new().prefix("www").tempdir()?;
        let origin = root.path().to_str().and_then(LocalOrigin::parse);
        let origin = origin.ok_or_else(|| io::Error::other("TMPDIR must be an absolute path"))?;
        let is_deploying = Arc::new(AtomicBool::new(false));
        let is_early = is_deploying.clone();
        let origin = origin.with_clock(Arc::new(move || match is_early.load(Ordering::Relaxed) {
            true => SystemTime::UNIX_EPOCH,
            false => SystemTime::now() + Duration::from_hours(1),
        }));
        Ok(Folder { root, origin, runtime: Builder::new_current_thread().build()?, is_deploying })
    }

    /// While this is set, all files count as being written.
    pub fn set_deploying(&self, is_deploying: bool) {
        self.is_deploying.store(is_deploying, Ordering::Relaxed);
    }

    /// Writes the file that has the URL `path`.
    pub fn write(&self, path: &str, content: &str) -> io::Result<()> {
        let file = self.root.path().join(path.trim_start_matches('/'));
        file.parent().map_or(Ok(()), fs::create_dir_all)?;
        fs::write(file, content)
    }

    /// Deletes that file.
    pub fn remove(&self, path: &str) -> io::Result<()> {
        fs::remove_file(self.root.path().join(path.trim_start_matches('/')))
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
