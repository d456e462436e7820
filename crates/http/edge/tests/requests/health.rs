//! The question whether an edge answers.

use control::Command;
use edge::HEALTH_HOST;
use lab::{Ask, Lab};

#[test]
fn an_edge_says_that_it_is_there_and_keeps_no_record() {
    let lab = Lab::three_tiers();
    let ask = |node| {
        let viewer = lab.ask(node, Ask::get("/").at_host(HEALTH_HOST));
        (viewer.status(), viewer.body())
    };
    assert_eq!(ask("e1"), (200, "serving\n".into()));
    assert_eq!(ask("r1").0, 421, "viewers are not served here");
    assert!(lab.accounts("e1").is_empty());
    // The first node of the lab has formed its mesh.
    lab.log(Command::Drain("e1".parse().unwrap()));
    lab.catch_up("e1");
    assert_eq!(ask("e1"), (200, "draining 0\n".into()));
    lab.log(Command::Undrain("e1".parse().unwrap()));
    lab.catch_up("e1");
    lab.cut_off("e1");
    lab.wait(11);
    assert_eq!(ask("e1"), (200, "fenced\n".into()));
}
