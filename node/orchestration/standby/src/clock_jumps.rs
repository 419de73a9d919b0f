//! Notices that the wall clock was set, by comparing it with the monotonic one.
//!
//! Consensus started while the clock is ahead silences the whole group in that committee until its slot
//! comes. Beacon nodes reveal a wrong clock only after a slot or two; this covers the gap.

use std::time::{Duration, Instant};

use common::time::unix_micros;

/// Smaller jumps do no harm.
const MIN_JUMP: Duration = Duration::from_millis(500);

/// A wall clock reading between two monotonic ones, since the thread may be paused between any two readings.
#[derive(Clone, Copy)]
struct Reading {
    before: Instant,
    wall: Duration,
    after: Instant,
}

#[derive(Default)]
pub(crate) struct ClockJumps {
    last: Option<Reading>,
    jumped: Option<Instant>,
}

impl ClockJumps {
    /// Whether the clock jumped in the last `time`.
    pub(crate) fn has_jumped_within(&mut self, time: Duration) -> bool {
        let now = Reading {
            before: Instant::now(),
            wall: Duration::from_micros(unix_micros()),
            after: Instant::now(),
        };
        if self.last.replace(now).is_some_and(|last| is_jump(last, now)) {
            self.jumped = Some(now.after);
        }
        self.jumped.is_some_and(|at| at.elapsed() < time)
    }
}

fn is_jump(last: Reading, now: Reading) -> bool {
    let (earliest, latest) = (last.wall + (now.before - last.after), last.wall + (now.after - last.before));
    now.wall + MIN_JUMP < earliest || now.wall > latest + MIN_JUMP
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_either_way_is_a_jump_and_a_pause_is_none() {
        let (start, seconds) = (Instant::now(), Duration::from_secs);
        let at = |before, wall, after| Reading {
            before: start + seconds(before),
            wall: seconds(wall),
            after: start + seconds(after),
        };
        let jumps = [at(5, 106, 5), at(5, 104, 5), at(5, 105, 5), at(5, 105, 35), at(5, 135, 35)];
        assert_eq!(jumps.map(|now| is_jump(at(0, 100, 0), now)), [true, true, false, false, false]);
    }
}
