//! Counts the requests that are in progress at the preferred origin.

use std::sync::Arc;
use std::time::Duration;

use ports::OriginAnswer;

use crate::setting::Setting;

/// A request in progress: from its arrival until its response has ended, or its process.
pub(super) struct Presence {
    setting: Arc<Setting>,
    node: usize,
    began: Duration,
}

impl Presence {
    pub(super) fn begin(setting: &Arc<Setting>, node: usize) -> Presence {
        let began = setting.now();
        setting.history.write().crowd.enter(began);
        Presence { setting: setting.clone(), node, began }
    }

    /// The same response, until whose last byte the request is in progress.
    pub(super) fn during(self, answer: OriginAnswer) -> OriginAnswer {
        OriginAnswer { body: answer.body.holding(self, |_, _| {}), ..answer }
    }
}

impl Drop for Presence {
    fn drop(&mut self) {
        let time = self.began..self.setting.now();
        self.setting.history.write().crowd.leave(self.node, time);
    }
}
