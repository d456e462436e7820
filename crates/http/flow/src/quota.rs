//! A limit that all sites share, and that no site can use up for the others.
//!
//! Up to the limit, any site gets what it asks for. Beyond it there is a reserve, of which a site
//! may hold no more than is free. So a site whose origin hangs gets none of it, and further ones
//! each get about half of what is left.

/// The reserve, as a divisor of the limit.
const RESERVE: u64 = 8;

/// Whether a site that holds `own` of the `total` in use may take `amount` more.
pub fn admits(limit: u64, total: u64, own: u64, amount: u64) -> bool {
    let free = (limit + limit / RESERVE).saturating_sub(total);
    total + amount <= limit || own + amount <= free
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_site_gets_the_limit_and_later_ones_half_of_what_is_left() {
        let mut total = 0;
        let held = [(); 4].map(|()| {
            let own = (0..).find(|own| !admits(800, total + own, *own, 1)).unwrap();
            total += own;
            own
        });
        assert_eq!(held, [800, 50, 25, 13]);
    }

    #[test]
    fn reserve_is_never_exceeded() {
        assert!(admits(800, 800, 0, 100));
        assert!(!admits(800, 800, 0, 101));
        assert!(!admits(800, 900, 0, 1));
    }
}
