//! Chooses and logs the BLS arithmetic for share signatures, once at the startup of a node or signer.

use crypto::bls::{FastArithmetic, SelfTestError};

/// The configured arithmetic.
#[derive(Debug, Clone, Copy)]
pub struct Choice {
    /// `safety.fast_arithmetic` or `--fast-arithmetic`.
    pub fast_arithmetic: bool,
    /// `safety.plain_blst` or `--plain-blst`, which overrides the other.
    pub plain_blst: bool,
}

impl Choice {
    /// The faster arithmetic, if it is chosen and passes its self-test; `None` is plain `blst`. Blocks for
    /// the time of the test.
    #[must_use]
    pub fn decide(self) -> Option<FastArithmetic> {
        self.decide_by(|| FastArithmetic::self_test(&mut rand::rng()))
    }

    fn decide_by<Fast>(self, self_test: impl FnOnce() -> Result<Fast, SelfTestError>) -> Option<Fast> {
        if self.fast_arithmetic && self.plain_blst {
            tracing::warn!("fast arithmetic overridden by plain blst: set only one of the two");
        } else if self.fast_arithmetic {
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
}

#[cfg(test)]
mod tests {
    use super::*;

    /// No build fails its self-test on request, so the tests of the program cannot show this.
    #[test]
    fn a_failed_self_test_is_logged_and_leaves_signing_to_blst() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let log = tracing_subscriber::fmt().with_writer(file.reopen().unwrap()).finish();
        let choice = Choice { fast_arithmetic: true, plain_blst: false };
        let decide = || choice.decide_by::<()>(|| Err(SelfTestError::EdgeKeys));
        assert_eq!(tracing::subscriber::with_default(log, decide), None);
        let log = std::fs::read_to_string(file.path()).unwrap();
        for words in ["ERROR", "self-test failed", "edge-case key", "signing with plain blst"] {
            assert!(log.contains(words), "{words}: {log}");
        }
    }
}
