//! A node with a secret in every place that takes one, among servers that repeat whatever they are sent.

use std::sync::Arc;

use axum::Router;
use axum::http::{HeaderMap, StatusCode, Uri};
use base64::prelude::{BASE64_STANDARD, BASE64_STANDARD_NO_PAD, Engine as _};
use serde_json::json;
use test_support::beacon_node::{Answer, FakeNode, PATH_VERSION};
use test_support::http::{background, serve};

use super::*;

const PASSWORD: &str = "Zq7@x/\"Wk9ö?Lp";
const BEACON_PATH: &str = "bPa7hK3yQ0wXz19Rt5";
const BEACON_QUERY: &str = "bQu3ry-K8mN";
const EXECUTION_PATH: &str = "9f3c1a7be2d84c05a6f1e0b7d3c2a948";
const HISTORY_QUERY: &str = "h1St0ryJv4Gd";
const CHECKPOINT: &str = "cHk9P0intYy2Vb";
const BUILDER: &str = "bU1ld3rTt6Hs";
const AUTH_DATA: &str = "aUth-D4ta-Ee8";
const TRACES_PATH: &str = "tR4c3sUu7Jq";
const TRACES_HEADER: &str = "hE4d3rOo1Fw5Xc";
const WEBHOOK_PATH: &str = "wEbH00kIi2Dn";
const WEBHOOK_SECRET: &str = "c2lnbmluZy1rZXktWjl4UTdtVzJwTDVyVDhr";
const NATS_TOKEN: &str = "nAt5T0kenAa3Sg";
const API_TOKEN: &str = "aP1T0kenMm4Bz7Qe";
const PROXY: &str = "pR0xyCc5Vh";
const ETCD: &str = "eTcDk3yLl6Nu";
const SIGNER: &str = "sIgn3rPp8Ro";
const ALL: [&str; 18] = [
    PASSWORD,
    BEACON_PATH,
    BEACON_QUERY,
    EXECUTION_PATH,
    HISTORY_QUERY,
    CHECKPOINT,
    BUILDER,
    AUTH_DATA,
    TRACES_PATH,
    TRACES_HEADER,
    WEBHOOK_PATH,
    WEBHOOK_SECRET,
    NATS_TOKEN,
    API_TOKEN,
    PROXY,
    ETCD,
    SIGNER,
    "me:Zq7@x/\"Wk9ö?Lp",
];

fn percent(secret: &str) -> String {
    url::form_urlencoded::byte_serialize(secret.as_bytes()).collect()
}

fn forms(secret: &str) -> Vec<String> {
    let json = |text: &str| json!(text).to_string().trim_matches('"').to_owned();
    let each = |escape: fn(u16) -> String| secret.encode_utf16().map(escape).collect::<String>();
    let mut forms = vec![
        secret.to_owned(),
        percent(secret),
        percent(&percent(secret)),
        json(secret),
        json(&json(secret)),
    ];
    forms.extend([hex::encode(secret), hex::encode_upper(secret), each(|unit| format!("\\u{unit:04x}"))]);
    forms.push(
        hex::encode(secret)
            .as_bytes()
            .chunks(2)
            .flat_map(|pair| [b'%', pair[0], pair[1]])
            .map(char::from)
            .collect(),
    );
    forms.extend(["", "a", "ab"].map(|before| BASE64_STANDARD_NO_PAD.encode(format!("{before}{secret}"))));
    forms
}

/// Not even the middle of a form: the ends of base64 depend on its neighbours.
fn assert_clean(what: &str, text: &str) {
    for secret in ALL {
        for form in forms(secret) {
            let middle: String = form.chars().skip(3).take(form.chars().count() - 4).collect();
            let escaped = json!(middle).to_string();
            let holds = |line: &&str| line.contains(&middle) || line.contains(escaped.trim_matches('"'));
            assert_eq!(text.lines().find(holds), None, "{what} holds {secret} as {form}");
        }
    }
}

impl Report {
    fn assert_clean(&self) {
        assert_clean("the command's output", &self.said);
        self.files.iter().for_each(|(name, text)| assert_clean(name, text));
    }
}

