//! Bodies for CloudFront's API. The input is the XML of a `DistributionConfig`.

use serde_json::json;

/// A configuration that can be translated gives a document that the log accepts.
pub fn check(input: &[u8]) {
    let Ok(config) = cloudfront::parse_xml(input) else { return };
    let files = [("shop.json".to_owned(), json!({ "DistributionConfig": config }))];
    let Ok(imported) = cloudfront::import::import(&files, None) else { return };
    for document in imported.documents {
        document.check().expect("it was checked");
    }
}
