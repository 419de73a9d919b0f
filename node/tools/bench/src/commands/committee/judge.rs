//! Which goal of `scripts/bench committee` belongs to which number of validators.

use bench::goal::Goal;
use bench::goals;
use bench::verdict::Verdict;

use super::Measured;

/// Judges every measurement, given with its number of validators. Also returns the goals whose sizes did not
/// run.
pub(super) fn verdict(sizes: &[(usize, Measured)], is_fast: bool) -> (Verdict, Vec<Goal>) {
    let [processor_100, processor_1000, delay_1000] = if is_fast {
        [goals::FAST_PROCESSOR_100, goals::FAST_PROCESSOR_1000, goals::FAST_VOTE_DELAY_1000]
    } else {
        [goals::PROCESSOR_100, goals::PROCESSOR_1000, goals::VOTE_DELAY_1000]
    };
    let of = |wanted: usize, figure: fn(&Measured) -> f64| -> Vec<f64> {
        sizes.iter().filter(|(size, _)| *size == wanted).map(|(_, measured)| figure(measured)).collect()
    };
    let processor = |size| of(size, |it| it.processor.median);
    let overhead = |size| of(size, |it| (it.processor.median - it.cryptography_ms) / it.signature_ms);
    let growth = processor(3_000).into_iter().zip(processor(1_000)).map(|(large, small)| large / small);
    let figures = [
        (processor_100, overhead(100)),
        (processor_1000, overhead(1_000)),
        (goals::MEMORY_1000, of(1_000, |it| it.memory.median)),
        (goals::SENT_1000, of(1_000, |it| it.sent.median)),
        (delay_1000, of(1_000, |it| it.delay.median / it.signature_ms)),
        (goals::PROCESSOR_GROWTH, growth.collect()),
    ];
    let not_judged = figures.iter().filter(|(_, runs)| runs.is_empty()).map(|(goal, _)| *goal).collect();
    // These hold for both kinds of signing, but their references are of the default one.
    let shared = [goals::MEMORY_1000.what, goals::SENT_1000.what, goals::PROCESSOR_GROWTH.what];
    let judged = figures.iter().flat_map(|(goal, runs)| {
        let is_default = !(is_fast && shared.contains(&goal.what));
        runs.iter().map(move |figure| goal.judge(*figure).if_default(is_default))
    });
    let missing: usize = sizes.iter().map(|(_, measured)| measured.silent).sum();
    (Verdict::of(goals::VOTES_MISSING.judge_count(missing), judged), not_judged)
}

#[cfg(test)]
mod tests {
    use bench::figures::Figures;
    use bench::measure::Figure;

    use super::*;

    fn measured(figures: [f64; 4], silent: usize) -> Measured {
        let [processor, memory, sent, delay] = figures.map(|figure| Figure::of(vec![figure]));
        Measured { processor, memory, sent, delay, silent, signature_ms: 0.5, cryptography_ms: 10.0 }
    }

    /// The missed goals with their figures, and the number of goals that were not judged.
    fn missed(sizes: &[(usize, Measured)]) -> (Vec<String>, usize) {
        let (verdict, not_judged) = verdict(sizes, false);
        let text = verdict.to_string();
        let missed = text.lines().filter_map(|part| part.strip_prefix("MISSED: ")?.split(" (").next());
        (missed.map(str::to_owned).collect(), not_judged.len())
    }

    #[test]
    fn figures_at_their_limits_pass() {
        let sizes = [
            (100, measured([64.5, 999.0, 999.0, 999.0], 0)),
            (1_000, measured([149.5, 80.0, 266.0, 88.5], 0)),
            (3_000, measured([448.0, 999.0, 999.0, 999.0], 0)),
        ];
        assert_eq!(missed(&sizes), (vec![], 0));
        let fast = verdict(&sizes, true).0.to_string();
        let missed: Vec<_> = fast.lines().filter(|part| part.starts_with("MISSED")).collect();
        assert!(missed.len() == 3 && missed.iter().all(|part| part.contains("fast arithmetic")), "{fast}");
    }

    #[test]
    fn each_figure_is_held_to_its_own_goal() {
        let sizes = [
            (100, measured([65.0, 0.0, 0.0, 0.0], 0)),
            (1_000, measured([150.0, 81.0, 267.0, 89.0], 0)),
            (3_000, measured([450.0, 0.0, 0.0, 0.0], 2)),
        ];
        let expected = [
            "attestations missing: 2",
            "overhead a slot, 100 validators: 110 signatures",
            "overhead a slot, 1,000 validators: 280 signatures",
            "memory, 1,000 validators: 81 MiB",
            "sent a slot, 1,000 validators: 267 KiB",
            "attestation delay, 1,000 validators: 178 signatures",
            "processor time, 3,000 validators against 1,000: 3.00",
        ];
        assert_eq!(missed(&sizes).0, expected);
    }

    #[test]
    fn the_fast_arithmetic_records_only_its_own_figures() {
        let sizes = [100, 1_000, 3_000].map(|size| (size, measured([50.0; 4], 0)));
        let mut figures = Figures::parse("", "a").unwrap();
        let _ = verdict(&sizes, true).0.against(&mut figures);
        let text = figures.to_string();
        assert_eq!((text.lines().skip(1).count(), text.matches("fast arithmetic").count()), (3, 3));
    }

    #[test]
    fn a_slower_machine_gets_the_same_verdict() {
        let slow = measured([299.0, 80.0, 266.0, 177.0], 0);
        let slow = Measured { signature_ms: 1.0, cryptography_ms: 20.0, ..slow };
        let line = |measured| verdict(&[(1_000, measured)], false).0.to_string();
        assert_eq!(line(slow), line(measured([149.5, 80.0, 266.0, 88.5], 0)));
    }

    #[test]
    fn a_repeated_size_counts_each_time_and_an_absent_one_is_named() {
        let sizes = [50.0, 80.0, 55.0].map(|processor| (100, measured([processor, 0.0, 0.0, 0.0], 0)));
        assert_eq!(missed(&sizes), (vec!["overhead a slot, 100 validators: 140 signatures".to_owned()], 5));
    }
}
