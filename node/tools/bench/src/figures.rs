//! The committed file of earlier figures: a reference and the last one, for each model of processor and target.

use std::collections::BTreeMap;
use std::fmt;

use anyhow::{Context, Result, bail};

/// From the root of the repository, where `scripts/bench` starts a benchmark.
pub const FILE: &str = "node/tools/bench/figures.tsv";
const HEADING: &str = "processor\tfigure\treference\tlast";
/// The Skylake Xeon, whose virtual cores vary twofold in speed for minutes at a time.
pub(crate) const UNSTEADY: &str = "GenuineIntel-6-85";

/// Vendor, family and model in the text of `/proc/cpuinfo`, such as `AuthenticAMD-25-1`.
///
/// The model's name would not do: virtual machines give one name to several generations.
#[must_use]
pub fn processor(cpuinfo: &str) -> String {
    let value = |key: &str| {
        let mut fields = cpuinfo.lines().filter_map(|line| line.split_once(':'));
        fields.find(|(name, _)| name.trim() == key).map(|(_, value)| value.trim())
    };
    // The last two are those of arm64.
    let keys = ["vendor_id", "cpu family", "model", "CPU implementer", "CPU part"];
    keys.into_iter().filter_map(value).collect::<Vec<_>>().join("-")
}

/// What earlier runs measured for one target.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Past {
    /// No run moves it, or small steps would add up unseen.
    pub reference: f64,
    pub last: f64,
}

/// The contents of [`FILE`], as seen from one processor. It is displayed as that file.
#[derive(Debug)]
pub struct Figures {
    processor: String,
    /// By processor and target.
    rows: BTreeMap<(String, String), Past>,
}

impl Figures {
    /// Reads the text of the file, for a run on `processor`.
    ///
    /// # Errors
    /// A line does not have two names and two numbers.
    pub fn parse(text: &str, processor: &str) -> Result<Self> {
        let mut rows = BTreeMap::new();
        for line in text.lines().filter(|line| *line != HEADING) {
            let malformed = || format!("{FILE} has a malformed line: {line}");
            let [model, what, reference, last] = line.split('\t').collect::<Vec<_>>()[..] else {
                bail!(malformed());
            };
            let number = |text: &str| text.parse::<f64>().with_context(malformed);
            let past = Past { reference: number(reference)?, last: number(last)? };
            rows.insert((model.to_owned(), what.to_owned()), past);
        }
        Ok(Self { processor: processor.to_owned(), rows })
    }

    /// Whether the times of two runs can be compared.
    pub(crate) fn has_steady_speed(&self) -> bool {
        self.processor != UNSTEADY
    }

    /// Makes `figure` the last one, and returns what was there. The first becomes the reference.
    pub(crate) fn record(&mut self, what: &str, figure: f64) -> Option<Past> {
        let key = (self.processor.clone(), what.to_owned());
        // A figure that is a difference can be zero or less, and nothing is a multiple of that.
        let past = self.rows.get(&key).copied().filter(|past| past.reference > 0.0);
        self.rows.insert(key, Past { reference: past.map_or(figure, |past| past.reference), last: figure });
        past
    }
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{HEADING}")?;
        for ((processor, what), Past { reference, last }) in &self.rows {
            writeln!(f, "{processor}\t{what}\t{reference}\t{last}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_processor_is_named_by_its_numbers() {
        let core = "vendor_id\t: GenuineIntel\ncpu family\t: 6\nmodel name\t: Xeon\nmodel\t\t: 85\n\n";
        assert_eq!(processor(&core.repeat(2)), UNSTEADY);
        assert_eq!(processor("CPU implementer\t: 0x41\nCPU part\t: 0xd0c\n"), "0x41-0xd0c");
    }

    #[test]
    fn each_processor_has_its_own_reference() {
        let mut figures = Figures::parse("a\tmemory\t1\t2\n", "b").unwrap();
        assert!(figures.record("memory", 7.5).is_none());
        figures.record("memory", 8.0);
        assert_eq!(figures.to_string(), format!("{HEADING}\na\tmemory\t1\t2\nb\tmemory\t7.5\t8\n"));
    }

    #[test]
    fn the_committed_file_is_read_and_a_malformed_line_is_not() {
        Figures::parse(include_str!("../figures.tsv"), "a").unwrap();
        for text in ["a\tmemory\t1", "a\tmemory\t1\tmuch", "<<<<<<< HEAD"] {
            assert!(Figures::parse(text, "a").unwrap_err().to_string().contains(text));
        }
    }
}
