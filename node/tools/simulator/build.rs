//! Makes the sources of `qbft`, `duty`, `vault` and `operator` modules of the simulator.
//!
//! Each file gets imports that shadow the outside world with `src/doubles`, and the probes and switchable defects of `src/edits.rs`. Line
//! numbers stay as they are. The crates themselves are not touched, so nothing of this can reach the released program.

use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};

#[allow(dead_code, reason = "the rest is for the program")]
#[path = "src/edits.rs"]
mod edits;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// The folder that the paths here and in `src/edits.rs` start from.
const NODE: &str = "../..";

/// Each crate, and the names that mean something else in it.
const CRATES: [(&str, &str); 4] = [
    ("rules/qbft", "doubles::crypto"),
    ("rules/duty", "doubles::crypto, product::qbft"),
    ("services/vault", "doubles::{crypto, store}"),
    (
        "orchestration/operator",
        "doubles::{beacon, common, crypto, journal, network, rand, registry, tokio, tokio_util}, product::{duty, qbft, vault}",
    ),
];

/// Rules of other crates that need no connection: which beacon node is believed, which calls it leaves unanswered, what `beacon` makes of wrong dates, how it publishes a block and its payload, which shares
/// `registry` proves or holds back after a checkpoint, and how `daemon` takes over after a restore. Each with its name here, what `crate` means in it, and the names that mean something else.
const FILES: [(&str, &str, &str, &str); 7] = [
    ("belief", "services/beacon/src/belief.rs", "doubles::beacon::inside", "doubles::tokio"),
    ("routes", "services/beacon/src/node/routes.rs", "doubles::beacon::inside", "doubles::tokio"),
    ("sightings", "services/beacon/src/node/sightings.rs", "doubles::beacon::inside", ""),
    ("publication", "services/beacon/src/ask/publication.rs", "doubles::beacon::inside", "doubles::tokio"),
    ("word", "services/registry/src/state/word.rs", "doubles::registry::inside", ""),
    ("receipts", "services/registry/src/state/receipts.rs", "doubles::registry::inside", ""),
    (
        "takeover",
        "interfaces/daemon/src/tasks/takeover.rs",
        "product",
        "doubles::{common, tokio}, product::{operator, vault}",
    ),
];

fn main() -> Result<()> {
    let out = PathBuf::from(std::env::var("OUT_DIR")?);
    let (mut modules, mut edited) = (String::new(), 0);
    for (folder, imports) in CRATES {
        let name = folder.rsplit('/').next().unwrap_or(folder);
        println!("cargo::rerun-if-changed={NODE}/{folder}/src");
        for source in sources(&Path::new(NODE).join(folder).join("src"))? {
            let file = source.strip_prefix(NODE)?;
            let mut text = as_module(&fs::read_to_string(&source)?, &format!("product::{name}"), imports);
            edited += edit(file, &mut text)?;
            let target = out.join(file);
            fs::create_dir_all(target.parent().unwrap_or(&out))?;
            fs::write(target, text)?;
        }
        modules += &format!("#[path = {:?}]\npub mod {name};\n", out.join(folder).join("src/lib.rs"));
    }
    for (name, file, root, imports) in FILES {
        let (source, target) = (Path::new(NODE).join(file), out.join(name).join("mod.rs"));
        let folder = source.with_extension("");
        let parts = if folder.is_dir() { sources(&folder)? } else { Vec::new() };
        fs::create_dir_all(out.join(name))?;
        for part in parts.iter().filter(|part| !part.ends_with("tests.rs")).chain([&source]) {
            println!("cargo::rerun-if-changed={}", part.display());
            let mut text = as_module(&fs::read_to_string(part)?, root, imports);
            edited += edit(part.strip_prefix(NODE)?, &mut text)?;
            fs::write(
                part.strip_prefix(&folder).map_or(target.clone(), |part| out.join(name).join(part)),
                text,
            )?;
        }
        modules += &format!("#[path = {target:?}]\npub mod {name};\n");
    }
    if edited != edits::PROBES.len() + edits::DEFECTS.len() + edits::GO_SWITCHES.len() {
        return Err("node/tools/simulator/src/edits.rs names a file that no longer exists".into());
    }
    if edits::GO_HABITS.iter().any(|(name, _)| edits::DEFECTS.iter().all(|defect| defect.name != *name)) {
        return Err(
            "GO_HABITS in node/tools/simulator/src/edits.rs names a defect that no longer exists".into()
        );
    }
    Ok(fs::write(out.join("product.rs"), modules)?)
}

fn sources(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(sources(&path)?);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
    Ok(found)
}

/// `root` is what `crate` means in the text.
fn as_module(text: &str, root: &str, imports: &str) -> String {
    let text = text
        .replace("crate::", &format!("crate::{root}::"))
        .replace("cfg(test)", "cfg(false)")
        .replace("#![deny(", "#![allow(")
        // These exist for the randomly keyed hasher only.
        .replace("HashMap::from(", "HashMap::from_iter(")
        .replace("HashSet::from(", "HashSet::from_iter(");
    format!("{text}\nuse crate::{{doubles::std, doubles::std::Constructors as _, {imports}}};\n")
}

/// Puts in the probes, defects and switches of one file, and returns their number.
fn edit(file: &Path, text: &mut String) -> Result<usize> {
    let probes = edits::PROBES
        .iter()
        .map(|probe| (probe.file, probe.after, format!("{} crate::probes::{};", probe.after, probe.call)));
    let defects = edits::DEFECTS.iter().enumerate().map(|(number, defect)| {
        let edits::Defect { name, file, sound, broken, .. } = defect;
        let habit = edits::GO_HABITS.iter().find(|(defect, _)| defect == name);
        let habit = habit.map(|(_, is_host)| format!(" || crate::probes::{is_host}()")).unwrap_or_default();
        (
            *file,
            *sound,
            format!("(if crate::probes::is_injected({number}){habit} {{ {broken} }} else {{ {sound} }})"),
        )
    });
    let switches = edits::GO_SWITCHES.iter().map(|edits::Switch { file, capstan, go }| {
        (*file, *capstan, format!("(if crate::probes::is_go() {{ {go} }} else {{ {capstan} }})"))
    });
    let mut count = 0;
    for (name, old, new) in probes.chain(defects).chain(switches).filter(|(name, ..)| Path::new(name) == file)
    {
        let code = text.split("\nmod tests {").next().unwrap_or_default();
        if code.matches(old).count() != 1 {
            return Err(format!(
                "node/tools/simulator/src/edits.rs expects `{old}` exactly once in node/{name}"
            )
            .into());
        }
        *text = text.replacen(old, &new, 1);
        count += 1;
    }
    Ok(count)
}
