//! Scenarios as files.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use crate::scenario::Scenario;

pub fn read(path: &Path) -> Result<Scenario> {
    let read = || parse(&fs::read_to_string(path)?);
    read().with_context(|| format!("cannot read a scenario from {}", path.display()))
}

pub fn parse(text: &str) -> Result<Scenario> {
    let scenario: Scenario = serde_json::from_str(text.trim_start_matches('\u{feff}'))?;
    scenario.validate()?;
    Ok(scenario)
}

/// JSON with one field on each line.
pub fn text(scenario: &Scenario) -> Result<String> {
    let fields = serde_json::to_value(scenario)?;
    let lines =
        fields.as_object().into_iter().flatten().map(|(name, value)| format!("  \"{name}\": {value}"));
    Ok(format!("{{\n{}\n}}\n", lines.collect::<Vec<_>>().join(",\n")))
}

pub fn write(folder: &Path, name: &str, scenario: &Scenario) -> Result<PathBuf> {
    let (path, text) = (folder.join(format!("{name}.json")), text(scenario)?);
    fs::create_dir_all(folder)
        .and_then(|()| fs::write(&path, text))
        .with_context(|| format!("cannot write {}", path.display()))?;
    Ok(path)
}

pub fn all(folder: &Path) -> Result<Vec<PathBuf>> {
    let entries = fs::read_dir(folder).with_context(|| format!("cannot list {}", folder.display()))?;
    let mut paths = entries.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>>>()?;
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "json"));
    paths.sort();
    Ok(paths)
}
