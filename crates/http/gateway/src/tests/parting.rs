//! Connections that end while new ones are accepted.

use super::*;
use crate::Shutdown;

#[tokio::test]
async fn a_connection_ends_after_its_request_and_the_next_one_is_accepted() {
    let listener = Listener::bind(([127, 0, 0, 1], 0).into()).unwrap();
    let address = listener.local_addr();
    let shutdown = Shutdown::from(CancellationToken::new());
    let answer = |_: Request| async { text("hello") };
    let visit = Arc::new(Answering(answer));
    let (_, settings) = tokio::sync::watch::channel(Settings::default());
    tokio::spawn(crate::serve(vec![listener], visit, settings, shutdown.clone()));
    for _ in 0..2 {
        let mut viewer = TcpStream::connect(address).await.unwrap();
        viewer.write_all(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n").await.unwrap();
        let mut answer = [0; 400];
        let length = timeout(LONG, viewer.read(&mut answer)).await.unwrap().unwrap();
        assert!(length > 0);
        shutdown.part();
        let mut rest = Vec::new();
        timeout(LONG, viewer.read_to_end(&mut rest)).await.expect("it ends").unwrap();
    }
}