/// The login of a request, as it came and decoded.
fn login(headers: &HeaderMap) -> String {
    let header = headers.get("authorization").map_or("", |value| value.to_str().unwrap());
    let decoded = BASE64_STANDARD.decode(header.trim_start_matches("Basic ")).unwrap_or_default();
    format!("{header} {}", String::from_utf8_lossy(&decoded))
}

/// Refuses everything but the question for its version, as a beacon node, an execution client and a webhook's
/// receiver.
fn echo() -> String {
    let answer = async |uri: Uri, headers: HeaderMap, body: String| {
        let said = format!("echo {uri} {} {}", login(&headers), hex::encode(uri.to_string()));
        let call: Value = serde_json::from_str(&body).unwrap_or_default();
        let (status, body) = match call["method"].as_str() {
            Some("web3_clientVersion") => {
                (200, json!({ "jsonrpc": "2.0", "id": call["id"], "result": format!("Geth {said}") }))
            }
            Some(_) => (
                200,
                json!({ "jsonrpc": "2.0", "id": call["id"], "error": { "code": -32000, "message": said } }),
            ),
            None => (500, json!({ "code": 500, "message": said })),
        };
        (StatusCode::from_u16(status).unwrap(), body.to_string())
    };
    background(serve(Router::new().fallback(answer)))
}

/// Its journal has a record of slot 40 from a version that kept a server's words as they came.
fn place_with_secrets() -> Place {
    let (echo, sound) = (echo(), background(FakeNode::start()));
    let version = |seen: &test_support::beacon_node::Seen| {
        Answer::ok(&json!({ "data": { "version": format!("Teku {}", login(&seen.headers)) } }).to_string())
    };
    sound.on(PATH_VERSION, Answer::By(Arc::new(version)));
    let logged_in = |url: &str| url.replace("//", &format!("//me:{}@", percent(PASSWORD)));
    let beacon =
        format!("{}\", \"{}/{BEACON_PATH}?key={BEACON_QUERY}", logged_in(&sound.url), logged_in(&echo));
    let place = place_with(&beacon, &format!("{}/v3/{EXECUTION_PATH}", logged_in(&echo)));
    let config = fs::read_to_string(place.path("capstan.toml")).unwrap();
    let config = format!(
        "{config}token_file = \"api.token\"\n[checkpoint]\nsources = [\"{echo}/{CHECKPOINT}/file\"]\ndigest = \"0x{}\"\n\
         [proposals]\nbuilders = [{{ url = \"{echo}/?key={BUILDER}\", auth_data = \"0x{}\", max_execution_payment_gwei = 0 }}]\n\
         [traces]\nurls = [\"{echo}/{TRACES_PATH}\"]\nheaders_file = \"headers\"\n[events]\nsubscribers_file = \"subscribers.toml\"\n",
        "11".repeat(32),
        hex::encode(AUTH_DATA),
    );
    let subscribers = format!(
        "[[webhook]]\nname = \"hook\"\nurl = \"{echo}/{WEBHOOK_PATH}\"\nsecret_file = \"hook.secret\"\nallow_private = [\"127.0.0.1\"]\n\
         start = \"oldest\"\n[[nats]]\nname = \"bus\"\nurl = \"{}\"\ntoken_file = \"nats.token\"\n",
        nowhere().replace("http", "nats")
    );
    let headers = format!("Authorization: Bearer {TRACES_HEADER}\n");
    for (name, text) in [
        ("capstan.toml", config.as_str()),
        ("subscribers.toml", &subscribers),
        ("headers", &headers),
        ("hook.secret", WEBHOOK_SECRET),
        ("nats.token", NATS_TOKEN),
        ("api.token", API_TOKEN),
    ] {
        place.write(name, text, 0o600);
    }
    let mut old = record(Slot(40), 7);
    old.beacon_answer =
        Some(format!("it said: {}", ALL.into_iter().flat_map(forms).collect::<Vec<_>>().join(" ")));
    DutyLog::open(&place.path("data")).unwrap().write(&[old]).unwrap();
    place
}

