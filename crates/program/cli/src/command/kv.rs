//! `shoal kv`: key-value stores, which functions read.

mod file;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{bail, ensure};
use clap::Subcommand;
use http::Method;
use manage::view::{Status, StoreContent, StoreRequest, Stores};
use model::DefinitionName;
use model::limits::functions::STORE_BYTES_MAX;
use serde_json::Value;
use terminal::output::inline;

use crate::client::{Admin, Change, Globals, Refused, Retry, Writer};

const DEADLINE: Duration = Duration::from_secs(30);
/// Bytes of keys and values that one command of an import has before protocol 4.
const COMMAND_BYTES: usize = 1 << 20;

/// Read and change the key-value stores of functions.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    what: What,
}

#[derive(Subcommand)]
enum What {
    /// Set a value. The store is created if it does not exist.
    Put {
        /// The store.
        store: DefinitionName,
        /// The key, up to 512 bytes.
        key: String,
        /// The value, up to 1 KB.
        value: String,
        #[command(flatten)]
        retry: Retry,
    },
    /// Set all values in a JSON file, or none if they do not fit.
    ///
    /// The file has CloudFront's form, {"data": [{"key": "a", "value": "b"}]}, or is the output of
    /// `shoal kv get STORE --json`.
    Import {
        /// The store.
        store: DefinitionName,
        /// The file, or - for standard input.
        file: PathBuf,
        #[command(flatten)]
        retry: Retry,
    },
    /// Show the stores, the content of one, or a single value.
    #[command(visible_alias = "list")]
    Get {
        /// The store.
        store: Option<DefinitionName>,
        /// The key.
        key: Option<String>,
    },
    /// Remove a key.
    Delete {
        /// The store.
        store: DefinitionName,
        /// The key.
        key: String,
        #[command(flatten)]
        retry: Retry,
    },
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    let admin = &globals.admin;
    match arguments.what {
        What::Put { store, key, value, retry } => {
            let receipt =
                change(&store, [(key, Some(value))].into(), &mut retry.writer(admin)).await?;
            globals.show(&receipt, || "all nodes have it\n")?;
        }
        What::Delete { store, key, retry } => {
            let receipt = change(&store, [(key, None)].into(), &mut retry.writer(admin)).await?;
            globals.show(&receipt, || "no node has it any more\n")?;
        }
        What::Import { store, file, retry } => {
            let data = file::read(&file)?;
            let count = data.len();
            let receipt = import(&store, data, &mut retry.writer(admin), admin).await?;
            globals.show(&receipt, || format!("all nodes have {count} values\n"))?;
        }
        What::Get { store: None, .. } => {
            let stores: Stores = admin.get("/v1/stores", DEADLINE).await?;
            let line = |one: &manage::view::StoreStatus| {
                format!("{}: {} keys, {} bytes\n", one.name, one.keys, one.bytes)
            };
            globals.show(&stores, || stores.stores.iter().map(line).collect::<String>())?;
        }
        What::Get { store: Some(store), key } => {
            let mut content: StoreContent =
                admin.get(&format!("/v1/stores/{store}"), DEADLINE).await?;
            if let Some(key) = key {
                let Some(value) = content.values.remove(&key) else {
                    bail!("{store} has no {key}")
                };
                globals.show_content(&value, format!("{value}\n"))?;
            } else {
                let line = |(key, value)| format!("{}\t{}\n", inline(key), inline(value));
                globals.show(&content, || content.values.iter().map(line).collect::<String>())?;
            }
        }
    }
    Ok(())
}

async fn import(
    store: &DefinitionName,
    data: BTreeMap<String, String>,
    writer: &mut Writer<'_>,
    admin: &Admin,
) -> anyhow::Result<Value> {
    let all = data.iter().map(|(key, value)| (key.clone(), Some(value.clone()))).collect();
    match change(store, all, writer).await {
        Err(error)
            if matches!(Refused::code_of(&error), Some("too-large" | "unacceptable"))
                && !has_protocol_4(admin).await? => {}
        outcome => return outcome,
    }
    // Nodes of earlier releases take 4 MiB at once. The store is checked first, so that only a
    // failure of the mesh can leave a part.
    let mut after = match admin.get(&format!("/v1/stores/{store}"), DEADLINE).await {
        Ok(StoreContent { values }) => values,
        Err(error) if Refused::code_of(&error) == Some("no-such-definition") => BTreeMap::new(),
        Err(error) => return Err(error),
    };
    after.extend(data.clone());
    let total: usize = after.iter().map(|(key, value)| key.len() + value.len()).sum();
    ensure!(total <= STORE_BYTES_MAX, "store: it would have more than 5 MB");
    let (mut values, mut bytes) = (BTreeMap::new(), 0);
    for (key, value) in data {
        bytes += key.len() + value.len();
        values.insert(key, Some(value));
        if bytes > COMMAND_BYTES {
            change(store, std::mem::take(&mut values), writer).await?;
            bytes = 0;
        }
    }
    change(store, values, writer).await
}

async fn has_protocol_4(admin: &Admin) -> anyhow::Result<bool> {
    let status: Status = admin.get("/v1/status", DEADLINE).await?;
    Ok(status.nodes.iter().all(|node| node.protocol >= Some(4)))
}

async fn change(
    store: &DefinitionName,
    values: BTreeMap<String, Option<String>>,
    writer: &mut Writer<'_>,
) -> anyhow::Result<Value> {
    let change = Change::new(Method::POST, &format!("/v1/stores/{store}?wait=applied"));
    Ok(writer.send(&change.json(&StoreRequest { values })?).await?.answer)
}
