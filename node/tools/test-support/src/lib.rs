//! What the tests of several crates need. It is never part of a release.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test fails by panicking")]

pub mod anvil;
#[cfg(feature = "http")]
pub mod beacon_chain;
#[cfg(feature = "http")]
pub mod beacon_node;
#[cfg(feature = "http")]
pub mod execution;
pub mod fixture;
#[cfg(feature = "http")]
pub mod http;
pub mod npm;
pub mod rpc;
pub mod rules;
pub mod seeded;
pub mod vectors;
pub mod workspace;

/// A child process that is killed when this is dropped.
pub struct Process(pub std::process::Child);

impl Drop for Process {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A file of `certificates/`: `server` (for localhost) is signed by `authority`, `own` by itself.
pub fn certificate(name: &str) -> std::path::PathBuf {
    std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("certificates").join(name)
}

/// Waits for something that happens in the background. The test fails after two minutes.
#[cfg(feature = "http")]
pub async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let began = std::time::Instant::now();
    while !holds().await {
        assert!(began.elapsed().as_secs() < 120, "waited in vain for this: {what}");
        tokio::time::sleep(std::time::Duration::from_millis(5)).await;
    }
}
