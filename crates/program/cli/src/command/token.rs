//! `shoal token`: creates, lists and revokes tokens for the admin API.

use std::time::Duration;

use anyhow::ensure;
use clap::Subcommand;
use http::Method;
use manage::view::{CreatedToken, ExistingKey, TokenRequest, TokenStatus, Tokens};
use model::{DefinitionName, DistributionName, MeshSettings, Right, TokenSecret, duration};
use terminal::output;
use terminal::table::{Fit, Table};

use crate::client::{Change, Globals, Retry, from_value};
use crate::command::{warnings, when};

const DEADLINE: Duration = Duration::from_secs(30);

/// Create, list and revoke tokens for people and pipelines.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    what: What,
}

#[derive(Subcommand)]
enum What {
    /// Create a token that works on every node, and print it once.
    Create(Create),
    /// List the tokens, without their secrets.
    #[command(visible_alias = "get")]
    List,
    /// Revoke a token. Once this returns, no node accepts it.
    Revoke {
        /// Its name.
        name: String,
        #[command(flatten)]
        retry: Retry,
    },
    /// Refuse changes from nodes that are only edges, unless they show their caller's token.
    ///
    /// Then a stolen edge is no administrator. Token files of regionals and shields keep working.
    Require {
        /// Let every node take every command again.
        #[arg(long)]
        off: bool,
        #[command(flatten)]
        retry: Retry,
    },
}

#[derive(clap::Args)]
struct Create {
    /// The name under which its changes are recorded.
    name: DefinitionName,
    /// Its rights: read, purge, write (includes read), admin (includes all).
    #[arg(long, value_name = "RIGHTS", value_delimiter = ',', required = true)]
    can: Vec<Right>,
    /// Limit it to this site; may be repeated. By default it is for the whole mesh.
    #[arg(long = "site", visible_alias = "distribution", value_name = "NAME|DOMAIN")]
    #[arg(value_delimiter = ',')]
    distribution: Vec<DistributionName>,
    /// How long it is valid, such as 90d. By default, as long as the token that creates it.
    #[arg(long, value_name = "TIME", value_parser = duration::seconds)]
    expires: Option<u64>,
    /// Print an access key id and a secret, with which AWS clients can use CloudFront's API.
    #[arg(long)]
    aws: bool,
    /// Register the existing access key in this AWS credentials file for CloudFront's API, so that
    /// one key works for AWS and for Shoal. Every voter then keeps its secret.
    #[arg(long, value_name = "FILE", conflicts_with = "aws")]
    aws_key_file: Option<std::path::PathBuf>,
    /// The profile in that file [default: default].
    #[arg(long, value_name = "NAME", requires = "aws_key_file")]
    aws_profile: Option<String>,
    #[command(flatten)]
    retry: Retry,
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    match arguments.what {
        What::Create(arguments) => create(arguments, globals).await,
        What::List => {
            let tokens: Tokens = globals.admin.get("/v1/tokens", DEADLINE).await?;
            globals.show(&tokens, || list(&tokens))
        }
        What::Revoke { name, retry } => {
            ensure!(
                TokenSecret::parse(&name).is_none(),
                "expected the name of the token, as `shoal token list` shows it, not its secret"
            );
            let name: DefinitionName = name.parse()?;
            let change = Change::new(Method::DELETE, &format!("/v1/tokens/{name}"));
            let done =
                retry.writer(&globals.admin).send_fenced(&change, "accept the token").await?;
            globals.show(&done.answer, || {
                format!("token {name} revoked: no node accepts it any more\n")
            })
        }
        What::Require { off, retry } => {
            let settings = MeshSettings { require_tokens: !off };
            let change = Change::new(Method::PUT, "/v1/mesh-settings").json(&settings)?;
            let done =
                retry.writer(&globals.admin).send_fenced(&change, "use the old setting").await?;
            globals.show(&done.answer, || format!("{}\n", requirement(!off)))
        }
    }
}

