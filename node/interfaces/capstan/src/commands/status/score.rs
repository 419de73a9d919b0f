//! Prints the estimated score in `capstan status`, and its biggest losses.

use std::fmt;

use api::{Percent, Score, ScoreWindow};
use common::time::iso8601;
use common::words::{listed, plural};

/// Max losses on one line.
const NAMED: usize = 3;

pub(super) fn write(f: &mut fmt::Formatter<'_>, Score { day, month }: &Score) -> fmt::Result {
    let figure =
        |window: &ScoreWindow| format!("{} %{}", window.percent, if window.is_low { " (LOW)" } else { "" });
    let epochs = plural(month.last_epoch.saturating_sub(month.first_epoch).saturating_add(1), "epoch");
    writeln!(
        f,
        "score       estimate: {} in 24 hours, {} in 30 days ({epochs} counted)",
        figure(day),
        figure(month)
    )?;
    let is_day = day.percent <= month.percent;
    let (window, name) = if is_day { (day, "24 hours") } else { (month, "30 days") };
    let period = |time: u64| {
        let text = iso8601(time.saturating_mul(1_000));
        if is_day {
            format!("{} UTC", text.get(11..16).unwrap_or_default())
        } else {
            text.chars().take(10).collect()
        }
    };
    let lists: [(&str, Vec<(String, Percent)>); 3] = [
        ("step", window.steps.iter().map(|one| (one.step.clone(), one.lost)).collect()),
        ("committee", window.committees.iter().map(|one| (listed(&one.operators), one.lost)).collect()),
        (
            if is_day { "hour" } else { "day" },
            window.periods.iter().map(|one| (period(one.time), one.lost)).collect(),
        ),
    ];
    for (by, losses) in lists.iter().filter(|(_, losses)| !losses.is_empty()) {
        let named: Vec<_> =
            losses.iter().take(NAMED).map(|(what, lost)| format!("{what} ({lost})")).collect();
        writeln!(f, "            points lost in {name}, by {by}: {}", named.join(", "))?;
    }
    Ok(())
}
