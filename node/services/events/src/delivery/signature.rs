//! Signatures in the format of Standard Webhooks, for which receivers have libraries: HMAC-SHA256 over id,
//! timestamp and body.

use aws_lc_rs::hmac;
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use zeroize::Zeroizing;

use crate::Invalid;

const MIN_BYTES: usize = 24;

/// A secret shared with a webhook's receiver.
pub struct SigningKey(Zeroizing<Vec<u8>>);

impl SigningKey {
    /// Parses base64, with or without the usual prefix `whsec_`.
    ///
    /// # Errors
    /// It is not base64, or too short.
    pub fn parse(text: &str) -> Result<Self, Invalid> {
        let text = text.trim().trim_start_matches("whsec_").trim_end_matches('=');
        let bytes =
            STANDARD_NO_PAD.decode(text).map(Zeroizing::new).ok().filter(|bytes| bytes.len() >= MIN_BYTES);
        bytes.map(Self).ok_or_else(|| Invalid(format!("the secret must be at least {MIN_BYTES} bytes in base64, on one line: generate one with `openssl rand -base64 32`")))
    }

    pub(crate) fn sign(&self, id: &str, timestamp: u64, body: &[u8]) -> String {
        let signed = [format!("{id}.{timestamp}.").as_bytes(), body].concat();
        format!("v1,{}", STANDARD.encode(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &self.0), &signed)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_example_of_the_standard_webhooks_libraries() {
        let key = SigningKey::parse("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw\r\n").unwrap();
        let signature = key.sign("msg_p5jXN8AQM9LWM0D4loKWxJek", 1_614_265_330, br#"{"test": 2432232314}"#);
        assert_eq!(signature, "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=");
        assert!(SigningKey::parse("password").is_err());
    }
}
