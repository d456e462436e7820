//! Reduces a `User-Agent` to the name of its browser, program or bot. A bot is whoever says so.

const NAME_BYTES_MAX: usize = 40;
/// Parts of the names of bots, in lower case.
const BOTS: [&str; 16] = [
    "bot",
    "crawl",
    "spider",
    "slurp",
    "-user",
    "externalhit",
    "externalagent",
    "fetcher",
    "googleother",
    "google-",
    "-google",
    "anthropic-ai",
    "cohere-ai",
    "scrapy",
    "headless",
    "uptime",
];
/// Each browser names those after it too.
const BROWSERS: [(&str, &str); 11] = [
    ("Edg", "Edge"),
    ("OPR/", "Opera"),
    ("SamsungBrowser/", "Samsung Internet"),
    ("YaBrowser/", "Yandex Browser"),
    ("Firefox/", "Firefox"),
    ("FxiOS/", "Firefox"),
    ("CriOS/", "Chrome"),
    ("Chrome/", "Chrome"),
    ("Safari/", "Safari"),
    ("AppleWebKit/", "WebView"),
    ("Trident/", "Internet Explorer"),
];

pub(super) fn name(header: Option<&http::HeaderValue>) -> String {
    let sent = header.map_or(&[][..], |value| value.as_bytes());
    let text = String::from_utf8_lossy(&sent[..sent.len().min(512)]);
    let words = text
        .split([' ', '\t', ';', ',', '(', ')'])
        .filter(|word| !word.is_empty() && !word.contains('@'));
    let mut products = words
        .filter_map(|word| word.split(['/', '?']).next())
        .map(|it| &it[..it.floor_char_boundary(NAME_BYTES_MAX)]);
    if is_bot(&text)
        && let Some(bot) = products.clone().find(|it| is_bot(it))
    {
        return format!("{bot} (bot)");
    }
    let browser = BROWSERS.iter().find(|(part, _)| text.contains(part)).map(|(_, name)| *name);
    browser.or_else(|| products.next()).unwrap_or("(none)").to_owned()
}

fn is_bot(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    // Cubot makes phones.
    BOTS.iter().any(|part| text.contains(part)) && !text.starts_with("cubot")
}

#[cfg(test)]
mod tests {
    #[test]
    fn browsers_programs_and_bots_are_named() {
        for (sent, name) in [
            (
                "Mozilla/5.0 (Linux; CUBOT X30) AppleWebKit/537.36 Chrome/141.0 Safari/537.36",
                "Chrome",
            ),
            ("Mozilla/5.0 Chrome/141.0 Safari/537.36 Edg/141.0", "Edge"),
            (
                "Mozilla/5.0 Chrome/141.0 (compatible; Googlebot/2.1; +http://a.example/bot.html)",
                "Googlebot (bot)",
            ),
            ("Mozilla/5.0 (KHTML, like Gecko); compatible; ChatGPT-User/1.0", "ChatGPT-User (bot)"),
            ("curl/8.5.0", "curl"),
            ("", "(none)"),
        ] {
            assert_eq!(super::name(Some(&sent.parse().unwrap())), name);
        }
    }
}
