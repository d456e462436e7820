//! A mesh with every kind of resource is destroyed and restored; `age` opens its backup.

use std::sync::{Arc, Mutex};

use model::resource::Kind;

use super::*;
use crate::clients::pebble::{Open, Pebble};
use crate::cluster::operator::Operator;
use crate::cluster::stage::{cast, name};

const NODES: [&str; 2] = ["mid-eu-1", "edge-eu-1"];
const HTTPS: &str = "[https]\nlisten = '127.0.0.1:0'\n";
const RESTORE: &str = "restore backup.age --passphrase-file passphrase";
const IMPORT_COUNTRIES: &str = "import countries countries.csv";
const FUNCTION: &str = "import cf from 'cloudfront';
async function handler(event) {
    return { statusCode: 200, body: 'STAGE ' + await cf.kvs().get('greeting') };
}";
const DEFINITIONS: &str = r#"
[[public_key]]
name = "signer"
pem_file = "signer.pub"
[[key_group]]
name = "signers"
keys = ["signer"]
[[field_level_encryption]]
name = "cards"
public_key = "signer"
provider = "shop"
fields = ["card"]
[[real_time_log_config]]
name = "requests"
sampling_rate = 1
fields = ["timestamp"]
[[real_time_log_config.end_points]]
stream_type = "Kinesis"
kinesis_stream_config = { stream_arn = "arn:aws:kinesis:eu-central-1:123456789012:stream/requests" }
[[cache_policy]]
name = "pages"
[[origin_request_policy]]
name = "plain"
[[response_headers_policy]]
name = "branding"
custom_headers = [{ header = "X-Brand", value = "reef", override = true }]
[[address_set]]
name = "office"
addresses = ["192.0.2.0/24"]
[[notification]]
name = "ops"
url = "http://127.0.0.1:1/"
[[dns_provider]]
name = "main"
kind = "program"
name_servers = ["127.0.0.1:1"]
[[redirect_list]]
name = "moved"
redirects = [{ from = "/old", to = "/new" }]
"#;
const ACCESS_CONTROL: &str = "<OriginAccessControlConfig><Name>files</Name>\
    <SigningProtocol>sigv4</SigningProtocol><SigningBehavior>always</SigningBehavior>\
    <OriginAccessControlOriginType>s3</OriginAccessControlOriginType></OriginAccessControlConfig>";
/// `age` reads a passphrase only from a terminal.
const DECRYPT: &str = "script -qec 'age -d -o backup.json backup.age' /dev/null < passphrase";

#[test]
fn destroyed_mesh_serves_the_same_after_a_restore() {
    with_all(&["pebble", "age", "script"], async || {
        let config = format!("{HTTPS}[admin]\nallow_key_export = true\n");
        let mut old = Stage::set_with(&cast(&NODES), 1, &config).await?;
        let doors = Arc::new(Mutex::new(vec![old.mesh.edges()[0].https()?]));
        let pebble = Pebble::start(Open::Https, &doors).await?;
        let owner = Operator { directory: pebble.path(""), ..Operator::at(&old, NODES[0]) };
        let token = fill(&old, &owner, &pebble).await?;
        is_served(&old, &name(NODES[1]), &pebble.path("root.pem")).await?;
        let (before, saved) = (answers(&old, &owner).await?, resources(&owner).await?);
        let kinds = Kind::ALL.iter().map(|kind| format!("\"{kind}\""));
        ensure!(
            kinds.into_iter().all(|kind| saved.iter().any(|it| it.starts_with(&kind))),
            "{saved:?}"
        );
        owner.ok("backup backup.age --passphrase-file passphrase").await?;
        owner.ok("backup public.age --passphrase-file passphrase --without-keys").await?;
        let opened = run("sh", &["-c", DECRYPT], &owner.directory).await?;
        let json = fs::read(pebble.path("backup.json")).with_context(|| format!("{opened:?}"))?;
        let json: Value = serde_json::from_slice(&json)?;
        ensure!(json["private_keys"]["acme/account"].is_string(), "{}", json["private_keys"]);
        let origin = std::mem::replace(&mut old.origin, local::Origin::start().await?);
        // Kills all nodes, and removes their directories.
        old.end().await?;

        let new = Stage::set_with(&cast(&NODES), 1, HTTPS).await?;
        let owner = Operator { directory: pebble.path(""), ..Operator::at(&new, NODES[0]) };
        bad_files_change_nothing(&owner).await?;
        let keyless =
            owner.run("restore public.age --passphrase-file passphrase --dry-run").await?;
        ensure!(keyless.code == 0 && keyless.err.contains("import it again"), "{keyless:?}");
        let restored = owner.run(RESTORE).await?;
        ensure!(restored.code == 0 && restored.err.contains("import countries"), "{restored:?}");
        owner.ok(IMPORT_COUNTRIES).await?;
        is_served(&new, &name(NODES[1]), &pebble.path("root.pem")).await?;
        ensure!(answers(&new, &owner).await? == before);
        owner.with_token(&token).run("status").await?.refuses(&["unknown"])?;
        owner.ok("kv put greetings greeting changed").await?;
        owner.run(RESTORE).await?.refuses(&["key-value store greetings", "--overwrite"])?;
        owner.ok(&format!("{RESTORE} --with-tokens --overwrite")).await?;
        ensure!(resources(&owner.with_token(&token)).await? == saved);
        ensure!(answers(&new, &owner).await? == before);
        ensure!(pebble.said("Issued certificate")? == 1, "a certificate was ordered again");
        let refused = owner.run("backup again.age --passphrase-file passphrase").await?;
        refused.refuses(&["allow_key_export", "--without-keys"])?;
        drop(origin);
        new.end().await
    });
}

