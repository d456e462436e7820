//! Says how requests for a URL are handled, without asking the origin. The nodes run the steps.

use std::net::IpAddr;

use http::{HeaderMap, HeaderName, HeaderValue, Method};
use model::Url;
use model::evidence::Area;
use model::explanation::Decision;
use wire::explain::{ExplainRequest, Explanation, HeaderLines};

use crate::error::Error;
use crate::session::Session;
use crate::view::Handling;

impl Session {
    /// The steps, the behavior and the cache key of a request, and the advice that covers it.
    pub async fn handling(
        &self,
        (method, url): (&Method, &str),
        headers: &str,
        address: Option<IpAddr>,
    ) -> Result<Handling, Error> {
        let host = Url::parse(url)?.authority.host;
        self.require_host(&host)?;
        let site = self.state().distribution_for(&host).map(|site| site.name.clone());
        let site = site.ok_or_else(|| Error::Invalid(format!("no site is for {host}")))?;
        let request = ExplainRequest {
            method: method.to_string(),
            url: url.to_owned(),
            headers: header_lines("fields", headers.lines())?,
            address,
        };
        let explanation = self.explain(&request, site.as_str()).await?;
        let area = Area {
            distribution: site,
            pattern: explanation.pattern.clone(),
            directory: explanation.directory.clone(),
        };
        let (report, ..) = self.replay().await;
        let covering = report
            .advice
            .iter()
            .filter(|advice| advice.change.scope().is_some_and(|scope| scope.covers(&area)));
        let advice = covering.map(|one| format!("{}: {}", one.gain, one.change)).collect();
        Ok(Handling::of(explanation, advice))
    }

    /// The explanation of the nearest edge, or else of this node. Any node may be the one that
    /// remembers why the response was not stored.
    async fn explain(&self, request: &ExplainRequest, site: &str) -> Result<Explanation, Error> {
        let mut responses = self.nodes.ask_all(request).await;
        let nearest = self.nearest_edges().into_iter().chain([self.me.name.clone()]);
        let preferred: Vec<_> = nearest.filter_map(|node| responses.remove(&node)).collect();
        let all = preferred.into_iter().chain(responses.into_values()).flatten().flatten();
        // A node that is behind may have the host in a distribution that the token cannot see.
        let mut all = all.filter(|it| it.distribution == site);
        let problem = "no node can explain this request: a CDN passes on neither CONNECT nor TRACE, \
                       and the URL and headers must be within the limits";
        let mut explanation = all.next().ok_or_else(|| Error::Invalid(problem.into()))?;
        if explanation.decision == Decision::Lookup && explanation.not_cached.is_none() {
            explanation.not_cached = all.find_map(|other| other.not_cached);
        }
        Ok(explanation)
    }
}

/// Parses the headers that an operator has given as `key`. No error quotes a value.
pub(super) fn header_lines(
    key: &str,
    lines: impl IntoIterator<Item = impl AsRef<str>>,
) -> Result<HeaderLines, Error> {
    let parse = |line: &str| {
        let (name, value) = line.split_once(':')?;
        let name = HeaderName::try_from(name.trim()).ok()?;
        Some((name, HeaderValue::from_bytes(value.trim().as_bytes()).ok()?))
    };
    let headers: Option<HeaderMap> = lines.into_iter().map(|it| parse(it.as_ref())).collect();
    let expected = || Error::Invalid(format!("{key}: expected `Name: value` for each header"));
    headers.as_ref().map(HeaderLines::of).ok_or_else(expected)
}
