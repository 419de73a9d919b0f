//! Estimates our clock offset from HTTP `Date` headers.
//!
//! A date has whole seconds, so one alone says little. But it was generated between sending the request and
//! receiving the response header, so the beacon node's clock is ahead of ours by more than `date - received`
//! and by less than `date + 1 s - sent`. Every exchange gives such an interval, and their intersection
//! narrows as exchanges fall closer to a change of second. Duties send requests at fixed points of the
//! second, so an extra request is occasionally timed for the estimated change of the node's second
//! ([`OffsetEstimate::next_sample_time`]). Each halves the interval, down to the round-trip time.
//!
//! * A server that repeats a stale date makes the upper bounds too low, never the lower bounds too high. So
//!   if the bounds conflict, the lower one counts. A busy server does this for about as long as it takes to
//!   respond, so half the typical round trip is added to the error.
//! * When our clock is set, the wall clock moves against the monotonic one. Until the next response, a large
//!   step is added to the offset; then earlier samples are discarded, as the node may share our clock. They
//!   are also discarded when the node's dates jump.
//!
//! **Bound**: the tightest bounds of each [`SPAN`], for [`KEPT`] of them. A bad oscillator drifts by a few
//! milliseconds meanwhile.

use std::collections::VecDeque;
use std::time::Duration;

/// Length of a sample bucket.
const SPAN: Duration = Duration::from_secs(3);
/// Number of buckets kept.
const KEPT: usize = 60;
/// Minimum samples for an estimate, unless they prove [`BEHIND_MICROS`] or [`JUMP_MICROS`].
pub(crate) const MIN_SAMPLES: u64 = 12;
/// A clock provably this far behind is reported at once: slashing protection watermarks rely on it at
/// startup.
const BEHIND_MICROS: i64 = 500_000;
/// More than a stale date explains. A clock this far ahead is reported at once, and dates that move this far
/// have jumped.
const JUMP_MICROS: i64 = 2_000_000;
/// Consecutive old dates needed to accept a backward jump; one may be from a cache.
const JUMPED_BACK: u8 = 3;
/// The wall clock was set if it moved this far against the monotonic one between exchanges.
const SET_MICROS: i64 = 20_000;

const SECOND_MICROS: i64 = 1_000_000;

/// Timestamps of one HTTP round trip.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Exchange {
    /// When the request was sent, in Unix microseconds by our clock.
    pub sent_unix_micros: u64,
    /// When the response header arrived.
    pub received_unix_micros: u64,
    /// The arrival time on the monotonic clock, in microseconds.
    pub steady_micros: u64,
    /// The `Date` header, in Unix seconds.
    pub date_unix_seconds: u64,
}

/// How far our clock is ahead of a node's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClockOffset {
    /// Negative if ours is behind.
    pub ahead_micros: i64,
    /// Margin of error, in both directions.
    pub error_micros: u64,
}

/// The exchanges in one time bucket. They put the beacon node's clock between `low` and `high` ahead of ours.
#[derive(Debug, Clone, Copy)]
struct Span {
    number: u64,
    low: i64,
    high: i64,
    exchanges: u64,
    /// Shortest seen.
    round_trip: u64,
}

/// The spans' intersection.
#[derive(Debug, Clone, Copy)]
struct Intersection {
    low: i64,
    high: i64,
    exchanges: u64,
    /// Median of the spans' round trips.
    round_trip: u64,
}

impl Intersection {
    /// Half the width, rounded up: the offset may be at either end.
    const fn half(&self) -> i64 {
        self.high.saturating_sub(self.low).saturating_add(1) / 2
    }

    const fn middle(&self) -> i64 {
        let half = self.half();
        if half > 0 { self.low.saturating_add(half) } else { self.low }
    }
}

/// Clock offset estimator state.
#[derive(Debug, Default)]
pub(crate) struct OffsetEstimate {
    spans: VecDeque<Span>,
    /// Wall minus monotonic clock at the last exchange.
    apart: Option<i64>,
    /// Consecutive dates that were far older than expected.
    too_old: u8,
}