/// Writes one resource of every kind, and returns the secret of the token.
async fn fill(stage: &Stage, owner: &Operator, pebble: &Pebble) -> Result<String> {
    let keys = "openssl genrsa -out signer.key 2048 && openssl pkey -in signer.key -pubout -out signer.pub";
    run("sh", &["-c", keys], &owner.directory).await?;
    certify(&owner.directory, "bank", &[BANK])?;
    owner.write("passphrase", "correct horse battery staple\n")?;
    owner.ok("import certificate bank --chain bank.pem --key bank.key").await?;
    owner.write("countries.csv", "192.0.2.0/24,DE\n")?;
    owner.ok(IMPORT_COUNTRIES).await?;
    owner.ok("kv put greetings greeting hello").await?;
    for (code, words) in [("live", "function publish greet"), ("draft", "get functions")] {
        owner.write("greet.js", FUNCTION.replace("STAGE", code))?;
        owner.ok("function put greet.js --store greetings").await?;
        owner.ok(words).await?;
    }
    let (directory, origin) = (pebble.directory_url(), stage.origin.address);
    let site = format!(
        "[acme]\ndirectory = '{directory}'\nca_file = 'ca.pem'\n{DEFINITIONS}\
         [[distribution]]\nname = 'shop'\naliases = ['{SHOP}']\norigin = 'http://{origin}'\n\
         viewer_certificate = {{ certificate = 'auto' }}\n\
         [[distribution]]\nname = 'bank'\naliases = ['{BANK}']\n\
         origins = [{{ domain_name = '{origin}', custom_headers = [{{ name = 'X-Key', value = 's3cret' }}] }}]\n\
         viewer_certificate = {{ certificate = 'imported' }}\n\
         rules = [{{ redirect_list = 'moved' }}, {{ when.address_set = 'office', \
         basic_auth.users.ann = '{{SHA}}W6ph5Mm5Pz8GgiULbPgzG37mj9g=' }}]\n\
         default_cache_behavior = {{ cache_policy = 'pages', response_headers_policy = 'branding' }}\n\
         cache_behaviors = [{{ path_pattern = '/f', functions = {{ viewer_request = 'greet' }} }}, \
         {{ path_pattern = '/signed', trusted_key_groups = ['signers'] }}]\n"
    );
    owner.write("site.toml", site)?;
    owner.ok("apply -f site.toml").await?;
    let url = format!("http://{}/2020-05-31/origin-access-control", owner.admin);
    let created = run("curl", &["-fsS", "-d", ACCESS_CONTROL, &url], &owner.directory).await?;
    ensure!(created.status.success(), "{created:?}");
    owner.ok("token require").await?;
    owner.token("ops --can admin").await
}

/// What curl gets from the bank, whose imported certificate alone it trusts.
async fn answers(stage: &Stage, owner: &Operator) -> Result<String> {
    let to = format!("::{}", stage.mesh.edges()[0].https()?);
    let urls = ["page", "f", "signed"].map(|path| format!("https://{BANK}/{path}"));
    let mut words = vec!["-sS", "--cacert", "bank.pem", "--connect-to", &to];
    words.extend(["-w", " %{http_code} %header{x-brand}\n"]);
    words.extend(urls.iter().map(String::as_str));
    eventually("the bank is served", async || {
        let text = String::from_utf8(run("curl", &words, &owner.directory).await?.stdout)?;
        ensure!(
            [" 200 reef", "live hello 200", " 403"].iter().all(|it| text.contains(it)),
            "{text}"
        );
        Ok(text + &owner.ok("get distributions --secrets").await?)
    })
    .await
}

/// The kind and document of each resource.
async fn resources(owner: &Operator) -> Result<Vec<String>> {
    let mut all = Vec::new();
    for kind in Kind::ALL {
        let answer =
            command(owner.admin, Method::GET, &format!("/v1/resources/{kind}"), &json!({})).await?;
        let found: Value = serde_json::from_str(&without_references(&answer.body))?;
        let found = found["resources"].as_array().into_iter().flatten();
        all.extend(found.map(|it| format!("{} {}", it["kind"], it["document"])));
    }
    owner.ok("token list").await?;
    Ok(all)
}

/// Each mesh has its own references for the same secrets, which `answers` compares.
fn without_references(json: &[u8]) -> String {
    let text = String::from_utf8_lossy(json);
    let parts = text.split("(not shown: ");
    let parts = parts.map(|part| part.trim_start_matches(|it: char| it.is_ascii_hexdigit()));
    parts.collect::<Vec<_>>().join("(not shown")
}

async fn bad_files_change_nothing(owner: &Operator) -> Result<()> {
    let whole = fs::read(owner.directory.join("backup.age"))?;
    owner.write("cut.age", &whole[..whole.len() - 20])?;
    owner.write("wrong", "another passphrase\n")?;
    for (words, cause) in [
        ("restore backup.age --passphrase-file wrong", "the passphrase is wrong"),
        ("restore cut.age --passphrase-file passphrase", "truncated"),
        ("restore site.toml --passphrase-file passphrase", "expected a file from `shoal backup`"),
        ("backup passphrase --passphrase-file passphrase", "is no backup"),
    ] {
        owner.run(words).await?.refuses(&[cause])?;
    }
    ensure!(resources(owner).await?.is_empty());
    Ok(())
}
