//! The lines of a site's file that differ between two versions of a distribution.

use model::Distribution;
use sitefile::{Mesh, Spelling, print};

/// The lines that `new` has and `old` has not, each under the heading of its table.
pub(in crate::command) fn changed_lines(
    old: &Distribution,
    new: &Distribution,
) -> anyhow::Result<String> {
    let [old, new] =
        [old, new].map(|it| print(&it.clone().into(), Spelling::Site, &Mesh::default()));
    Ok(beyond(&old?, &new?))
}

fn beyond(old: &str, new: &str) -> String {
    let known: Vec<&str> = old.trim_end().split("\n\n").collect();
    let tables = new.trim_end().split("\n\n").filter(|table| !known.contains(table));
    let changed = tables.map(|table| {
        let heading = table.lines().next().unwrap_or_default();
        // Of tables in a list, it is not known which one was changed.
        let is_listed = heading.starts_with("[[") && heading != "[[distribution]]";
        let same = known.iter().find(|known| known.lines().next() == Some(heading));
        let lines = table.lines().enumerate().filter(|(at, line)| {
            let is_old = same.is_some_and(|same| same.lines().any(|old| old == *line));
            *at == 0 || is_listed || !is_old
        });
        lines.map(|(_, line)| format!("{line}\n")).collect::<String>()
    });
    changed.collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_new_lines_are_shown_with_their_heading() {
        let site = "[[distribution]]\nname = \"a\"\n\n[distribution.x]\na = 1\n";
        let old = format!("{site}b = 2\n\n[[c]]\nd = 1\n");
        let new = format!("{site}b = 3\n\n[[c]]\nd = 1\n\n[[c]]\nd = 2\n");
        assert_eq!(beyond(&old, &new), "[distribution.x]\nb = 3\n\n[[c]]\nd = 2\n");
        assert_eq!(beyond(&old, &old), "");
    }
}
