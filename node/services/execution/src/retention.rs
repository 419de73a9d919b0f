//! Advice on making each execution client keep its history. Its name is used for nothing else.

use crate::{Client, Syncing};

macro_rules! advice {
    ($flags:literal) => {
        concat!("set execution.history_urls (a hosted client will do), or checkpoint.sources if you know somebody who serves one (CHECKPOINTS.md), or ", $flags)
    };
}

/// Advice by `web3_clientVersion` prefix.
const ADVICE: [(&str, &str); 6] = [
    ("geth", advice!("resync Geth with --history.chain all, or postmerge")),
    (
        "nethermind",
        advice!(
            "resync Nethermind with --Sync.AncientBodiesBarrier and --Sync.AncientReceiptsBarrier at or below the contract's first \
             block, and --History.Pruning Disabled"
        ),
    ),
    ("besu", advice!("resync Besu without --Xchain-pruning-enabled=ALL")),
    ("erigon", advice!("resync Erigon with --prune.mode=archive")),
    (
        "reth",
        advice!(
            "resync Reth without --minimal, and either without --full or with --prune.receipts.before at or below the contract's first block"
        ),
    ),
    ("ethrex", advice!("start ethrex with --history.chain postmerge, and let it fetch the old blocks")),
];
const UNKNOWN: &str =
    advice!("use a client that keeps all receipts: CLIENTS.md lists the flags for each client");
/// Nethermind fetches old receipts after it has reached the head.
const SYNCING: &str =
    advice!("wait for the client: it is still syncing, and may be fetching the old receipts");

fn advice_for(version: &str) -> &'static str {
    let version = version.to_lowercase();
    ADVICE.iter().find(|(name, _)| version.starts_with(name)).map_or(UNKNOWN, |(_, advice)| advice)
}

impl Client {
    /// Advice for a client that lacks the contract's first blocks.
    pub async fn advice_on_history(&self) -> &'static str {
        if self.syncing().await.is_ok_and(|syncing| syncing != Syncing::No) {
            return SYNCING;
        }
        advice_for(&self.version().await.unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_client_is_told_its_own_flags() {
        for (version, flag) in [
            ("Geth/v1.17.0-stable/linux-amd64/go1.25", "resync Geth with --history.chain"),
            ("Nethermind/v1.39.0/linux-x64", "--Sync.AncientReceiptsBarrier"),
            ("besu/v26.5.0/linux-x86_64", "--Xchain-pruning-enabled"),
            ("erigon/3.6.0/linux-amd64", "--prune.mode"),
            ("reth/v2.5.0/x86_64-unknown-linux-gnu", "--prune.receipts.before"),
            ("ethrex/v9.0.0", "ethrex with --history.chain"),
            ("", "the flags for each"),
        ] {
            assert!(advice_for(version).contains(flag), "{version}");
        }
    }
}
