//! The change of a rehearsal or a rollout, checked like one that is applied.

use control::{Batch, Refusal, State};

use crate::error::Error;
use crate::files;
use crate::resources::{check_resolved, parse, prepare, within};
use crate::session::Session;
use crate::view::Candidate;

/// A change that the caller may make.
pub(crate) struct Checked {
    pub(crate) batch: Batch,
    pub(crate) warnings: Vec<String>,
    /// The state that it would give. A refusal may be that of a retry, which the log recognizes.
    pub(crate) after: Result<State, Refusal>,
}

impl Session {
    pub(crate) async fn check_candidate(
        &self,
        state: &State,
        Candidate { changes, publish }: Candidate,
    ) -> Result<Checked, Error> {
        if changes.is_empty() && publish.is_empty() {
            return Err(Error::Invalid("changes: none given, expected at least one".into()));
        }
        let parsed = changes.into_iter().enumerate().map(|(at, change)| {
            parse(change).map_err(|error| within(&format!("changes[{at}]."), error))
        });
        let mut batch = Batch::from(parsed.collect::<Result<Vec<_>, _>>()?);
        for name in publish {
            batch.changes.push(self.publication(name).await?);
        }
        if batch
            .changes
            .iter()
            .any(|change| change.key().kind() == model::resource::Kind::DnsProvider)
        {
            let why = "a DNS provider has no stages and no rehearsal: apply its change first";
            return Err(Error::Invalid(why.to_owned()));
        }
        state.authorize_batch(&self.token, &batch)?;
        let keys = files::clear_keys(&batch.changes);
        let mut warnings = Vec::new();
        for (at, change) in batch.changes.iter_mut().enumerate() {
            let path = format!("changes[{at}].document.");
            let found = prepare(state, change).map_err(|error| within(&path, error))?;
            warnings.extend(found.iter().map(|warning| format!("{path}{warning}")));
        }
        self.require_keys(&batch.changes, &keys)?;
        self.deposit_keys(keys).await?;
        let after = state.preview(&batch);
        if let Ok(after) = &after {
            check_resolved(state, after)?;
        }
        Ok(Checked { batch, warnings, after })
    }
}
