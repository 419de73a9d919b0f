//! The start of a node when something outside is not as it should be: it waits and says so, or ends because
//! an operator must decide.

mod access;
mod causes;
mod checks;
mod control;
mod credentials;
mod deafness;
mod events;
mod fork_dates;
mod generated_clients;
mod journal;
mod new_hoodi;
mod process;
mod released;
mod released_data;
mod released_values;
mod report;
mod signer;
mod without_gloas;

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{ChildStderr, Command, Stdio};
use std::sync::mpsc::{self, SyncSender};
use std::thread;
use std::time::Duration;

use serde_json::Value;
use test_support::Process;
use test_support::beacon_node::{FakeNode, PATH_SPEC, SPEC, changed};
use test_support::http::background;

use crate::history::signed;
use crate::node;
use crate::run::{place, place_with};
use crate::support::{Place, nowhere};

/// A node that said nothing of what is waited for by then is ended, and the test fails.
const MAX_WAIT: Duration = Duration::from_secs(60);

/// A running node.
struct Node<'a> {
    place: &'a Place,
    process: Process,
    lines: BufReader<ChildStderr>,
    _alive: SyncSender<()>,
}

impl<'a> Node<'a> {
    fn start(place: &'a Place) -> Self {
        Self::with(place, &["run", "--config", "capstan.toml"])
    }

    fn with(place: &'a Place, args: &[&str]) -> Self {
        Self::of(place, place.command(args))
    }

    fn of(place: &'a Place, mut command: Command) -> Self {
        let mut process = command.stderr(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(process.stderr.take().unwrap());
        let (alive, ended) = mpsc::sync_channel::<()>(0);
        let pid = process.id();
        thread::spawn(move || {
            if ended.recv_timeout(MAX_WAIT) == Err(mpsc::RecvTimeoutError::Timeout) {
                signal("-KILL", pid);
            }
        });
        Self { place, process: Process(process), lines, _alive: alive }
    }

    /// Reads the log until a line holds these words.
    fn until(&mut self, words: &str) -> String {
        let mut log = String::new();
        loop {
            let mut line = String::new();
            assert!(self.lines.read_line(&mut line).unwrap() > 0, "it ended without `{words}`: {log}");
            if line.contains(words) {
                return line;
            }
            log += &line;
        }
    }

    /// What this path answers.
    fn get(&self, path: &str) -> String {
        self.response(path).split_once("\r\n\r\n").unwrap().1.to_owned()
    }

    /// With its status line and headers.
    fn response(&self, path: &str) -> String {
        let mut connection = TcpStream::connect((self.place.address, 26000)).unwrap();
        connection.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes()).unwrap();
        let mut answer = String::new();
        connection.read_to_string(&mut answer).unwrap();
        answer
    }

    /// What `/v1/status` answers.
    fn status(&self) -> Value {
        serde_json::from_str(&self.get("/v1/status")).unwrap()
    }

    fn why_not_ready(&self) -> String {
        let status = self.status();
        assert_eq!(status["ready"], false);
        status["not_ready_because"].to_string()
    }

    /// Asks it to stop; it must end well.
    fn stop(mut self) {
        signal("-TERM", self.process.0.id());
        let mut rest = String::new();
        self.lines.read_to_string(&mut rest).unwrap();
        assert_eq!(self.process.0.wait().unwrap().code(), Some(0), "{rest}");
    }

    /// It ends by itself. Gives the code and what it said at last.
    fn end(mut self) -> (i32, String) {
        let mut rest = String::new();
        self.lines.read_to_string(&mut rest).unwrap();
        let code = self.process.0.wait().unwrap().code().unwrap();
        (code, rest)
    }
}

fn signal(name: &str, pid: u32) {
    assert!(Command::new("kill").args([name, &pid.to_string()]).status().unwrap().success());
}

fn ended(place: &Place) -> (i32, String) {
    let (code, log) = Node::start(place).end();
    let Some(start) = log.find("error: ") else { panic!("no error at the end: {log}") };
    (code, log[start..].to_owned())
}

#[test]
fn the_interface_answers_while_the_beacon_node_is_waited_for() {
    let place = place(nowhere());
    let mut node = Node::start(&place);
    node.until("beacon node is not ready");
    let line = node.until("node is not ready: ");
    assert!(line.contains("WARN") && line.contains("cause=beacon_unavailable"), "{line}");
    let (status, why) = (node.status(), node.why_not_ready());
    assert!(
        why.contains(&format!("{}: genesis: no connection", nowhere())) && why.contains("beacon.urls"),
        "{why}"
    );
    assert_eq!((&status["network"], &status["registry"]["block"]), (&"local".into(), &Value::Null));
    assert_eq!(status["operator"]["public_key_sha256"].as_str().unwrap().len(), 66);
    node.stop();
}

