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

    /// The usual round trip time to a viewer at `other`, in milliseconds.
    pub fn rtt_ms(self, other: Place) -> f32 {
        let cosine: f32 = self.0.iter().zip(other.0).map(|(one, two)| one * two).sum();
        ACCESS_MS + cosine.clamp(-1.0, 1.0).acos() * EARTH_RADIUS_KM / KM_IN_A_MS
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
