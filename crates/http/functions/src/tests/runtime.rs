//! What CloudFront's runtimes have beyond Node.js, imports, and the loading of modules.

use super::*;

fn evaluated(expression: &str) -> Result<Value, Failure> {
    unhurried(&format!("function handler(event) {{ return {expression}; }}"))
}

#[test]
fn modules_are_imported_in_every_form() {
    for top in [
        "import crypto from 'crypto';\nimport cf from 'cloudfront';",
        "// It's a comment.\n/* import a from 'b' */\nimport crypto from \"crypto\"\r\n",
        "'use strict';const a = /['/]/, b = `${'`'}{`, c = 4 / 2;import crypto from'crypto'",
        "import * as crypto from 'crypto'; import 'buffer'; import qs from 'querystring'",
        "import all, {\n createHash as hash, //\n} from 'crypto'\nvar crypto = all; hash('md5')",
        "import { default as crypto } from 'crypto'; import { Buffer } from 'buffer';",
        "const crypto = require('crypto'), cf = require('cloudfront'); cf.kvs.name;",
    ] {
        let code = format!(
            "{top}\nfunction handler() {{
                return crypto.createHash('md5').update('a').digest('hex').slice(0, 8);
            }}"
        );
        assert_eq!(unhurried(&code), Ok(json!("0cc175b9")), "{top}");
    }
    let quoted = "var a = `\nimport a from 'b'`; function handler() { return { import: a }; }";
    assert_eq!(unhurried(quoted), Ok(json!({ "import": "\nimport a from 'b'" })));
}

#[test]
fn code_that_cannot_run_is_not_valid() {
    let handler = "function handler(event) { return event.request; }";
    let checked = |code: &str, has_store| validate(code, has_store, Duration::ZERO);
    for (code, expected) in [
        (format!("\nvar a = ;\n{handler}"), "line 2: SyntaxError"),
        (format!("import {{\nparse\n}} from 'querystring'\n+;\n{handler}"), "line 4: SyntaxError"),
        (format!("\nimport fs from 'fs';\n{handler}"), "line 2: Error: there is no module \"fs\""),
        (format!("\nimport {{ a }} from 'crypto';{handler}"), "line 2: SyntaxError: the module"),
        (format!("\nimport a b from 'crypto';{handler}"), "line 2: SyntaxError"),
        (format!("\ncf.kvs();{handler}"), "line 2: Error: this function has no key-value store"),
        (format!("for (;;);{handler}"), "it needs more than"),
        ("\nfunction handler() {\n".into(), "line 2: SyntaxError: the brackets do not match"),
        ("function main() {}".into(), "TypeError: there is no handler"),
        ("var handler = 1;".into(), "TypeError: there is no handler"),
        (String::new(), "TypeError: there is no handler"),
    ] {
        let failure = checked(&code, false).unwrap_err().to_string();
        assert!(failure.starts_with(expected), "{code}: {failure}");
    }
    assert_eq!(checked(&format!("const store = cf.kvs();{handler}"), true), Ok(()));
    assert_eq!(checked("Buffer.from('a'); const handler = async () => missing;", false), Ok(()));
}

