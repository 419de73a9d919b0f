//! Counts and lists in the text that commands print.

use std::fmt::Display;

/// `1 validator`, `2 validators`.
pub fn plural<N: Display + Copy + PartialEq + From<u8>>(count: N, noun: &str) -> String {
    format!("{count} {noun}{}", by_count(count, "", "s"))
}

/// Picks `one` or `many` by the count, for plurals that need more than an "s".
pub fn by_count<'a, N: Copy + PartialEq + From<u8>>(count: N, one: &'a str, many: &'a str) -> &'a str {
    if count == N::from(1) { one } else { many }
}

/// Comma-joins items, as the CLI takes.
pub fn listed(items: &[impl ToString]) -> String {
    items.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

/// `1`, `1 and 2`, `1, 2 and 3`.
pub fn list<T: ToString>(items: impl IntoIterator<Item = T>) -> String {
    let mut words: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    match words.pop() {
        None => String::new(),
        Some(last) if words.is_empty() => last,
        Some(last) => format!("{} and {last}", words.join(", ")),
    }
}

/// `validator 3`, `validators 1, 2 and 3`.
pub fn named<T: ToString>(noun: &str, items: impl IntoIterator<Item = T>) -> String {
    let items: Vec<T> = items.into_iter().collect();
    let ending = by_count(items.len(), "", "s");
    format!("{noun}{ending} {}", list(items))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_is_singular() {
        assert_eq!(
            [0_u8, 1, 2].map(|count| plural(count, "cluster")),
            ["0 clusters", "1 cluster", "2 clusters"]
        );
        assert_eq!([0_u8, 1, 2].map(|count| by_count(count, "is", "are")), ["are", "is", "are"]);
    }
}
