//! The limits of time, on a clock that moves only when everything waits.

use axum::response::IntoResponse;
use futures::{StreamExt, stream};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
use tokio::time::Instant;

use super::*;

const SECOND: Duration = Duration::from_secs(1);
const LIMITS: Limits = Limits {
    per_address: 1,
    total: 1,
    idle: Duration::from_secs(30),
    lifetime: Duration::from_secs(100),
    closing: Duration::from_secs(200),
};

/// `/large` is a megabyte at once; `/events` and `/slow` are a piece a second for 1,000 seconds.
async fn answer(request: Request, place: Place) -> Response {
    let pieces = stream::iter(0..1000).then(|_| async {
        sleep(SECOND).await;
        Ok::<_, Infallible>("piece")
    });
    let answer = match request.uri().path() {
        "/large" => vec![b'x'; 1 << 20].into_response(),
        "/events" => {
            ([(header::CONTENT_TYPE, "text/event-stream")], Body::from_stream(pieces)).into_response()
        }
        "/slow" => Body::from_stream(pieces).into_response(),
        _ => "short".into_response(),
    };
    holding(answer, place.answering())
}

async fn connect(request: &str, stop: CancellationToken) -> (DuplexStream, Places) {
    let ((mut client, server), mut places) = (duplex(2 * MAX_HEAD), Places::new(LIMITS));
    let from = SocketAddr::from(([127, 0, 0, 1], 1));
    places.admit(from.ip(), |place| Connection { from, place, limits: LIMITS, stop }.serve(server, answer));
    client.write_all(request.as_bytes()).await.unwrap();
    (client, places)
}

/// What a client reads that pauses after each read, and after how many seconds the connection is closed.
async fn read(request: &str, pause: Duration) -> (String, u64) {
    let (began, (mut client, _places)) = (Instant::now(), connect(request, CancellationToken::new()).await);
    let (mut all, mut buffer) = (Vec::new(), vec![0; 2 * MAX_HEAD]);
    loop {
        match client.read(&mut buffer).await.unwrap() {
            0 => return (String::from_utf8(all).unwrap(), began.elapsed().as_secs()),
            length => all.extend(&buffer[..length]),
        }
        tokio::time::sleep(pause).await;
    }
}

fn get(path: &str) -> String {
    format!("GET {path} HTTP/1.1\r\n\r\n")
}

#[tokio::test(start_paused = true)]
async fn a_silent_an_unfinished_and_an_idle_connection_are_closed() {
    for request in ["", "GET / HTTP/1.1\r\nHost: loc", &get("/")] {
        assert_eq!(read(request, Duration::ZERO).await.1, 30, "{request}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_head_that_is_too_long_is_refused() {
    let (text, _) = read(&format!("GET / HTTP/1.1\r\nX: {}", "x".repeat(MAX_HEAD)), Duration::ZERO).await;
    assert!(text.starts_with("HTTP/1.1 431"), "{text}");
}

#[tokio::test(start_paused = true)]
async fn a_slow_reader_gets_all_and_one_that_stops_reading_is_cut_off() {
    let is_whole = async |pause| read(&get("/large"), pause * SECOND).await.0.len() > 1 << 20;
    assert!(is_whole(29).await && !is_whole(31).await);
}

#[tokio::test(start_paused = true)]
async fn only_an_event_stream_outlives_its_connections_time() {
    assert_eq!(read(&get("/slow"), Duration::ZERO).await.1, 300);
    assert_eq!(read(&get("/events"), Duration::ZERO).await.0.matches("piece").count(), 1000);
}

#[tokio::test(start_paused = true)]
async fn a_stop_waits_for_an_answer_but_not_for_a_request() {
    for (request, seconds) in [("GET / HT", 0), (&get("/events"), STOP_GRACE.as_secs())] {
        let stop = CancellationToken::new();
        let (_client, mut places) = connect(request, stop.clone()).await;
        sleep(SECOND).await;
        let began = Instant::now();
        stop.cancel();
        places.wait_until_empty().await;
        assert_eq!(began.elapsed().as_secs(), seconds, "{request}");
    }
}
