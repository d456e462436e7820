//! Tasks that end with their owner.

use futures_util::FutureExt;
use futures_util::future::{AbortHandle, BoxFuture, abortable};
use ports::Host;

/// A place for one task. Dropping it ends the task.
#[derive(Default)]
pub(crate) struct Task(Option<AbortHandle>);

impl Task {
    /// Starts what `due` gives, unless the last task still runs.
    pub(crate) fn start(
        &mut self,
        host: &dyn Host,
        due: &dyn Fn() -> Option<BoxFuture<'static, ()>>,
    ) {
        if self.0.as_ref().is_some_and(|it| !it.is_aborted()) {
            return;
        }
        let Some(work) = due() else { return };
        let (work, handle) = abortable(work);
        self.0 = Some(handle.clone());
        host.spawn(work.map(move |_| handle.abort()).boxed());
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        self.0.iter().for_each(AbortHandle::abort);
    }
}
