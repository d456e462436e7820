//! Says how requests for a URL are handled, without asking the origin.

use control::State;
use http::HeaderMap;
use model::evidence::{self, Area, KeyPart};
use model::{Attributes, Host, Path, Url};

use crate::error::Error;
use crate::session::Session;
use crate::view::Handling;

impl Session {
    /// The behavior and the cache key of a request, and the advice that covers it.
    pub async fn handling(&self, url: &str, fields: &HeaderMap) -> Result<Handling, Error> {
        let (area, handling) = judge(&self.log.state(), &Url::parse(url)?, fields)?;
        let (report, ..) = self.replay().await;
        let covering = report
            .advice
            .iter()
            .filter(|advice| advice.change.scope().is_some_and(|scope| scope.covers(&area)));
        let advice = covering.map(|one| format!("{}: {}", one.gain, one.change)).collect();
        Ok(Handling { advice, ..handling })
    }
}

fn judge(state: &State, url: &Url, fields: &HeaderMap) -> Result<(Area, Handling), Error> {
    let (host, path) = (Host::parse(&url.authority.to_string())?, Path::parse(&url.target)?);
    let distribution = state.distribution_for(&host);
    let distribution =
        distribution.ok_or_else(|| Error::Invalid(format!("no distribution is for {host}")))?;
    let path = policy::asked(distribution, path);
    let resource = policy::resource(distribution, &path);
    let behavior = distribution.behavior_at(policy::place(distribution, &resource));
    let pattern = behavior.path_pattern.clone();
    let kept = policy::kept_path(&behavior.cache_policy, &resource).unwrap_or(resource);
    let kept = Attributes { distribution: distribution.name.clone(), host, path: kept };
    let beyond = policy::parts(behavior, &kept, fields).into_iter().map(|(part, value)| {
        let value = String::from_utf8_lossy(value);
        match part {
            KeyPart::Query(name) => format!("query {name}={value}"),
            KeyPart::Cookie(name) => format!("cookie {name}={value}"),
            KeyPart::Header(name) | KeyPart::Vary(name) => format!("header {name}={value}"),
            KeyPart::Rest => format!("codings {value}"),
        }
    });
    let key = ["host", "path"].map(str::to_owned).into_iter().chain(beyond).collect();
    let handling = Handling {
        distribution: distribution.name.to_string(),
        behavior: pattern.as_ref().map_or("*", |pattern| pattern.as_str()).to_owned(),
        key,
        advice: Vec::new(),
    };
    let directory = evidence::directory(&path).to_owned();
    Ok((Area { distribution: distribution.name.clone(), pattern, directory }, handling))
}
