//! How each execution client is told to keep its history. Only advice follows from a client's name.

use jsonrpsee::rpc_params;

use crate::{Client, Syncing};

macro_rules! advice {
    ($flags:literal) => {
        concat!("set execution.history_urls or checkpoint.sources (deploy/CHECKPOINTS.md), or ", $flags)
    };
}

/// By the name that `web3_clientVersion` begins with.
const ADVICE: [(&str, &str); 6] = [
    ("geth", advice!("sync Geth anew with --history.chain all, or postmerge")),
    (
        "nethermind",
        advice!(
            "sync Nethermind anew with --Sync.AncientBodiesBarrier and --Sync.AncientReceiptsBarrier at or below the contract's first block, and \
             --History.Pruning Disabled"
        ),
    ),
    ("besu", advice!("sync Besu anew without --Xchain-pruning-enabled=ALL")),
    ("erigon", advice!("sync Erigon anew with --prune.mode=archive")),
    (
        "reth",
        advice!(
            "sync Reth anew without --minimal, and either without --full or with --prune.receipts.before at or below the contract's first block"
        ),
    ),
    ("ethrex", advice!("start ethrex with --history.chain postmerge, and let it fetch the old blocks")),
];
const UNKNOWN: &str =
    advice!("use a client that keeps all receipts: deploy/RUNNING.md has the flags of each");
/// Nethermind fetches old receipts after it has reached the head.
const SYNCING: &str = advice!("let the client finish: it is still syncing, and may be fetching them");

fn advice_for(version: &str) -> &'static str {
    let version = version.to_lowercase();
    ADVICE.iter().find(|(name, _)| version.starts_with(name)).map_or(UNKNOWN, |(_, advice)| advice)
}

impl Client {
    /// What to do if this client lacks the contract's first blocks.
    pub async fn advice_on_history(&self) -> &'static str {
        if self.syncing().await.is_ok_and(|syncing| syncing != Syncing::No) {
            return SYNCING;
        }
        advice_for(&self.call::<String>("web3_clientVersion", rpc_params![]).await.unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_client_is_told_its_own_flags() {
        for (version, flag) in [
            ("Geth/v1.17.0-stable/linux-amd64/go1.25", "Geth anew with --history.chain"),
            ("Nethermind/v1.39.0/linux-x64", "--Sync.AncientReceiptsBarrier"),
            ("besu/v26.5.0/linux-x86_64", "--Xchain-pruning-enabled"),
            ("erigon/3.6.0/linux-amd64", "--prune.mode"),
            ("reth/v2.5.0/x86_64-unknown-linux-gnu", "--prune.receipts.before"),
            ("ethrex/v9.0.0", "ethrex with --history.chain"),
            ("", "the flags of each"),
        ] {
            assert!(advice_for(version).contains(flag), "{version}");
        }
    }
}
