//! The API behind a token and TLS, as curl and the commands meet it; and `ca_file`.

use std::fs;
use std::time::Instant;

use axum::http::HeaderMap;
use axum::response::Redirect;
use test_support::http::{background, serve};

use super::*;
use crate::run::{check, finding};
use crate::support::Ended;

pub(super) const TOKEN: &str = "t0ken+/=%41:of-the-node";
const SECURED: &str =
    "token_file = 'api.token'\nrequire_token = true\ntls_cert_file = 'api.pem'\ntls_key_file = 'api.key'\n";
const URL: &str = "https://node.test:26000";

fn tool(place: &Place, line: &str) -> String {
    let words: Vec<_> = line.split_whitespace().collect();
    let output = Command::new(words[0]).args(&words[1..]).current_dir(place.path("")).output();
    let ended = Ended::of(output.unwrap_or_else(|_| panic!("{} is missing: run scripts/setup", words[0])));
    assert_eq!(ended.code, 0, "{line}: {}", ended.stderr);
    ended.stdout
}

pub(super) fn capstan(place: &Place, line: &str) -> Ended {
    place.run(&line.split(' ').collect::<Vec<_>>())
}

pub(super) fn edit(place: &Place, name: &str, change: impl FnOnce(String) -> String) {
    place.write(name, &change(fs::read_to_string(place.path(name)).unwrap()), 0o600);
}

fn certify(place: &Place, names: &str) {
    let key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout api.key";
    tool(
        place,
        &format!("openssl req -x509 {key} -out api.pem -subj /CN=node -addext subjectAltName={names}"),
    );
}

/// Its certificate does not name the address at which commands find it.
pub(super) fn secured() -> Place {
    let place = place(nowhere());
    place.write("api.token", &format!("\u{feff}{TOKEN}\r\n"), 0o600);
    certify(&place, "DNS:node.test");
    edit(&place, "capstan.toml", |text| text + SECURED);
    place
}

fn answering(place: &Place) -> Node<'_> {
    let mut node = Node::start(place);
    node.until("answering");
    node
}

#[track_caller]
fn curl(place: &Place, code: u16, line: &str) -> String {
    let way = format!("--noproxy * --cacert api.pem --resolve node.test:26000:{}", place.address);
    let answer = tool(place, &format!("curl -q -sSi {way} {line}"));
    assert!(answer.split(' ').nth(1) == Some(&code.to_string()), "{line}: {answer}");
    answer
}

#[track_caller]
pub(super) fn ends(ended: &Ended, code: i32, words: &str) {
    let said = format!("{}{}", ended.stdout, ended.stderr);
    assert!(ended.code == code && said.contains(words) && !said.contains(TOKEN), "{}: {said}", ended.code);
}

