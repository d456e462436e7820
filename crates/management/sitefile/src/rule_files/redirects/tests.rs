use super::*;

/// The rows, and the warnings.
fn read(text: &str) -> (Vec<String>, Vec<String>) {
    let hosts = ["a.example".to_owned(), "*.a.example".to_owned()];
    let (list, warnings) = parse(text, &hosts).unwrap_or_else(|error| panic!("{text}: {error}"));
    let row = |it: &ListedRedirect| {
        let to = it.to.as_ref().map_or("-", Target::as_str);
        let marks = [if it.force { "!" } else { "" }, if it.keep_query { "" } else { " -?" }];
        format!("{} {to} {}{}", it.from, it.status, marks.concat())
    };
    (list.iter().map(row).collect(), warnings)
}

#[test]
fn exports_of_spreadsheets_are_read() {
    for text in [
        "\"/a,b\",/new,302\n/caf%C3%A9, https://b.example/\n",
        "sep=;\nSource URL;Target URL;Status\n/a,b;/new;302\n;;\n/café;https://b.example/;",
        "# moved\nto\tcomment\tfrom\tcode\n/new\tx\t/a,b\t302\nhttps://b.example/\t\t/café",
        "/a,b;/new;302\n/café;https://b.example/\n/a,b;/new;302",
        "Moved in 2026/27;;\r\n;;\r\nOwner;Old URL;New URL;Type\r\nAnn;/a,b;/new;302 Found\r\n;/café;https://b.example/",
        "Origin,Target,Type,Format\n\"/a,b\",\"/new\",302,\"plain\"\n/café,https://b.example/,301,plain",
        "# moved\n/a,b   /new\t302  # for now\n\n/café https://b.example/",
    ] {
        let rows = ["/a,b /new 302", "/caf%C3%A9 https://b.example/ 301"];
        assert_eq!(read(text), (rows.map(String::from).into(), Vec::new()), "{text}");
    }
}

#[test]
fn plugin_exports_keep_simple_expressions_and_errors() {
    let (rows, warnings) = read(
        r"source,target,regex,code,type,hits,title,status
        ^/old/(.*)\.html$,/new/$1,1,301,url,3,,active
        /gone,,0,410,error,0,,active
        /off,/new,0,301,url,0,,disabled
        ^/p/(\d+)$,/new/$1,1,301,url,3,,active",
    );
    assert_eq!(rows, ["/gone - 410", "/old/*.html /new/$1 301"]);
    assert!(
        matches!(&warnings[..], [one] if one.starts_with("line 5: ") && one.contains("path_regex"))
    );
}

#[test]
fn flags_of_bulk_redirects_become_rows() {
    let (rows, warnings) = read("a.example/blog/,https://b.example/news/,302,FALSE,TRUE,TRUE,TRUE");
    let expected = [
        "https://*.a.example/blog/ https://b.example/news/ 302 -?",
        "https://a.example/blog/ https://b.example/news/ 302 -?",
        "https://*.a.example/blog/* https://b.example/news/* 302 -?",
        "https://a.example/blog/* https://b.example/news/* 302 -?",
    ];
    assert_eq!((rows, warnings), (expected.map(String::from).into(), Vec::new()));
}

#[test]
fn lines_that_do_not_do_what_they_say_are_named() {
    let lines = [
        ("/store id=:id /item/:id 302!", ""),
        ("/blog/:year/* /news/:splat", ""),
        ("/blog/:y/* /other", "another target in line 2"),
        ("/* /index.html 200", "fallback_page"),
        ("/api/* https://api.example/:splat 200", "`origin`"),
        ("/ /anz 302 Country=au,nz", "conditions"),
        ("/ping /pong", "loop"),
        ("/pong https://a.example/ping", "loop"),
        ("/docs/* /docs/en/:splat", "loop"),
        ("/self /self", "its own URL"),
        ("https://b.example/a /b", "no domain"),
        ("/x /:splat", ":splat stays"),
        ("http://a.example/tls/* https://a.example/tls/:splat", ""),
        ("/slash /slash/", ""),
    ];
    let (rows, warnings) = read(&lines.map(|(line, _)| line).join("\n"));
    assert!(rows.contains(&"/store?id=:id /item/:id 302!".to_owned()), "{rows:?}");
    let expected = Vec::from_iter((1..).zip(lines).filter(|(_, (_, part))| !part.is_empty()));
    assert_eq!(warnings.len(), expected.len(), "{warnings:#?}");
    for (warning, (line, (_, part))) in warnings.iter().zip(expected) {
        assert!(
            warning.starts_with(&format!("line {line}: ")) && warning.contains(part),
            "{warning}"
        );
    }
}

#[test]
fn mistakes_have_their_line() {
    for second in ["/b", "b,/c", "/b,/c,200", "/b,/c,301,x", "/a,/other", "/b?c=*,/c"] {
        let error = parse(&format!("/a,/b\n{second}"), &[]).unwrap_err();
        assert!(error.starts_with("line 2: "), "{second}: {error}");
    }
    assert!(parse("/a /b\n/c\n/d", &[]).unwrap_err().starts_with("line 2: "));
    assert!(parse("", &[]).is_err() && parse("from,to\n", &[]).is_err());
}

#[test]
fn tabs_and_one_odd_line_leave_the_other_redirects() {
    for (text, line) in [
        ("/a\t/b\t301\n/*\t/index.html\t200", 2),
        ("/a\t\t/b\n/c\t/d\tsoon", 2),
        (":lang/c /d 302\n/a /b", 1),
    ] {
        let (list, warnings) = parse(text, &[]).unwrap();
        assert_eq!(list, parse("/a,/b,301.0", &[]).unwrap().0, "{text}");
        assert!(warnings[0].starts_with(&format!("line {line}: is left out")), "{warnings:?}");
    }
}
