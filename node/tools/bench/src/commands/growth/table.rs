//! What each piece of work cost at both sizes, and how that grew.

use std::fmt;

use anyhow::Result;

use super::meter::Cost;

pub const SIZES: [&str; 2] = ["usual", "large"];
/// Less processor time is mostly the start of a process, or what a node does meanwhile.
const LEAST_SECONDS: f64 = 0.05;

#[derive(Default)]
pub struct Table(Vec<Row>);

#[derive(Default)]
struct Row {
    name: String,
    /// At each of [`SIZES`], where it was tried.
    costs: [Option<Result<Cost>>; 2],
}

/// Where the costs of one size go.
pub struct Column<'a> {
    table: &'a mut Table,
    place: usize,
}

impl Column<'_> {
    pub fn add(&mut self, name: &str, cost: Result<Cost>) {
        let rows = &mut self.table.0;
        if !rows.iter().any(|row| row.name == name) {
            rows.push(Row { name: name.to_owned(), ..Row::default() });
        }
        if let Some(row) = rows.iter_mut().find(|row| row.name == name) {
            row.costs[self.place] = Some(cost);
        }
    }
}

impl Row {
    fn cost(&self, place: usize) -> Option<&Cost> {
        self.costs[place].as_ref()?.as_ref().ok()
    }

    /// A usual size that is too small to measure counts with [`LEAST_SECONDS`], so it hides no steep growth.
    fn growth(&self) -> Option<f64> {
        let usual = self.cost(0)?.seconds;
        let large = self.cost(1)?.seconds;
        (large >= LEAST_SECONDS).then(|| large / usual.max(LEAST_SECONDS))
    }

    fn growth_text(&self) -> String {
        let is_bound = self.cost(0).is_some_and(|usual| usual.seconds < LEAST_SECONDS);
        let sign = if is_bound { ">" } else { "" };
        self.growth().map(|growth| format!("{sign}{growth:.1}")).unwrap_or_default()
    }

    fn requests_text(&self) -> Option<String> {
        let counts: Vec<_> = (0..SIZES.len()).filter_map(|place| self.cost(place)?.beacon_requests).collect();
        let counts: Vec<_> = counts.iter().map(ToString::to_string).collect();
        (!counts.is_empty()).then(|| format!("{} requests to the beacon node", counts.join(" and ")))
    }

    fn seconds_text(&self, place: usize) -> String {
        match &self.costs[place] {
            Some(Ok(cost)) => format!("{:.3}", cost.seconds),
            Some(Err(_)) => "failed".to_owned(),
            None => String::new(),
        }
    }
}

impl Table {
    pub const fn column(&mut self, place: usize) -> Column<'_> {
        Column { table: self, place }
    }

    pub fn failed(&self) -> usize {
        self.0.iter().filter(|row| row.costs.iter().flatten().any(Result::is_err)).count()
    }

    /// Not a number if no row could be measured.
    pub fn worst_growth(&self) -> f64 {
        self.0.iter().filter_map(Row::growth).fold(f64::NAN, f64::max)
    }

    /// The peak of this command at the large size; not a number if it failed.
    pub fn large_mib(&self, name: &str) -> f64 {
        let row = self.0.iter().find(|row| row.name == name);
        row.and_then(|row| row.cost(1)?.command_mib).unwrap_or(f64::NAN)
    }
}

fn line(f: &mut fmt::Formatter<'_>, name: &str, cells: [&str; 7], note: &str) -> fmt::Result {
    let text = format!("{name:<44}{}  {note}", cells.map(|cell| format!("{cell:>8}")).concat());
    writeln!(f, "{}", text.trim_end())
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let whole = |figure: Option<f64>| figure.map(|figure| format!("{figure:.0}")).unwrap_or_default();
        line(f, "", ["seconds", "", "", "MiB", "", "node's", "output"], "")?;
        line(f, "", [SIZES[0], SIZES[1], "growth", SIZES[0], SIZES[1], "+MiB", "KiB"], "yardstick")?;
        for row in &self.0 {
            let last = row.cost(1).or(row.cost(0));
            let cells = [
                row.seconds_text(0),
                row.seconds_text(1),
                row.growth_text(),
                whole(row.cost(0).and_then(|cost| cost.command_mib)),
                whole(row.cost(1).and_then(|cost| cost.command_mib)),
                whole(last.and_then(|cost| cost.node_mib)),
                whole(last.and_then(|cost| cost.output_kib)),
            ];
            let yardstick = last.and_then(|cost| cost.yardstick);
            let note = yardstick.map(|(name, ratio)| format!("{ratio:.2} of {name}"));
            let note = note.or_else(|| row.requests_text()).unwrap_or_default();
            line(f, &row.name, cells.each_ref().map(String::as_str), &note)?;
        }
        for row in &self.0 {
            for (size, cost) in SIZES.iter().zip(&row.costs) {
                if let Some(Err(error)) = cost {
                    writeln!(f, "\nfailed at the {size} size: {}: {error:#}", row.name)?;
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use anyhow::anyhow;

    use super::*;

    fn table(rows: &[[f64; 2]]) -> Table {
        let mut table = Table::default();
        for place in 0..2 {
            for (number, seconds) in rows.iter().enumerate() {
                let cost = Cost { seconds: seconds[place], ..Cost::default() };
                table.column(place).add(&format!("row {number}"), Ok(cost));
            }
        }
        table
    }

    #[test]
    fn noise_is_no_growth_but_a_small_beginning_hides_none() {
        assert!(table(&[[0.001, 0.04]]).worst_growth().is_nan());
        assert_eq!(table(&[[0.001, 0.04], [1.0, 9.0]]).worst_growth(), 9.0);
        let steep = table(&[[0.01, 1.0], [1.0, 9.0]]);
        assert_eq!(steep.worst_growth(), 20.0);
        assert!(steep.to_string().contains(">20.0"));
    }

    #[test]
    fn a_row_that_fails_is_counted_and_says_why() {
        let mut table = table(&[[1.0, 9.0], [1.0, 2.0]]);
        assert_eq!(table.failed(), 0);
        table.column(1).add("row 0", Err(anyhow!("no room")));
        assert_eq!(table.failed(), 1);
        assert!(table.large_mib("row 0").is_nan());
        let text = table.to_string();
        assert!(text.contains("1.000  failed") && text.contains("large size: row 0: no room"), "{text}");
    }
}
