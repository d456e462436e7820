//! Which requests want another size or format of an image, and which responses can give one.

mod nextjs;
mod parameters;

use http::HeaderMap;
use http::header::{
    ACCEPT, CONTENT_DISPOSITION, CONTENT_TYPE, IF_MODIFIED_SINCE, IF_NONE_MATCH, IF_RANGE, RANGE,
};
use model::image::{Fit, Format, Transform};
use model::images::ImageSettings;
use model::{CacheKey, Host, Path};

use crate::encoding::weight_of;
use crate::{accept, behavior};

pub use nextjs::{NextjsUrl, nextjs_url};
use parameters::Parameters;
pub use parameters::{BadParameter, Substitute};

/// The quality of a conversion that nobody has asked for, which must not show.
const CONVERSION_QUALITY: u16 = 85;

/// What a viewer wants of an image.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ImageRequest {
    /// `None` for the original.
    pub transform: Option<Transform>,
    /// Whether that depends on `Accept`.
    pub is_negotiated: bool,
    /// Set if it is not quite what the URL asks for.
    pub substitute: Option<Substitute>,
}

/// Whether imgix's parameters count in the query of `path`.
pub fn is_image(settings: &ImageSettings, path: &Path) -> bool {
    let path = path.without_query();
    let extension = path.rsplit_once('.').map_or("", |(_, it)| it);
    ["jpg", "jpeg", "png", "webp"].iter().any(|it| extension.eq_ignore_ascii_case(it))
        || settings.paths.iter().any(|pattern| behavior::matches(pattern, path))
}

/// What the parameters in `path` ask for, and the path without them.
pub fn parse(
    settings: &ImageSettings,
    path: &Path,
    headers: &HeaderMap,
) -> Result<(ImageRequest, Path), BadParameter> {
    let (given, rest) = Parameters::take(path)?;
    let is_negotiated = given.format.is_none() || given.has_auto_format;
    let gets_webp = is_negotiated && weight_of(headers, &ACCEPT, "image/webp") == Some(true);
    let transform = if given.changes_image() {
        Some(given.rounded(settings, if gets_webp { Some(Format::Webp) } else { given.format }))
    } else {
        // A download keeps the format that its name says, and the bytes that it began with.
        let is_download = accept::wants_page(headers) || headers.contains_key(RANGE);
        // A 304 for the original that the viewer has is shorter than any conversion.
        let has_original = match headers.get(IF_NONE_MATCH) {
            Some(etag) => !is_tag_of_result(etag.as_bytes()),
            None => headers.contains_key(IF_MODIFIED_SINCE),
        };
        (settings.convert && gets_webp && !is_download && !has_original).then(|| Transform {
            width: 0,
            height: 0,
            fit: Fit::Original,
            quality: parameters::nearest_quality(settings, CONVERSION_QUALITY),
            format: Some(Format::Webp),
            demands_format: false,
            has_nextjs_lifetime: false,
        })
    };
    let is_negotiated = is_negotiated && (settings.convert || transform.is_some());
    Ok((ImageRequest { transform, is_negotiated, substitute: given.substitute }, rest))
}

/// Whether the `If-Range` of a request is a date. Results have the date of their original, so that
/// does not say which of them the viewer has begun with.
pub fn resumes_by_date(headers: &HeaderMap) -> bool {
    headers.get(IF_RANGE).is_some_and(|it| !it.as_bytes().ends_with(b"\""))
}

/// The start of the `ETag` of the results with `key`. A hash of their bytes follows.
pub fn tag_prefix(key: &CacheKey) -> String {
    format!("\"{key}-")
}

fn is_tag_of_result(etag: &[u8]) -> bool {
    let hashes = etag.strip_prefix(b"W/").unwrap_or(etag).split(|byte| b"\"-".contains(byte));
    let is_hex = |hash: &[u8]| hash.iter().all(u8::is_ascii_hexdigit);
    hashes.clone().map(<[u8]>::len).eq([0, 16, 16, 0]) && hashes.clone().all(is_hex)
}

