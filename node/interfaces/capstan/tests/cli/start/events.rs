//! The event log of a node that waits for its beacon node: routes, commands, token, restarts.

use super::*;

const TOKEN: &str = "0123456789abcdef";

fn events(place: &Place, args: &[&str]) -> crate::support::Ended {
    place.run(&[&["events"], args, &["--config", "capstan.toml"]].concat())
}

fn test_event(place: &Place) -> Value {
    place.json(&["events", "test", "--config", "capstan.toml"])["id"].clone()
}

fn parsed(line: &str) -> Value {
    serde_json::from_str(line).unwrap()
}

fn answering(place: &Place) -> Node<'_> {
    let mut node = Node::start(place);
    node.until("answering");
    node
}

#[test]
fn readers_continue_after_a_crash_and_only_the_token_acts() {
    let place = place(nowhere());
    place.write("api.token", &format!("{TOKEN}\r\n"), 0o600);
    place.write("other.token", &TOKEN.replace('0', "1"), 0o600);
    let node = answering(&place);
    assert!(events(&place, &["test", "--token-file", "api.token"]).stderr.contains("403"));
    assert_eq!(parsed(&node.get("/v1/events?wait=60"))["events"][0]["type"], "node.not_ready");
    drop(node);

    let config = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
    place.write("capstan.toml", &config.replace("[api]", "[api]\ntoken_file = \"api.token\""), 0o600);
    let node = answering(&place);
    assert!(events(&place, &["test", "--token-file", "other.token"]).stderr.contains("401"));
    assert!(events(&place, &["resend", "--subscriber", "nobody"]).stderr.contains("404"));
    assert!(events(&place, &["--follow", "--after", "9-00000000"]).stderr.contains("410"));
    assert_eq!(events(&place, &["--type", "duties"]).code, 2);
    assert!(parsed(&events(&place, &["--json", "subscribers"]).stdout)["subscribers"].is_array());
    assert_eq!(events(&place, &["--follow", "subscribers"]).code, 2);
    // A cursor file that cannot be looked up is not a first run.
    std::os::unix::fs::symlink("loop", place.path("loop")).unwrap();
    assert_eq!(events(&place, &["--cursor-file", "loop"]).code, 2);
    let unread = || parsed(&events(&place, &["--type", "log", "--cursor-file", "cursor", "--json"]).stdout);
    let (id, first) = (test_event(&place), unread());
    assert_eq!(first["id"], id);
    drop(node);

    let node = answering(&place);
    let mut stream = TcpStream::connect((place.address, 26000)).unwrap();
    let cursor = first["cursor"].as_str().unwrap();
    write!(stream, "GET /v1/events/stream?after=oldest HTTP/1.0\r\nLast-Event-ID: {cursor}\r\n\r\n").unwrap();
    let mut streamed =
        BufReader::new(stream).lines().filter_map(|line| line.unwrap().strip_prefix("data: ").map(parsed));
    let (id, second) = (test_event(&place), streamed.next().unwrap());
    assert_eq!(second["id"], id);
    assert!(node.get("/metrics").contains("capstan_events_written_total 3\n"));
    node.stop();
    assert_eq!(streamed.next(), None);
    assert_eq!(unread(), second, "from the journal of the stopped node");
}

#[test]
fn readers_that_sent_a_body_keep_no_other_request_waiting() {
    let place = place(nowhere());
    let node = answering(&place);
    let send = |path: &str, length: usize| {
        let mut stream = TcpStream::connect((place.address, 26000)).unwrap();
        let body = format!("{{{}}}", " ".repeat(length - 2));
        write!(stream, "GET {path} HTTP/1.0\r\nContent-Length: {length}\r\n\r\n{body}").unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
        stream
    };
    let answered = |mut stream: TcpStream| {
        let mut line = [0; 12];
        stream.read_exact(&mut line).unwrap();
        assert_eq!(&line, b"HTTP/1.0 200");
        stream
    };
    let _polls = [2; 16].map(|length| send("/v1/events?after=now&type=log&wait=60", length));
    let _streams = [2, 70_000].map(|length| [(); 16].map(|()| answered(send("/v1/events/stream", length))));
    answered(send("/v1/events", 2));
    node.stop();
}
