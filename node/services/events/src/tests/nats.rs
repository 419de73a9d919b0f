//! Against a real `nats-server`; `scripts/setup` installs it.

use std::process::Stdio;

use async_nats::jetstream::{self, Context, stream};
use store::JournalTable;
use tokio::process::{Child, Command};

use super::*;
use crate::delivery::{Nats, NatsLogin};

const TOKEN: &str = "a-token-for-tests";

struct Server {
    dir: TempDir,
    port: u16,
}

impl Server {
    fn new() -> Self {
        install_tls();
        let port = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
        Self { dir: tempfile::tempdir().unwrap(), port }
    }

    fn url(&self) -> String {
        format!("nats://127.0.0.1:{}", self.port)
    }

    fn start(&self) -> Child {
        self.start_with(&format!("--auth {TOKEN}"))
    }

    fn start_with(&self, options: &str) -> Child {
        let mut command = Command::new("nats-server");
        command.env("PATH", format!("{}:/usr/sbin", std::env::var("PATH").unwrap()));
        command
            .args(["-js", "-a", "127.0.0.1", "-p", &self.port.to_string(), "-sd"])
            .arg(self.dir.path())
            .args(options.split(' '))
            .current_dir(&self.dir);
        command.stderr(Stdio::null()).kill_on_drop(true).spawn().expect("nats-server: run scripts/setup")
    }

    fn start_from(&self, configuration: &str) -> Child {
        std::fs::write(self.dir.path().join("nats.conf"), configuration).unwrap();
        self.start_with("-c nats.conf")
    }

    /// For a user whose password is the token.
    fn of_user(&self, user: &str) -> Nats {
        Nats { login: Some(NatsLogin::Password(user.into(), TOKEN.to_owned().into())), ..self.nats() }
    }

    /// Writes NAME.pem and NAME.key for 127.0.0.1, signed by itself.
    fn certify(&self, name: &str) {
        let options = format!(
            "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={name} -keyout {name}.key -out {name}.pem \
             -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE"
        );
        let done =
            std::process::Command::new("openssl").args(options.split(' ')).current_dir(&self.dir).output();
        assert!(done.expect("openssl: run scripts/setup").status.success());
    }

    fn target(&self) -> Target {
        Target::Nats(self.nats())
    }

    fn nats(&self) -> Nats {
        let login = Some(NatsLogin::Token(TOKEN.to_owned().into()));
        let (url, timeout) = (self.url().parse().unwrap(), Duration::from_secs(3));
        let (stream, subject) = ("SSV".into(), "ssv".into());
        Nats { url, stream, subject, max_bytes: None, replicas: 1, login, ca_file: None, timeout }
    }

    async fn context(&self) -> Context {
        let options = async_nats::ConnectOptions::with_token(TOKEN.into()).retry_on_initial_connect();
        let mut context = jetstream::new(options.connect(self.url()).await.unwrap());
        context.set_timeout(TIMEOUT);
        context
    }

    async fn ids(&self) -> Vec<String> {
        let stream = self.context().await.get_stream("SSV").await.unwrap();
        let mut ids = Vec::new();
        for sequence in 1..=stream.cached_info().state.last_sequence {
            let message = stream.get_raw_message(sequence).await.unwrap();
            assert_eq!(message.subject.as_str(), "ssv.log.test");
            ids.push(serde_json::from_slice::<Event>(&message.payload).unwrap().id);
        }
        ids
    }
}

#[tokio::test]
async fn a_server_that_is_killed_in_the_middle_has_every_event_once() {
    let (server, journal) = (Server::new(), Journal::new());
    let mut process = server.start();
    journal.append(300);
    // Two publishers of the same events, as two operators are.
    let deliveries = journal.deliveries([("one", server.target()), ("two", server.target())]);
    while_delivering(&deliveries, async {
        until(&deliveries, |all| all[0].delivered >= 150).await;
        process.kill().await.unwrap();
        journal.append(100);
        process = server.start();
        until(&deliveries, |all| all.iter().all(|one| one.backlog == 0)).await;
    })
    .await;
    assert_eq!(server.ids().await, journal.ids());
}

