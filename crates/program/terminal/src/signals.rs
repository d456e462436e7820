//! Signals to stop: SIGTERM and Ctrl-C have the same effect.

use tokio::signal::unix::{SignalKind, signal};

/// Returns a future that ends when the process is told to stop. From the call on, the signals no
/// longer end the process by themselves.
pub fn stop() -> std::io::Result<impl Future<Output = ()>> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    Ok(async move {
        tokio::select! {
            biased;
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    })
}

/// Like [`stop`], but also ends when the terminal closes. Nodes take that signal for a reload, so
/// whoever started them has to stop them.
pub fn stop_or_hang_up() -> std::io::Result<impl Future<Output = ()>> {
    let (stop, mut hangup) = (stop()?, signal(SignalKind::hangup())?);
    Ok(async move {
        tokio::select! {
            biased;
            () = stop => {}
            _ = hangup.recv() => {}
        }
    })
}
