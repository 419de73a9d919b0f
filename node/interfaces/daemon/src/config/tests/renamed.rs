use super::*;

fn in_file(dir: &Path, line: &str) -> Layers {
    layers(dir, &format!("{FILE}[safety]\n{line}"))
}

fn in_variable(dir: &Path, line: &str) -> Layers {
    let (name, value) = line.split_once('=').unwrap();
    Layers { environment: vec![variable(name, value)], ..layers(dir, FILE) }
}

/// Loads the line that the refusal of `former` says to write.
fn as_advised(place: fn(&Path, &str) -> Layers, former: &str) -> SafetySection {
    let dir = tempfile::tempdir().unwrap();
    let refusal = problems(&place(dir.path(), former));
    assert!(refusal.contains("is not a known setting"), "{refusal}");
    let line = refusal.split('`').nth(1).unwrap_or_else(|| panic!("no line to write: {refusal}"));
    load(&place(dir.path(), line)).unwrap().config.safety
}

#[test]
fn a_former_name_is_refused_with_the_line_that_keeps_its_meaning() {
    for (value, was_on) in [("true", true), ("false", false), ("'Yes'", true), ("0 # for now", false)] {
        let release = if was_on { BrakeRelease::Manual } else { BrakeRelease::Automatic };
        for safety in [
            as_advised(in_file, &format!("slashing_brake = {value}")),
            as_advised(in_variable, &format!("CAPSTAN__SAFETY__SLASHING_BRAKE={value}")),
        ] {
            assert_eq!(safety.slashing_brake_release, release, "{value}");
        }
        for safety in [
            as_advised(in_file, &format!("second_copy = {value}")),
            as_advised(in_variable, &format!("CAPSTAN__SAFETY__SECOND_COPY={value}")),
        ] {
            assert_eq!(safety.detect_duplicate_instance, was_on, "{value}");
        }
    }
}

#[test]
fn half_a_renaming_is_refused_without_a_guess_at_the_value() {
    let dir = tempfile::tempdir().unwrap();
    for (line, advice) in [
        ("slashing_brake = 'manual'", "did you mean safety.slashing_brake_release?"),
        ("second_copy = [true]", "did you mean safety.detect_duplicate_instance?"),
        ("slashing_brake_release = true", "expected automatic or manual"),
        ("slashing_brake = true\nslashing_brake_release = 'manual'", "is not a known setting"),
    ] {
        let refusal = problems(&in_file(dir.path(), line));
        assert!(refusal.contains(advice), "{refusal}");
    }
}

#[test]
fn a_former_name_hides_neither_the_node_nor_its_data() {
    let dir = tempfile::tempdir().unwrap();
    for load in [load_partial, load_for_data] {
        let former = in_file(dir.path(), "slashing_brake = true\nsecond_copy = false");
        assert_eq!(load(&former).unwrap().config.data_dir, dir.path().join("data"));
        assert!(load(&in_variable(dir.path(), "CAPSTAN__SAFETY__SECOND_COPY=false")).is_ok());
        let misspelt = in_variable(dir.path(), "CAPSTAN__DATA_DRI=elsewhere");
        assert!(load(&misspelt).is_err(), "another unknown name may be meant to select the node");
    }
}
