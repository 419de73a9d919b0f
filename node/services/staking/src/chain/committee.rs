//! Validates a list of operators.

use types::{COMMITTEE_SIZES, OperatorId};

use crate::{Error, Result};

/// Validates and sorts the operator ids.
///
/// # Errors
/// An id is repeated or zero, or the count is not 4, 7, 10 or 13.
pub fn committee(ids: &[OperatorId]) -> Result<Vec<OperatorId>> {
    let mut sorted = ids.to_vec();
    sorted.sort_unstable();
    if let Some(twice) = sorted.windows(2).find(|pair| pair[0] == pair[1]) {
        return Err(Error::Argument(format!("duplicate operator {}", twice[0])));
    }
    if sorted.first().is_some_and(|id| id.get() == 0) {
        return Err(Error::Argument("invalid operator id 0: ids start at 1".to_owned()));
    }
    if !COMMITTEE_SIZES.contains(&sorted.len()) {
        return Err(Error::Argument(format!(
            "a committee must have 4, 7, 10 or 13 operators, not {}",
            sorted.len()
        )));
    }
    Ok(sorted)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn committees_are_sorted_unique_and_of_a_size_that_exists() {
        let read = |ids: &[u64]| {
            let ids: Vec<_> = ids.iter().copied().map(OperatorId).collect();
            committee(&ids).map_err(|error| error.to_string())
        };
        assert_eq!(read(&[4, 1, 3, 2]), Ok(vec![OperatorId(1), OperatorId(2), OperatorId(3), OperatorId(4)]));
        assert_eq!(read(&[4, 1, 4, 2]), Err("duplicate operator 4".into()));
        assert_eq!(read(&[0, 1, 3, 2]), Err("invalid operator id 0: ids start at 1".into()));
        for wrong in [&[][..], &[1, 2, 3], &[1, 2, 3, 4, 5]] {
            assert_eq!(
                read(wrong),
                Err(format!("a committee must have 4, 7, 10 or 13 operators, not {}", wrong.len()))
            );
        }
    }
}
