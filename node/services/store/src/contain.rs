//! Turns storage engine panics into errors. A damaged file can make an engine panic, above all sled at open.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};

use migrations::DatabaseFile;

use crate::StoreError;

/// Runs engine code. A panic becomes [`StoreError::Damaged`].
///
/// Unwind safety: callers stop the file on any error, so no half-changed state is used afterwards.
pub(crate) fn catch_panic<R>(
    file: DatabaseFile,
    work: impl FnOnce() -> Result<R, StoreError>,
) -> Result<R, StoreError> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|payload| {
        Err(StoreError::Damaged {
            file,
            detail: format!("storage engine panicked: {}", panic_message(payload.as_ref())),
        })
    })
}

fn panic_message(payload: &(dyn Any + Send)) -> &str {
    payload
        .downcast_ref::<&str>()
        .copied()
        .or_else(|| payload.downcast_ref::<String>().map(String::as_str))
        .unwrap_or("no reason given")
}

#[cfg(test)]
mod tests {
    use migrations::DatabaseFile;

    use super::catch_panic;
    use crate::StoreError;

    #[test]
    fn a_panic_of_the_engine_becomes_damage_with_its_words() {
        let answer = catch_panic::<()>(DatabaseFile::Journal, || panic!("segment {} is odd", 7));
        let Err(StoreError::Damaged { file: DatabaseFile::Journal, detail }) = answer else {
            panic!("{answer:?}");
        };
        assert!(detail.contains("segment 7 is odd"), "{detail}");
    }
}
