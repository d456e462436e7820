//! No call can leave anything for the next one.

use super::*;

/// Finds each object that can be reached from `roots`, with the path that leads to it.
const REACHABLE: &str = "
    const reachable = (...roots) => {
        const found = new Map();
        const add = (one, path) => Object(one) === one && !found.has(one) && found.set(one, path);
        roots.forEach((one, at) => add(one, `roots[${at}]`));
        for (const [one, path] of found) {
            add(Object.getPrototypeOf(one), `${path}.__proto__`);
            for (const name of Reflect.ownKeys(one)) {
                const { get, set } = Object.getOwnPropertyDescriptor(one, name);
                const below = `${path}.${String(name)}`;
                [get, set].forEach((accessor) => add(accessor, below));
                try { add(one[name], below); } catch {}
            }
        }
        return found;
    };
    const thrown = (run) => { try { run(); } catch (error) { return error; } };
    const all = () => {
        const made = [
            [].values(), [].values().map(String), ''[Symbol.iterator](), new Map().keys(),
            new Set().keys(), 'a'.matchAll(/a/g), new Uint8Array(1).keys(), async () => {},
            function* () {}, async function* () {}, thrown(() => atob('*')),
            thrown(() => Uint8Array.fromHex('*')), new TextDecoder(), Buffer.from('a'),
            thrown(() => { using a = { [Symbol.dispose]() { throw 1; } }; throw 2; }),
        ];
        const modules = ['buffer', 'cloudfront', 'crypto', 'querystring'].map(require);
        return reachable(globalThis, ...modules, ...made.map(Object.getPrototypeOf));
    };";

#[test]
fn every_shared_object_is_frozen() {
    let code = format!(
        "{REACHABLE} function handler() {{
            const found = all();
            const open = [...found].filter(([one]) => !Object.isFrozen(one)).map(([, path]) => path);
            return [found.size > 500, open];
        }}"
    );
    assert_eq!(unhurried(&code), Ok(json!([true, []])));
}

#[test]
fn no_setter_of_a_shared_object_keeps_its_value() {
    let code = format!(
        "{REACHABLE} function handler() {{
            const keeps = (one, name) => {{
                try {{ one[name] = 'secret'; return one[name] === 'secret'; }} catch {{ return false; }}
            }};
            return [...all()].flatMap(([one, path]) =>
                Reflect.ownKeys(one).filter((name) => keeps(one, name))
                    .map((name) => `${{path}}.${{String(name)}}`));
        }}"
    );
    assert_eq!(unhurried(&code), Ok(json!([])));
}

#[test]
fn code_cannot_keep_a_closure_by_closing_its_function() {
    // The function that results claims the text of the whole code as its own.
    let code = r#"}) && (function own() {
        const forged = () => () => 'kept';
        forged.toString = () => `function(__import){'use strict';}) && (${own})() || (function(){`
            + "\n;return typeof handler==='function'&&handler;}";
        return forged;
    })() || (function(){"#;
    let failure = unhurried(code).unwrap_err().to_string();
    assert!(failure.contains("more closing brackets"), "{failure}");
}

#[test]
fn a_library_may_set_the_length_of_stack_traces() {
    let code = "Error.stackTraceLimit = 50; function handler() { return Error.stackTraceLimit; }";
    assert_eq!(unhurried(code), Ok(json!(10)));
}
