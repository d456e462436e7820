//! Sends a change through a node, and after an unknown outcome again through another one.

use std::time::Duration;

use control::{Actor, Change, Command, CommandId};
use follow::{Credentials, Receipt, SubmitError};
use model::token::TOKEN_FILE;
use model::{DefinitionName, Level, TokenSecret};
use tokio::sync::oneshot;

use crate::dice::Dice;
use crate::history::Acknowledged;
use crate::host::WALL_START;
use crate::mutants::management::{actor_token, change_to_send};
use crate::stage::Stage;

/// The pause before a retry.
const RETRY: Duration = Duration::from_millis(100);

/// One command, however often it is sent.
pub(super) struct Request {
    pub(super) id: CommandId,
    pub(super) change: Change,
    pub(super) level: Level,
    /// The caller's token; `None` for a caller with the node's token file.
    pub(super) token: Option<(DefinitionName, TokenSecret)>,
}

/// The date in seconds since 1970, which all nodes agree on.
pub(super) fn date(stage: &Stage) -> u64 {
    (WALL_START + stage.setting.now()).as_secs()
}

/// Any node, even one that is down, paused or cut off.
pub(super) fn random_node(stage: &Stage, rng: &mut Dice) -> usize {
    rng.below(stage.setting.scenario.members.len())
}

impl Request {
    /// Sends it, first through `node`, until it has reached its level, is refused, or the time is
    /// `until`. Returns whether it has reached its level.
    pub(super) async fn send(
        &self,
        stage: &Stage,
        mut node: usize,
        rng: &mut Dice,
        until: Duration,
    ) -> bool {
        while stage.setting.now() < until {
            let response = self.send_once(stage, node).await;
            let (id, name) = (self.id, stage.setting.name(node));
            stage.setting.note(format_args!("command {id} through {name}: {response:?}"));
            match response {
                Some(Ok(Receipt { progressed, .. })) => {
                    let position = progressed.position;
                    stage.setting.history.write().acknowledged.push(Acknowledged { id, position });
                    if progressed.level >= self.level {
                        return true;
                    }
                }
                Some(Err(SubmitError::Refused(_))) => return false,
                Some(Err(SubmitError::Unknown { .. } | SubmitError::Unacceptable(_))) | None => {}
            }
            stage.setting.clock.sleep(RETRY).await;
            node = random_node(stage, rng);
        }
        false
    }

    /// Returns `None` if the node is down or dies.
    async fn send_once(&self, stage: &Stage, node: usize) -> Option<Result<Receipt, SubmitError>> {
        let process = stage.process(node)?;
        let (id, level, timeout) = (self.id, self.level, stage.setting.scenario.pace.patience);
        let (mutant, change) = (stage.mutant, self.change.clone());
        let (follow, caller) = (process.follow.clone(), self.credentials(stage, node));
        let (sender, receiver) = oneshot::channel();
        stage.setting.clock.spawn(process.owner, async move {
            let response = async {
                let change = change_to_send(mutant, &follow, change)?;
                let command = Command::Apply(vec![change].into());
                follow::submit_as(&follow, (id, &caller), command, level, timeout).await
            };
            drop(sender.send(response.await));
        });
        receiver.await.ok()
    }

    fn credentials(&self, stage: &Stage, node: usize) -> Credentials {
        let (name, token) = match &self.token {
            Some((name, secret)) => (name.clone(), Some(*secret)),
            None => (TOKEN_FILE.parse().expect("it is a name"), None),
        };
        let (node, time) = (stage.setting.name(node).clone(), date(stage));
        let digest = actor_token(stage.mutant, token);
        Credentials { actor: Actor { name, token: digest, address: None, node, time }, token }
    }
}
