use proptest::prelude::*;

use super::*;

fn shield(capacity: u32) -> Claim {
    Claim { capacity, needs: Needs::Shields }
}

fn edge(capacity: u32) -> Claim {
    Claim { capacity, needs: Needs::Passes }
}

#[test]
fn shields_get_most_and_every_edge_something_if_there_is_enough() {
    for (limit, claims, expect) in [
        (100, vec![shield(100)], vec![100]),
        (100, vec![shield(100), shield(300)], vec![25, 75]),
        (100, vec![shield(100), edge(100)], vec![80, 20]),
        (100, vec![edge(100), shield(100), edge(100), shield(100)], vec![10, 40, 10, 40]),
        (10, vec![shield(100), edge(1), edge(1), edge(1), edge(1)], vec![6, 1, 1, 1, 1]),
        (4, vec![shield(100), edge(1), edge(1), edge(1)], vec![2, 1, 1, 0]),
        (1, vec![shield(100), shield(100), edge(100)], vec![1, 0, 0]),
        (7, vec![edge(100), edge(100)], vec![4, 3]),
        (7, vec![], vec![]),
        (7, vec![shield(0)], vec![7]),
    ] {
        assert_eq!(divide(limit, &claims), expect, "{limit}: {claims:?}");
    }
}

fn any_claims() -> impl Strategy<Value = Vec<Claim>> {
    let claim = (0..1_000_u32, any::<bool>())
        .prop_map(|(capacity, shields)| if shields { shield(capacity) } else { edge(capacity) });
    proptest::collection::vec(claim, 1..40)
}

/// A node of the property below: when it hears of each roster, and the requests that it has in
/// progress, with their ends.
#[derive(Default)]
struct Node {
    allotment: Allotment,
    knows: usize,
    in_progress: Vec<u64>,
}

const LEASE: Duration = Duration::from_secs(10);

proptest! {
    #[test]
    fn the_sum_is_the_limit(limit in 0..1_000_000_u32, claims in any_claims()) {
        prop_assert_eq!(divide(limit, &claims).iter().sum::<u32>(), limit);
    }

    /// Every second, the roster may change, and every node sends as much as it may. Nodes hear of a
    /// roster within a lease, and requests end within the handover.
    #[test]
    fn the_mesh_never_exceeds_the_limit_while_shares_change_hands(
        limit in 1..60_u32,
        rosters in proptest::collection::vec((1..25_u64, any::<[bool; 6]>()), 1..8),
        delays in proptest::collection::vec(0..10_u64, 64),
        ends in proptest::collection::vec(1..5_u64, 64),
    ) {
        // A node that is in the first roster had its share before.
        let shares = |members: &[bool; 6]| {
            let seats: Vec<usize> = (0..6).filter(|seat| members[*seat]).collect();
            let shares = divide(limit, &vec![shield(100); seats.len()]);
            let mut all = [0; 6];
            seats.into_iter().zip(shares).for_each(|(seat, share)| all[seat] = share);
            all
        };
        let first = shares(&rosters[0].1);
        let mut nodes: Vec<Node> = first
            .iter()
            .map(|share| Node { allotment: Allotment::of(*share), ..Node::default() })
            .collect();
        let mut since = 0;
        let changes: Vec<(u64, [u32; 6])> = rosters
            .iter()
            .map(|(lasts, members)| {
                let began = since;
                since += lasts;
                (began, shares(members))
            })
            .collect();
        for second in 0..since + 40 {
            let now = Moment::at(Duration::from_secs(second));
            let mut total = 0;
            for (seat, node) in nodes.iter_mut().enumerate() {
                while let Some((began, shares)) = changes.get(node.knows + 1)
                    && began + delays[(node.knows * 6 + seat) % 64] <= second
                {
                    node.allotment.change(now, shares[seat], handover(LEASE));
                    node.knows += 1;
                }
                node.in_progress.retain(|end| *end > second);
                while node.in_progress.len() < node.allotment.usable(now) as usize {
                    let lasts = ends[(second as usize + node.in_progress.len()) % 64];
                    node.in_progress.push(second + lasts);
                }
                total += node.in_progress.len();
            }
            prop_assert!(total <= limit as usize, "{total} of {limit} in second {second}");
        }
        let last = changes.last().unwrap().1;
        let settled = Moment::at(Duration::from_secs(since + 40));
        for (node, share) in nodes.iter().zip(last) {
            prop_assert_eq!(node.allotment.usable(settled), share);
        }
    }
}
