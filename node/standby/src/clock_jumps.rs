//! Notices that the wall clock was set, by comparing it with the monotonic one.
//!
//! A consensus that is begun under a clock that is ahead silences the whole group in that committee until its slot has come. The beacon nodes show a wrong
//! clock only after a slot or two, and this bridges that time.

use std::time::{Duration, Instant};

use common::time::unix_micros;

/// Smaller steps do no harm.
const JUMP: Duration = Duration::from_millis(500);

/// The wall clock between two readings of the monotonic one: the thread may be paused between any two of them.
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
    /// Whether the clock has jumped within this time.
    pub(crate) fn within(&mut self, time: Duration) -> bool {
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
    now.wall + JUMP < earliest || now.wall > latest + JUMP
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