#[test]
fn a_beacon_node_that_is_down_is_waited_for_beside_a_spare_of_another_chain() {
    let [main, spare] = [(); 2].map(|()| background(FakeNode::start()));
    spare.on(PATH_SPEC, changed(SPEC, "DEPOSIT_CHAIN_ID", "1"));
    main.set_down(true);
    let place = place(&format!("{}\", \"{}", main.url, spare.url));
    let mut node = Node::start(&place);
    for _ in [&main, &spare] {
        node.until("beacon node is not ready");
    }
    main.set_down(false);
    node.until("registry sync interrupted: cannot use the execution client");
    node.stop();
}

#[test]
fn a_beacon_node_that_syncs_is_no_reason_to_wait() {
    let place = place(&node::start_syncing());
    let mut node = Node::start(&place);
    node.until("registry sync interrupted: cannot use the execution client");
    let (status, why) = (node.status(), node.why_not_ready());
    assert!(why.contains("syncing: head slot 18, 1000 slots behind"), "{why}");
    assert_eq!(status["beacon"]["syncing"], true);
    assert!(!why.contains("not registered"), "nobody knows yet: {why}");
    node.stop();
}

/// The log, the status and the metrics of a node whose beacon node has a fork that it does not know, in so
/// many seconds.
fn told_of_a_fork(seconds: u64) -> (String, Value, String) {
    let place = place(&node::start_with_heze(node::epoch_in(seconds)));
    let mut node = Node::start(&place);
    let line = node.until("heze");
    let told = (line, node.status(), node.get("/metrics"));
    node.stop();
    told
}

#[test]
fn a_fork_that_this_version_does_not_know_is_told_with_its_date() {
    let (line, status, metrics) = told_of_a_fork(30 * 86_400);
    let fork = &status["forks"][0];
    let date = fork["date"].as_str().unwrap();
    assert!(line.contains("WARN") && line.contains("upgrade Capstan") && line.contains(date), "{line}");
    assert_eq!((&fork["fork"], &fork["problem"]), (&"heze".into(), &"unknown".into()));
    let row = format!(
        "capstan_fork_problem_begins_seconds{{fork=\"heze\",problem=\"unknown\"}} {}",
        fork["begins_at"]
    );
    assert!(metrics.lines().any(|line| line == row), "{row} is missing in {metrics}");
    let why = status["not_ready_because"].to_string();
    assert!(!why.contains("heze"), "there is time: {why}");
}

#[test]
fn a_day_before_an_unknown_fork_the_node_is_not_ready() {
    let (line, status, _) = told_of_a_fork(86_400 / 2);
    assert!(line.contains("ERROR"), "{line}");
    let why = status["not_ready_because"].to_string();
    assert!(status["ready"] == false && why.contains("heze"), "{why}");
}

#[test]
fn an_execution_client_that_is_down_is_waited_for() {
    let place = place(&node::start());
    let mut node = Node::start(&place);
    let line = node.until("registry sync interrupted: cannot use the execution client");
    let why = node.why_not_ready();
    assert!(
        why.contains(&format!("execution client {}", nowhere())) && why.contains("execution.urls"),
        "{why}"
    );
    assert!(!line.contains("secret") && !line.contains("token") && !why.contains("secret"), "{line}{why}");
    node.stop();
}

