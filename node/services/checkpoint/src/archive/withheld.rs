//! Flags an archive whose rows may be of other rules. It gives no checkpoints then, but is kept up to date:
//! beside a client that prunes, nothing else has the clusters' tuples.
//!
//! A flag is an empty file, so that commands see it too, and it goes when the archive is replaced.

use std::fs;
use std::path::PathBuf;

use common::files;

use super::Archive;
use crate::error::CheckpointError;

/// Why an archive gives no checkpoints.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Withheld {
    /// Some of its blocks are still to be read again.
    Disputed,
    /// The registry has corrected verdicts that the archive still has.
    Outdated,
}

impl Archive {
    fn flag(&self, why: Withheld) -> PathBuf {
        self.0.dir.join(match why {
            Withheld::Disputed => "disputed",
            Withheld::Outdated => "outdated",
        })
    }

    /// Whether it has this flag.
    #[must_use]
    pub fn is_withheld(&self, why: Withheld) -> bool {
        self.flag(why).exists()
    }

    /// Sets a flag, if there is an archive.
    ///
    /// # Errors
    /// Writing fails, and the archive is removed.
    pub fn withhold(&self, why: Withheld) -> Result<(), CheckpointError> {
        if !self.is_whole() || self.is_withheld(why) {
            return Ok(());
        }
        files::replace(&self.flag(why), &[]).or_else(|error| self.clear().and(Err(error.into())))
    }

    /// Removes a flag, if it is there.
    ///
    /// # Errors
    /// File removal fails.
    pub fn release(&self, why: Withheld) -> Result<(), CheckpointError> {
        if self.is_withheld(why) {
            fs::remove_file(self.flag(why))?;
        }
        Ok(())
    }

    pub(super) fn refuse_if_withheld(&self) -> Result<(), CheckpointError> {
        if self.is_withheld(Withheld::Disputed) || self.is_withheld(Withheld::Outdated) {
            return Err(CheckpointError::OtherRules);
        }
        Ok(())
    }
}
