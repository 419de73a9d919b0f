//! The wall clock, and timestamps as text.
//!
//! No other module of the program reads the system's time (`interfaces/capstan/tests/project/clock.rs`
//! enforces that), so the simulator has one clock to replace.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use time::UtcDateTime;

/// The end of the year 9999: later moments cannot be formatted.
const LAST_MILLIS: u64 = 253_402_300_799_999;

/// The current wall-clock time. Unlike an `Instant`, it jumps when the system's clock is set.
pub fn now() -> SystemTime {
    SystemTime::now()
}

/// The time since the Unix epoch; zero if the clock is set to an earlier date.
pub fn unix_time() -> Duration {
    now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

/// Seconds since the Unix epoch.
pub fn unix_seconds() -> u64 {
    unix_time().as_secs()
}

/// Milliseconds since the Unix epoch.
pub fn unix_millis() -> u64 {
    unix_micros() / 1_000
}

/// Microseconds since the Unix epoch.
pub fn unix_micros() -> u64 {
    u64::try_from(unix_time().as_micros()).unwrap_or(u64::MAX)
}

/// Formats as ISO 8601 in UTC with milliseconds, such as `2023-12-10T09:46:49.972Z`. Clamps to the end of the
/// year 9999.
pub fn iso8601(unix_millis: u64) -> String {
    let moment = UtcDateTime::UNIX_EPOCH + Duration::from_millis(unix_millis.min(LAST_MILLIS));
    let (hour, minute, second, millis) = moment.as_hms_milli();
    format!("{}T{hour:02}:{minute:02}:{second:02}.{millis:03}Z", moment.date())
}

#[cfg(test)]
mod tests {
    use super::iso8601;

    #[test]
    fn known_moments() {
        for (millis, text) in [
            (0, "1970-01-01T00:00:00.000Z"),
            (951_782_400_000, "2000-02-29T00:00:00.000Z"),
            (1_702_201_609_972, "2023-12-10T09:46:49.972Z"),
            (1_735_689_599_999, "2024-12-31T23:59:59.999Z"),
            (4_107_542_400_000, "2100-03-01T00:00:00.000Z"),
            (u64::MAX, "9999-12-31T23:59:59.999Z"),
        ] {
            assert_eq!(iso8601(millis), text);
        }
    }
}