#[tokio::test]
async fn the_stream_says_where_to_continue_when_its_duplicate_window_has_passed() {
    let (server, journal) = (Server::new(), Journal::new());
    let _process = server.start();
    let duplicate_window = Duration::from_millis(100);
    let config = stream::Config {
        name: "SSV".into(),
        subjects: vec!["ssv.>".into()],
        duplicate_window,
        ..Default::default()
    };
    server.context().await.create_stream(config).await.unwrap();
    let deliver_more = async || {
        journal.append(5);
        let deliveries = journal.deliveries([("one", server.target())]);
        while_delivering(&deliveries, until(&deliveries, |_| is_stored(&journal))).await;
        assert_eq!(server.ids().await, journal.ids());
    };
    deliver_more().await;
    // As if the node had been killed before it stored its cursor.
    let mut batch = store::Batch::new();
    batch.remove(JournalTable::Cursors, b"one");
    journal.db.commit(batch).unwrap();
    tokio::time::sleep(duplicate_window * 5).await;
    deliver_more().await;
    // A server that has lost its stream gets everything again.
    server.context().await.delete_stream("SSV").await.unwrap();
    deliver_more().await;
}

#[tokio::test]
async fn a_loss_is_noticed_after_another_node_has_filled_the_stream_again() {
    let (server, ours, theirs) = (Server::new(), Journal::new(), Journal::new());
    let _process = server.start();
    let publish = async |journal: &Journal, count| {
        let deliveries = journal.deliveries([("one", server.target())]);
        (0..count).for_each(|_| drop(deliveries.test(None).unwrap()));
        while_delivering(&deliveries, until(&deliveries, |_| is_stored(journal))).await;
    };
    publish(&ours, 2).await;
    server.context().await.delete_stream("SSV").await.unwrap();
    publish(&theirs, 3).await;
    publish(&ours, 1).await;
    assert_eq!(server.ids().await, [theirs.ids(), ours.ids()].concat());
}

#[tokio::test]
async fn a_stream_that_is_replaced_under_an_open_connection_is_filled_again() {
    let (server, journal) = (Server::new(), Journal::new());
    let _process = server.start();
    journal.append(3);
    let deliveries = journal.deliveries([("one", server.target())]);
    while_delivering(&deliveries, async {
        until(&deliveries, |_| is_stored(&journal)).await;
        let context = Box::pin(server.context()).await;
        let config = context.get_stream("SSV").await.unwrap().cached_info().config.clone();
        context.delete_stream("SSV").await.unwrap();
        Box::pin(context.create_stream(config)).await.unwrap();
        journal.append(1);
        until(&deliveries, |_| is_stored(&journal)).await;
    })
    .await;
    assert_eq!(server.ids().await, journal.ids());
}

#[tokio::test]
async fn an_open_connection_notices_a_loss_after_another_node_has_filled_the_stream_again() {
    let (server, ours, theirs) = (Server::new(), Journal::new(), Journal::new());
    let _process = server.start();
    let [own, other] = [&ours, &theirs].map(|journal| journal.deliveries([("one", server.target())]));
    own.test(None).unwrap();
    (0..3).for_each(|_| drop(other.test(None).unwrap()));
    let replace = async {
        until(&own, |_| is_stored(&ours)).await;
        server.context().await.delete_stream("SSV").await.unwrap();
        while_delivering(&other, until(&other, |_| is_stored(&theirs))).await;
        own.test(None).unwrap();
        until(&own, |_| is_stored(&ours)).await;
    };
    while_delivering(&own, Box::pin(replace)).await;
    assert_eq!(server.ids().await, [theirs.ids(), ours.ids()].concat());
}

