//! The owner nonce: the number of an owner's registrations so far, which the shares of the next one are
//! signed for.

/// Nodes keep the nonce in 16 bits: it wraps after 65,535.
const NONCES: u64 = 1 << 16;

/// The nonce `count` registrations after this one.
#[must_use]
pub const fn later(nonce: u64, count: u64) -> u64 {
    nonce.wrapping_add(count) % NONCES
}

/// Returns how many registrations must come before one with `nonce`, if the owner's next nonce is `next`.
/// `None` if it is used: a nonce over half the range ahead counts as behind.
#[must_use]
pub const fn registrations_before(next: u64, nonce: u64) -> Option<u64> {
    let ahead = nonce.wrapping_sub(next) % NONCES;
    if nonce < NONCES && ahead < NONCES / 2 { Some(ahead) } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nonces_begin_again_after_the_last() {
        assert_eq!((later(5, 0), later(5, 3), later(65_535, 1), later(65_000, 600)), (5, 8, 0, 64));
        assert_eq!(registrations_before(5, 5), Some(0));
        assert_eq!(registrations_before(5, 25), Some(20));
        assert_eq!(registrations_before(65_535, 1), Some(2));
        assert_eq!((registrations_before(5, 4), registrations_before(0, 65_535)), (None, None));
        assert_eq!(registrations_before(0, 65_536), None, "no node counts that far");
    }
}
