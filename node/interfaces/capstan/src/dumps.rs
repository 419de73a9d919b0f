//! Keeps the process's memory out of core dumps, and from other processes of its user.
//!
//! Most commands can hold a key, and the operator key cannot be changed. So this is done for all, before
//! anything is read.

use nix::sys::resource::{Resource, setrlimit};

/// Zeroes the core size limit, which piped dumps ignore, and clears the dumpable flag, which
/// `fs.suid_dumpable` can undo.
///
/// # Errors
/// A system call fails; the other one is still made.
pub(crate) fn forbid() -> nix::Result<()> {
    let limited = setrlimit(Resource::RLIMIT_CORE, 0, 0);
    #[cfg(target_os = "linux")]
    nix::sys::prctl::set_dumpable(false)?;
    limited
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn the_process_is_not_dumpable_and_still_counts_its_files() {
        forbid().unwrap();
        assert_eq!(nix::sys::prctl::get_dumpable(), Ok(false));
        assert_eq!(nix::sys::resource::getrlimit(Resource::RLIMIT_CORE), Ok((0, 0)));
        assert!(daemon::control::Process::own().open_files.is_some());
    }
}