#[tokio::test]
async fn tls_and_a_password_admit_only_the_right_server_and_user() {
    let (server, plain, journal) = (Server::new(), Server::new(), Journal::new());
    server.certify("server");
    server.certify("other");
    let _processes = (
        server.start_with("--user me --pass p@ss:wörd --tls --tlscert server.pem --tlskey server.key"),
        plain.start_with("--user me --pass p@ss:wörd"),
    );
    let target = |to: &Server, password: &str, authority: Option<&str>| {
        let login = Some(NatsLogin::Password("me".into(), password.to_owned().into()));
        let ca_file = authority.map(|file| server.dir.path().join(file));
        Target::Nats(Nats { login, ca_file, ..to.nats() })
    };
    journal.append(3);
    let admitted = journal.deliveries([
        ("tls", target(&server, "p@ss:wörd", Some("server.pem"))),
        ("plain", target(&plain, "p@ss:wörd", None)),
    ]);
    while_delivering(&admitted, until(&admitted, |all| all.iter().all(|one| one.delivered == 3))).await;
    for (target, cause) in [
        (target(&server, "p@ss", Some("server.pem")), "authorization"),
        (target(&server, "p@ss:wörd", Some("other.pem")), "certificate"),
        (target(&server, "p@ss:wörd", None), "certificate"),
        (target(&plain, "p@ss:wörd", Some("server.pem")), "NATS"),
    ] {
        let refused = journal.deliveries([("refused", target)]);
        let is_named = |problem: &String| problem.contains(cause) && !problem.contains("p@ss");
        while_delivering(&refused, until(&refused, |all| all[0].problem.as_ref().is_some_and(is_named)))
            .await;
        assert_eq!(refused.status().subscribers[0].backlog, 3);
    }
}

async fn fails_with(journal: &Journal, nats: Nats, cause: &str) {
    let refused = journal.deliveries([("refused", Target::Nats(nats))]);
    let is_named = |problem: &String| problem.contains(cause);
    while_delivering(&refused, until(&refused, |all| all[0].problem.as_ref().is_some_and(is_named))).await;
}

#[tokio::test]
async fn the_permissions_of_the_handbook_suffice_and_a_missing_one_is_named() {
    let (server, journal) = (Server::new(), Journal::new());
    let page = include_str!("../../../../../deploy/manual/WEBHOOKS.md");
    let printed = page.split("```conf\n").nth(1).unwrap().split("```").next().unwrap();
    let all = printed.replace("SSV_EVENTS", "SSV").replace("ssv.events", "ssv");
    let lacking = ["STREAM.INFO", "ssv."];
    let users =
        lacking.map(|right| (right, all.replace(right, "other."))).into_iter().chain([("all", all.clone())]);
    let users = users.map(|(name, rights)| format!("{{ user: {name:?}, password: {TOKEN:?}\n{rights} }}\n"));
    let users = users.collect::<String>().replace("other..", "other.");
    let _process = server.start_from(&format!("authorization {{ users: [\n{users}] }}\n"));
    journal.append(3);
    let admitted = journal.deliveries([("all", Target::Nats(server.of_user("all")))]);
    while_delivering(&admitted, until(&admitted, |all| all[0].delivered == 3)).await;
    for right in lacking {
        fails_with(&journal, server.of_user(right), right).await;
    }
}

#[tokio::test]
async fn an_account_that_demands_a_size_gets_one_and_settings_that_it_refuses_are_named() {
    let (server, journal) = (Server::new(), Journal::new());
    let _process = server.start_from(&format!(
        "accounts {{ A {{ jetstream {{ max_bytes_required: true }}, users: [{{ user: me, password: {TOKEN:?} }}] }} }}\n"
    ));
    journal.append(3);
    fails_with(
        &journal,
        Nats { replicas: 3, max_bytes: Some(1 << 20), ..server.of_user("me") },
        "replicas > 1",
    )
    .await;
    fails_with(&journal, Nats { max_bytes: Some(1 << 60), ..server.of_user("me") }, "max_mb").await;
    let admitted = journal.deliveries([("one", Target::Nats(server.of_user("me")))]);
    while_delivering(&admitted, until(&admitted, |all| all[0].delivered == 3)).await;
}

#[tokio::test]
async fn an_event_that_is_too_large_for_the_stream_holds_up_no_other() {
    let (server, journal) = (Server::new(), Journal::new());
    let _process = server.start();
    let subjects = vec!["ssv.>".into()];
    let config = stream::Config { name: "SSV".into(), subjects, max_message_size: 10, ..Default::default() };
    server.context().await.create_stream(config).await.unwrap();
    journal.append(2);
    let deliveries = journal.deliveries([("one", server.target())]);
    while_delivering(&deliveries, until(&deliveries, |all| all[0].dead_letters == 2)).await;
}

/// Whether the stored cursor is at the end of the log.
fn is_stored(journal: &Journal) -> bool {
    let stored = journal.log.get::<serde_json::Value>(JournalTable::Cursors, b"one").unwrap().unwrap();
    stored["cursor"] == journal.log.locate(Start::Now).unwrap().to_string()
}
