//! Chooses and logs the BLS arithmetic for share signatures, once at the startup of a node or signer.

use crypto::bls::{FastArithmetic, SelfTestError};

/// The faster arithmetic, if it is wanted and passes its self-test; `None` is plain `blst`. Blocks for the
/// time of the test.
#[must_use]
pub fn choose(wants_fast: bool) -> Option<FastArithmetic> {
    choose_by(wants_fast, || FastArithmetic::self_test(&mut rand::rng()))
}

fn choose_by<Fast>(
    wants_fast: bool,
    self_test: impl FnOnce() -> Result<Fast, SelfTestError>,
) -> Option<Fast> {
    if wants_fast {
        let path = FastArithmetic::path();
        match self_test() {
            Ok(fast) => {
                tracing::info!(path, "signing with fast arithmetic: unaudited, self-test passed");
                return Some(fast);
            }
            Err(error) => tracing::error!(
                path,
                %error,
                "fast arithmetic self-test failed: duties continue with blst; report this with your version and processor"
            ),
        }
    }
    tracing::info!("signing with plain blst");
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    /// No build fails its self-test on request, so the tests of the program cannot show this.
    #[test]
    fn a_failed_self_test_is_logged_and_leaves_signing_to_blst() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let log = tracing_subscriber::fmt().with_writer(file.reopen().unwrap()).finish();
        let decide = || choose_by::<()>(true, || Err(SelfTestError::EdgeKeys));
        assert_eq!(tracing::subscriber::with_default(log, decide), None);
        let log = std::fs::read_to_string(file.path()).unwrap();
        for words in ["ERROR", "self-test failed", "edge-case key", "signing with plain blst"] {
            assert!(log.contains(words), "{words}: {log}");
        }
    }
}
