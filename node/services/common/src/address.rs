//! Parses Ethereum addresses from users.

use alloy_primitives::Address;

/// Parses an Ethereum address. Mixed case must be a valid EIP-55 checksum, which catches a mistyped
/// character.
///
/// # Errors
/// A message that says what is wrong.
pub fn parse(text: &str) -> Result<Address, String> {
    let text = text.trim();
    let digits = text.strip_prefix("0x").or_else(|| text.strip_prefix("0X")).unwrap_or(text);
    let address: Address =
        digits.parse().map_err(|_| "expected an address: 0x and 40 hexadecimal digits".to_owned())?;
    let letters = || digits.chars().filter(char::is_ascii_alphabetic);
    let one_case = letters().all(|c| c.is_ascii_lowercase()) || letters().all(|c| c.is_ascii_uppercase());
    if one_case || address.to_checksum(None).ends_with(digits) {
        Ok(address)
    } else {
        Err("its checksum is wrong, so at least one character is mistyped: copy the address again".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_typo_is_found_by_the_checksum() {
        let right = "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed";
        let address = parse(right).unwrap();
        for same in [right.to_lowercase(), right.to_uppercase(), right[2..].to_owned(), format!(" {right}\n")]
        {
            assert_eq!(parse(&same), Ok(address), "{same}");
        }
        let typo = right.replace("Aed", "Aeb");
        assert!(parse(&typo).unwrap_err().contains("checksum"));
        assert_eq!(
            parse(&typo.to_lowercase()).map(|other| other != address),
            Ok(true),
            "nothing to check by"
        );
        assert!(parse("0x5aAeb6").unwrap_err().contains("40"));
        assert!(parse("alice.eth").unwrap_err().contains("40"));
    }
}
