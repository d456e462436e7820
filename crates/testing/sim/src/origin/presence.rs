//! Counts the requests that are in progress at the preferred origin.

use std::sync::Arc;

use ports::OriginAnswer;

use crate::setting::Setting;

/// A request in progress: from its arrival until its response has ended, or its process.
pub(super) struct Presence(Arc<Setting>);

impl Presence {
    pub(super) fn begin(setting: &Arc<Setting>) -> Presence {
        let now = setting.now();
        setting.history.write().crowd.enter(now);
        Presence(setting.clone())
    }

    /// The same response, until whose last byte the request is in progress.
    pub(super) fn during(self, answer: OriginAnswer) -> OriginAnswer {
        OriginAnswer { body: answer.body.holding(self, |_, _| {}), ..answer }
    }
}

impl Drop for Presence {
    fn drop(&mut self) {
        self.0.history.write().crowd.leave();
    }
}
