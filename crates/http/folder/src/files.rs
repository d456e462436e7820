//! The only way to the files of a folder. What may not be served does not exist.

use std::fs::{self, OpenOptions};
use std::future::{Ready, ready};
use std::io::{self, ErrorKind, SeekFrom};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, SystemTime};

use futures_util::future::BoxFuture;
use rustix::fs::OFlags;
use tokio::io::{AsyncRead, AsyncSeek, ReadBuf};
use tokio::task::spawn_blocking;
use tower_http::services::fs::{Backend, File, Metadata};

use crate::private::node_data;

#[derive(Clone)]
pub(crate) struct Files {
    /// It is resolved for each file, since a deploy may replace it or a link in it.
    pub(crate) root: Arc<Path>,
    pub(crate) private: Arc<[PathBuf]>,
}

pub(crate) struct OpenFile(tokio::fs::File, Stat);

#[derive(Clone)]
pub(crate) struct Stat(fs::Metadata);

/// One of the `private` paths that is in `folder`, or around it.
pub(crate) fn overlap<'a>(folder: &Path, private: &'a [PathBuf]) -> Option<&'a PathBuf> {
    private.iter().find(|it| it.starts_with(folder) || folder.starts_with(it))
}

impl Files {
    fn open_blocking(&self, path: &Path) -> io::Result<OpenFile> {
        // While a build replaces the folder, caches are to serve what they have.
        let root = self.root.canonicalize().map_err(io::Error::other)?;
        let real = path.canonicalize().map_err(|_| ErrorKind::NotFound)?;
        let is_regular = real.is_file() || real.is_dir();
        if !is_regular
            || !is_public(&self.root, path)
            || !is_public(&root, &real)
            || overlap(&root, &self.private).is_some()
            || node_data(&real).is_some()
        {
            return Err(ErrorKind::NotFound.into());
        }
        let flags = (OFlags::NONBLOCK | OFlags::NOFOLLOW).bits().cast_signed();
        let file = OpenOptions::new().read(true).custom_flags(flags).open(&real)?;
        // A directory on the way may have become a link meanwhile.
        if fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd()))
            .is_ok_and(|it| !is_public(&root, &it) || it != real && node_data(&it).is_some())
        {
            return Err(io::Error::other("the file has moved"));
        }
        let stat = Stat(file.metadata()?);
        Ok(OpenFile(file.into(), stat))
    }
}

fn is_public(root: &Path, path: &Path) -> bool {
    path.strip_prefix(root).is_ok_and(|within| {
        within
            .iter()
            .all(|name| name == ".well-known" || !name.as_encoded_bytes().starts_with(b"."))
    })
}

impl Backend for Files {
    type File = OpenFile;
    type Metadata = Stat;
    type OpenFuture = BoxFuture<'static, io::Result<OpenFile>>;
    type MetadataFuture = BoxFuture<'static, io::Result<Stat>>;

    fn open(&self, path: PathBuf) -> Self::OpenFuture {
        let files = self.clone();
        Box::pin(async move {
            let file = spawn_blocking(move || files.open_blocking(&path)).await??;
            if file.1.is_dir() { Err(ErrorKind::NotFound.into()) } else { Ok(file) }
        })
    }

    fn metadata(&self, path: PathBuf) -> Self::MetadataFuture {
        let files = self.clone();
        Box::pin(async move { Ok(spawn_blocking(move || files.open_blocking(&path)).await??.1) })
    }
}

impl Metadata for Stat {
    fn is_dir(&self) -> bool {
        self.0.is_dir()
    }

    /// The ctime: reproducible builds give every version the same mtime.
    fn modified(&self) -> io::Result<SystemTime> {
        Ok(SystemTime::UNIX_EPOCH
            + Duration::new(self.0.ctime().max(0) as u64, self.0.ctime_nsec() as u32))
    }

    fn len(&self) -> u64 {
        self.0.len()
    }
}

impl File for OpenFile {
    type Metadata = Stat;
    type MetadataFuture<'a> = Ready<io::Result<Stat>>;

    fn metadata(&self) -> Self::MetadataFuture<'_> {
        ready(Ok(self.1.clone()))
    }
}

impl AsyncRead for OpenFile {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, buffer)
    }
}

impl AsyncSeek for OpenFile {
    fn start_seek(mut self: Pin<&mut Self>, position: SeekFrom) -> io::Result<()> {
        Pin::new(&mut self.0).start_seek(position)
    }

    fn poll_complete(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<u64>> {
        Pin::new(&mut self.0).poll_complete(cx)
    }
}
