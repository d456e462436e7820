//! Adaptive concurrency, before an origin that answers five requests a second in their order.

use std::collections::VecDeque;
use std::sync::Arc;

use http::Method;
use lab::{Ask, Gate, Lab, Reply, Viewer};
use parking_lot::Mutex;

struct Shop {
    lab: Lab,
    backlog: Arc<Mutex<VecDeque<Gate>>>,
    viewers: Vec<Viewer>,
}

impl Shop {
    /// After twenty misses a second, for half a minute.
    fn overloaded(is_adaptive: bool) -> Shop {
        let lab = Lab::three_tiers();
        lab.configure(|shop| shop.origins[0].adaptive_concurrency = is_adaptive);
        let mut shop = Shop { lab, backlog: Arc::default(), viewers: Vec::new() };
        shop.lab.origin.on("/order/1", Reply::new("cache-control:no-store", "thanks"));
        shop.lab.get("e1", "/order/1");
        let backlog = shop.backlog.clone();
        shop.lab.origin.otherwise(move |_| {
            let gate = Gate::default();
            backlog.lock().push_back(gate.clone());
            Reply::new("cache-control:max-age=600", "page").held_at(&gate)
        });
        for second in 0..30 {
            shop.work(1);
            for viewer in 0..20 {
                let ask = Ask::get(&format!("/{second}/{viewer}")).from([192, 0, 2, viewer]);
                shop.viewers.push(shop.lab.ask("e1", ask));
            }
        }
        shop
    }

    fn work(&self, seconds: u32) {
        for _ in 0..seconds {
            self.lab.wait(1);
            for _ in 0..5 {
                let next = self.backlog.lock().pop_front();
                next.iter().for_each(Gate::open);
                self.lab.run();
            }
        }
    }

    fn has_got(&self, target: &str) -> bool {
        self.lab.origin.seen().iter().any(|seen| seen.target == target)
    }
}

#[test]
fn excess_misses_get_503_while_writes_and_files_pass() {
    let shop = Shop::overloaded(true);
    assert!(shop.backlog.lock().len() < 60);
    let refused = shop.viewers.iter().find(|it| !it.waits() && it.status() == 503).unwrap();
    assert_eq!(refused.header("retry-after"), "1");
    let asks = [Ask::with_method(Method::POST, "/pay"), Ask::get("/a.png"), Ask::get("/page")];
    let _viewers = asks.map(|ask| shop.lab.ask("e1", ask));
    assert_eq!(["/pay", "/a.png", "/page"].map(|it| shop.has_got(it)), [true, true, false]);
}

#[test]
fn new_url_among_uncacheable_ones_does_not_wait() {
    let shop = Shop::overloaded(true);
    let _viewer = shop.lab.get("e1", "/order/2");
    assert!(shop.has_got("/order/2"));
}

#[test]
fn burst_waits_for_as_long_as_its_queue_shrinks() {
    let shop = Shop::overloaded(true);
    shop.work(10);
    let burst = Vec::from_iter((0..90).map(|it| shop.lab.get("e1", &format!("/gallery/{it}"))));
    assert!(!shop.has_got("/gallery/89"));
    shop.work(25);
    assert!(burst.iter().all(|viewer| viewer.status() == 200));
}

#[test]
fn adaptation_can_be_switched_off() {
    assert_eq!(Shop::overloaded(false).lab.origin.count(), 601);
}

#[test]
fn fill_with_most_viewers_goes_first_and_warming_last() {
    let lab = Lab::alone();
    let node = lab.owner(model::Tier::Shield, "/", 0);
    lab.configure(|shop| shop.origins[0].requests_max = Some(1));
    let gate = Gate::default();
    let reply = Reply::new("cache-control:max-age=60", "page").held_at(&gate);
    lab.origin.otherwise(move |_| reply.clone());
    let _first = lab.get(&node, "/first");
    let edge = lab.edge(&node).clone();
    lab.spawn(Box::pin(async move {
        edge::warm(
            &edge,
            &model::Url::parse("http://shop.example/warm").unwrap(),
            &Default::default(),
        )
        .await;
    }));
    lab.run();
    let _viewers = ["/rare", "/hot", "/hot"].map(|target| lab.get(&node, target));
    let _write = lab.ask(&node, Ask::with_method(Method::POST, "/pay"));
    gate.open();
    lab.run();
    let order = Vec::from_iter(lab.origin.seen().into_iter().map(|seen| seen.target));
    assert_eq!(order, ["/first", "/pay", "/hot", "/rare", "/warm"]);
}
