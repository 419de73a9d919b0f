//! Gives a replayed request the original's response.
//!
//! Every participant has the initiator's signed requests, and could send them to another operator first. That
//! operator would then refuse the initiator's copy, and be blamed.
//!
//! **Bound**: [`MAX_ANSWERS`] responses and [`MAX_BYTES`] in all; the oldest leave first.

use std::collections::VecDeque;
use std::sync::Arc;

use alloy_primitives::{B256, keccak256};
use parking_lot::Mutex;
use tokio::sync::OnceCell;

/// Enough for the three rounds of all concurrent ceremonies.
const MAX_ANSWERS: usize = 4096;
const MAX_BYTES: usize = 32 * 1024 * 1024;

/// A response, ready or still pending.
type Answer = Arc<OnceCell<Vec<u8>>>;

/// Responses by request hash, the oldest first.
#[derive(Debug, Default)]
pub struct ReplayCache(Mutex<VecDeque<(B256, Answer)>>);

impl ReplayCache {
    /// Returns the cached or pending response to the same request, or else runs `work`. Errors are not
    /// cached: they may be temporary.
    ///
    /// # Errors
    /// Those of `work`.
    pub async fn answer<E>(
        &self,
        path: &str,
        body: &[u8],
        work: impl Future<Output = Result<Vec<u8>, E>>,
    ) -> Result<Vec<u8>, E> {
        let request = keccak256([keccak256(path), keccak256(body)].concat());
        let answer = self.entry(request);
        let answered = answer.get_or_try_init(|| work).await.cloned();
        self.evict(request);
        answered
    }

    fn entry(&self, request: B256) -> Answer {
        let mut answers = self.0.lock();
        if let Some((_, answer)) = answers.iter().find(|(other, _)| *other == request) {
            return Arc::clone(answer);
        }
        let answer = Answer::default();
        answers.push_back((request, Arc::clone(&answer)));
        answer
    }

    fn evict(&self, request: B256) {
        let mut answers = self.0.lock();
        answers.retain(|(other, answer)| *other != request || answer.initialized());
        let size = |(_, answer): &(B256, Answer)| answer.get().map_or(0, Vec::len);
        let mut bytes: usize = answers.iter().map(size).sum();
        while answers.len() > MAX_ANSWERS || bytes > MAX_BYTES {
            let Some(oldest) = answers.pop_front() else { return };
            bytes = bytes.saturating_sub(size(&oldest));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::convert::Infallible;

    #[tokio::test]
    async fn a_repetition_gets_the_first_answer_and_a_refusal_is_not_kept() {
        let replays = ReplayCache::default();
        let refused = replays.answer("/init", b"a", async { Err("busy") }).await;
        assert_eq!((refused, replays.0.lock().len()), (Err("busy"), 0));
        for (path, body, made, got) in
            [("/init", b"a", 1, 1), ("/init", b"a", 2, 1), ("/dkg", b"a", 3, 3), ("/init", b"b", 4, 4)]
        {
            let answer = replays.answer(path, body, async move { Ok::<_, Infallible>(vec![made]) }).await;
            assert_eq!(answer, Ok(vec![got]));
        }
    }

    #[tokio::test]
    async fn the_bytes_and_the_number_of_answers_are_bounded() {
        let replays = ReplayCache::default();
        let long = async || Ok::<_, Infallible>(vec![0; MAX_BYTES / 4]);
        for number in 0_u8..9 {
            replays.answer("/reshare", &[number], long()).await.unwrap();
        }
        assert_eq!(replays.0.lock().len(), 4);
        for number in 0..MAX_ANSWERS + 9 {
            let empty = async { Ok::<_, Infallible>(Vec::new()) };
            replays.answer("/init", &number.to_le_bytes(), empty).await.unwrap();
        }
        assert_eq!(replays.0.lock().len(), MAX_ANSWERS);
    }
}
