//! What was released keeps working: lines are added to the lists in `tests/released`, and never changed or
//! removed.

pub mod calls;

use app::cli::Cli;
use app::config::KEYS;
use clap::{Arg, CommandFactory};

/// Whether this is the flag `name`, `name=VALUE` with that value among its own, or `name:DEFAULT`.
fn is_flag(arg: &Arg, released: &str) -> bool {
    let (name, rest) = released.split_at(released.find(['=', ':']).unwrap_or(released.len()));
    arg.get_long() == Some(name)
        && match rest.split_at_checked(1) {
            None => true,
            Some(("=", value)) => arg.get_possible_values().iter().any(|one| one.matches(value, false)),
            // A default that depends on other flags stands in the help.
            Some((_, default)) => {
                arg.get_default_values().iter().any(|one| one.to_str() == Some(default))
                    || arg.get_help().is_some_and(|help| {
                        [',', ']']
                            .iter()
                            .any(|end| help.to_string().contains(&format!("[default: {default}{end}")))
                    })
            }
        }
}

#[test]
fn every_released_command_has_its_flags() {
    let mut root = Cli::command();
    root.build();
    for line in include_str!("../released/commands.txt").lines() {
        let mut command = &root;
        for word in line.split(' ') {
            match word.strip_prefix("--") {
                None => {
                    command = command.find_subcommand(word).unwrap_or_else(|| panic!("{word} in: {line}"));
                }
                Some(flag) => {
                    assert!(command.get_arguments().any(|arg| is_flag(arg, flag)), "{word} in: {line}");
                }
            }
        }
    }
}

#[test]
fn every_released_setting_has_its_default() {
    for line in include_str!("../released/settings.txt").lines() {
        let (path, default) = line.split_once(" = ").unwrap_or((line, ""));
        let key = KEYS.iter().find(|key| key.path == path);
        assert_eq!(key.map(|key| key.default.unwrap_or_default()), Some(default), "{path}");
    }
}

/// Other tests hold the generated pages against the code.
#[test]
fn every_released_code_and_alert_is_still_listed() {
    for line in include_str!("../released/codes.txt").lines() {
        let (file, code) = line.split_once(' ').unwrap();
        let text = std::fs::read_to_string(format!("{}/../../{file}", env!("CARGO_MANIFEST_DIR"))).unwrap();
        let forms = [format!("| `{code}` |"), format!("| <a id=\"{code}\">"), format!("- alert: {code}\n")];
        assert!(forms.iter().any(|form| text.contains(form)), "{line}");
    }
}
