//! Reads and writes configurations in the table of resources: each as a document with a record.

use std::sync::Arc;

use control::{Change, Condition, Refusal, State};
use model::resource::{Document, Key, Kind, Record, Resource, ResourceTags};
use model::{Distribution, Right};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::call::{Call, stale};
use crate::error::{Error, Result};
use crate::translate::{Context, Scope};
use crate::{id, json};

/// Characters of a name or a caller reference, and of a comment.
pub(crate) const TEXT_CHARS_MAX: usize = 128;
/// Differences that an error names.
const NAMED_MAX: usize = 3;

/// The codes of a kind's errors.
pub(crate) struct Codes {
    pub(crate) missing: &'static str,
    pub(crate) exists: &'static str,
    pub(crate) in_use: &'static str,
    pub(crate) too_many: &'static str,
}

/// The configuration of a kind of resource that has an id.
pub(crate) trait Config:
    Clone + Default + Serialize + DeserializeOwned + Send + Sync
{
    /// The native kind.
    const KIND: Kind;
    /// Its element, to which `Config` and `List` are added: `CachePolicy`.
    const NAME: &'static str;
    const CODES: Codes;

    fn new_id(random: u128) -> String {
        id::uuid(random)
    }

    /// Its `Name` and its `CallerReference`, as far as it has them.
    fn identity(&mut self) -> [Option<&mut String>; 2];

    /// Fills in defaults, and checks quotas and what may not differ from `before`.
    fn prepare(&mut self, _before: Option<&Self>) -> Result<()> {
        Ok(())
    }

    /// The keys of its native document.
    fn translate(&self, cx: &mut Context<'_>) -> Result<Value>;

    /// See [`crate::derive`].
    fn derive(document: &Document, earlier: Self, cx: &mut Context<'_>) -> Self;

    /// Takes its secrets from `document`, or removes them if there is none.
    fn set_secrets(&mut self, _document: Option<&Document>) {}

    /// Whether a resource of its native kind with this record is one of these.
    fn includes(_record: Option<&Record>) -> bool {
        true
    }

    /// Those that AWS manages, by their ids.
    fn managed() -> Vec<(&'static str, Self)> {
        Vec::new()
    }

    /// What must be written together with `document`.
    fn companions(_document: &Document, _uses: &[Key], _state: &State) -> Vec<Change> {
        Vec::new()
    }

    fn check_deletion(_view: &View<Self>, _state: &State) -> Result<()> {
        Ok(())
    }
}

/// A resource as the API shows it.
pub(crate) struct View<C> {
    pub(crate) id: String,
    pub(crate) config: C,
    pub(crate) etag: String,
    pub(crate) created: String,
    pub(crate) modified: String,
    /// `None` for a managed one.
    pub(crate) row: Option<Resource>,
}

impl Codes {
    pub(crate) fn missing(&self, kind: Kind, id: &str) -> Error {
        Error::new(
            self.missing,
            format!("there is no {} with the id {id}", kind.name().replace('_', " ")),
        )
    }

    /// Makes `changes`, of which the first may create its resource.
    pub(crate) async fn write(&self, call: &Call<'_>, changes: Vec<Change>) -> Result<()> {
        let created =
            changes.first().map(Change::key).filter(|it| call.state.resource(it).is_none());
        if let Some(kind) = created.as_ref().map(Key::kind) {
            Error::at_most(self.too_many, kind.plural(), call.state.count(kind) + 1, kind.limit())?;
        }
        call.session.write(changes).await.map_err(|error| match &error {
            manage::Error::Refused(Refusal::RecordTaken(key)) => {
                let id = id::of(key.kind(), key.name());
                Error::new(self.exists, format!("{id} has this Name or CallerReference already"))
            }
            manage::Error::Exists(_) => Error::new(self.exists, error),
            manage::Error::Refused(
                Refusal::DistributionChanged(_)
                | Refusal::DefinitionChanged(_)
                | Refusal::ResourceChanged(_),
            ) => {
                created.map_or_else(stale, |it| Error::new(self.exists, format!("the {it} exists")))
            }
            manage::Error::Refused(
                Refusal::DefinitionUsed { .. } | Refusal::ResourceUsed { .. },
            ) => Error::new(self.in_use, error),
            _ => error.into(),
        })
    }
}

/// The ids of all resources of a kind, without the managed ones.
pub(crate) fn ids<C: Config>(state: &State) -> Vec<String> {
    let all = state.documents(C::KIND).filter(|it| C::includes(state.record_of(&it.key())));
    all.map(|document| id::of(C::KIND, document.name())).collect()
}

pub(crate) fn find<C: Config>(call: &Call<'_>, id: &str) -> Result<View<C>> {
    if let Some((_, config)) = C::managed().into_iter().find(|(own, _)| *own == id) {
        let (etag, time) = (id::short('E', 0), id::timestamp(0));
        return Ok(View {
            id: id.into(),
            config,
            etag,
            created: time.clone(),
            modified: time,
            row: None,
        });
    }
    let row = id::key(C::KIND, id).and_then(|key| call.state.resource(&key));
    let row = row.filter(|row| C::includes(row.record.as_deref()));
    Ok(view(call, row.ok_or_else(|| C::CODES.missing(C::KIND, id))?))
}

pub(crate) async fn create<C: Config>(
    call: &Call<'_>,
    mut config: C,
    tags: Option<ResourceTags>,
) -> Result<View<C>> {
    call.session.require_mesh(Right::Write)?;
    config.prepare(None)?;
    let id = C::new_id(call.session.host.dice());
    let key = id::key(C::KIND, &id).ok_or_else(|| C::CODES.missing(C::KIND, &id))?;
    put(call, (&key, None), config, tags).await
}

pub(crate) async fn update<C: Config>(call: &Call<'_>, id: &str, mut config: C) -> Result<View<C>> {
    let known = find::<C>(call, id)?;
    let row = writable(call, &known)?;
    config.prepare(Some(&known.config))?;
    put(call, (&row.document.key(), Some(row)), config, None).await
}

pub(crate) async fn delete<C: Config>(call: &Call<'_>, id: &str) -> Result<()> {
    let known = find::<C>(call, id)?;
    let row = known.row.as_ref().ok_or_else(|| managed("IllegalDelete"))?;
    call.check_etag(&known.etag)?;
    C::check_deletion(&known, &call.state)?;
    let change = Change::delete(row.document.key()).only_if(Condition::Version(row.version));
    C::CODES.write(call, vec![change]).await
}

/// The change that writes `config` in place of `row`.
pub(crate) fn change<C: Config>(
    call: &Call<'_>,
    (key, row): (&Key, Option<&Resource>),
    mut config: C,
) -> Result<(Change, Resource)> {
    let mut cx = Context::new(key, Scope::Mesh(&call.state));
    let keys = config.translate(&mut cx)?;
    cx.unsupported.first().cloned().map_or(Ok(()), Err)?;
    let document = cx.document(keys)?;
    let [name, caller_reference] = config.identity().map(|it| it.cloned().unwrap_or_default());
    check_text("Name", &name)?;
    check_text("CallerReference", &caller_reference)?;
    config.set_secrets(None);
    let record = Arc::new(Record {
        shape: C::NAME.to_owned(),
        config: json!(config).to_string(),
        name,
        caller_reference,
        uses: cx.uses,
        warnings: cx.warnings,
        ..next_record(call, row)
    });
    let condition = row.map_or(Condition::Absent, |row| Condition::Version(row.version));
    let change = Change::put(document.clone()).with_record(Some(record.clone())).only_if(condition);
    Ok((change, written(call, document, record)))
}

/// A record with the times and the revision that follow those of `row`.
pub(crate) fn next_record(call: &Call<'_>, row: Option<&Resource>) -> Record {
    let known = row.and_then(|row| row.record.as_deref());
    Record {
        created: known.map(|it| it.created).or(row.and_then(|it| it.time)).unwrap_or(call.now()),
        revision: known.map_or(0, |record| record.revision) + 1,
        ..Record::default()
    }
}

/// A row as it is written. This node may not have it yet, or a later one already.
pub(crate) fn written(call: &Call<'_>, document: Document, record: Arc<Record>) -> Resource {
    Resource {
        kind: document.kind(),
        id: String::new(),
        name: document.name().to_owned(),
        version: model::resource::Version(0),
        tags: ResourceTags::new(),
        author: None,
        time: Some(call.now()),
        document,
        record: Some(record),
    }
}

/// The row of a resource that the client may replace: it knows the ETag, and all that would be
/// lost.
fn writable<'a, C: Config>(call: &Call<'_>, known: &'a View<C>) -> Result<&'a Resource> {
    let row = known.row.as_ref().ok_or_else(|| managed("IllegalUpdate"))?;
    call.check_etag(&known.etag)?;
    check_lossless(call, &known.config, row).map(|()| row)
}

/// Refuses to replace a document that has more than its configuration shows.
pub(crate) fn check_lossless<C: Config>(call: &Call<'_>, config: &C, row: &Resource) -> Result<()> {
    if row.record.as_ref().is_some_and(|record| !record.is_outdated) {
        return Ok(());
    }
    let key = row.document.key();
    let mut cx = Context::new(&key, Scope::Mesh(&call.state));
    let mut lost = match config.translate(&mut cx).and_then(|keys| cx.document(keys)) {
        Ok(again) => manage::difference::between(&comparable(&row.document), &comparable(&again)),
        Err(error) => vec![error.message],
    };
    lost.truncate(NAMED_MAX);
    let message = format!(
        "the {key} has settings that this API cannot express, and would lose them ({}): change it \
         with `shoal apply`",
        lost.join("; ")
    );
    lost.is_empty().then_some(()).ok_or_else(|| Error::new("IllegalUpdate", message))
}

/// An ETag for `content`. It is keyed, and so says nothing about the secrets in that.
pub(crate) fn etag(call: &Call<'_>, content: &impl Serialize) -> String {
    let mac =
        call.state.secret().mac("cloudfront etag 1", &[json!(content).to_string().as_bytes()]);
    id::short('E', u128::from_be_bytes(mac))
}

pub(crate) fn check_text(member: &str, text: &str) -> Result<()> {
    let what = format!("characters of {member}");
    Error::at_most("InvalidArgument", &what, text.chars().count(), TEXT_CHARS_MAX)
}

/// Checks that an update has the `CallerReference` with which its resource was created.
pub(crate) fn keep_reference(given: &str, before: Option<&String>) -> Result<()> {
    let error = || Error::new("IllegalUpdate", "CallerReference cannot be changed");
    before.is_none_or(|before| before == given).then_some(()).ok_or_else(error)
}

async fn put<C: Config>(
    call: &Call<'_>,
    target: (&Key, Option<&Resource>),
    config: C,
    tags: Option<ResourceTags>,
) -> Result<View<C>> {
    let (change, row) = change(call, target, config)?;
    let uses = row.record.as_ref().map_or(&[][..], |record| &record.uses);
    let companions = C::companions(&row.document, uses, &call.state);
    C::CODES.write(call, [vec![change.with_tags(tags)], companions].concat()).await?;
    Ok(view(call, dated(call, row)))
}

/// A `row` that was just written, with the time that the log has for it, which later reads show.
pub(crate) fn dated(call: &Call<'_>, row: Resource) -> Resource {
    let stored = call.session.log.state().resource(&row.document.key());
    let time = stored.filter(|stored| stored.record == row.record).and_then(|stored| stored.time);
    Resource { time: time.or(row.time), ..row }
}

fn view<C: Config>(call: &Call<'_>, row: Resource) -> View<C> {
    let record = row.record.as_deref().filter(|record| record.shape == C::NAME);
    let earlier = record.and_then(|record| json::read_record::<C>(&record.config));
    let mut config = match earlier {
        Some(current) if record.is_some_and(|record| !record.is_outdated) => current,
        earlier => {
            let earlier = earlier.unwrap_or_else(|| {
                let mut blank = C::default();
                blank.identity().into_iter().flatten().for_each(|text| text.clone_from(&row.name));
                blank
            });
            let key = row.document.key();
            C::derive(&row.document, earlier, &mut Context::new(&key, Scope::Mesh(&call.state)))
        }
    };
    match call.session.require(Right::Write) {
        Ok(()) => config.set_secrets(Some(&row.document)),
        Err(_) => config.set_secrets(Some(&row.document.without_secrets())),
    }
    let time = row.time.unwrap_or_default();
    View {
        id: id::of(C::KIND, &row.name),
        config,
        etag: etag(call, &(&row.document, record.map(|it| (it.revision, &it.config)))),
        created: id::timestamp(record.map_or(time, |record| record.created)),
        modified: id::timestamp(time),
        row: Some(row),
    }
}

/// Without the differences that have no effect.
fn comparable(document: &Document) -> Document {
    let Some(site) = document.as_distribution() else { return document.clone() };
    let mut site = Distribution::clone(site);
    site.custom_error_responses.sort_by_key(|custom| custom.error_code);
    site.aliases.sort();
    site.http_version.get_or_insert_default();
    site.viewer_certificate.get_or_insert_default();
    site.into()
}

fn managed(code: &'static str) -> Error {
    Error::new(code, "this policy is managed, and cannot be changed: create one of your own")
}
