//! Migration code that both engines share. Each engine applies the steps itself, one commit per step.

use migrations::{DatabaseFile, Lineage, Step, StepError};

use crate::StoreError;

/// Refuses a file that a newer version wrote.
pub(crate) fn refuse_newer(lineage: &Lineage, schema: u32) -> Result<(), StoreError> {
    if schema > lineage.newest() {
        return Err(StoreError::NewerSchema { file: lineage.file, found: schema, known: lineage.newest() });
    }
    Ok(())
}

/// Returns `true` if opening migrates an existing file of schema `found`. Schema 0 is a new file, which does
/// not count.
pub(crate) fn is_outdated(lineage: &Lineage, found: u32) -> bool {
    (1..lineage.newest()).contains(&found)
}

/// Adds file and step to the error of a step.
pub(crate) fn step_failed(file: DatabaseFile, step: &'static Step, source: StepError) -> StoreError {
    StoreError::Step { file, number: step.number, name: step.name, source }
}
