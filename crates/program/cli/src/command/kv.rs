//! `shoal kv`: key-value stores, which functions read.

mod file;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::bail;
use clap::Subcommand;
use http::Method;
use manage::view::{StoreContent, StoreRequest, Stores};
use model::DefinitionName;
use serde_json::Value;
use terminal::output::inline;

use crate::client::{Change, Globals, Retry, Writer};

const DEADLINE: Duration = Duration::from_secs(30);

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
            let values = data.into_iter().map(|(key, value)| (key, Some(value))).collect();
            let receipt = change(&store, values, &mut retry.writer(admin)).await?;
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

async fn change(
    store: &DefinitionName,
    values: BTreeMap<String, Option<String>>,
    writer: &mut Writer<'_>,
) -> anyhow::Result<Value> {
    let change = Change::new(Method::POST, &format!("/v1/stores/{store}?wait=applied"));
    Ok(writer.send(&change.json(&StoreRequest { values })?).await?.answer)
}
