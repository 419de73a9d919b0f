//! The one rule of all calls: what can slash, strand or liquidate validators is checked before anything is
//! sent, shown or written, and a check that cannot be made refuses.

use crate::{Error, Result};

/// A harm that is ruled out before a call, unless the user accepts it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Risk {
    /// Operators start to sign for validators that have a signer, which gets them slashed.
    SecondSigner,
    /// Operators stop signing for validators that have duties.
    NoSigner,
    /// A cluster is left close to its liquidation.
    ShortRunway,
}

impl Risk {
    /// Runs `check` unless it is waived. If it lacks a beacon node's answer, fails with
    /// [`Error::Unchecked`].
    #[doc(hidden)]
    pub async fn rule_out(self, is_waived: bool, check: impl Future<Output = Result<()>>) -> Result<()> {
        if is_waived {
            return Ok(());
        }
        match check.await {
            Err(why @ (Error::NoBeacon | Error::Beacon(_))) => {
                Err(Error::Unchecked { risk: self, why: why.to_string(), cause: why.code() })
            }
            checked => checked,
        }
    }

    /// The refusal: what is not known, the input that tells it, and the flag that waives it.
    pub(crate) fn unchecked(self, why: &str) -> String {
        let question = match self {
            Self::SecondSigner => "whether the validators are live elsewhere, which would get them slashed",
            Self::NoSigner => "whether the validators have exited",
            Self::ShortRunway => "the runway, which depends on the validators' effective balance",
        };
        let flag = match self {
            Self::SecondSigner | Self::NoSigner => "--allow-live",
            Self::ShortRunway => "--allow-short-runway",
        };
        format!(
            "cannot check {question}: {why}. Give a working beacon node with --beacon-url, or pass {flag}"
        )
    }
}
