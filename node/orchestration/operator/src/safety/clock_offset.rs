//! Compares our clock with the beacon nodes' clocks, and decides when to raise an alarm.
//!
//! Slots follow the wall clock. Other operators ignore messages that arrive more than 1.05 s before their
//! slot (50 ms for the Go node before 2.5.0), and a node whose clock is behind starts every duty late. The
//! offset is measured from the `Date` headers of the beacon nodes' responses ([`beacon::ClockOffset`],
//! `decisions/0031-clock-offset.md`).
//!
//! * With several beacon nodes the median offset is used, so one node with a bad clock neither hides an error
//!   of ours nor causes a false alarm. Of two middle values, the one nearer to our clock is used.
//! * The alarm is raised when the offset minus its measurement error exceeds [`ALARM_OFFSET`]. It is cleared
//!   when the offset itself falls to half of that.
//! * Duties continue during an alarm. Beyond [`MAX_GOSSIP_DISPARITY`] beacon nodes may reject our messages as
//!   too early or too late, and this node is not ready.

use std::time::Duration;

use beacon::ClockOffset;
use health::Reason;

use crate::clock::to_micros;

/// Offset of our clock from the beacon nodes' clocks above which the clock alarm is raised.
const ALARM_OFFSET: Duration = Duration::from_millis(100);
/// Clock difference that beacon nodes tolerate in gossip (`MAXIMUM_GOSSIP_CLOCK_DISPARITY`, consensus-specs).
const MAX_GOSSIP_DISPARITY: Duration = Duration::from_millis(500);

/// The offset of our clock from the beacon nodes' clocks, and whether it is large enough to raise an alarm.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ClockState {
    /// How far our clock is ahead of the beacon nodes' clocks, in milliseconds; negative if it is behind.
    /// `None` until it has been measured.
    pub ahead_millis: Option<i64>,
    /// The measurement error of `ahead_millis`, in milliseconds.
    pub error_millis: u64,
    /// Whether our clock is far enough from the beacon nodes' clocks to raise the clock alarm.
    pub is_off: bool,
}

/// Whether the alarm about our clock's offset from the beacon nodes was raised or cleared by a measurement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AlarmChange {
    /// The alarm was raised.
    Raised,
    /// The alarm was cleared.
    Cleared,
}

impl ClockState {
    /// Returns the updated clock offset and alarm, given the latest measured offset from each beacon node.
    #[must_use]
    pub fn with_measurements(self, nodes: &[ClockOffset]) -> Self {
        let Some(offset) = median(nodes) else { return Self { ahead_millis: None, error_millis: 0, ..self } };
        let ahead = offset.ahead_micros.unsigned_abs();
        let alarm = to_micros(ALARM_OFFSET);
        let certain = ahead.saturating_sub(offset.error_micros);
        Self {
            ahead_millis: Some(offset.ahead_micros / 1_000),
            error_millis: offset.error_micros / 1_000,
            is_off: certain > alarm || (self.is_off && ahead > alarm / 2),
        }
    }

    /// Returns whether the clock offset alarm is raised or cleared in going from this state to `next`, or
    /// `None` if it is unchanged.
    pub(crate) const fn alarm_change(self, next: Self) -> Option<AlarmChange> {
        match (self.is_off, next.is_off) {
            (false, true) => Some(AlarmChange::Raised),
            (true, false) => Some(AlarmChange::Cleared),
            (true, true) | (false, false) => None,
        }
    }

    /// Returns how many milliseconds our clock is known to be ahead of the beacon nodes' clocks (negative if
    /// behind), clamped to [`MAX_GOSSIP_DISPARITY`]. Returns 0 if the offset is within its measurement error.
    pub(crate) fn min_clock_lead_ms(self) -> i64 {
        let most = i64::try_from(MAX_GOSSIP_DISPARITY.as_millis()).unwrap_or(i64::MAX);
        let known = self.ahead_millis.filter(|ahead| ahead.unsigned_abs() > self.error_millis);
        known.unwrap_or(0).clamp(most.saturating_neg(), most)
    }

    /// Returns how many milliseconds to delay a slot's first messages when our clock is ahead, so that peers
    /// do not discard them as too early.
    pub(crate) fn send_delay_ms(self) -> u64 {
        u64::try_from(self.min_clock_lead_ms()).unwrap_or(0)
    }

    /// Returns `true` if our clock is off by more than `bound`, even after subtracting the measurement error.
    pub(crate) fn offset_exceeds(self, bound: Duration) -> bool {
        let ahead = self.ahead_millis.map_or(0, i64::unsigned_abs);
        Duration::from_millis(ahead.saturating_sub(self.error_millis)) > bound
    }

    /// Returns `true` if our clock's offset has raised the clock alarm and exceeds the 500 ms disparity that
    /// beacon nodes tolerate in gossip. The readiness check fails in that case.
    #[must_use]
    pub fn exceeds_gossip_disparity(&self) -> bool {
        self.is_off
            && self
                .ahead_millis
                .is_some_and(|ahead| Duration::from_millis(ahead.unsigned_abs()) > MAX_GOSSIP_DISPARITY)
    }