fn with_variables(mut command: Command) -> Command {
    command.env("CAPSTAN__EXECUTION__HISTORY_URLS", format!("{}/?apikey={HISTORY_QUERY}", nowhere()));
    command.env("HTTPS_PROXY", nowhere().replace("//", &format!("//me:{PROXY}@")));
    command
}

/// The node itself runs without these two: it would wait for them.
fn report(place: &Place) -> Report {
    let mut command = with_variables(place.command(&[
        "report",
        "--config",
        "capstan.toml",
        "--to-slot",
        "50",
        "--out",
        "-",
    ]));
    command.env("CAPSTAN__STANDBY__ETCD_URLS", nowhere().replace("//", &format!("//root:{ETCD}@")));
    command
        .env("CAPSTAN__STANDBY__NAME", "a")
        .env("CAPSTAN__SIGNER__WEB3SIGNER_URL", format!("{}/{SIGNER}", nowhere()));
    let report = Report::by(command);
    report.assert_clean();
    assert!(report.text("duties.jsonl").contains("it said: ***"), "{}", report.said);
    report
}

#[test]
fn the_report_of_a_node_with_passwords_in_its_urls_holds_none_of_them() {
    let place = place_with_secrets();
    let mut node = Node::of(&place, with_variables(place.command(&["run", "--config", "capstan.toml"])));
    let mut log = String::new();
    while !log.contains("answering") {
        assert!(node.lines.read_line(&mut log).unwrap() > 0, "{log}");
        assert_clean("the log", log.lines().next_back().unwrap());
    }
    let echoes = |node: &Node<'_>| {
        let (status, subscribers) = (node.get("/v1/status"), node.get("/v1/events/subscribers"));
        assert_clean("the API", &format!("{status}\n{subscribers}"));
        status.contains("-32000: echo")
            && node.status()["beacon"].to_string().contains("echo")
            && subscribers.contains("echo")
    };
    while !echoes(&node) {
        thread::sleep(Duration::from_millis(50));
    }
    let running = report(&place);
    assert!(
        running.text("status.json").contains("echo ***") && running.said.contains("from the running node")
    );
    let versions = running.text("versions.json");
    assert!(versions.contains("Teku Basic ***") && versions.contains("Geth echo ***"), "{versions}");
    signal("-TERM", node.process.0.id());
    assert_clean("the log", &node.end().1);

    let stopped = report(&place);
    assert_eq!(stopped.setting("signer.web3signer_url")["value"], format!("{}/...", nowhere()));
    assert!(stopped.text("events.jsonl").contains("node.not_ready"));
}

#[test]
fn the_backup_of_such_a_node_holds_none_of_them_either() {
    let place = place_with_secrets();
    // Without the record of an older version.
    fs::remove_dir_all(place.path("data")).unwrap();
    let mut node = Node::of(&place, with_variables(place.command(&["run", "--config", "capstan.toml"])));
    node.until("answering");
    while !node.get("/v1/events/subscribers").contains("echo") {
        thread::sleep(Duration::from_millis(50));
    }
    node.stop();
    let saved = place.run(&["backup", "--config", "capstan.toml", "--out", "saved.tar"]);
    assert_clean("the command's output", &saved.stdout);
    assert_clean("the backup", &String::from_utf8_lossy(&fs::read(place.path("saved.tar")).unwrap()));
}

#[test]
fn a_broken_configuration_gives_no_secret_away() {
    let place = place_with_secrets();
    let config = fs::read_to_string(place.path("capstan.toml")).unwrap();
    for (from, to, words) in [
        (format!("{EXECUTION_PATH}\""), EXECUTION_PATH.to_owned(), "TOML parse error at line"),
        (
            "tcp_port = 23001".to_owned(),
            "tcp_port = \"mIsPlaced-1\"\nMISPLACED2 = 1".to_owned(),
            "p2p.tcp_port",
        ),
    ] {
        place.write("capstan.toml", &config.replace(&from, &to), 0o600);
        let report = report(&place);
        report.assert_lacks("settings.json", words);
        assert!(!report.said.to_lowercase().contains("misplaced"), "{}", report.said);
    }
}