#[test]
fn a_module_is_loaded_unseen_on_first_use() {
    let code = "async function handler(event) {
        console.log('once');
        await null;
        try {
            return event.text && Buffer.from(new TextEncoder().encode(event.text)).toString('hex');
        } catch (error) { return 'caught'; }
    }";
    let script = Script::with_limits(code, AMPLE).unwrap();
    let after = |text: &str| {
        let done = script.run(&call(code, &json!({ "text": text })));
        assert_eq!(done.lines, ["once"]);
        (done.result.unwrap(), script.memory_bytes())
    };
    let [(_, without), (first, with), (second, _)] = ["", "a", "a"].map(after);
    assert_eq!([first, second], [r#"{"output":"61"}"#; 2]);
    assert!(with > without + 20_000, "{without}, {with}");
}

#[test]
fn modules_cannot_be_changed() {
    for object in [
        "Buffer",
        "Buffer.prototype",
        "Buffer.prototype.readInt8",
        "TextDecoder.prototype",
        "require('querystring').parse",
        "require('crypto')",
        "cf",
        "cf.cwt",
        "require",
        "MemoryError.prototype",
    ] {
        assert_eq!(evaluated(&format!("Object.isFrozen({object})")), Ok(json!(true)), "{object}");
    }
}

#[test]
fn runtime_1_has_byte_strings() {
    let md5 = |data| format!("require('crypto').createHash('md5').update({data}).digest('hex')");
    for (expression, expected) in [
        ("String.bytesFrom('eyJhIjoxfQ', 'base64url')".into(), json!(r#"{"a":1}"#)),
        ("String.bytesFrom([0x62, 0x175])".into(), json!("bu")),
        ("String.bytesFrom('c3a4', 'hex').fromUTF8()".into(), json!("ä")),
        ("String.bytesFrom('61ff', 'hex').fromUTF8()".into(), json!(null)),
        ("String.bytesFrom('61ff', 'hex').fromBytes(1)".into(), json!("ÿ")),
        ("'aä€'.toUTF8(1, 2).toString('hex')".into(), json!("c3a4")),
        ("['ä'.toBytes().toString('base64'), '€'.toBytes()]".into(), json!(["5A==", null])),
        ("'ab'.toString('hex')".into(), json!("ab")),
        (md5("String.bytesFrom('ff', 'hex')"), json!("00594fd4f42ba43fc1ca0427a0576295")),
        ("String(new MemoryError('a'))".into(), json!("MemoryError: a")),
    ] {
        assert_eq!(evaluated(&expression), Ok(expected), "{expression}");
    }
}

#[tokio::test]
async fn the_raw_query_is_undefined_without_a_question_mark() {
    let code = "function handler(event) { return typeof event.request.rawQueryString(); }";
    let engine = Engine::default();
    for (query, expected) in [(None, "undefined"), (Some(String::new()), "string")] {
        let call = FunctionCall { query, request: "{}".into(), ..call(code, &json!({})) };
        let result = engine.call(call).await;
        assert_eq!(result.unwrap(), json!({ "output": expected }).to_string());
    }
}

#[test]
fn cbor_web_tokens_are_generated_and_validated() {
    // Made with python-cwt.
    let token = "d18443a10105a104416b5823a30162c3a4041b000000012a05f200190138a1038439012bfb3fb9\
                 99999999999af5f6582026c1181369ed9f29905cba18f10276c14436b7f853e541893654bca3bb\
                 241761";
    let contents = "{ protected: { 1: 5 }, unprotected: { 4: Buffer.from('k') },
        payload: { 1: 'ä', 4: 5000000000, 312: { 3: [-300, 0.1, true, null] } } }";
    let key = "key: 'a secret of thirty-two bytes ...'";
    let generate = format!("cf.cwt.generateToken({contents}, {{ coseTag: 'MAC0', {key} }})");
    assert_eq!(evaluated(&format!("{generate}.toString('hex')")), Ok(json!(token)));

    let validated = |token: &str, key: &str| {
        evaluated(&format!("cf.cwt.validateToken(Buffer.from('{token}', 'hex'), {{ {key} }})"))
    };
    assert_eq!(validated(token, key), evaluated(contents));
    assert_eq!(validated(&format!("d83d{token}"), key), evaluated(contents));
    for (token, key, expected) in [
        (token, "key: 'another'", "its tag is wrong"),
        (&token.replace("c3a4", "c3a5"), key, "its tag is wrong"),
        (&token[..40], key, "it ends too early"),
        (&token[2..], key, "it is no COSE_Mac0 structure"),
        (&format!("{token}00"), key, "bytes follow its end"),
        (&"00".repeat(1_025), key, "it has more than 1024 bytes"),
    ] {
        let failure = validated(token, key).unwrap_err().to_string();
        assert!(failure.ends_with(expected), "{failure}");
    }
}
