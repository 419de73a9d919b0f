//! `wide scale`: `relay` at the usual size, then with ten times the registry and three times the gossip.

use std::io::Write;

use anyhow::Result;
use bench::goal::Judged;
use bench::goals;
use bench::measure::number;

use super::options::Options;
use super::relay::{self, Measured, Size};

const REGISTRY: usize = 10;
const GOSSIP: usize = 3;
const QUIET: u64 = 5;
const LOUD: u64 = 5;

pub fn run(options: &Options, out: &mut impl Write) -> Result<Vec<Judged>> {
    let (quiet, loud) = (options.quiet.unwrap_or(QUIET), options.slots.unwrap_or(LOUD));
    let usual = Size { strangers: options.strangers, times: 1, quiet, loud, warm_up: 6 };
    let large = Size { strangers: options.strangers * REGISTRY, times: GOSSIP, warm_up: 14, ..usual };
    let usual = relay::measure(usual, options, out)?;
    writeln!(out)?;
    let large = relay::measure(large, options, out)?;
    let (before, after) = (usual.processor_a_message(), large.processor_a_message());
    writeln!(out, "\na relayed message: {before:.3} ms at the usual size, {after:.3} ms at the large one")?;
    Ok(judge(&usual, &large))
}

fn judge(usual: &Measured, large: &Measured) -> Vec<Judged> {
    // With all else that a slot brings, so that what the larger registry costs is counted too.
    let processor = |of: &Measured| of.loud.mean(|row| row.processor) / number(of.gossip.messages);
    vec![
        goals::SCALE_PROCESSOR.judge(processor(large) / processor(usual)),
        goals::SCALE_MEMORY.judge(large.peak() / usual.peak() / number(REGISTRY)),
        goals::SCALE_VOTES_MISSING.judge_count(usual.votes_missing() + large.votes_missing()),
        goals::SCALE_MISSED.judge_count(usual.gossip.missed + large.gossip.missed),
    ]
}

#[cfg(test)]
mod tests {
    use super::super::relay::Gossip;
    use super::super::slots::{Row, Slots};
    use super::*;

    fn measured(messages: usize, processor: f64, peak: f64, lost: usize) -> Measured {
        Measured {
            loud: Slots(vec![Row { processor, peak, missing: lost, ..Row::default() }]),
            gossip: Gossip { messages, missed: lost, ..Gossip::default() },
            ..Measured::default()
        }
    }

    #[test]
    fn cost_may_grow_as_the_work_does_and_no_faster() {
        let usual = measured(100, 1_000.0, 400.0, 0);
        let met = |large| judge(&usual, &large).iter().map(Judged::is_met).collect::<Vec<_>>();
        assert_eq!(met(measured(300, 3_000.0, 4_000.0, 0)), [true; 4]);
        assert_eq!(met(measured(300, 3_001.0, 4_001.0, 1)), [false; 4]);
    }
}
