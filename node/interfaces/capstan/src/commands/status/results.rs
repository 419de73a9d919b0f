//! The lines of `capstan status` on what the chain did, the seats in sync committees, the committees and the
//! operator's earnings.

use std::fmt;

use api::{CommitteeGroup, Earned, Inclusion, Status, SyncPeriod};
use common::time::iso8601;
use common::words::{by_count, listed};
use health::committee::State;
use staking::chain::Asset;
use types::Open;

/// How many validators of a sync committee are named; `--json` has all.
const MAX_NAMED: usize = 16;

pub(super) fn write(f: &mut fmt::Formatter<'_>, status: &Status) -> fmt::Result {
    write_lines(f, "included", status.inclusion.iter().map(inclusion))?;
    let periods = &status.upcoming.sync_committees;
    let lacks_next = !periods.is_empty() && periods.iter().all(|period| period.from_slot <= status.slot);
    let seats = periods.iter().map(|period| seats(period, status));
    write_lines(f, "sync seats", seats.chain(lacks_next.then(|| "next: not known yet".to_owned())))?;
    write_lines(f, "committees", committees(status))?;
    write_lines(f, "earnings", status.operator.id.map(|_| earnings(status)))
}

fn write_lines(
    f: &mut fmt::Formatter<'_>,
    title: &str,
    lines: impl IntoIterator<Item = String>,
) -> fmt::Result {
    let titles = std::iter::once(title).chain(std::iter::repeat(""));
    titles.zip(lines).try_for_each(|(title, line)| writeln!(f, "{title:12}{line}"))
}

fn inclusion(of_role: &Inclusion) -> String {
    let Inclusion { role, included, missed, without_payload, unchecked, unconfirmed, validators } = of_role;
    let judged = included.saturating_add(*missed);
    let parts = [
        (judged > 0).then(|| format!("{included} of the last {judged}")),
        (*missed > 0).then(|| format!("{missed} in NO BLOCK")),
        (*without_payload > 0).then(|| format!("{without_payload} WITHOUT PAYLOAD")),
        (*unchecked > 0).then(|| format!("{unchecked} NOT CHECKED")),
        (*unconfirmed && validators.is_empty()).then(|| "NOT KNOWN YET for some validators".to_owned()),
    ];
    format!("{role}: {}", parts.into_iter().flatten().collect::<Vec<_>>().join(", "))
}

fn seats(SyncPeriod { from_slot, to_slot, validators }: &SyncPeriod, status: &Status) -> String {
    let time = |slot: u64| {
        iso8601(
            slot.saturating_mul(status.slot_millis).saturating_add(status.genesis_time.saturating_mul(1_000)),
        )
    };
    let when = match *from_slot > status.slot {
        true => format!("next, from {}", time(*from_slot)),
        false => format!("now, until {}", time(to_slot.saturating_add(1))),
    };
    let (named, others) = validators.split_at(validators.len().min(MAX_NAMED));
    let noun = by_count(validators.len(), "validator", "validators");
    match (named, others.len()) {
        ([], _) => format!("{when}: none"),
        (_, 0) => format!("{when}: {noun} {}", listed(named)),
        (_, more) => format!("{when}: {noun} {} and {more} more", listed(named)),
    }
}

fn committees(status: &Status) -> Option<String> {
    let part = |(group, count): (&Open<CommitteeGroup>, &usize)| match group.known() {
        Some(CommitteeGroup::State(State::Unknown)) => format!("{count} NOT KNOWN YET"),
        Some(_) | None => format!("{count} {group}"),
    };
    let parts: Vec<_> = status.committees.iter().map(part).collect();
    (!parts.is_empty()).then(|| parts.join(", "))
}

fn earnings(status: &Status) -> String {
    let Some(earnings) = &status.operator.earnings else { return "not known yet".to_owned() };
    let money =
        |Earned { asset, amount }: &Earned| Some(asset.parse::<Asset>().ok()?.money(amount.parse().ok()?));
    // Only operators of the contract's first version have earnings in its second currency.
    let amounts = earnings.amounts.iter().filter_map(money).enumerate();
    let amounts = amounts.filter(|(place, money)| *place == 0 || !money.units.is_zero());
    let amounts: Vec<_> = amounts.map(|(_, money)| money.to_string()).collect();
    format!("{} of fees not withdrawn, at block {}", amounts.join(" and "), earnings.block)
}

#[cfg(test)]
mod tests {
    use super::super::StatusText;
    use super::*;

    #[test]
    fn the_chains_verdict_seats_committees_and_earnings_have_their_lines() {
        let mut status = Status { slot: 5, slot_millis: 12_000, ..Status::default() };
        status.operator.id = Some(1);
        status.upcoming.sync_committees =
            vec![SyncPeriod { from_slot: 0, to_slot: 9, validators: vec![4, 5] }];
        let text = StatusText(&status).to_string();
        assert!(text.contains("next: not known yet\nearnings    not known yet\n"), "{text}");

        status.upcoming.sync_committees.push(SyncPeriod {
            from_slot: 10,
            to_slot: 19,
            validators: Vec::new(),
        });
        let role = "sync_committee".to_owned();
        status.inclusion = vec![
            Inclusion { role: "attester".into(), unchecked: 3, unconfirmed: true, ..Inclusion::default() },
            Inclusion { role, included: 2, missed: 17, validators: vec![4], ..Inclusion::default() },
            Inclusion { role: "proposer".into(), included: 3, without_payload: 1, ..Inclusion::default() },
        ];
        status.committees = [("unknown".into(), 1), ("working".into(), 2)].into();
        let earned = |(asset, amount): (&str, &str)| Earned { asset: asset.into(), amount: amount.into() };
        let amounts = [("ETH", "1500000000000000"), ("SSV", "0")].map(earned).into();
        status.operator.earnings = Some(api::Earnings { block: 7, amounts });
        let expected = "
included    attester: 3 NOT CHECKED, NOT KNOWN YET for some validators
            sync_committee: 2 of the last 19, 17 in NO BLOCK
            proposer: 3 of the last 3, 1 WITHOUT PAYLOAD
sync seats  now, until 1970-01-01T00:02:00.000Z: validators 4,5
            next, from 1970-01-01T00:02:00.000Z: none
committees  1 NOT KNOWN YET, 2 working
earnings    0.0015 ETH of fees not withdrawn, at block 7
";
        let text = StatusText(&status).to_string();
        assert!(text.contains(expected), "{text}");
    }
}
