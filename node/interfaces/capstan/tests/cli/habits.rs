//! What all commands do alike: the default configuration, exit codes and advice.

use std::process::Command;

use capstan::cli::Cli;
use clap::CommandFactory;
use crypto::rsa::OperatorPrivateKey;
use serde_json::json;
use test_support::anvil::network_file;

use crate::support::{Ended, Place, nowhere};

const ADDRESS: &str = "0x70997970C51812dc3A010C7d01b50e0d17dc79C8";
const KEY: &str =
    "0x97f1d3a73197d7942695638c4fa9ac0fc3688c4f9774b905a14e3a3f171bac586c55e83ff97a1aeffb3af00adb22c6bb";
const MISSING: &str = "missing.json";
/// Files that a command writes, or that need not exist: a node waits for its checkpoint, and a report also
/// tells of a missing configuration.
const NOT_INPUTS: [&str; 10] = [
    "out",
    "safe_batch",
    "cursor_file",
    "halt_file",
    "config_if_exists",
    "init config",
    "restore config",
    "report config",
    "run checkpoint",
    "trial checkpoint",
];

/// A command that does something, with the words that lead to it.
struct Leaf {
    words: Vec<String>,
    command: clap::Command,
}

fn leaves() -> Vec<Leaf> {
    fn walk(command: &clap::Command, words: &[String], all: &mut Vec<Leaf>) {
        if !command.is_subcommand_required_set() {
            all.push(Leaf { words: words.to_vec(), command: command.clone() });
        }
        for inner in command.get_subcommands().filter(|inner| inner.get_name() != "help") {
            walk(inner, &[words, &[inner.get_name().to_owned()]].concat(), all);
        }
    }
    let mut tree = Cli::command();
    tree.build();
    let mut all = Vec::new();
    walk(&tree, &[], &mut all);
    all
}

fn value_name(arg: &clap::Arg) -> &str {
    arg.get_value_names().and_then(<[_]>::first).map_or("", |name| name.as_str())
}

/// A usable value, with the files of [`place`].
fn sample(arg: &clap::Arg) -> &'static str {
    match (arg.get_id().as_str(), value_name(arg)) {
        ("config", _) => "capstan.toml",
        ("network", _) => "network.toml",
        ("key", _) => "operator.pem",
        ("keyshares" | "proofs", _) => "keyshares.json",
        ("tls_ca" | "tls_cert", _) => "server.pem",
        ("tls_key", _) => "server.key",
        ("operators_file", _) => "operators.json",
        ("signer_keystore" | "keystore" | "password_file", _) => "password",
        ("file", _) => "node.yaml",
        ("amount", "GWEI") => "32000000000",
        (_, "URL") => nowhere(),
        (_, "FILE" | "DIR") => "new",
        ("owner", _) | (_, "ADDRESS" | "ADDRESS,..") => ADDRESS,
        (_, "KEY" | "KEY,KEY,.." | "KEY|INDEX" | "KEY|INDEX,..") => KEY,
        (_, "ID,ID,..") => "1,2,3,4",
        (_, "AMOUNT") => "1eth",
        (_, "AMOUNT[/year]") => "1gwei",
        (_, "IP") => "127.0.0.1",
        (_, "IP:PORT") => "127.0.0.1:0",
        (_, "SHELL") => "bash",
        _ => "1",
    }
}

/// The arguments that must come with one.
fn companions(id: &str) -> &'static [&'static str] {
    match id {
        "signer_password_file" => &["signer_keystore"],
        "node_token_file" => &["node_url"],
        "token_file" => &["api_url"],
        "password_file" => &["key"],
        "deposit_data" => &["withdrawal"],
        "tls_ca" | "tls_cert" | "tls_key" => &["listen", "tls_ca", "tls_cert", "tls_key"],
        _ => &[],
    }
}

impl Leaf {
    fn name(&self) -> String {
        self.words.join(" ")
    }

    fn inputs(&self) -> Vec<&str> {
        let is_input = |arg: &&clap::Arg| {
            let names = [arg.get_id().to_string(), format!("{} {}", self.name(), arg.get_id())];
            let is_file = arg.get_action().takes_values() && value_name(arg).contains("FILE");
            is_file && !names.iter().any(|name| NOT_INPUTS.contains(&name.as_str()))
        };
        self.command.get_arguments().filter(is_input).map(|arg| arg.get_id().as_str()).collect()
    }