impl OffsetEstimate {
    pub(crate) fn note(&mut self, exchange: Exchange) {
        let (sent, received) = (micros(exchange.sent_unix_micros), micros(exchange.received_unix_micros));
        let apart = received.saturating_sub(micros(exchange.steady_micros));
        let was_set = |before: i64| before.abs_diff(apart) > SET_MICROS.unsigned_abs();
        if self.apart.replace(apart).is_some_and(was_set) {
            self.spans.clear();
        }
        // Discard an exchange during which our clock was set back.
        if sent > received {
            return;
        }
        let date = micros(exchange.date_unix_seconds).saturating_mul(SECOND_MICROS);
        let one = Span {
            number: span_of(exchange.received_unix_micros),
            low: date.saturating_sub(received),
            high: date.saturating_add(SECOND_MICROS).saturating_sub(sent),
            exchanges: 1,
            round_trip: received.abs_diff(sent),
        };
        let left = self.intersection(exchange.received_unix_micros);
        let is_too_old = left.is_some_and(|left| one.high.saturating_add(JUMP_MICROS) < left.low);
        self.too_old = if is_too_old { self.too_old.saturating_add(1) } else { 0 };
        if is_too_old && self.too_old < JUMPED_BACK {
            return;
        }
        if is_too_old || left.is_some_and(|left| one.low > left.high.saturating_add(JUMP_MICROS)) {
            self.spans.clear();
            self.too_old = 0;
        }
        self.add(one);
    }

    fn add(&mut self, one: Span) {
        if let Some(last) = self.spans.back_mut().filter(|last| last.number == one.number) {
            last.low = last.low.max(one.low);
            last.high = last.high.min(one.high);
            last.exchanges = last.exchanges.saturating_add(1);
            last.round_trip = last.round_trip.min(one.round_trip);
            return;
        }
        if self.spans.len() >= KEPT {
            self.spans.pop_front();
        }
        self.spans.push_back(one);
    }

    /// Intersects the recent spans; `None` if there are none.
    fn intersection(&self, now_unix_micros: u64) -> Option<Intersection> {
        let kept = u64::try_from(KEPT).unwrap_or(u64::MAX);
        let oldest = span_of(now_unix_micros).saturating_sub(kept);
        let fresh = || self.spans.iter().filter(|span| span.number >= oldest);
        let mut round_trips: Vec<u64> = fresh().map(|span| span.round_trip).collect();
        round_trips.sort_unstable();
        Some(Intersection {
            low: fresh().map(|span| span.low).max()?,
            high: fresh().map(|span| span.high).min()?,
            exchanges: fresh().map(|span| span.exchanges).fold(0, u64::saturating_add),
            round_trip: *round_trips.get(round_trips.len() / 2)?,
        })
    }

    /// Estimates the offset now, including any large step of our clock since the last exchange; `None` with
    /// too few samples.
    pub(crate) fn offset_at(&self, now_unix_micros: u64, steady_micros: u64) -> Option<ClockOffset> {
        let step = micros(now_unix_micros).saturating_sub(micros(steady_micros)).saturating_sub(self.apart?);
        // On a busy machine the two clocks are not read at the same moment, which looks like a small step.
        let step = if step.unsigned_abs() > JUMP_MICROS.unsigned_abs() { step } else { 0 };
        let offset = self.offset(now_unix_micros.saturating_add_signed(step.saturating_neg()))?;
        Some(ClockOffset { ahead_micros: offset.ahead_micros.saturating_add(step), ..offset })
    }

    /// Estimates the offset, assuming no clock step since the last exchange.
    fn offset(&self, now_unix_micros: u64) -> Option<ClockOffset> {
        let is_telling = |left: &Intersection| {
            left.exchanges >= MIN_SAMPLES
                || left.low > BEHIND_MICROS
                || left.low.max(left.high) < -JUMP_MICROS
        };
        let left = self.intersection(now_unix_micros).filter(is_telling)?;
        let error_micros = left.half().unsigned_abs().saturating_add(left.round_trip / 2);
        Some(ClockOffset { ahead_micros: left.middle().saturating_neg(), error_micros })
    }

    /// Returns when to send the next request, within a second, so that it is handled just as the node's
    /// second should change.
    pub(crate) fn next_sample_time(&self, now_unix_micros: u64) -> u64 {
        let Some(left) = self.intersection(now_unix_micros) else { return now_unix_micros };
        let travel = micros(left.round_trip / 2);
        let theirs = micros(now_unix_micros).saturating_add(left.middle()).saturating_add(travel);
        let into_second = theirs.rem_euclid(SECOND_MICROS);
        let wait = SECOND_MICROS.saturating_sub(into_second).rem_euclid(SECOND_MICROS);
        now_unix_micros.saturating_add(wait.unsigned_abs())
    }
}