#[test]
fn status_probe_and_metrics_name_the_same_first_cause_and_a_dead_spare_is_a_note() {
    let place = place(&format!("{}\", \"{}", node::start(), nowhere()));
    let mut node = Node::start(&place);
    node.until("registry sync interrupted: cannot use the execution client");
    let spare = r#"capstan_cause{code="spare_beacon_node_down",fault="beacon_node",stops="nothing",urgency="ticket","#;
    let began = std::time::Instant::now();
    while !node.get("/metrics").contains(spare) {
        assert!(began.elapsed() < MAX_WAIT, "{}", node.status());
        thread::sleep(Duration::from_millis(100));
    }
    let (status, metrics) = (node.status(), node.get("/metrics"));
    let (first, probe) = (&status["causes"][0], serde_json::from_str::<Value>(&node.get("/readyz")).unwrap());
    assert!(first["code"] == "execution_unavailable" && first["fault"] == "execution_client", "{status}");
    assert_eq!(first["sentence"], status["not_ready_because"][0]);
    for answer in [&status, &probe] {
        assert_eq!(answer["not_ready_codes"], serde_json::json!(["execution_unavailable"]));
    }
    let pages: Vec<_> = metrics.lines().filter(|line| line.contains(r#"urgency="page""#)).collect();
    assert!(pages.len() == 1 && pages[0].contains("execution_unavailable"), "{pages:?}");
    let size = format!("capstan_disk_size_bytes{{holds=\"data\"}} {}\n", status["disks"][0]["total_bytes"]);
    assert!(metrics.contains(&size), "{size} is missing in {metrics}");
    node.stop();
}

#[test]
fn an_execution_client_of_another_chain_is_for_an_operator_to_decide() {
    let (code, said) = ended(&place_with(&node::start(), &node::start_execution(1)));
    assert_eq!(code, 3, "{said}");
    assert!(said.contains("is on chain 1, expected chain 5: check `execution.urls`"), "{said}");
}

#[test]
fn a_contract_without_code_is_for_an_operator_to_decide() {
    let (code, said) = ended(&place_with(&node::start(), &node::start_execution(5)));
    assert_eq!(code, 3, "{said}");
    assert!(said.contains("no contract at 0x5FbDB") && said.contains("network file"), "{said}");
}

#[test]
fn a_history_of_another_chain_is_for_an_operator_to_decide() {
    let place = place(&node::start());
    signed(&place.path("data"), 7, &[20]);
    let (code, said) = ended(&place);
    assert_eq!(code, 3, "{said}");
    assert!(said.contains("a different genesis") && said.contains("another data_dir"), "{said}");
}

#[test]
fn a_damaged_history_is_for_an_operator_to_decide() {
    let place = place(nowhere());
    let share = signed(&place.path("data"), 7, &[20]);
    crate::history::damage(&place.path("data"), &share);
    let (code, said) = ended(&place);
    assert_eq!(code, 3, "{said}");
    std::fs::write(place.path("data").join("history.redb"), "something else").unwrap();
    let (also, otherwise) = ended(&place);
    assert!(also == 3 && otherwise.contains("newest copy"), "{otherwise}");
    assert!(
        said.contains("slashing protection database is damaged") && said.contains("newest copy"),
        "{said}"
    );
}

#[test]
fn a_lost_history_is_begun_anew_only_when_the_registry_is_moved_away() {
    let place = place(nowhere());
    signed(&place.path("data"), 7, &[20]);
    let (history, registry) = (place.path("data/history.redb"), place.path("data/registry"));
    drop(store::RegistryDb::open(&place.path("data")).unwrap());
    std::fs::remove_file(&history).unwrap();
    let (code, said) = ended(&place);
    assert!(
        code == 3
            && said.contains("slashing protection database is missing")
            && said.contains("capstan restore"),
        "{said}"
    );
    assert!(!history.exists(), "an empty one would be in the next backup");

    std::fs::rename(registry, place.path("away")).unwrap();
    let mut node = Node::start(&place);
    node.until("answering");
    node.stop();
    assert!(history.exists());
}

#[test]
fn the_checks_before_a_start_notice_a_lost_history() {
    let place = place(nowhere());
    signed(&place.path("data"), 7, &[20]);
    drop(store::RegistryDb::open(&place.path("data")).unwrap());
    let run = |command: &[&str]| place.run(&[command, &["--config", "capstan.toml"]].concat());
    let check = || run(&["run", "--check"]);
    assert!(!check().stdout.contains("history.redb"));

    std::fs::remove_file(place.path("data/history.redb")).unwrap();
    assert_eq!(check().code, 3);
    for ended in [check(), run(&["doctor"])] {
        assert!(ended.stdout.contains("slashing protection database is missing"), "{}", ended.stdout);
    }
    std::fs::remove_file(place.path("data/history.lock")).unwrap();
    assert!(check().stdout.contains("warning: the data directory has a registry but no history.redb"));
    assert!(!place.path("data/history.lock").exists(), "looking creates nothing");
}

#[test]
fn two_nodes_never_share_a_directory() {
    let place = place(nowhere());
    let mut first = Node::start(&place);
    first.until("answering");
    let (code, said) = ended(&place);
    assert_eq!(code, 3, "{said}");
    assert!(said.contains("in use by another process"), "{said}");
    first.stop();
}

#[test]
fn a_taken_port_names_its_setting() {
    let place = place(nowhere());
    let _taken = std::net::TcpListener::bind((place.address, 26000)).unwrap();
    let (code, said) = ended(&place);
    assert_eq!(code, 1, "a service manager tries again: {said}");
    assert!(said.contains("api.port"), "{said}");
}