    /// A command line that clap accepts, with the arguments `wanted`. The one called `missing` names no file.
    fn line(&self, wanted: &[&str], missing: &str) -> Vec<String> {
        let all: Vec<_> = self.command.get_arguments().collect();
        let is_wanted = |arg: &&clap::Arg| arg.is_required_set() || wanted.contains(&arg.get_id().as_str());
        let mut chosen: Vec<_> = all.iter().copied().filter(is_wanted).collect();
        // One of each choice, such as the way to sign.
        let usual = ["calldata", "amount", "validator", "socket", "operators_file", "owner"];
        let config = wanted.contains(&"config").then_some("config");
        chosen.retain(|arg| arg.get_id() != "config" || missing == "config");
        let usual: Vec<_> = usual.into_iter().chain(config).collect();
        for arg in all.iter().filter(|arg| usual.contains(&arg.get_id().as_str())) {
            let has = |group: &clap::ArgGroup, arg: &clap::Arg| group.get_args().any(|id| id == arg.get_id());
            let excludes = |other: &&clap::Arg| {
                let mut choices = self.command.get_groups().filter(|group| group.is_required_set());
                choices.any(|group| has(group, arg) && has(group, other))
                    || other == arg
                    || self.command.get_arg_conflicts_with(other).contains(arg)
                    || self.command.get_arg_conflicts_with(arg).contains(other)
            };
            if !chosen.iter().any(excludes) {
                chosen.push(arg);
            }
        }
        let mut line = self.words.clone();
        for arg in chosen {
            line.extend(arg.get_long().map(|long| format!("--{long}")));
            let id = if value_name(arg) == "ID=FILE" { "1=" } else { "" };
            let is_anchors = self.name() == "import anchor" && arg.get_id() == "file";
            let usable = if is_anchors { "anchor.sh" } else { sample(arg) };
            let value = if arg.get_id() == missing { MISSING } else { usable };
            line.extend(arg.get_action().takes_values().then(|| format!("{id}{value}")));
        }
        line
    }

    /// The flags that `said` advises, and that neither this command has nor another that it names.
    fn foreign_flags(&self, said: &str, all: &[Self]) -> Vec<String> {
        let named = all.iter().filter(|leaf| said.contains(&format!("capstan {}", leaf.name())));
        let known: Vec<_> = named.chain([self]).flat_map(|leaf| leaf.command.get_arguments()).collect();
        let words = said.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '-');
        let flags = words.filter_map(|word| word.strip_prefix("--")).filter(|flag| !flag.is_empty());
        flags.filter(|flag| known.iter().all(|arg| arg.get_long() != Some(flag))).map(str::to_owned).collect()
    }
}

