//! A viewer that sends Chrome's headers over HTTP/2, ten requests at a time. It writes its frames
//! itself, so that nearly all instructions are the server's.

use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::world::BODY;

const STREAMS: u64 = 10;
/// Types and flags of frames (RFC 9113 §6).
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const SETTINGS: u8 = 4;
const WINDOW_UPDATE: u8 = 8;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;

const FIELDS: [(&str, &str); 16] = [
    (":method", "GET"),
    (":authority", "shop.example"),
    (":scheme", "http"),
    ("sec-ch-ua-platform", "\"Windows\""),
    ("user-agent", "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 Chrome/141.0.0.0"),
    ("sec-ch-ua", r#""Google Chrome";v="141", "Not?A_Brand";v="8", "Chromium";v="141""#),
    ("sec-ch-ua-mobile", "?0"),
    ("accept", "text/css,*/*;q=0.1"),
    ("sec-fetch-site", "same-origin"),
    ("sec-fetch-mode", "no-cors"),
    ("sec-fetch-dest", "style"),
    ("referer", "https://shop.example/products/blue-shirt"),
    ("accept-encoding", "gzip, deflate, br, zstd"),
    ("accept-language", "en-US,en;q=0.9,de;q=0.8"),
    ("cookie", "_ga=GA1.1.1843290551.1760000000; consent=necessary"),
    ("priority", "u=0"),
];

/// Requests `target` so many times, which must be a multiple of ten.
pub(crate) async fn request(viewer: TcpStream, target: &str, requests: u64) {
    let mut viewer = BufReader::with_capacity(64 * 1024, viewer);
    let mut output = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    put_frame(&mut output, (SETTINGS, 0), 0, &[]);
    put_frame(&mut output, (WINDOW_UPDATE, 0), 0, &(1_u32 << 30).to_be_bytes());
    let (first, later) = (header_block(target, true), header_block(target, false));
    for number in 0..requests {
        let block = if number == 0 { &first } else { &later };
        put_frame(&mut output, (HEADERS, END_STREAM | END_HEADERS), 2 * number as u32 + 1, block);
        if (number + 1) % STREAMS == 0 {
            viewer.write_all(&output).await.expect("a listener");
            output.clear();
            read_bodies(&mut viewer).await;
        }
    }
}

async fn read_bodies(viewer: &mut BufReader<TcpStream>) {
    let (mut left, mut payload) = (STREAMS as usize * BODY.len(), vec![0; 2 * BODY.len()]);
    while left > 0 {
        let mut head = [0; 9];
        viewer.read_exact(&mut head).await.expect("a frame");
        let payload = &mut payload[..usize::from(u16::from_be_bytes([head[1], head[2]]))];
        viewer.read_exact(payload).await.expect("its payload");
        match head[3] {
            DATA => left -= payload.len(),
            HEADERS => assert_eq!(payload[0], 0x88, "the status is not 200"),
            _ => {}
        }
    }
}

/// The first request puts its fields into the dynamic table, and later ones refer to that (RFC 7541
/// §6). As in Chrome, the path is always spelled out.
fn header_block(target: &str, is_first: bool) -> Vec<u8> {
    let mut block = Vec::new();
    let string = |text: &str| [&[text.len() as u8], text.as_bytes()].concat();
    for (at, (name, value)) in FIELDS.iter().enumerate() {
        match is_first {
            true => block.extend([vec![0x40], string(name), string(value)].concat()),
            false => block.push(0x80 | (61 + FIELDS.len() - at) as u8),
        }
        if *name == ":scheme" {
            block.extend([vec![0x04], string(target)].concat());
        }
    }
    block
}

fn put_frame(output: &mut Vec<u8>, (kind, flags): (u8, u8), stream: u32, payload: &[u8]) {
    output.extend_from_slice(&(payload.len() as u32).to_be_bytes()[1..]);
    output.extend_from_slice(&[kind, flags]);
    output.extend_from_slice(&stream.to_be_bytes());
    output.extend_from_slice(payload);
}
