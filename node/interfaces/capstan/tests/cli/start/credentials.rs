//! A node whose secrets are systemd's credentials, and commands outside its unit.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use super::access::{capstan, edit, ends, secured};
use super::*;

#[test]
fn commands_outside_the_unit_find_its_credentials_or_do_without() {
    let place = secured();
    place.write("network.key", &"01".repeat(32), 0o600);
    place.write("hook.secret", &"QUJD".repeat(11), 0o600);
    let hook =
        "name = 'hook'\nsecret_file = '${CREDENTIALS_DIRECTORY}/hook.secret'\nallow_private = ['127.0.0.1']";
    place.write("hooks.toml", &format!("[[webhook]]\nurl = '{}'\n{hook}", nowhere()), 0o600);
    edit(&place, "capstan.toml", |text| {
        text.replace("[p2p]", "[events]\nsubscribers_file = 'hooks.toml'\n[p2p]\nkey_file = 'network.key'")
    });
    let unit = place.path("unit");
    fs::create_dir(&unit).unwrap();
    for name in ["operator.json", "operator.pass", "network.key", "api.token", "api.key", "hook.secret"] {
        fs::rename(place.path(name), unit.join(name)).unwrap();
        fs::set_permissions(unit.join(name), Permissions::from_mode(0o440)).unwrap();
        edit(&place, "capstan.toml", |text| text.replace(name, &format!("$CREDENTIALS_DIRECTORY/{name}")));
    }
    let outside = |command: &str| capstan(&place, &format!("{command} --config capstan.toml"));
    ends(&outside("run"), 2, "only while its unit runs");

    let mut command = place.command(&["run", "--config", "capstan.toml"]);
    command.env("CREDENTIALS_DIRECTORY", &unit);
    let mut node = Node::of(&place, command);
    loop {
        let line = node.until("");
        assert!(!line.contains("chmod") && !line.starts_with("error"), "{line}");
        if line.contains("answering") {
            break;
        }
    }
    for command in ["status", "events test", "reload", "backup --out running.tar", "drain"] {
        ends(&outside(command), 0, "");
    }
    assert_eq!(node.end().0, 0);

    fs::remove_dir_all(&unit).unwrap();
    ends(&outside("status"), 1, "is not running");
    ends(&outside("events"), 0, "log.test");
    ends(&outside("backup --out stopped.tar"), 0, "unit/operator.json");
    ends(&outside("restore running.tar"), 0, "unit/operator.json");
    assert!(!unit.exists());
}
