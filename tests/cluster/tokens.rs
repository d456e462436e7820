//! Tokens of the mesh: their scope, their revocation, and what an edge may do without one.

use anyhow::{Result, bail, ensure};
use control::Command;
use local::Spec;
use local::client::{self, Call};
use transport::Target;
use wire::backup::ExportKeys;
use wire::hello::Kind;
use wire::query::Request;

use crate::cluster::operator::{Operator, page, site};
use crate::cluster::stage::{DEADLINE, Stage, cast, eventually, long_timeouts, name};
use crate::cluster::strangers::{answer, instance, links, load, submission};

const NODES: [&str; 2] = ["mid-eu-1", "edge-eu-1"];

async fn two_sites(stage: &Stage) -> Result<Operator> {
    let owner = Operator::at(stage, NODES[0]);
    owner.write("all.toml", site(stage, "shop", "") + &site(stage, "blog", ""))?;
    owner.ok("apply -f all.toml").await?;
    Ok(owner)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn token_for_one_site_sees_nothing_of_the_other() -> Result<()> {
    let stage = Stage::set(&long_timeouts(cast(&NODES)), 1).await?;
    let owner = two_sites(&stage).await?;
    owner.ok("purge /of-blog --distribution blog").await?;
    owner.token("blog-cms --can purge --distribution blog").await?;
    let token = owner.token("shop-team --can admin --distribution shop --expires 90d").await?;
    let team = Operator::at(&stage, NODES[1]).with_token(&token);
    let get = async |target: &str| {
        let bearer = format!("Bearer {token}");
        let call =
            Call { headers: &[("authorization", &bearer)], ..Call::get("localhost", target) };
        let body = client::send(team.admin, call, DEADLINE).await?.body;
        anyhow::Ok(String::from_utf8_lossy(&body).into_owned())
    };
    for target in ["/v1/requests?watch=1", "/v1/traffic", "/metrics", "/v1/origins"] {
        eventually(&format!("{target} shows the shop"), async || {
            page(&stage, "blog", "/post").await?;
            page(&stage, "shop", "/cart").await?;
            let text = get(target).await?;
            assert!(!text.contains("blog"), "{target}: {text}");
            ensure!(text.contains("shop"), "{text}");
            Ok(())
        })
        .await?;
    }
    let cached = get("/v1/caches/entries?url=&prefix=true").await?;
    ensure!(cached.contains("shop.example/cart") && !cached.contains("blog"), "{cached}");
    team.write("shop.toml", site(&stage, "shop", "origin_path = '/v2'"))?;
    for words in [
        "get distributions",
        "get resources",
        "invalidations",
        "status",
        "top",
        "advise",
        "audit",
        "token list",
        "explain http://shop.example/cart",
        "trace http://shop.example/cart",
        "apply -f shop.toml --prune",
        "purge /cart",
        "history site shop",
    ] {
        let text = team.json(words).await?.to_string();
        ensure!(!text.contains("blog"), "{words}: {text}");
    }
    ensure!(page(&stage, "blog", "/post").await?.starts_with("/post"), "--prune left it");
    team.write("claim.toml", site(&stage, "shop", "").replace("shop.example", "blog.example"))?;
    for words in
        ["apply -f claim.toml", "explain http://blog.example/", "trace http://blog.example/"]
    {
        team.run(words).await?.refuses(&["not for the host blog.example"])?;
    }
    team.run("purge /post --distribution blog").await?.refuses(&["not for the site"])?;
    team.run("token create more --can read").await?.refuses(&["whole mesh"])?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn revoked_token_is_refused_also_by_a_node_that_never_heard_of_it() -> Result<()> {
    let mut stage = Stage::set(&cast(&NODES), 1).await?;
    let owner = two_sites(&stage).await?;
    let token = owner.token("cms --can purge --distribution shop").await?;
    let cms = Operator::at(&stage, NODES[1]).with_token(&token);
    cms.ok("purge /a").await?;
    cms.run("get distributions").await?.refuses(&["the right read"])?;
    let edge = name(NODES[1]);
    stage.mesh.node(&edge).pause().await?;
    owner.ok("token revoke cms").await?;
    owner.with_token(&token).run("purge /a").await?.refuses(&["revoked"])?;
    stage.kill(&name(NODES[0])).await?;
    stage.mesh.node(&edge).resume()?;
    cms.run("invalidations").await?.refuses(&[])?;
    let audit = Operator::at(&stage, NODES[1]).ok("audit").await?;
    for event in ["purge", "GET /v1/distributions: this needs a token", "GET /v1/invalidations"] {
        ensure!(audit.contains(event) && !audit.contains(&token), "{event}: {audit}");
    }
    let secret = token.trim_start_matches("shoal_");
    for node in NODES {
        let found = tokio::process::Command::new("grep")
            .args(["-rq", secret])
            .arg(stage.directory().join(node))
            .status()
            .await?;
        ensure!(found.code() == Some(1), "{node} has stored the secret");
    }
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn edge_changes_nothing_by_itself_once_tokens_are_required() -> Result<()> {
    let mut specs = cast(&NODES);
    specs.push(Spec::new("edge-eu-2", "eu", "edge"));
    let mut stage = Stage::set(&specs, 1).await?;
    let owner = two_sites(&stage).await?;
    let edge = Operator::at(&stage, NODES[1]);
    edge.ok("kv put moved /a /b").await?;
    owner.ok("token require").await?;
    let (writer, reader) =
        (owner.token("ci --can write").await?, owner.token("r --can read").await?);
    for words in ["delete site blog", "token require --off", "token create x --can admin"] {
        edge.run(words).await?.refuses(&["is an edge", "requires tokens"])?;
    }
    edge.ok("purge /a --distribution shop").await?;
    edge.with_token(&reader).run("kv put moved /a /c").await?.refuses(&["the right write"])?;
    edge.with_token(&writer).ok("kv put moved /a /c").await?;

    let stolen = name("edge-eu-2");
    stage.kill(&stolen).await?;
    let thief = links(load(&stage, stolen.as_str())?, instance(&stage, stolen.as_str())?)?;
    for node in stage.running() {
        let (to, delete) = (
            Target::Seed(node.mesh_address),
            Command::delete(&"shop".parse::<model::DistributionName>()?),
        );
        let Err(refusal) = answer(&thief, &to, submission(delete)).await? else { bail!("taken") };
        ensure!(refusal.contains("requires tokens"), "{refusal}");
        let export = ExportKeys { recipient: String::new(), vault: Default::default() };
        let refusal = thief.call(&to, Kind::Query, Request::of(&export).encode(), DEADLINE).await;
        ensure!(format!("{refusal:?}").contains("only regionals and shields"), "{refusal:?}");
    }
    let denied = owner.ok("audit --actor edge-eu-2").await?;
    ensure!(denied.contains("denied") && denied.contains("shop deleted"), "{denied}");
    // Its own membership stays its business.
    owner.ok("delete node edge-eu-2 --force").await?;
    stage.revive(&stolen).await?;
    stage.settled(1).await?;
    owner.ok("delete site blog").await?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_a_token_creates_belongs_to_its_site_on_every_node() -> Result<()> {
    let stage = Stage::set(&long_timeouts(cast(&NODES)), 1).await?;
    let owner = two_sites(&stage).await?;
    let token = owner.token("shop-team --can write --distribution shop").await?;
    let team = Operator::at(&stage, NODES[1]).with_token(&token);
    let office = "\n[[distribution.rules]]\nwhen = { address_set = 'office' }\nblock = true\n\
                  [[address_set]]\nname = 'office'\n";
    for shop in [site(&stage, "shop", "") + office, site(&stage, "shop", "")] {
        team.write("shop.toml", shop)?;
        team.ok("apply -f shop.toml").await?;
    }
    let shown = owner.ok("get address-sets").await?;
    ensure!(shown.contains("# owner shop"), "{shown}");
    owner.write("blog.toml", site(&stage, "blog", "") + office)?;
    owner.run("apply -f blog.toml").await?.refuses(&["another site owns"])?;
    team.ok("apply -f shop.toml --prune").await?;
    owner.ok("apply -f blog.toml").await?;
    stage.end().await
}
