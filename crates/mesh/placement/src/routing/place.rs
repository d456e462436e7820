//! Places on earth, and how long packets usually take between them.

use std::collections::HashMap;
use std::sync::LazyLock;

use model::Country;

/// Where most people of each country live: code, latitude and longitude.
const COUNTRIES: &str = include_str!("countries.txt");
const EARTH_RADIUS_KM: f32 = 6_371.0;
/// Light needs 1 ms for 100 km of fibre and back, and cables are half as long again as the shortest
/// way.
const KM_IN_A_MS: f32 = 67.0;
const FIBRE_KM_IN_A_MS: f32 = 100.0;
/// How far a machine may be from the one point that stands for its country, and the RTT across one.
const COUNTRY_KM: f32 = 2_500.0;
const DETOUR_MS: f32 = 100.0;
/// What the viewer's own connection adds.
const ACCESS_MS: f32 = 4.0;

static PLACES: LazyLock<HashMap<Country, Place>> = LazyLock::new(|| {
    let place = |line: &str| {
        let mut words = line.split(' ');
        let country = Country::parse(words.next()?).ok()?;
        let mut degrees = words.map_while(|word| word.parse().ok());
        Some((country, Place::at(degrees.next()?, degrees.next()?)?))
    };
    COUNTRIES.lines().filter_map(place).collect()
});

/// A point on the earth's surface, as its direction from the middle.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Place([f32; 3]);

impl Place {
    /// The place with this latitude and longitude in degrees; none if there is no such place.
    pub fn at(latitude: f32, longitude: f32) -> Option<Place> {
        let is_valid = latitude.abs() <= 90.0 && longitude.abs() <= 180.0;
        let (latitude, longitude) = (latitude.to_radians(), longitude.to_radians());
        let around = latitude.cos();
        let direction = [around * longitude.cos(), around * longitude.sin(), latitude.sin()];
        is_valid.then_some(Place(direction))
    }

    /// Where most people of `country` live.
    pub fn of_country(country: Country) -> Option<Place> {
        PLACES.get(&country).copied()
    }

    /// The place that gossip gives in tenths of a degree.
    pub fn of_tenths([latitude, longitude]: [i16; 2]) -> Option<Place> {
        Place::at(f32::from(latitude) / 10.0, f32::from(longitude) / 10.0)
    }

    /// Its latitude and longitude in tenths of a degree.
    pub fn tenths(self) -> [i16; 2] {
        let [x, y, z] = self.0;
        [z.atan2(x.hypot(y)), y.atan2(x)].map(|it| (it.to_degrees() * 10.0).round() as i16)
    }

    /// The usual round trip time to a viewer at `other`, in milliseconds.
    pub fn rtt_ms(self, other: Place) -> f32 {
        ACCESS_MS + self.km_to(other) / KM_IN_A_MS
    }

    /// Whether machines here and at `other` cannot have this RTT: it is faster than light in fibre,
    /// or far slower than any detour.
    pub fn contradicts(self, other: Place, rtt_ms: f32) -> bool {
        rtt_ms * FIBRE_KM_IN_A_MS + COUNTRY_KM < self.km_to(other)
            || rtt_ms > 3.0 * self.rtt_ms(other) + DETOUR_MS
    }

    fn km_to(self, other: Place) -> f32 {
        let cosine: f32 = self.0.iter().zip(other.0).map(|(one, two)| one * two).sum();
        cosine.clamp(-1.0, 1.0).acos() * EARTH_RADIUS_KM
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_country_has_a_place() {
        assert_eq!(PLACES.len(), COUNTRIES.lines().count());
        assert!(PLACES.keys().all(|country| country.is_assigned()) && PLACES.len() == 250);
    }

    #[test]
    fn only_impossible_rtts_contradict_two_places() {
        let place = |country| Place::of_country(Country::parse(country).unwrap()).unwrap();
        for (one, other, rtt_ms, expect) in [
            ("DE", "US", 90.0, false),
            ("DE", "US", 5.0, true),
            ("US", "US", 70.0, false),
            ("US", "US", 180.0, true),
            ("BR", "ZA", 340.0, false),
        ] {
            assert_eq!(place(one).contradicts(place(other), rtt_ms), expect, "{one} {other}");
        }
        assert_eq!(Place::of_tenths([-339, 1512]).unwrap().tenths(), [-339, 1512]);
    }

    #[test]
    fn times_are_those_of_real_cables() {
        let place = |country| Place::of_country(Country::parse(country).unwrap()).unwrap();
        for (one, other, expect) in [
            ("DE", "DE", 4.0..5.0),
            ("DE", "FR", 8.0..15.0),
            ("GB", "US", 80.0..110.0),
            ("DE", "SG", 140.0..180.0),
            ("ES", "NZ", 270.0..310.0),
        ] {
            let rtt = place(one).rtt_ms(place(other));
            assert!(expect.contains(&rtt), "{one} {other}: {rtt}");
        }
        assert_eq!(Place::at(91.0, 0.0), None);
        assert_eq!(Place::at(f32::NAN, 0.0), None);
    }
}