async fn create(arguments: Create, globals: &Globals) -> anyhow::Result<()> {
    let Create { name, can, distribution, expires, aws, aws_key_file, aws_profile, retry } =
        arguments;
    let access_key = aws_key_file.map(|file| existing_key(file, aws_profile)).transpose()?;
    let request = TokenRequest {
        name: name.clone(),
        can: can.into_iter().collect(),
        distributions: (!distribution.is_empty()).then(|| distribution.into_iter().collect()),
        lasts_seconds: expires,
        aws,
        access_key,
    };
    let change = Change::new(Method::POST, "/v1/tokens").json(&request)?;
    let written = retry.writer(&globals.admin).send(&change).await?;
    ensure!(
        !written.is_earlier,
        "the secret is shown only once: run `shoal token revoke {name}`, and create it again"
    );
    let created: CreatedToken = from_value(&written.answer)?;
    if let Some(key) = &request.access_key {
        warnings::print(&created.warnings);
        let [_, can, scope, ..] = row(&created.token);
        let text =
            format!("token {name} has the access key {}, and can {can} (sites: {scope})\n", key.id);
        return globals.show(&written.answer, || text);
    }
    if !globals.json {
        warnings::print(&created.warnings);
        let [_, can, scope, expires, _] = row(&created.token);
        let usage = match aws {
            true => {
                "Export both, any AWS_DEFAULT_REGION, and AWS_ENDPOINT_URL_CLOUDFRONT with the URL \
                 of an admin port."
            }
            false => "Use it with --admin-token-file FILE or SHOAL_ADMIN_TOKEN.",
        };
        output::note(format!(
            "token {name} can {can} (sites: {scope}; expires: {expires})\n\
             It is shown only now. {usage}"
        ));
    }
    globals.show(&written.answer, || match &created.access_key_id {
        Some(id) => format!("AWS_ACCESS_KEY_ID={id}\nAWS_SECRET_ACCESS_KEY={}\n", created.secret),
        None => format!("{}\n", created.secret),
    })
}

fn existing_key(file: std::path::PathBuf, profile: Option<String>) -> anyhow::Result<ExistingKey> {
    let profile = profile.unwrap_or_else(|| "default".to_owned());
    let key = text::aws::AwsCredentials::file(file, profile).current()?;
    ensure!(
        key.session_token.is_none(),
        "this key is temporary: register one without a session token"
    );
    Ok(ExistingKey { id: key.id.clone(), secret: key.secret.clone() })
}

fn list(Tokens { tokens, require_tokens }: &Tokens) -> String {
    let headings = ["NAME", "CAN", "SITES", "EXPIRES (UTC)", "CREATED BY"];
    let mut table = Table::new(headings.map(|heading| (heading, Fit)));
    tokens.iter().for_each(|token| table.row(row(token)));
    let table = match tokens.is_empty() {
        true => "no tokens: create one with shoal token create NAME --can RIGHTS\n".to_owned(),
        false => table.to_string(),
    };
    format!("{table}\n{}\n", requirement(*require_tokens))
}

fn row(token: &TokenStatus) -> [String; 5] {
    let can: Vec<_> = token.can.iter().map(|right| right.as_str()).collect();
    let scope = token
        .distributions
        .as_ref()
        .map(|names| names.iter().map(DistributionName::as_str).collect::<Vec<_>>().join(", "));
    let expires = token.expires.map_or("never".into(), |at| when::date(Duration::from_secs(at)));
    [
        token.name.clone(),
        can.join(", "),
        scope.unwrap_or_else(|| "all".into()),
        if token.expired { format!("{expires} (expired)") } else { expires },
        token.author.clone().unwrap_or_else(|| "-".into()),
    ]
}

fn requirement(require_tokens: bool) -> &'static str {
    match require_tokens {
        true => "nodes that are only edges need their caller's token for changes",
        false => "every node can change the mesh: `shoal token require` takes that from edges",
    }
}