/// A redirect's `location` with the parameters of `request`, if it is an image at `host` without any.
pub fn redirected(
    settings: &ImageSettings,
    request: ImageRequest,
    host: &Host,
    location: &str,
) -> Option<String> {
    let Transform { width, height, fit, quality, format, .. } =
        request.transform.filter(|it| !it.is_optional())?;
    let target = match location.split_once("//") {
        Some(("" | "http:" | "https:", rest)) => {
            let (authority, target) = rest.split_at(rest.find('/')?);
            (Host::parse(authority).ok()? == *host).then_some(target)?
        }
        _ => location,
    };
    let path = Path::parse(target).ok().filter(|it| is_image(settings, it))?;
    Parameters::take(&path).ok().filter(|(_, rest)| *rest == path)?;
    let parameters = [
        (width > 0).then(|| format!("w={width}")),
        (height > 0).then(|| format!("h={height}")),
        (fit == Fit::Cover).then(|| "fit=crop".to_owned()),
        Some(format!("q={quality}")),
        format
            .filter(|_| !request.is_negotiated)
            .map(|it| it.media_type().replace("image/", "fm=")),
    ];
    let separator = if path.query().is_some() { "&" } else { "?" };
    Some(
        [location, separator, &Vec::from_iter(parameters.into_iter().flatten()).join("&")].concat(),
    )
}

/// The URL by which purges know the size of `original` that `transform` gives, in any quality and
/// format. All requests that are rounded to that size have the same.
pub fn size_url(original: &Path, transform: Transform) -> Option<Path> {
    let Transform { width, height, fit, .. } = transform;
    let fit = match fit {
        Fit::Contain => "",
        Fit::Cover => "&fit=crop",
        Fit::Original => return None,
    };
    let separator = if original.query().is_some() { '&' } else { '?' };
    Path::parse(&format!("{original}{separator}w={width}&h={height}{fit}")).ok()
}

/// The original of which `url` is a size, and the rounded transform.
pub(crate) fn original_of(settings: &ImageSettings, url: &Path) -> Option<(Path, Transform)> {
    let source = nextjs_url(url).and_then(|it| Path::parse(it.source.as_deref()?).ok());
    if source.is_none() && !is_image(settings, url) {
        return None;
    }
    let (wanted, rest) = parse(settings, url, &HeaderMap::new()).ok()?;
    Some((source.unwrap_or(rest), wanted.transform?))
}

/// Whether the body of a `response` may be a JPEG, PNG or WebP. Buckets often name no type.
pub fn may_be_supported(response: &HeaderMap) -> bool {
    let unknown = ["", "application/octet-stream", "binary/octet-stream"];
    has_type(response, &["image/jpeg", "image/jpg", "image/pjpeg", "image/png", "image/webp"])
        || has_type(response, &unknown)
}

/// Whether a `response` is converted to WebP without any parameter.
pub fn is_convertible(response: &HeaderMap) -> bool {
    let disposition = response.get(CONTENT_DISPOSITION);
    has_type(response, &["image/jpeg", "image/jpg", "image/png"])
        && disposition.is_none_or(|it| it.as_bytes().starts_with(b"inline"))
}

/// Whether a `response` is an image that cannot have a script.
pub fn is_raster(response: &HeaderMap) -> bool {
    let media_type = media_type(response);
    // Of several types, browsers take the last.
    let types = response
        .get_all(CONTENT_TYPE)
        .iter()
        .flat_map(|it| it.as_bytes().split(|byte| *byte == b','));
    types.count() == 1 && media_type.starts_with("image/") && !media_type.contains('+')
}

fn has_type(response: &HeaderMap, types: &[&str]) -> bool {
    types.contains(&media_type(response).as_str())
}

