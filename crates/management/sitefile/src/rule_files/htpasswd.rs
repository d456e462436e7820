//! Reads the files of `htpasswd`. No error quotes a hash, which may be a password.

use std::collections::BTreeMap;

use model::rule::PasswordHash;

/// The names and hashes in lines of `NAME:HASH`, which nginx lets a `:COMMENT` follow.
pub(super) fn parse(text: &str) -> Result<BTreeMap<String, String>, String> {
    let mut users = BTreeMap::new();
    let lines = (1..).zip(text.lines().map(str::trim));
    for (at, line) in lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#')) {
        let [name, hash, ..] = line.split(':').collect::<Vec<_>>()[..] else {
            return Err(format!("line {at}: expected NAME:HASH, as `htpasswd -B` writes it"));
        };
        PasswordHash::try_from(hash.to_owned())
            .map_err(|error| format!("line {at}: expected {}", error.expected))?;
        if users.insert(name.to_owned(), hash.to_owned()).is_some_and(|other| other != hash) {
            return Err(format!("line {at}: {name:?} has a password already: remove one"));
        }
    }
    Ok(users)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_are_skipped_and_plain_passwords_are_refused_unquoted() {
        let hash = "{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=";
        let users = parse(&format!("# staging\n\nzoë:{hash}:until May \n")).unwrap();
        assert_eq!(users, [("zoë".to_owned(), hash.to_owned())].into());
        for text in ["#\nalice:hunter2", "#\nhunter2"] {
            let error = parse(text).unwrap_err();
            assert!(error.starts_with("line 2: ") && !error.contains("hunter2"), "{error}");
        }
    }
}
