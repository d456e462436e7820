//! What a node refused, in the words of the command line.
//!
//! The API speaks to programs that send HTTP: its texts name query parameters and fields. People
//! type flags, so the problems that advise something are worded anew here.

use std::fmt;

use admin::Problem;
use http_client::Answer;
use serde_json::json;

use super::Admin;

/// A refusal of a node.
#[derive(Debug)]
pub(crate) struct Refused {
    /// The word that tells the kinds of problems apart; `None` if the answer is not from a node.
    pub(crate) code: Option<String>,
    text: String,
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl std::error::Error for Refused {}

impl Refused {
    /// The refusal for programs.
    pub(crate) fn json(&self) -> serde_json::Value {
        json!({ "error": self.text, "code": self.code.as_deref().unwrap_or("failed") })
    }

    /// The code of the refusal behind `error`, if there is one.
    pub(crate) fn code_of(error: &anyhow::Error) -> Option<&str> {
        error.downcast_ref::<Refused>()?.code.as_deref()
    }

    /// The same refusal, in other words.
    pub(crate) fn worded(self, text: String) -> Refused {
        Refused { text, ..self }
    }

    /// Reads the answer of the node that `admin` chose.
    pub(super) fn read(admin: &Admin, answer: &Answer) -> Refused {
        let url = &admin.url;
        match serde_json::from_slice::<Problem>(&answer.body) {
            Ok(problem) => {
                Refused { text: worded(admin, &problem), code: Some(problem.code().to_owned()) }
            }
            Err(_) => Refused {
                text: format!(
                    "{url} answered {}, but not as a node does: expected the admin address of a \
                     node (--admin)",
                    answer.status
                ),
                code: None,
            },
        }
    }
}

fn worded(admin: &Admin, problem: &Problem) -> String {
    let (url, detail) = (&admin.url, &problem.detail);
    match (problem.code(), admin.token_source()) {
        ("node-alive", _) => {
            let fact = detail.split_once(", or ").map_or(detail.as_str(), |(fact, _)| fact);
            format!("{fact}, or add --force")
        }
        ("which-distribution", _) => {
            format!(
                "{}; name one, since there are several",
                detail.replacen("distribution", "--site", 1)
            )
        }
        ("not-found", _) if detail.ends_with("/openapi.json") => {
            format!(
                "{detail}. If the node at {url} runs an earlier release, use its own `shoal`, or upgrade it"
            )
        }
        ("no-such-distribution", _) => format!("{detail}; `shoal get sites` lists them"),
        ("unauthorized", None) => {
            format!("the node at {url} requires its admin token: add --admin-token-file FILE")
        }
        ("unauthorized", Some(source)) => {
            let reason =
                if detail.ends_with("is wrong") { String::new() } else { format!(": {detail}") };
            format!("the node at {url} does not accept the token in {source}{reason}")
        }
        ("keys-unavailable", _) => format!("{detail}, or leave the keys out with --without-keys"),
        ("foreign-host", _) => format!(
            "the node at {url} has no admin token, so it only answers on its own machine: use \
             --admin http://127.0.0.1:PORT there"
        ),
        ("exposed", _) => format!(
            "the node at {url} wants HTTPS from other machines: use https:// in --admin, and \
             --admin-ca FILE with the mesh's ca.pem"
        ),
        ("not-found" | "method-not-allowed", _) => {
            format!("the node at {url} does not know this command: it runs another version")
        }
        ("outcome-unknown", _) => format!(
            "{}. The command may or may not take effect: run it again to be sure",
            fact(problem)
        ),
        ("too-large", _) => format!("too much for one command ({detail}): split it"),
        _ => detail.clone(),
    }
}

/// What happened, without the advice for programs after it.
pub(crate) fn fact(problem: &Problem) -> &str {
    problem.detail.split(". ").next().unwrap_or_default()
}