/// A directory with the files of [`sample`], whose clients are down.
fn place() -> Place {
    let place = crate::run::place(nowhere());
    let key = OperatorPrivateKey::generate().unwrap();
    let ip = nowhere().replace("http", "https");
    let operators = json!([{ "id": 1, "public_key": key.public_key().to_base64(), "ip": ip }]);
    for name in ["server.pem", "server.key"] {
        std::fs::copy(test_support::certificate(name), place.path(name)).unwrap();
    }
    let config = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
    let config = config.replace("operator.json", "operator.pem").replace("password_file =", "#");
    let go_node =
        format!("eth1:\n  ETH1Addr: {0}\neth2:\n  BeaconNodeAddr: {0}\nssv:\n  Network: hoodi", nowhere());
    for (name, text) in [
        ("capstan.toml", config.as_str()),
        ("network.toml", &network_file(31337, 12)),
        ("operator.pem", &key.to_pem()),
        ("password", "correct horse battery"),
        ("operators.json", &operators.to_string()),
        ("keyshares.json", r#"{ "version": "v1.1.0", "shares": [] }"#),
        ("node.yaml", &go_node),
        ("anchor.sh", "anchor node --network hoodi"),
    ] {
        place.write(name, text, 0o600);
    }
    place
}

fn run(place: &Place, line: &[String]) -> (i32, String) {
    let ended = place.run(&line.iter().map(String::as_str).collect::<Vec<_>>());
    (ended.code, ended.stdout + &ended.stderr)
}

#[test]
fn a_missing_file_ends_every_command_with_code_2() {
    let place = place();
    let all = leaves();
    let mut faults = Vec::new();
    for leaf in &all {
        for input in leaf.inputs() {
            let line = leaf.line(&[&[input, "config"], companions(input)].concat(), input);
            let (code, said) = run(&place, &line);
            let foreign = leaf.foreign_flags(&said, &all);
            // A few commands refuse another sample first, with the same code.
            let is_named = said.contains(MISSING) || ["config", "network"].contains(&input);
            if code != 2 || !is_named || said.contains("Usage:") || !foreign.is_empty() {
                faults.push(format!("{}: code {code}, {foreign:?}: {said}", line.join(" ")));
            }
        }
    }
    assert!(faults.is_empty(), "{}", faults.concat());
}

#[test]
fn a_command_advises_only_flags_that_it_has() {
    let all = leaves();
    let mut faults = Vec::new();
    let without_clients = place();
    without_clients.write("empty.toml", "", 0o600);
    for leaf in &all {
        let configured = leaf.line(&["config"], "");
        let empty: Vec<_> =
            configured.iter().map(|word| word.replace("capstan.toml", "empty.toml")).collect();
        let mut runs = vec![run(&Place::new(), &leaf.line(&[], ""))];
        // With their files, servers would run until they are stopped.
        let lines = match leaf.name().as_str() {
            "signer" | "dkg operator" => vec![],
            "run" => vec![empty],
            _ => vec![empty, configured],
        };
        runs.extend(lines.iter().map(|line| run(&without_clients, line)));
        for (_, said) in runs.into_iter().filter(|(code, _)| *code != 0) {
            let foreign = leaf.foreign_flags(&said, &all);
            faults.extend((!foreign.is_empty()).then(|| format!("{}: {foreign:?}: {said}", leaf.name())));
        }
    }
    assert!(faults.is_empty(), "{}", faults.concat());
}

/// Runs a command with an `/etc` of its own, in which `prepare` may have put something.
fn with_own_etc(place: &Place, prepare: &str, line: &[String], variables: &[(&str, &str)]) -> String {
    let script = format!("mount -t tmpfs none /etc && {prepare} && exec \"$0\" \"$@\"");
    let mut command = Command::new("unshare");
    command.args(["--map-root-user", "--mount", "sh", "-c", &script, env!("CARGO_BIN_EXE_capstan")]);
    command.args(line).current_dir(place.path("")).env_clear().env("PATH", "/usr/bin:/bin");
    let ended = Ended::of(command.envs(variables.iter().copied()).output().unwrap());
    assert!(!ended.stderr.contains("unshare:") && !ended.stderr.contains("mount:"), "{}", ended.stderr);
    ended.stdout + &ended.stderr
}

/// The package's directory, with a file that is refused in words of its own.
const PACKAGE: &str = "mkdir /etc/capstan && echo 'of_the_package = 1' > /etc/capstan/capstan.toml";

#[test]
fn every_command_finds_the_file_that_init_wrote() {
    let place = place();
    std::fs::remove_file(place.path("capstan.toml")).unwrap();
    let mut faults = Vec::new();
    let has_config = |leaf: &Leaf| leaf.command.get_arguments().any(|arg| arg.get_id() == "config");
    // These refuse another sample first. `report` puts the refusal into the report.
    let others = [
        "restore",
        "history import",
        "validator register",
        "validator move",
        "dkg resign",
        "dkg reshare",
        "report",
    ];
    for leaf in
        leaves().into_iter().filter(|leaf| has_config(leaf) && !others.contains(&leaf.name().as_str()))
    {
        let said = with_own_etc(&place, PACKAGE, &leaf.line(&[], ""), &[]);
        faults.extend((!said.contains("of_the_package")).then(|| format!("{}: {said}", leaf.name())));
    }
    assert!(faults.is_empty(), "{}", faults.concat());
}

#[test]
fn a_node_that_is_selected_otherwise_does_not_get_that_file() {
    let place = Place::new();
    place.write("capstan.toml", "of_the_directory = 1", 0o600);
    let said = |prepare: &str, line: &str, variables: &[(&str, &str)]| {
        with_own_etc(&place, prepare, &line.split(' ').map(str::to_owned).collect::<Vec<_>>(), variables)
    };
    assert!(said("true", "status", &[]).contains("of_the_directory"));
    assert!(said(PACKAGE, "doctor --config capstan.toml", &[]).contains("of_the_directory"));
    assert!(!said("mkdir /etc/capstan", "doctor", &[]).contains("of_the_"));
    assert!(said(PACKAGE, "drain", &[]).contains("two configurations"));
    assert!(!said(PACKAGE, "operators", &[]).contains("of_the_"));
    assert!(said("mkdir /etc/capstan && cp capstan.toml /etc/capstan", "drain", &[]).contains("of_the_"));
    std::fs::remove_file(place.path("capstan.toml")).unwrap();
    for variable in [("CAPSTAN__LOG__LEVEL", "debug"), ("CAPSTAN__DATA_DIR", "/var/lib/capstan")] {
        assert!(said(PACKAGE, "doctor", &[variable]).contains("of_the_package"), "{variable:?}");
    }
    for variable in
        [("CAPSTAN__NETWORK__NAME", "hoodi"), ("CAPSTAN__DATA_DIR", "other"), ("CAPSTAN__API__PORT", "1")]
    {
        assert!(!said(PACKAGE, "doctor", &[variable]).contains("of_the_"), "{variable:?}");
    }
    for line in [
        "run --network hoodi",
        "run --config-if-exists absent.toml",
        "run --observe-operator 1",
        "reload --data-dir other",
        "duties --data-dir other",
        "registry snapshot --out new --data-dir other",
        &format!("status --api-url {}", nowhere()),
        &format!("registry digest --api-url {}", nowhere()),
        &format!("operators --network hoodi --execution-url {}", nowhere()),
    ] {
        let said = said(PACKAGE, line, &[]);
        assert!(said.starts_with("error:") || said.contains("\nerror:"), "{line}: {said}");
        assert!(!said.contains("of_the_") && !said.contains("Usage:"), "{line}: {said}");
    }
}
