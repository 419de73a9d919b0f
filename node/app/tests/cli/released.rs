//! What was released keeps working: lines are added to the lists in `tests/released`, and never changed or removed.

use app::cli::Cli;
use app::config::KEYS;
use clap::CommandFactory;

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
                flag => {
                    assert!(command.get_arguments().any(|arg| arg.get_long() == flag), "{word} in: {line}");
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
