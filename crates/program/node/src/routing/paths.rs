//! The ways to viewers' networks, as BIRD on this machine knows them: asked over its control
//! socket, like `birdc` does.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::time::timeout;

use crate::routing::measurements::Measurements;

const SOCKET: &str = "/run/bird/bird.ctl";
const EVERY: Duration = Duration::from_secs(10);
/// Ways that are looked up at once.
const AT_ONCE: usize = 500;
/// How long BIRD may take for all of them.
const PATIENCE: Duration = Duration::from_secs(5);
const AS_PATH: &str = "BGP.as_path:";

/// Looks up ways for as long as the node runs. Without BIRD, there is nothing to do.
pub(crate) async fn keep(measurements: Arc<Measurements>) {
    loop {
        tokio::time::sleep(EVERY).await;
        if !Path::new(SOCKET).exists() {
            continue;
        }
        let looked_up = timeout(PATIENCE, look_up(&measurements)).await;
        if let Ok(Err(error)) = looked_up {
            tracing::debug!(%error, "BIRD does not answer");
        }
    }
}

async fn look_up(measurements: &Measurements) -> io::Result<()> {
    let networks = measurements.paths_due(AT_ONCE);
    let mut bird = BufReader::new(UnixStream::connect(SOCKET).await?);
    read(&mut bird).await?;
    for network in networks {
        let question = format!("show route for {} primary all\n", network.address());
        bird.write_all(question.as_bytes()).await?;
        let answer = read(&mut bird).await?;
        measurements.note_path(network, hops(&answer));
    }
    Ok(())
}

/// Reads one answer. Its last line has a space after its number.
async fn read(bird: &mut BufReader<UnixStream>) -> io::Result<String> {
    let mut answer = String::new();
    loop {
        let begin = answer.len();
        if bird.read_line(&mut answer).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let line = &answer.as_bytes()[begin..];
        if line.len() > 4 && line[..4].iter().all(u8::is_ascii_digit) && line[4] == b' ' {
            return Ok(answer);
        }
    }
}

/// The length of the path in an answer; 0 if there is none.
fn hops(answer: &str) -> u8 {
    let path = answer.lines().find_map(|line| Some(line.split_once(AS_PATH)?.1));
    path.map_or(0, |path| path.split_ascii_whitespace().count().clamp(1, 255) as u8)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_length_of_a_path_is_read_from_birds_answer() {
        let answer = "1007-Table master4:\n 203.0.113.0/24 unicast [up 07:54:01] * (100) [AS9i]\n\
            1008-\tType: BGP univ\n \tBGP.origin: IGP\n \tBGP.as_path: 64501 3333 9\n0000 \n";
        assert_eq!(hops(answer), 3);
        assert_eq!(hops("8001 Network not found\n"), 0);
        assert_eq!(hops("1008-\tBGP.as_path: \n0000 \n"), 1, "a neighbour inside our own system");
    }
}
