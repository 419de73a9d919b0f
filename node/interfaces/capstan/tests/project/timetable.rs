//! Only the timetable in `types` divides a slot, so that it alone tells what happens when.

use std::fs;

use test_support::workspace::{SHIPPED, crates, repository};

use crate::rooms::sources;

const TIMETABLE: &str = "node/rules/types/src/rules/timetable";

/// Names for the length of a slot, and for the times that are taken from it.
const LENGTHS: [&str; 5] = ["slot_millis", "slot_ms", "slot_length", "seconds_per_slot", "timetable"];

const DIVISIONS: [&str; 4] = [" / ", ".checked_div(", ".div_f", ".mul_f"];

/// Divisors that only change the unit.
const UNITS: [&str; 3] = ["1_000", "1000", "SECONDS_PER_DAY"];

/// A file's code on one line, without comments, strings and tests. A product of factors has no spaces.
fn code(text: &str) -> String {
    let product = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
    let unquoted = product.lines().map(|line| line.split('"').step_by(2).collect::<String>());
    let lines: Vec<_> = unquoted.map(|line| line.split("//").next().unwrap().trim().to_owned()).collect();
    lines.join(" ").replace(" .", ".").replace(" * ", "*").replace(".times()", ".timetable")
}

fn words(code: &str) -> Vec<&str> {
    code.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|word| !word.is_empty()).collect()
}

/// [`LENGTHS`], and the variables of this code that hold one of them.
fn lengths(code: &str) -> Vec<&str> {
    let bindings = code.split("let ").filter_map(|rest| rest.split(';').next()?.split_once(" = "));
    let copies = bindings.filter(|(_, value)| words(value).last().is_some_and(|last| LENGTHS.contains(last)));
    let typed = code.match_indices(": Timetable").filter_map(|(at, _)| words(&code[..at]).pop());
    copies.map(|(name, _)| name).chain(typed).chain(LENGTHS).collect()
}

/// The product or chain of calls with which `code` ends.
fn last_operand(code: &str) -> &str {
    let mut depth = 0;
    for (at, c) in code.char_indices().rev() {
        match c {
            ')' => depth += 1,
            '(' if depth > 0 => depth -= 1,
            _ if depth > 0 || c.is_alphanumeric() || "_.:*".contains(c) => {}
            _ => return &code[at + c.len_utf8()..],
        }
    }
    code
}

fn is_fraction(dividend: &str, divisor: &str, lengths: &[&str]) -> bool {
    let has = |word| words(dividend).contains(&word);
    let is_length = |operand| words(operand).iter().any(|word| lengths.contains(word));
    // A slot's number is divided as `slot.get()`, or by the slots of an epoch.
    let is_slot = has("slot") && !has("get") && !divisor.contains("epoch");
    let is_percent = has("100") && is_length(divisor);
    (is_length(dividend) || is_slot || is_percent) && !UNITS.contains(&divisor)
}

/// The fractions of a slot that a file computes.
fn fractions(text: &str) -> Vec<String> {
    let code = code(text);
    let lengths = lengths(&code);
    let mut found = Vec::new();
    for (at, division) in DIVISIONS.iter().flat_map(|division| code.match_indices(division)) {
        let dividend = last_operand(&code[..at]);
        let divisor = code[at + division.len()..].split([' ', ';', ',', ')']).next().unwrap();
        if is_fraction(dividend, divisor, &lengths) {
            found.push(format!("{dividend}{division}{divisor}"));
        }
    }
    found
}

#[test]
fn only_the_timetable_divides_a_slot() {
    let mut files = Vec::new();
    for folder in crates(&SHIPPED) {
        sources(&folder.join("src"), &mut files);
    }
    let timetable = repository().join(TIMETABLE);
    let mut inside = 0;
    let mut outside = Vec::new();
    for file in files.iter().filter(|file| !file.to_string_lossy().ends_with("_tests.rs")) {
        let found = fractions(&fs::read_to_string(file).unwrap());
        if file.with_extension("").starts_with(&timetable) {
            inside += found.len();
        } else {
            outside.extend(found.iter().map(|fraction| format!("{}: {fraction}", file.display())));
        }
    }
    assert!(inside > 0, "not even the timetable's own fractions were found");
    assert!(outside.is_empty(), "make each an entry in {TIMETABLE}: {outside:#?}");
}

#[test]
fn fractions_are_found_in_their_usual_spellings() {
    for fraction in [
        "sleep(Duration::from_millis(self.clock.slot_millis() / POLL_DIVISOR))",
        "let busy = Duration::from_millis(rules.slot_millis())\n    .saturating_mul(5)\n    / 12;",
        "total: (slot * 5 / 12).max(floor),",
        "let length = self.member.slot_length; sleep(length.mul_f64(0.5));",
        "let percent = millis.saturating_mul(100) / slot_millis.max(1);",
        "let half = clock.times().slot().checked_div(2);",
        "fn pause(times: Timetable) -> Duration { times.payload_due() / 2 }",
    ] {
        assert_eq!(fractions(fraction).len(), 1, "{fraction}");
    }
    for other in [
        "let seconds = slots.saturating_mul(rules.slot_millis()) / 1_000;",
        "let now = Slot(since / self.slot_millis);",
        "let epoch = status.slot.checked_div(status.slots_per_epoch);",
        "let median = times[times.len() / 2]; // not slot / 2",
    ] {
        assert_eq!(fractions(other), [""; 0], "{other}");
    }
}