fn media_type(response: &HeaderMap) -> String {
    let value = response.get(CONTENT_TYPE).and_then(|it| it.to_str().ok()?.split(';').next());
    value.unwrap_or_default().trim().to_ascii_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(query: &str, accept: &str) -> Result<(String, String), BadParameter> {
        let headers = HeaderMap::from_iter([(ACCEPT, accept.parse().unwrap())]);
        let path = Path::parse(&format!("/a.jpg?{query}")).unwrap();
        let (request, rest) = parse(&ImageSettings::default(), &path, &headers)?;
        Ok((request.transform.map(|it| it.to_string()).unwrap_or_default(), rest.to_string()))
    }

    #[test]
    fn parameters_are_rounded_to_the_lists() {
        for (query, transform) in [
            ("w=640", "640,0,contain,75,webp"),
            ("q=77&w=631&fit=max", "640,0,contain,75,webp"),
            ("w=320&dpr=2&fit=crop&auto=format%2Ccompress", "640,0,contain,75,webp"),
            ("w=99999&q=0", "3840,0,contain,35,webp"),
            ("h=99.5&fm=png&q=35", "0,100,contain,100,png"),
            ("fm=jpg&auto=format", "0,0,contain,75,webp"),
            ("w=1200&h=630&fit=crop", "1200,630,cover,75,webp"),
            ("w=320&h=180&fit=min", "384,216,cover,75,webp"),
            ("w=180&h=321&fit=crop", "216,384,cover,75,webp"),
            ("auto=format", "0,0,original,85,webp"),
        ] {
            assert_eq!(
                parsed(query, "image/webp"),
                Ok((transform.into(), "/a.jpg".into())),
                "{query}"
            );
        }
    }

    #[test]
    fn values_of_other_services_get_the_nearest_result() {
        let headers = HeaderMap::from_iter([(ACCEPT, "image/webp".parse().unwrap())]);
        for (query, transform, substitute) in [
            ("width=640&height=0&quality=low&format=auto", "640,0,contain,35,webp", None),
            ("width=300&height=200&fit=cover", "300,200,cover,75,webp", None),
            ("w=640&format=webp", "640,0,contain,75,webp,demanded", None),
            ("fit=300%2C200&zoom=2", "600,400,contain,75,webp", None),
            ("resize=300,200", "300,200,cover,75,webp", None),
            ("w=64&h=64&fit=fill", "64,64,contain,75,webp", Some(Substitute::Clip)),
            ("w=64&h=64&fit=facearea", "64,64,cover,75,webp", Some(Substitute::Crop)),
            ("w=0.5", "0,0,contain,75,webp", Some(Substitute::FullSize)),
            ("w=50%25", "0,0,contain,75,webp", Some(Substitute::FullSize)),
            ("fm=avif", "0,0,contain,75,webp", Some(Substitute::Format)),
            ("w=64&auto=format,enhance", "64,0,contain,75,webp", Some(Substitute::Unedited)),
        ] {
            let path = Path::parse(&format!("/a.jpg?{query}")).unwrap();
            let (request, rest) = parse(&ImageSettings::default(), &path, &headers).unwrap();
            let found = (request.transform.unwrap().to_string(), request.substitute, rest.query());
            assert_eq!(found, (transform.to_owned(), substitute, None), "{query}");
        }
        for query in ["format=json", "width=wide", "resize=1,x", "zoom=3"] {
            assert_eq!(parsed(query, "*/*"), Ok((String::new(), format!("/a.jpg?{query}"))));
        }
    }

    #[test]
    fn tag_of_a_result_is_told_from_that_of_an_original() {
        let result = format!("{}0123456789abcdef\"", tag_prefix(&CacheKey::of(&[])));
        assert!(is_tag_of_result(result.as_bytes()));
        assert!(!is_tag_of_result(b"\"65a1b2c3-1f4\""));
    }

    #[test]
    fn webp_needs_its_own_name_in_accept() {
        for accept in ["*/*", "image/*", "image/webp;q=0"] {
            assert_eq!(parsed("w=64", accept).unwrap().0, "64,0,contain,75,same");
            assert_eq!(parsed("v=1", accept).unwrap().0, "");
        }
        assert_eq!(parsed("v=1", "text/html,image/webp").unwrap().0, "");
    }

    #[test]
    fn other_parameters_stay_as_they_are() {
        assert_eq!(parsed("v=%7e&w=64&s=1&&b", "*/*").unwrap().1, "/a.jpg?v=%7e&s=1&&b");
        assert_eq!(parsed("ixlib=python-4&w=64&s=0a1b", "*/*").unwrap().1, "/a.jpg");
        assert_eq!(parsed("", "*/*").unwrap().1, "/a.jpg?");
    }

    #[test]
    fn bad_parameter_is_named() {
        for query in [
            "w=", "w", "w=NaN", "h=-1", "h=1e3", "q=101", "dpr=11", "fit=best", "fm=doc", "auto=1",
            "w=1&w=2",
        ] {
            let name = query.split('=').next().unwrap();
            let error = parsed(query, "*/*").unwrap_err().to_string();
            assert!(error.starts_with(&format!("the parameter {name} ")), "{query}: {error}");
        }
    }
}
