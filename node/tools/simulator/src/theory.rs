//! A lower bound for the chance that an attestation completes when links lose messages.

/// The chance that the first round succeeds under an honest leader and that one operator then gets a quorum of partial signatures, when
/// traitors are silent, nobody relays, and each message is lost on each link with the chance `loss`.
pub fn first_round(honest: usize, quorum: usize, loss: f64) -> f64 {
    // `chances[k]`: k operators are still taking part. The leader has its own proposal.
    let mut chances = [vec![0.0], binomial(honest - 1, 1.0 - loss)].concat();
    for _step in ["prepare", "commit", "partial signature"] {
        let mut next = vec![0.0; honest + 1];
        for (senders, chance) in chances.iter().enumerate().skip(quorum) {
            let hears_quorum = binomial(senders - 1, 1.0 - loss)[quorum - 1..].iter().sum();
            for (sum, part) in next.iter_mut().zip(binomial(senders, hears_quorum)) {
                *sum += chance * part;
            }
        }
        chances = next;
    }
    chances[1..].iter().sum()
}

/// The chances of 0 to `tries` successes.
fn binomial(tries: usize, success: f64) -> Vec<f64> {
    let mut chances = vec![1.0];
    for _ in 0..tries {
        let padded = [&[0.0], chances.as_slice(), &[0.0]].concat();
        chances = padded.windows(2).map(|pair| pair[0] * success + pair[1] * (1.0 - success)).collect();
    }
    chances
}
