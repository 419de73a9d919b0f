//! Finds the personal details that have no telling form: in the settings, and in the node's answers.

use std::path::Path;

use daemon::config::{Key, Kind};
use daemon::describe::{Setting, is_withheld};
use serde_json::Value;

use crate::commands::pseudonyms::Pseudonyms;

const WITHHELD: &str = "(not shown)";
/// Settings whose text the user chooses freely.
const FREE_TEXTS: [&str; 3] = ["proposals.graffiti", "standby.name", "traces.service_name"];

/// Adds the hosts, paths and names in a setting's value.
pub(super) fn add_setting(names: &mut Pseudonyms, key: &str, value: &str) {
    let Some(key) = Key::find(key).filter(|_| !is_withheld(value)) else { return };
    let items = value.split(", ").filter(|item| !is_withheld(item));
    match key.kind {
        Kind::Path => names.add_path(Path::new(value)),
        Kind::Host | Kind::Hosts => items.for_each(|host| names.add_host(host)),
        Kind::Peers => items.filter_map(|peer| peer.split('/').nth(2)).for_each(|host| names.add_host(host)),
        Kind::Sources => {
            for source in items {
                if source.contains("://") {
                    names.add_address(source);
                } else {
                    names.add_path(Path::new(source));
                }
            }
        }
        Kind::Text if key.path == "standby.name" => names.add_name(value),
        Kind::Urls(_) | Kind::Builders | Kind::OwnerRules | Kind::Text => add_addresses_in(names, value),
        Kind::Word(_) | Kind::Number(..) | Kind::Ip | Kind::Records | Kind::Observed(_) => {}
    }
}

/// Adds the host of every address in `text`, which may be a broken file.
pub(super) fn add_addresses_in(names: &mut Pseudonyms, text: &str) {
    let words = text.split(|letter: char| letter.is_whitespace() || "\"',;".contains(letter));
    words.for_each(|word| names.add_address(word));
}

/// Adds the names and hosts in a file of subscribers.
pub(super) fn add_subscribers(names: &mut Pseudonyms, text: &str) {
    add_addresses_in(names, text);
    let file: toml::Table = text.parse().unwrap_or_default();
    let entries = file.values().filter_map(toml::Value::as_array).flatten();
    entries.filter_map(|entry| entry.get("name")?.as_str()).for_each(|name| names.add_word(name));
}

/// Withholds the free texts that differ from their defaults.
pub(super) fn withhold_in_settings(settings: &mut [Setting]) {
    for setting in settings.iter_mut().filter(|setting| FREE_TEXTS.contains(&setting.key.as_str())) {
        if Key::find(&setting.key).and_then(|key| key.default) != Some(&setting.value) {
            WITHHELD.clone_into(&mut setting.value);
        }
    }
}

/// Takes graffiti and the names of operators out of an answer of the API, and adds the names of machines and
/// subscribers, which its sentences repeat.
pub(super) fn withhold_in_answer(names: &mut Pseudonyms, answer: &mut Value) {
    if let Some(by_id) = answer.pointer_mut("/operator_names/by_id").and_then(Value::as_object_mut) {
        by_id.clear();
    }
    names_at(answer, "/standby/machines").for_each(|name| names.add_name(name));
    names_at(answer, "/subscribers").for_each(|name| names.add_word(name));
    if let Some(name) = answer.pointer("/standby/name").and_then(Value::as_str) {
        names.add_name(name);
    }
    withhold_graffiti(answer);
}

fn names_at<'a>(answer: &'a Value, list: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let entries = answer.pointer(list).and_then(Value::as_array).into_iter().flatten();
    entries.filter_map(|entry| entry.get("name")?.as_str())
}

fn withhold_graffiti(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            if let Some(graffiti) = fields.get_mut("graffiti") {
                *graffiti = WITHHELD.into();
            }
            fields.values_mut().for_each(withhold_graffiti);
        }
        Value::Array(items) => items.iter_mut().for_each(withhold_graffiti),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_host_is_hidden_also_behind_an_item_that_is_withheld() {
        let mut names = Pseudonyms::default();
        let sources = "(not shown: no such file), https://attic.example";
        add_setting(&mut names, "checkpoint.sources", sources);
        let hidden = names.hide(sources);
        assert!(hidden.starts_with("(not shown: no such file), ") && !hidden.contains("attic"), "{hidden}");
    }

    #[test]
    fn an_answer_loses_graffiti_and_names() {
        let mut names = Pseudonyms::default();
        let mut answer = json!({
            "operator_names": { "by_id": { "2": "Bob" } },
            "data": [{ "graffiti": "Kilroy" }],
            "standby": { "name": "attic", "machines": [{ "name": "cellar" }] },
        });
        withhold_in_answer(&mut names, &mut answer);
        assert_eq!(answer["operator_names"]["by_id"], json!({}));
        assert_eq!(answer["data"][0]["graffiti"], WITHHELD);
        assert_eq!(names.hide("cellar waits for attic"), "name-1 waits for name-2");
    }
}
