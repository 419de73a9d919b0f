//! Links the allocator's settings, and finds the commit that `capstan --version` names.
//!
//! `CAPSTAN_COMMIT` wins. Without it only release builds look at the repository, so that a commit costs a
//! developer no recompilation.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

const ALLOCATOR_SETTINGS: &str = "src/allocator.c";

fn main() {
    watch(Path::new(ALLOCATOR_SETTINGS));
    for object in cc::Build::new().file(ALLOCATOR_SETTINGS).debug(false).compile_intermediates() {
        println!("cargo::rustc-link-arg-bins={}", object.display());
    }
    println!("cargo::rerun-if-env-changed=CAPSTAN_COMMIT");
    let commit = env::var("CAPSTAN_COMMIT").ok().filter(|commit| !commit.is_empty());
    let source = if commit.is_none() && env::var("PROFILE").is_ok_and(|profile| profile == "debug") {
        "development build".to_owned()
    } else {
        let commit = commit.or_else(ask_git).or_else(read_head);
        format!("commit {}", commit.as_deref().unwrap_or("unknown"))
    };
    println!("cargo::rustc-env=CAPSTAN_SOURCE={source}");
}

/// Named in full, or git would find a repository that unpacked sources happen to lie in.
const GIT_DIR: &str = "../../../.git";

fn ask_git() -> Option<String> {
    let parse = |args: &[&str]| {
        let output =
            Command::new("git").args(["--git-dir", GIT_DIR, "rev-parse"]).args(args).output().ok()?;
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
    };
    for name in ["HEAD", "logs/HEAD", &parse(&["--symbolic-full-name", "HEAD"])?] {
        watch(Path::new(&parse(&["--git-path", name])?));
    }
    short(&parse(&["HEAD"])?)
}

/// `cargo install --git` makes its checkout without the program git.
fn read_head() -> Option<String> {
    let read = |name: &str| {
        let path = Path::new(GIT_DIR).join(name.trim());
        watch(&path);
        fs::read_to_string(path).ok()
    };
    let head = read("HEAD")?;
    head.strip_prefix("ref:").map_or_else(|| short(&head), |branch| short(&read(branch)?))
}

fn short(commit: &str) -> Option<String> {
    commit.get(..12).map(str::to_owned)
}

/// Cargo takes a missing file for one that changes all the time.
fn watch(path: &Path) {
    if path.exists() {
        println!("cargo::rerun-if-changed={}", path.display());
    }
}
