//! Tables that fit a terminal of [`WIDTH`] columns, and lose no figure for it.
//!
//! A column that is zero or empty in every row is left out. Long text is wrapped within its column. Columns
//! that still do not fit go on in a further table, which repeats those that name the rows.
//!
//! `comfy-table` does neither the first nor the last: it narrows the columns until figures break.

use std::fmt;

/// Most characters in a line.
pub const WIDTH: usize = 120;
const GAP: &str = "  ";
/// Text is not wrapped more narrowly than this.
const NARROWEST: usize = 24;
/// A longer word is broken. An address has this length.
const LONGEST_WORD: usize = 42;

/// A column's title and alignment.
#[derive(Debug, Clone)]
pub struct Column {
    title: String,
    is_number: bool,
}

impl Column {
    /// A column that is aligned to the left.
    pub fn text(title: impl Into<String>) -> Self {
        Self { title: title.into(), is_number: false }
    }

    /// A column that is aligned to the right.
    pub fn number(title: impl Into<String>) -> Self {
        Self { title: title.into(), is_number: true }
    }
}

/// Rows below their titles.
#[derive(Debug, Clone)]
pub struct Table {
    keys: usize,
    columns: Vec<Column>,
    rows: Vec<Vec<String>>,
}

/// A column as it is printed.
#[derive(Clone, Copy)]
struct Placed {
    column: usize,
    width: usize,
    is_number: bool,
}

impl Table {
    /// The first `keys` columns name a row. They are always shown, and must leave room for others.
    #[must_use]
    pub const fn new(keys: usize, columns: Vec<Column>, rows: Vec<Vec<String>>) -> Self {
        Self { keys, columns, rows }
    }

    fn cells(&self, column: usize) -> impl Iterator<Item = &str> {
        self.rows.iter().filter_map(move |row| row.get(column)).map(String::as_str)
    }

    fn says_nothing(&self, place: usize, column: &Column) -> bool {
        let is_zero = |cell: &str| column.is_number && cell.chars().all(|digit| "0.".contains(digit));
        self.cells(place).all(|cell| cell.is_empty() || is_zero(cell))
    }

    /// The least width of a column, and that of its longest cell.
    fn widths(&self, place: usize, column: &Column) -> (usize, usize) {
        let texts = || self.cells(place).chain([column.title.as_str()]);
        let full = texts().map(length).max().unwrap_or(0);
        let word = texts().flat_map(str::split_whitespace).map(length).max().unwrap_or(0);
        (word.clamp(NARROWEST, LONGEST_WORD).min(full), full)
    }

    /// The columns of each of the tables that are printed.
    fn layout(&self) -> Vec<Vec<Placed>> {
        let room = |placed: &[Placed]| {
            WIDTH.saturating_sub(placed.iter().map(|one| one.width.saturating_add(GAP.len())).sum())
        };
        let mut tables = Vec::new();
        let mut placed = Vec::new();
        for (place, column) in self.columns.iter().enumerate() {
            let (least, full) = self.widths(place, column);
            let at = |width| Placed { column: place, width, is_number: column.is_number };
            if place < self.keys {
                placed.push(at(least));
            } else if !self.says_nothing(place, column) {
                if least > room(&placed) && placed.len() > self.keys {
                    tables.push(placed.clone());
                    placed.truncate(self.keys);
                }
                placed.push(at(full.min(room(&placed)).max(least)));
            }
        }
        tables.push(placed);
        tables
    }
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let titles: Vec<_> = self.columns.iter().map(|column| column.title.clone()).collect();
        if self.rows.is_empty() {
            return titles.first().map_or(Ok(()), |title| writeln!(f, "{title}: none"));
        }
        for (number, placed) in self.layout().iter().enumerate() {
            if number > 0 {
                writeln!(f)?;
            }
            std::iter::once(&titles).chain(&self.rows).try_for_each(|row| write_row(f, placed, row))?;
        }
        Ok(())
    }
}

fn write_row(f: &mut fmt::Formatter<'_>, placed: &[Placed], row: &[String]) -> fmt::Result {
    let cells: Vec<_> =
        placed.iter().map(|one| wrap(row.get(one.column).map_or("", String::as_str), one.width)).collect();
    for line in 0..cells.iter().map(Vec::len).max().unwrap_or(0) {
        let pad = |(lines, &Placed { width, is_number, .. }): (&Vec<String>, &Placed)| {
            let text = lines.get(line).map_or("", String::as_str);
            if is_number { format!("{text:>width$}") } else { format!("{text:<width$}") }
        };
        writeln!(f, "{}", cells.iter().zip(placed).map(pad).collect::<Vec<_>>().join(GAP).trim_end())?;
    }
    Ok(())
}

fn length(text: &str) -> usize {
    text.chars().count()
}

/// Breaks `text` into lines of at most `width` characters, between words where it can.
#[must_use]
pub fn wrap(mut text: &str, width: usize) -> Vec<String> {
    let mut lines = Vec::new();
    while let Some((end, letter)) = text.char_indices().nth(width.max(1)) {
        let space = if letter == ' ' { Some(end) } else { text.split_at(end).0.rfind(' ') };
        let (line, rest) = text.split_at(space.unwrap_or(end));
        lines.push(line.to_owned());
        text = rest.trim_start();
    }
    lines.push(text.to_owned());
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(columns: Vec<Column>, rows: &[&[&str]]) -> String {
        let rows = rows.iter().map(|row| row.iter().map(ToString::to_string).collect()).collect();
        Table::new(1, columns, rows).to_string()
    }

    #[test]
    fn what_is_zero_for_all_is_left_out_but_no_key_and_no_unknown() {
        let columns = || ["epoch", "earned", "lost", "missed"].map(Column::number).into();
        let shown = table(columns(), &[&["0", "0.5", "0.0", "0"], &["0", "0.0", "0.0", "unknown"]]);
        assert_eq!(shown, "epoch  earned   missed\n    0     0.5        0\n    0     0.0  unknown\n");
        assert_eq!(table(columns(), &[]), "epoch: none\n");
    }

    #[test]
    fn a_wide_table_fits_and_keeps_every_cell() {
        let numbers: Vec<_> = (10..30).map(|number| format!("{number}.000000000000000001")).collect();
        let long = format!("{} {}", "why ".repeat(100), "ä".repeat(200));
        let row: Vec<_> = ["key", &long].into_iter().chain(numbers.iter().map(String::as_str)).collect();
        let mut columns = vec![Column::text("name"), Column::text("state")];
        columns.resize(row.len(), Column::number("amount"));
        let shown = table(columns, &[&row]);
        assert!(shown.lines().all(|line| length(line) <= WIDTH), "{shown}");
        assert!(numbers.iter().all(|number| shown.contains(number)), "{shown}");
        assert_eq!((shown.matches("why").count(), shown.matches('ä').count()), (100, 200));
        assert!(
            shown.split("\n\n").all(|part| part.starts_with("name") && part.contains("\nkey")),
            "{shown}"
        );
    }
}
