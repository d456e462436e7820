//! Says how requests for a URL are handled, without asking the origin.

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use http::HeaderMap;
use manage::view::Handling;
use model::evidence::{self, Area, KeyPart};
use model::{Attributes, Host, Path};

use crate::admin_backend::{AdminBackend, Answer, advice};
use crate::mesh::origins::parts;

pub(super) fn of(
    backend: &AdminBackend,
    url: &str,
    fields: HeaderMap,
) -> BoxFuture<'static, Answer<Handling>> {
    match judge(backend, url, &fields) {
        Ok((area, handling)) => {
            let collected = advice::collect(backend);
            async move {
                let (report, ..) = collected.await;
                let advice = report.advice.iter().filter(|advice| {
                    advice.change.scope().is_some_and(|scope| scope.covers(&area))
                });
                let advice = advice.map(|one| format!("{}: {}", one.gain, one.change)).collect();
                Ok(Handling { advice, ..handling })
            }
            .boxed()
        }
        Err(mistake) => ready(Err(mistake)).boxed(),
    }
}

fn judge(backend: &AdminBackend, url: &str, fields: &HeaderMap) -> Answer<(Area, Handling)> {
    let (_, host, path) = parts(url)?;
    let host = Host::parse(&host).map_err(|invalid| invalid.to_string())?;
    let path = Path::parse(&path).map_err(|invalid| invalid.to_string())?;
    let state = backend.follow.replica.state();
    let distribution = state.distribution_for(&host);
    let distribution = distribution.ok_or_else(|| format!("no distribution is for {host}"))?;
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
            KeyPart::Header(name) | KeyPart::Vary(name) => format!("field {name}={value}"),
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
