//! Distributions and their definitions, in the shape of a site's file.

use std::sync::Arc;

use control::{Change, Refusal, Site};
use model::resource::{self, Document, Kind};
use model::{Definition, Distribution, DistributionName, Level, Right};

use crate::error::Error;
use crate::options::WriteOptions;
use crate::resources::parse_names;
use crate::session::Session;
use crate::view::{
    self, ChangeQuery, DistributionNames, DistributionReceipt, Distributions, DistributionsReceipt,
    DistributionsRequest, Receipt, ResourcesReceipt, WaitQuery,
};

impl Session {
    /// The caller's site with this domain. A site for all hosts would hide a typing mistake.
    pub fn site_of(&self, domain: &model::Host) -> view::DomainSite {
        let state = self.log.state();
        let found = state.alias_for(domain).filter(|(alias, _)| alias.as_str() != "*");
        let site = found.map(|(_, site)| site.name.clone());
        view::DomainSite { site: site.filter(|name| self.token.covers(name.as_str())) }
    }

    /// All distributions, or those that exist of the comma-separated `names`.
    pub fn distributions(
        &self,
        names: Option<&str>,
        secrets: bool,
    ) -> Result<Distributions, Error> {
        self.require(if secrets { Right::Write } else { Right::Read })?;
        let state = self.state();
        let found: Vec<_> = match names {
            None => state.documents(Kind::Distribution).collect(),
            Some(names) => parse_names(names, str::parse::<DistributionName>)?
                .iter()
                .filter_map(|name| state.document(Kind::Distribution, name.as_str()))
                .collect(),
        };
        let distributions = found.iter().filter_map(|one| self.shown(one, secrets)).collect();
        let warnings = found.iter().filter_map(|one| {
            let recorded = state.record_of(&one.key()).map(|it| it.warnings.clone());
            let mut warnings = recorded.unwrap_or_default();
            warnings.extend(one.as_distribution().and_then(|site| lost_via(&state, site)));
            (!warnings.is_empty()).then(|| (one.name().to_owned(), warnings))
        });
        Ok(Distributions { distributions, warnings: warnings.collect() })
    }

    /// The first `limit` names.
    pub fn distribution_names(&self, limit: Option<usize>) -> DistributionNames {
        let state = self.state();
        let listed = state.distributions().take(limit.unwrap_or(usize::MAX));
        let names = listed.map(|one| one.name.clone()).collect();
        DistributionNames { names, total: state.distribution_count() }
    }

    /// One distribution, as it was written.
    pub fn distribution(
        &self,
        name: DistributionName,
        secrets: bool,
    ) -> Result<Arc<Distribution>, Error> {
        self.require(if secrets { Right::Write } else { Right::Read })?;
        let state = self.state();
        let found = state.document(Kind::Distribution, name.as_str());
        Ok(found
            .and_then(|one| self.shown(one, secrets))
            .ok_or(Refusal::NoSuchDistribution(name))?)
    }

    /// Writes distributions and definitions, unless one differs from what the caller knew.
    pub async fn put_site(
        &self,
        request: DistributionsRequest,
        query: ChangeQuery,
    ) -> Result<DistributionsReceipt, Error> {
        let options = WriteOptions::of(query.wait())?;
        let DistributionsRequest { distributions, known, definitions, known_definitions } = request;
        let known = known.into_iter().map(Arc::unwrap_or_clone).collect();
        let known = Site { definitions: known_definitions, distributions: known };
        let changes = Site { definitions, distributions }.changes(&known);
        let paths: Vec<_> = resource::paths(changes.iter().map(|one| one.key().kind())).collect();
        let changes = paths.into_iter().map(|path| path + ".").zip(changes).collect();
        let ResourcesReceipt { changes, outdated, warnings, receipt, .. } =
            self.apply(changes, &[], query.dry_run, &options).await?;
        let changes = changes.into_iter().filter(|one| one.kind == Kind::Distribution);
        let changes = changes.map(|one| (one.name, one.change)).collect();
        Ok(DistributionsReceipt { changes, outdated, warnings, receipt })
    }

    /// Creates or replaces a distribution.
    pub async fn put_distribution(
        &self,
        distribution: Distribution,
        query: ChangeQuery,
    ) -> Result<DistributionReceipt, Error> {
        let options = WriteOptions::of(query.wait())?;
        let document = distribution.into();
        let tags = crate::manual_guards::tags(&self.state(), &document, None);
        let changes = vec![(String::new(), Change::put(document).with_tags(tags))];
        let ResourcesReceipt { changes, outdated, warnings, receipt, .. } =
            self.apply(changes, &[], query.dry_run, &options).await?;
        Ok(DistributionReceipt { change: changes[0].change, outdated, warnings, receipt })
    }

    /// Deletes a distribution, and everything cached for it.
    pub async fn delete_distribution(
        &self,
        name: DistributionName,
        query: WaitQuery,
    ) -> Result<DistributionReceipt, Error> {
        let change = Change::delete((&name).into());
        let receipt = Some(self.commit(vec![change], &WriteOptions::of(query)?).await?);
        Ok(DistributionReceipt {
            change: view::Change::Deleted,
            outdated: Vec::new(),
            warnings: Vec::new(),
            receipt,
        })
    }

    /// Deletes a definition, and by default waits until that is fenced.
    pub async fn delete_definition(
        &self,
        definition: &Definition,
        query: WaitQuery,
    ) -> Result<Receipt, Error> {
        let options = WriteOptions::of_purge(query, Level::Fenced)?;
        self.commit(vec![Change::delete(definition.into())], &options).await
    }

    fn shown(&self, document: &Document, secrets: bool) -> Option<Arc<Distribution>> {
        let document = if secrets { document.clone() } else { self.hide_secrets(document) };
        document.as_distribution().cloned()
    }
}

/// The problem of an origin of `site` whose `via` names no node of the mesh.
pub(crate) fn lost_via(state: &control::State, site: &model::Distribution) -> Option<String> {
    let mut relayed = site.origins.iter().filter(|origin| !origin.via.is_empty());
    let lost = relayed.find(|origin| !state.roster().any(|it| it.is_among(&origin.via)))?;
    let names = Vec::from_iter(lost.via.iter().map(ToString::to_string)).join(", ");
    Some(format!(
        "no node reaches the origin {}, since the mesh has no {names}: apply the site with the via \
         of the node that has it now",
        lost.server()
    ))
}
