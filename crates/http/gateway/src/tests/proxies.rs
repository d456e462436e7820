use super::*;

/// The fields as nginx sends them, after a viewer sent false ones.
const PROXIED: &str = "X-Forwarded-For: 1.1.1.1, 203.0.113.9\r\nX-Forwarded-Proto: https\r\n\
    X-Forwarded-Host: shop.example\r\n";

async fn told(request: Request) -> Response {
    let Request { viewer, scheme, host, .. } = request;
    text(format!("{viewer} {} {host};", scheme.as_str()))
}

async fn ask(door: &Door, fields: &str) -> String {
    let head = format!("GET / HTTP/1.1\r\nHost: inner\r\n{fields}\r\n");
    read_until(&mut dial(door.address, &head).await, ";").await
}

#[tokio::test]
async fn only_a_trusted_proxy_can_name_the_viewer() {
    let trusting = open_trusting(&["127.0.0.0/8"], Limits::default(), told);
    let answer = ask(&trusting, PROXIED).await;
    assert!(answer.ends_with("\r\n203.0.113.9 https shop.example;"), "{answer}");
    assert!(ask(&trusting, "").await.ends_with("\r\n127.0.0.1 http inner;"));
    let strict = open_trusting(&["10.0.0.0/8"], Limits::default(), told);
    assert!(ask(&strict, PROXIED).await.ends_with("\r\n127.0.0.1 http inner;"));
}

#[tokio::test]
async fn by_default_not_even_a_trusted_proxy_names_another_host() {
    let trusted_proxies = [model::Prefix::parse("127.0.0.0/8").unwrap()].into();
    let listener = Listener::bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let door = attend(listener, Settings { trusted_proxies, ..Settings::default() }, told);
    assert!(ask(&door, PROXIED).await.ends_with("\r\n203.0.113.9 https inner;"));
}

#[tokio::test]
async fn a_host_from_a_proxy_is_checked_as_strictly() {
    let door = open_trusting(&["127.0.0.0/8"], Limits::default(), told);
    for host in ["*", "a b", "u@a", "a/b"] {
        let head = format!("GET / HTTP/1.1\r\nHost: a\r\nX-Forwarded-Host: {host}\r\n\r\n");
        assert_eq!(status(&say(door.address, &head).await), 400, "{host}");
    }
}

#[tokio::test]
async fn a_trusted_proxy_can_name_the_viewer_over_http2_too() {
    let door = open_trusting(&["127.0.0.0/8"], Limits::default(), told);
    let stream = TcpStream::connect(door.address).await.unwrap();
    let (viewer, connection) = h2::client::handshake(stream).await.unwrap();
    tokio::spawn(connection);
    let request = http::Request::get("http://inner/").header("x-forwarded-for", "203.0.113.9");
    let request = request.header("x-forwarded-proto", "https").body(()).unwrap();
    let (answer, _) = viewer.ready().await.unwrap().send_request(request, true).unwrap();
    let mut answer = timeout(LONG, answer).await.unwrap().unwrap();
    assert_eq!(answer.body_mut().data().await.unwrap().unwrap(), "203.0.113.9 https inner;");
}

/// Opens a port behind balancers in `proxies` that send PROXY headers.
fn open_behind(proxies: &str) -> Door {
    let proxies = vec![model::Prefix::parse(proxies).unwrap()];
    let listener = Listener::bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let trusted_proxies = proxies.into();
    attend(
        listener,
        Settings { trusted_proxies, proxy_protocol: true, ..Settings::default() },
        told,
    )
}

const GET: &str = "GET / HTTP/1.1\r\nHost: inner\r\nConnection: close\r\n";

#[tokio::test]
async fn a_balancer_names_the_viewer_before_the_first_request() {
    let door = open_behind("127.0.0.0/8");
    let header = "PROXY TCP4 203.0.113.9 10.0.0.1 5000 80\r\n";
    let answer = say(door.address, &format!("{header}{GET}\r\n")).await;
    assert!(answer.ends_with("\r\n203.0.113.9 http inner;"), "{answer}");
    // The address in the header is no trusted proxy, so its fields are ignored.
    let answer = say(door.address, &format!("{header}{GET}{PROXIED}\r\n")).await;
    assert!(answer.ends_with("\r\n203.0.113.9 http inner;"), "{answer}");
    let answer = say(door.address, &format!("PROXY UNKNOWN\r\n{GET}\r\n")).await;
    assert!(answer.ends_with("\r\n127.0.0.1 http inner;"), "{answer}");
}

#[tokio::test]
async fn a_balancer_without_a_header_gets_no_answer_and_a_stranger_with_one_neither() {
    let door = open_behind("127.0.0.0/8");
    assert_eq!(say(door.address, &format!("{GET}\r\n")).await, "");
    let door = open_behind("10.0.0.0/8");
    assert!(say(door.address, &format!("{GET}\r\n")).await.ends_with("127.0.0.1 http inner;"));
    for header in ["PROXY UNKNOWN\r\n", "\r\n\r\n\0\r\nQUIT\n \0\0\0"] {
        assert_eq!(status(&say(door.address, &format!("{header}{GET}\r\n")).await), 400);
    }
}