#[test]
fn without_the_token_only_the_probes_answer_and_give_no_reason() {
    let place = secured();
    edit(&place, "capstan.toml", |text| {
        format!("{text}[metrics]\nlisten = '{}'\nport = 26001\n", place.address)
    });
    let node = answering(&place);
    let (bearer, login) = (format!("--oauth2-bearer {TOKEN}"), format!("-u anybody:{TOKEN}"));
    let document: Value =
        serde_json::from_str(include_str!("../../../../../../deploy/openapi.json")).unwrap();
    let routes = document["paths"].as_object().unwrap().keys().map(String::as_str);
    let routes = routes.filter(|path| !["/livez", "/readyz"].contains(path));
    for path in routes.chain(["/page.mjs/../v1/status", "/openapi.json", "/none", "/livez/../metrics"]) {
        assert!(curl(&place, 401, &format!("--path-as-is {URL}{path}")).contains("Basic realm"));
    }
    // The page loads, and asks for the token in place of the browser.
    for path in ["/", "/?slot=7", "/page.mjs"] {
        curl(&place, 200, &format!("{URL}{path}"));
        curl(&place, 403, &format!("-H Host:page.example {URL}{path}"));
    }
    assert!(!curl(&place, 401, &format!("-H X-Requested-With:page {URL}/v1/status")).contains("Basic realm"));
    for given in [&bearer, &login] {
        curl(&place, 200, &format!("{given} --tls-max 1.2 {URL}/metrics"));
        curl(&place, 401, &format!("{given}x {URL}/metrics"));
        assert!(curl(&place, 503, &format!("{given} {URL}/readyz")).contains("beacon"));
    }
    curl(&place, 403, &format!("{bearer} -H Host:page.example {URL}/metrics"));
    curl(&place, 401, &format!("{login} -X POST {URL}/v1/events/test"));
    curl(&place, 200, &format!("{bearer} -X POST {URL}/v1/events/test"));
    let metrics = format!("http://{}:26001", place.address);
    curl(&place, 200, &format!("{metrics}/metrics"));
    for url in [URL, metrics.as_str()] {
        curl(&place, 200, &format!("{url}/livez"));
        let answer = curl(&place, 503, &format!("{url}/readyz"));
        assert!(
            answer.ends_with(r#"{"ready":false,"not_ready_because":[],"not_ready_codes":[]}"#),
            "{answer}"
        );
    }
    assert!(node.get("/v1/status").contains("HTTPS only"));
    node.stop();
}

#[test]
fn a_token_alone_protects_every_port_that_other_machines_reach() {
    let place = secured();
    edit(&place, "capstan.toml", |text| {
        let before = text.split("[api]").next().unwrap();
        format!(
            "{before}[api]\nlisten = '0.0.0.0'\nport = 26003\ntoken_file = 'api.token'\n\
             [metrics]\nlisten = '0.0.0.0'\nport = 26004\n"
        )
    });
    let node = answering(&place);
    let api = format!("http://{}:26003", place.address);
    let metrics = format!("http://{}:26004", place.address);
    for url in [format!("{api}/v1/status"), format!("{api}/openapi.json"), format!("{metrics}/metrics")] {
        curl(&place, 401, &url);
        curl(&place, 200, &format!("--oauth2-bearer {TOKEN} {url}"));
    }
    assert!(!curl(&place, 503, &format!("{metrics}/readyz")).contains("beacon"));
    curl(&place, 200, &format!("--oauth2-bearer {TOKEN} -H Host:ssv-node:15000 {metrics}/metrics"));
    curl(&place, 403, &format!("--oauth2-bearer {TOKEN} -H Host:page.example {metrics}/metrics"));
    ends(&capstan(&place, "status --config capstan.toml"), 0, "NOT READY");
    ends(&capstan(&place, "report --config capstan.toml --out report.tar"), 0, "the status in words");
    let mut in_container = place.command(&["status"]);
    in_container.env("CAPSTAN__API__TOKEN_FILE", "api.token").env("CAPSTAN__API__PORT", "26003");
    ends(&Ended::of(in_container.output().unwrap()), 0, "NOT READY");
    node.stop();

    edit(&place, "capstan.toml", |text| text.replace("[api]", "[api]\nrequire_token = false"));
    let node = answering(&place);
    curl(&place, 200, &format!("{api}/v1/status"));
    curl(&place, 200, &format!("{metrics}/metrics"));
    node.stop();
}

#[test]
fn on_loopback_a_proxy_needs_the_token_and_a_foreign_name_gets_only_the_probes() {
    let place = secured();
    edit(&place, "capstan.toml", |text| {
        let api = "token_file = 'api.token'\nallowed_hosts = ['proxy.example']\n";
        format!("{}[metrics]\nlisten = '{}'\nport = 26001\n", text.replace(SECURED, api), place.address)
    });
    let node = answering(&place);
    for port in [26000, 26001] {
        let url = format!("http://{}:{port}", place.address);
        curl(&place, 200, &format!("{url}/metrics"));
        for proxied in [
            "-H Host:proxy.example",
            "-H X-Forwarded-For:192.0.2.1",
            "-H X-Forwarded-Proto:https",
            "-H Via:proxy",
            "--http1.0 -H Connection:close",
        ] {
            curl(&place, 401, &format!("{proxied} {url}/metrics"));
            curl(&place, 200, &format!("{proxied} --oauth2-bearer {TOKEN} {url}/metrics"));
        }
        for foreign in ["-H Host:page.example", "-H Host:page"] {
            curl(&place, 403, &format!("{foreign} {url}/metrics"));
            assert!(!curl(&place, 503, &format!("{foreign} {url}/readyz")).contains("beacon"));
        }
    }
    node.stop();
}

#[test]
fn unfinished_handshakes_keep_nobody_out_and_end() {
    let place = secured();
    let node = answering(&place);
    let begin = |_| {
        let mut stream = TcpStream::connect((place.address, 26000)).unwrap();
        stream.write_all(&[22, 3, 1]).unwrap();
        stream
    };
    let mut unfinished: Vec<_> = (0..260).map(begin).collect();
    curl(&place, 200, &format!("{URL}/livez"));
    let mut last = unfinished.pop().unwrap();
    drop(unfinished);
    last.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
    assert_eq!(last.read(&mut [0]).unwrap(), 0);
    node.stop();
}

#[test]
fn commands_find_token_and_certificate_also_after_a_renewal() {
    let place = secured();
    let mut node = answering(&place);
    let configured = |command: &str| capstan(&place, &format!("{command} --config capstan.toml"));
    for command in ["status", "validators", "duties", "events", "events subscribers", "events test"] {
        ends(&configured(command), 0, "");
    }
    ends(&configured("status --ready"), 1, "the node is not ready");
    ends(&configured("report --out report.tar"), 0, "");
    let report = fs::read(place.path("report.tar")).unwrap();
    let report = String::from_utf8_lossy(&report);
    assert!(report.contains("not_ready_codes") && !report.contains(TOKEN));

    fs::copy(place.path("api.pem"), place.path("old.pem")).unwrap();
    certify(&place, &format!("IP:{}", place.address));
    node.until("serving a renewed certificate for the API");
    let began = Instant::now();
    while configured("status").code != 0 {
        assert!(began.elapsed() < MAX_WAIT);
    }
    let url = format!("https://{}:26000", place.address);
    let by_url = |more: &[&str]| {
        let mut command = place.command(&["status", "--api-url", &url]);
        Ended::of(command.args(more).env("CAPSTAN__CA_FILE", "api.pem").output().unwrap())
    };
    ends(&by_url(&["--token-file", "api.token"]), 0, "NOT READY");
    ends(&by_url(&["--token-file", TOKEN]), 2, "not the token");
    ends(&by_url(&[]), 1, "pass --token-file");
    ends(&capstan(&place, &format!("status --api-url {url}")), 1, "CAPSTAN__CA_FILE");
    place.write("api.token", "another-token-than-the-node's", 0o600);
    ends(&configured("status"), 1, "wrong API token");
    edit(&place, "capstan.toml", |text| text.replace("api.pem", "old.pem"));
    ends(&configured("status"), 1, "certificate is not that of");
    node.stop();
}

#[test]
fn a_reload_takes_a_new_token_and_names_the_files_that_need_a_restart() {
    const NEW: &str = "the-token-after-the-leak";
    let place = secured();
    let mut node = answering(&place);
    let reload = || capstan(&place, "reload --config capstan.toml");
    let way = format!("--noproxy * --cacert api.pem --resolve node.test:26000:{}", place.address);
    let follow = format!("-q -sSiN -m 50 {way} --oauth2-bearer {TOKEN} {URL}/v1/events/stream");
    let mut stream = Command::new("curl");
    let mut stream =
        stream.args(follow.split(' ')).current_dir(place.path("")).stdout(Stdio::piped()).spawn().unwrap();
    stream.stdout.as_mut().unwrap().read_exact(&mut [0; 12]).unwrap();

    place.write("api.token", "${CAPSTAN_API_TOKEN}", 0o600);
    ends(&reload(), 2, "nothing was reloaded");
    place.write("api.token", NEW, 0o600);
    ends(&reload(), 0, "changed: api.token_file\n");
    assert!(stream.wait().unwrap().success(), "the old token's stream ends");
    for _ in 0..5 {
        curl(&place, 401, &format!("--oauth2-bearer {TOKEN} {URL}/v1/status"));
    }
    curl(&place, 200, &format!("--oauth2-bearer {NEW} -X POST {URL}/v1/events/test"));
    assert!(node.until("API request refused: wrong token").contains("from=127."));
    let metrics = curl(&place, 200, &format!("--oauth2-bearer {NEW} {URL}/metrics"));
    assert!(metrics.contains("capstan_api_refused_total{reason=\"wrong_token\"} 5"), "{metrics}");

    edit(&place, "operator.pass", |text| text + "\n");
    edit(&place, "capstan.toml", |text| text.replace("token_file = 'api.token'\nrequire_token = true\n", ""));
    place.write("api.key", "", 0o600);
    let said = reload();
    ends(&said, 0, "needs a restart: operator.password_file, api.token_file, api.require_token\n");
    ends(&said, 0, "still serving the previous certificate");
    curl(&place, 401, &format!("{URL}/v1/status"));
    node.stop();
}

#[test]
fn a_certificate_near_its_end_is_a_cause_until_it_is_renewed() {
    let place = secured();
    tool(&place, "openssl req -x509 -key api.key -subj /CN=node -days 13 -out api.pem");
    ends(&capstan(&place, "run --config capstan.toml --check"), 1, "api.pem expires at");
    let mut node = answering(&place);
    let is_named =
        || capstan(&place, "status --config capstan.toml").stdout.contains("[certificate_expiring]");
    assert!(is_named());
    tool(&place, "openssl req -x509 -key api.key -subj /CN=node -days 15 -out api.pem");
    node.until("serving a renewed certificate");
    assert!(!is_named());
    node.stop();
}

#[test]
fn a_token_goes_to_no_other_server() {
    let place = secured();
    let told = |headers: HeaderMap| async move {
        (axum::http::StatusCode::NOT_FOUND, format!("token sent: {}", headers.contains_key("authorization")))
    };
    let other = background(serve(axum::Router::new().fallback(told)));
    ends(
        &capstan(&place, &format!("status --config capstan.toml --api-url {other}")),
        1,
        "token sent: false",
    );
    let redirect = move || std::future::ready(Redirect::temporary(&other));
    let moved = background(serve(axum::Router::new().fallback(redirect)));
    ends(&capstan(&place, &format!("status --token-file api.token --api-url {moved}")), 1, "returned 307");
}

#[test]
fn certificates_and_keys_are_taken_as_people_have_them() {
    let place = Place::new();
    let open = |chain: &str, key: &str| {
        common::tls::server::config(&place.path(chain), &place.path(key), "a test").map(drop)
    };
    for make in
        ["genrsa -traditional", "genrsa", "genpkey -algorithm ed25519", "ecparam -genkey -name secp384r1"]
    {
        tool(&place, &format!("openssl {make} -out key"));
        tool(&place, "openssl req -x509 -key key -subj /CN=node -out own");
        assert_eq!(open("own", "key"), Ok(()), "{make}");
    }
    certify(&place, "DNS:other");
    let [key, own, other] =
        ["key", "own", "api.pem"].map(|name| fs::read_to_string(place.path(name)).unwrap());
    for joint in ["\n", "", "\n\u{feff}", "\nBag Attributes\n"] {
        place.write("all", &[own.trim(), other.trim(), key.trim()].join(joint).replace('\n', "\r\n"), 0o600);
        assert_eq!(open("all", "all"), Ok(()), "{joint:?}");
    }
    place.write("reversed", &(other + &own), 0o600);
    place.write("empty", "", 0o600);
    tool(&place, "openssl pkey -in key -aes128 -passout pass:word -out locked");
    tool(&place, "openssl x509 -in own -outform der -out der");
    for (chain, key, words) in [
        ("reversed", "key", "the first certificate"),
        ("empty", "key", "no certificate"),
        ("own", "empty", "no private key"),
        ("own", "locked", "encrypted"),
        ("der", "key", "convert it to PEM"),
    ] {
        let why = open(chain, key).unwrap_err().0;
        assert!(why.contains(words), "{why}");
    }
}

#[test]
fn a_node_does_not_start_with_half_of_its_protection() {
    let place = secured();
    let whole = fs::read_to_string(place.path("capstan.toml")).unwrap();
    place.write("empty", "\n", 0o600);
    for (from, to, words) in [
        ("token_file", "#", "requires api.token_file"),
        ("tls_cert_file", "#", "requires api.tls_cert_file"),
        ("tls_key_file", "#", "requires api.tls_key_file"),
        ("api.token", "empty", "at least 16"),
        ("api.pem", "empty", "no certificate"),
        ("data_dir", "ca_file = 'empty'\ndata_dir", "ca_file"),
    ] {
        place.write("capstan.toml", &whole.replace(from, to), 0o600);
        let (code, said) = ended(&place);
        assert!(code == 2 && said.contains(words), "{said}");
    }
}

#[test]
fn an_open_api_beyond_loopback_is_warned_of() {
    let place = secured();
    let layers = daemon::config::Layers { file: Some(place.path("capstan.toml")), ..Default::default() };
    let mut config = daemon::config::load(&layers).unwrap().config;
    for (listen, has_token, has_tls, warnings) in [
        ("::", true, true, 0),
        ("::", true, false, 1),
        ("0.0.0.0", false, true, 1),
        ("::ffff:127.0.0.1", false, false, 0),
    ] {
        config.api.listen = listen.parse().unwrap();
        config.api.require_token = Some(has_token);
        config.api.tls_cert_file = has_tls.then(|| "api.pem".into());
        assert_eq!(daemon::api_access::warnings(&config).len(), warnings, "{listen}");
    }
    edit(&place, "capstan.toml", |text| {
        format!("{}[api]\nlisten = '0.0.0.0'\nport = 26002", text.split("[api]").next().unwrap())
    });
    let report = check(&place, &["--beacon-url", &node::start()]).1;
    let found = finding(&report, "API access");
    assert!(found["ok"] == true && found["detail"].to_string().contains("beyond loopback"), "{found}");
}

#[test]
fn the_ca_file_holds_for_beacon_nodes_and_execution_clients() {
    let execution = background(test_support::http::secured(&node::start_chain(0, 2)));
    let place = place_with(&node::start_secured(), &execution);
    let [other, authority] =
        ["own.pem", "authority.pem"].map(|name| fs::read_to_string(test_support::certificate(name)).unwrap());
    place.write("ca.pem", &format!("\u{feff}{other}\u{feff}{authority}").replace('\n', "\r\n"), 0o644);
    edit(&place, "capstan.toml", |text| format!("ca_file = 'ca.pem'\n{text}"));
    let report = check(&place, &[]).1;
    assert!(
        finding(&report, "beacon node")["ok"] == true && !report.to_string().contains("UnknownIssuer"),
        "{report:#}"
    );
}

#[test]
fn an_unexpanded_variable_is_no_token() {
    let place = secured();
    for token in
        ["${CAPSTAN_API_TOKEN}", "$CAPSTAN_API_TOKEN", "{{.Values.apiToken}}", "<your-token-goes-here>"]
    {
        place.write("api.token", token, 0o600);
        let report = check(&place, &["--beacon-url", &node::start()]).1.to_string();
        assert!(report.contains("unexpanded variable") && !report.contains(token), "{report}");
    }
    place.write("api.token", "$Xk3<9fQ>${a7Lm2Zp}4", 0o600);
    assert!(!check(&place, &["--beacon-url", &node::start()]).1.to_string().contains("unexpanded"));
}

#[test]
fn an_api_address_is_taken_as_other_tools_have_it() {
    let told = |uri: axum::http::Uri| async move { (axum::http::StatusCode::NOT_FOUND, format!("[{uri}]")) };
    let (place, node) = (Place::new(), background(serve(axum::Router::new().fallback(told))));
    for (end, asked) in
        [("/v1/", "without its final /v1"), ("/#duties", "[/v1/status]"), ("/?a=b", "[/v1/status?")]
    {
        ends(&capstan(&place, &format!("status --api-url {}{end}", node.trim_end_matches('/'))), 1, asked);
    }
}

fn check_with_variable(name: &str, value: &[u8]) -> String {
    let place = place(&node::start());
    let value: &std::ffi::OsStr = std::os::unix::ffi::OsStrExt::from_bytes(value);
    let mut command = place.command(&["run", "--config", "capstan.toml", "--check"]);
    let ended = Ended::of(command.env(name, value).output().unwrap());
    ended.stdout + &ended.stderr
}

#[test]
fn a_variable_in_latin_1_is_not_dropped_in_silence() {
    let said = check_with_variable("CAPSTAN__API__REQUIRE_TOKEN", b"true # f\xfcr alle");
    assert!(said.contains("requires api.token_file"), "{said}");
    let said = check_with_variable("CAPSTAN__DATA_DIR", b"d\xe4ta");
    assert!(said.contains("CAPSTAN__DATA_DIR is ignored: it is not UTF-8"), "{said}");
}

#[test]
fn a_command_without_a_configuration_warns_of_a_ca_file_in_latin_1() {
    let place = Place::new();
    let path: &std::ffi::OsStr = std::os::unix::ffi::OsStrExt::from_bytes(b"b\xfcro.pem");
    let mut command = place.command(&["status", "--api-url", &background(serve(axum::Router::new()))]);
    let said = Ended::of(command.env("CAPSTAN__CA_FILE", path).output().unwrap()).stderr;
    assert!(said.contains("CAPSTAN__CA_FILE is ignored: it is not UTF-8"), "{said}");
}

#[test]
fn empty_quotes_name_no_ca_file() {
    let said = check_with_variable("CAPSTAN__CA_FILE", b"\"\"");
    assert!(said.contains("beacon node") && !said.contains("cannot be used"), "{said}");
}

#[test]
fn a_trial_trusts_the_ca_file_of_the_running_node() {
    let place = place(&node::start_secured());
    fs::copy(test_support::certificate("authority.pem"), place.path("ca.pem")).unwrap();
    edit(&place, "capstan.toml", |text| format!("ca_file = 'ca.pem'\n{text}"));
    let line = format!("trial {} --operator 1 --data-dir trial", place.path("capstan.toml").display());
    let said = capstan(&Place::new(), &line).stdout;
    assert!(said.contains("beacon node") && !said.contains("UnknownIssuer"), "{said}");
    fs::remove_file(place.path("ca.pem")).unwrap();
    let said = capstan(&Place::new(), &line).stdout;
    assert!(said.contains("SSL_CERT_FILE"), "{said}");
}