    /// Returns our clock's offset from the beacon nodes if it is large enough to be a problem (the alarm is
    /// raised).
    #[must_use]
    pub fn excessive_offset(&self) -> Option<health::ClockOffset> {
        let ahead_millis = self.ahead_millis.filter(|_| self.is_off)?;
        Some(health::ClockOffset { ahead_millis, error_millis: self.error_millis })
    }

    /// Returns the problem for the readiness check if our clock's offset has raised the alarm.
    #[must_use]
    pub fn readiness_problem(&self, slot_millis: u64) -> Option<Reason> {
        let offset = self.excessive_offset()?;
        Some(if self.exceeds_gossip_disparity() {
            Reason::ClockOff { offset, slot_millis }
        } else {
            Reason::ClockDrifting { offset }
        })
    }
}

/// Returns the median clock offset. Of two middle values, returns the one closer to zero.
fn median(nodes: &[ClockOffset]) -> Option<ClockOffset> {
    let mut sorted = nodes.to_vec();
    sorted.sort_by_key(|offset| offset.ahead_micros);
    let low = sorted.len().checked_sub(1)? / 2;
    let high = sorted.len() / 2;
    let middle = [sorted.get(low)?, sorted.get(high)?];
    middle.into_iter().min_by_key(|offset| offset.ahead_micros.unsigned_abs()).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offset(ahead_millis: i64, error_millis: u64) -> ClockOffset {
        ClockOffset { ahead_micros: ahead_millis * 1_000, error_micros: error_millis * 1_000 }
    }

    #[test]
    fn an_alarm_needs_certainty_and_ends_well_below_its_bound() {
        let mut state = ClockState::default();
        for (ahead, error, is_off) in [
            (90, 5, false),
            (110, 20, false),
            (110, 5, true),
            (90, 5, true),
            (-60, 5, true),
            (-49, 5, false),
            (-200, 20, true),
            (0, 200, false),
        ] {
            state = state.with_measurements(&[offset(ahead, error)]);
            assert_eq!((state.ahead_millis, state.is_off), (Some(ahead), is_off), "{ahead}");
            assert_eq!(state.excessive_offset().is_some(), is_off);
        }
    }

    #[test]
    fn the_problem_says_which_way_and_what_to_do() {
        let text = |ahead| {
            ClockState::default()
                .with_measurements(&[offset(ahead, 12)])
                .excessive_offset()
                .unwrap()
                .to_string()
        };
        assert!(text(-200).contains("200 ms behind") && text(-200).contains("12 ms"), "{}", text(-200));
        assert!(text(2_000).contains("2000 ms ahead of") && text(2_000).contains("chrony"));
    }

    #[test]
    fn a_small_offset_is_an_alarm_and_a_big_one_stands_in_the_way() {
        let state = |ahead, error| ClockState::default().with_measurements(&[offset(ahead, error)]);
        assert!(state(-400, 5).excessive_offset().is_some() && !state(-400, 5).exceeds_gossip_disparity());
        assert!(state(-501, 5).exceeds_gossip_disparity());
        assert!(!state(600, 550).exceeds_gossip_disparity(), "it is not certain that it is off at all");
        assert!(!ClockState::default().exceeds_gossip_disparity());
    }

    #[test]
    fn one_node_with_a_bad_clock_is_outvoted() {
        let ahead = |nodes: &[i64]| {
            let nodes: Vec<_> = nodes.iter().map(|ahead| offset(*ahead, 5)).collect();
            let state = ClockState::default().with_measurements(&nodes);
            (state.ahead_millis, state.is_off)
        };
        assert_eq!(ahead(&[3, 5_000]), (Some(3), false));
        assert_eq!(ahead(&[-5_000, 3]), (Some(3), false));
        assert_eq!(ahead(&[-5_000, 3, 4]), (Some(3), false));
        assert_eq!(ahead(&[300, 290, 0]), (Some(290), true));
        assert_eq!(ahead(&[300, 310]), (Some(300), true));
        assert_eq!(ahead(&[-4, 1, 2, 900]), (Some(1), false));
    }

    #[test]
    fn without_witnesses_nothing_is_known_and_an_alarm_stays() {
        let off = ClockState::default().with_measurements(&[offset(500, 5)]);
        let blind = off.with_measurements(&[]);
        assert_eq!((blind.ahead_millis, blind.is_off, blind.excessive_offset()), (None, true, None));
        assert_eq!(ClockState::default().with_measurements(&[]), ClockState::default());
    }

    #[test]
    fn turns_are_told_once() {
        let (right, off) = (ClockState::default(), ClockState { is_off: true, ..ClockState::default() });
        assert_eq!(
            [
                right.alarm_change(off),
                off.alarm_change(off),
                off.alarm_change(right),
                right.alarm_change(right)
            ],
            [Some(AlarmChange::Raised), None, Some(AlarmChange::Cleared), None]
        );
    }

    #[test]
    fn first_messages_wait_for_a_known_lead_only() {
        let lead = |ahead, error_millis| {
            ClockState { ahead_millis: Some(ahead), error_millis, is_off: false }.send_delay_ms()
        };
        assert_eq!([lead(200, 20), lead(200, 400), lead(-200, 20), lead(9_000, 20)], [200, 0, 0, 500]);
    }
}