fn micros(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

fn span_of(unix_micros: u64) -> u64 {
    let span = u64::try_from(SPAN.as_micros()).unwrap_or(u64::MAX);
    unix_micros.checked_div(span).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: u64 = 1_700_000_000_000_000;

    /// A node whose clock is ahead of ours, that answers after `travel` there and `travel` back, with a date
    /// that is a little old.
    #[derive(Clone, Copy)]
    struct Node {
        ahead_micros: i64,
        travel: u64,
        stale_micros: u64,
    }

    impl Node {
        const fn ahead(ahead_micros: i64) -> Self {
            Self { ahead_micros, travel: 500, stale_micros: 0 }
        }

        fn exchange(&self, sent: u64) -> Exchange {
            let made =
                (sent + self.travel).checked_add_signed(self.ahead_micros).unwrap() - self.stale_micros;
            Exchange {
                sent_unix_micros: sent,
                received_unix_micros: sent + 2 * self.travel,
                steady_micros: sent + 2 * self.travel - START + 77,
                date_unix_seconds: made / 1_000_000,
            }
        }
    }

    /// Exchanges at odd moments.
    fn moments(count: u64) -> impl Iterator<Item = u64> {
        (0..count).map(|number| START + number * 1_370_029)
    }

    fn last(count: u64) -> u64 {
        moments(count).last().unwrap()
    }

    #[test]
    fn some_tens_of_whole_seconds_make_a_few_milliseconds() {
        for ahead_micros in [0, 200_000, -200_000, 1_700_000, -30_000_000] {
            for travel in [200, 5_000, 40_000] {
                let node = Node { ahead_micros, travel, stale_micros: 0 };
                let mut estimate = OffsetEstimate::default();
                moments(100).for_each(|sent| estimate.note(node.exchange(sent)));
                let offset = estimate.offset(last(100)).unwrap();
                let missed = (offset.ahead_micros + ahead_micros).unsigned_abs();
                assert!(missed <= offset.error_micros, "{offset:?} for {ahead_micros} with {travel}");
                assert!(
                    offset.error_micros <= 2 * travel + 15_000,
                    "{offset:?} for {ahead_micros} with {travel}"
                );
            }
        }
    }

    /// Duties ask at the start and at the thirds of slots, which are whole seconds in many networks.
    #[test]
    fn questions_at_telling_moments_find_what_duties_cannot() {
        for ahead_micros in [0, 200_000, -200_000, 450_000, -7_499_000] {
            let node = Node { travel: 2_000, ..Node::ahead(ahead_micros) };
            let mut estimate = OffsetEstimate::default();
            for slot in 0..20 {
                (0..40).for_each(|ask| estimate.note(node.exchange(START + slot * 3_000_000 + ask * 500)));
            }
            let now = START + 60_000_000;
            assert!(estimate.offset(now).unwrap().error_micros > 100_000, "the duties alone leave much open");
            let mut at = now;
            for _ in 0..9 {
                at = estimate.next_sample_time(at + 1_000_000);
                estimate.note(node.exchange(at));
            }
            let offset = estimate.offset(at).unwrap();
            let missed = (offset.ahead_micros + ahead_micros).unsigned_abs();
            assert!(
                missed <= offset.error_micros && offset.error_micros <= 6_000,
                "{offset:?} for {ahead_micros}"
            );
        }
    }

    #[test]
    fn the_telling_moment_is_within_a_second() {
        let mut estimate = OffsetEstimate::default();
        assert_eq!(estimate.next_sample_time(START), START, "nothing is known: any moment tells something");
        moments(50).for_each(|sent| estimate.note(Node::ahead(300_000).exchange(sent)));
        for now in (0..2_000_000).step_by(37_000).map(|more| last(50) + more) {
            let wait = estimate.next_sample_time(now) - now;
            assert!(wait < 1_000_000, "{wait}");
        }
    }

    #[test]
    fn one_exchange_shows_a_clock_that_is_seconds_behind() {
        let mut estimate = OffsetEstimate::default();
        estimate.note(Node::ahead(2_000_000).exchange(last(1)));
        let offset = estimate.offset(last(1)).unwrap();
        assert!(offset.ahead_micros.abs_diff(-2_000_000) <= offset.error_micros, "{offset:?}");
    }

    #[test]
    fn few_exchanges_say_nothing() {
        let (node, mut estimate) = (Node::ahead(0), OffsetEstimate::default());
        moments(11).for_each(|sent| estimate.note(node.exchange(sent)));
        assert_eq!(estimate.offset(last(11)), None);
        estimate.note(node.exchange(last(12)));
        assert!(estimate.offset(last(12)).is_some());
        let later = last(12) + 200_000_000;
        assert_eq!(estimate.offset(later), None, "what is old does not count");
    }

    #[test]
    fn a_server_that_repeats_its_date_does_not_pass_for_a_wrong_clock() {
        let mut estimate = OffsetEstimate::default();
        for (number, sent) in (0..).zip(moments(100)) {
            // Half of its dates are up to a second old.
            let stale_micros = if number % 2 == 0 { (number * 37_003) % 1_000_000 } else { 0 };
            estimate.note(Node { travel: 2_000, stale_micros, ..Node::ahead(0) }.exchange(sent));
        }
        let offset = estimate.offset(last(100)).unwrap();
        assert!(offset.ahead_micros.unsigned_abs() < 35_000, "{offset:?}");
    }

    #[test]
    fn the_error_covers_a_busy_server_that_dates_its_answers_late() {
        let mut estimate = OffsetEstimate::default();
        for (number, sent) in (0..).zip(moments(100)) {
            // It takes 80 ms to answer, and is up to 40 ms late in noticing that a second is over.
            let stale_micros = (number * 7_919) % 40_000;
            estimate.note(Node { travel: 40_000, stale_micros, ..Node::ahead(0) }.exchange(sent));
        }
        let offset = estimate.offset(last(100)).unwrap();
        assert!(offset.ahead_micros.unsigned_abs() <= offset.error_micros, "{offset:?}");
    }

    #[test]
    fn a_clock_that_is_set_begins_anew() {
        let (behind, right) = (Node::ahead(900_000), Node::ahead(0));
        let mut estimate = OffsetEstimate::default();
        moments(50).for_each(|sent| estimate.note(behind.exchange(sent)));
        assert!(estimate.offset(last(50)).unwrap().ahead_micros < -880_000);
        // Ours is put forward by 900 ms; the steady clock is not.
        let set = |sent: u64| {
            let exchange = right.exchange(sent + 900_000);
            Exchange { steady_micros: exchange.steady_micros - 900_000, ..exchange }
        };
        estimate.note(set(last(51)));
        assert_eq!(estimate.offset(last(51)), None);
        moments(100).skip(51).for_each(|sent| estimate.note(set(sent)));
        assert!(estimate.offset(last(100)).unwrap().ahead_micros.unsigned_abs() < 25_000);
    }

    #[test]
    fn a_large_step_of_our_clock_shows_at_once_and_with_the_first_answer() {
        for step in [3_600_000_000, 4_000_000, -4_000_000, -3_600_000_000_i64] {
            let mut estimate = OffsetEstimate::default();
            moments(50).for_each(|sent| estimate.note(Node::ahead(0).exchange(sent)));
            let unset = Node::ahead(0).exchange(last(51));
            let set = |at: u64| at.checked_add_signed(step).unwrap();
            let now = set(unset.received_unix_micros);
            let is_shown = |estimate: &OffsetEstimate| {
                let offset = estimate.offset_at(now, unset.steady_micros).unwrap();
                offset.ahead_micros.abs_diff(step) <= offset.error_micros && offset.error_micros < 600_000
            };
            assert!(is_shown(&estimate), "{step}");
            let sent_unix_micros = set(unset.sent_unix_micros);
            estimate.note(Exchange { sent_unix_micros, received_unix_micros: now, ..unset });
            assert!(is_shown(&estimate), "{step}");
        }
    }

    #[test]
    fn dates_that_jump_are_measured_anew_and_one_from_a_cache_is_passed_over() {
        let mut estimate = OffsetEstimate::default();
        let mut after = |ahead_micros: i64, first: usize, count: u64| {
            moments(count)
                .skip(first)
                .for_each(|sent| estimate.note(Node::ahead(ahead_micros).exchange(sent)));
            let offset = estimate.offset(last(count)).unwrap();
            assert!(offset.error_micros < 600_000, "{offset:?}");
            (offset.ahead_micros + 600_000) / 2_000_000 * 2
        };
        assert_eq!(after(0, 0, 30), 0);
        assert_eq!(after(-60_000_000, 30, 31), 0);
        assert_eq!(after(-20_000_000, 31, 35), 20);
        assert_eq!(after(0, 35, 50), 0);
    }

    #[test]
    fn no_more_than_the_bound_is_held_and_odd_numbers_harm_nobody() {
        let (node, mut estimate) = (Node::ahead(0), OffsetEstimate::default());
        moments(1000).for_each(|sent| estimate.note(node.exchange(sent)));
        assert_eq!(estimate.spans.len(), KEPT);
        for number in [0, u64::MAX] {
            estimate.note(Exchange {
                sent_unix_micros: number,
                received_unix_micros: number,
                steady_micros: u64::MAX - number,
                date_unix_seconds: u64::MAX,
            });
            let _ = (estimate.offset(number), estimate.next_sample_time(number));
        }
    }
}
