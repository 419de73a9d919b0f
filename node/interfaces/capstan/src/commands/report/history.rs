//! Reports the signing history from a copy of its file: that needs no lock, and does not affect a running
//! node.

use anyhow::Context;
use common::words::plural;
use daemon::control::Request;
use daemon::databases::open_history_copy;
use types::status::SignerKind;
use vault::HistoryBackup;
use vault::interchange::{self, Interchange, ShareReport};

use super::configuration::Configuration;
use super::contents::{Contents, Part};
use super::{ReportSource, ask, disks, run_with_timeout};

const FILE: &str = "history.redb";
const WATERMARKS: &str = "slashing-protection.json";
const SHARES: &str = "shares.json";
/// Copy attempts: a copy taken during a commit fails verification.
const ATTEMPTS: u32 = 3;
/// Max attestations across all shares. Beyond it, each share's oldest are left out.
const MAX_ATTESTATIONS: usize = 100_000;
const UNBOUND: &str = "nothing was signed yet: the slashing protection database has never seen a chain";

pub(super) async fn collect(subject: &ReportSource, configuration: &Configuration, contents: &mut Contents) {
    let status = subject.node.as_ref().ok().map(|(_, status)| status);
    let observes =
        ["observer.owners", "observer.operators", "observer.clusters"].map(|key| configuration.is_set(key));
    if status.map_or(observes.contains(&true), |status| status.is_observer) {
        contents.add_missing(&[WATERMARKS, SHARES], "an observer signs nothing");
        return;
    }
    let (watermarks, shares) = match read(subject).await {
        Ok((watermarks, shares)) => (watermarks.context(UNBOUND), shares_part(shares)),
        Err(error) => {
            let told =
                ask::<Option<HistoryBackup>>(subject.data_dir.as_deref(), Request::History, subject.timeout)
                    .await;
            let watermarks = told.ok().flatten().flatten().and_then(|history| history.to_interchange());
            (watermarks.with_context(|| crate::output::distinct_causes(&error).join(": ")), Err(error))
        }
    };
    let watermarks = watermarks.and_then(|watermarks| {
        Part::verbatim(
            format!("the watermarks of {} (EIP-3076)", plural(watermarks.data.len(), "share")),
            &watermarks,
        )
    });
    contents
        .add(WATERMARKS, watermarks.map(|part| part.with_notes(other_history_notes(configuration, status))));
    contents.add(SHARES, shares);
}

/// Notes on signing history kept elsewhere.
fn other_history_notes(configuration: &Configuration, status: Option<&api::Status>) -> Vec<String> {
    let signer = status.and_then(|status| status.signer.as_ref()).and_then(|signer| signer.kind.known());
    let has_signer = ["signer.address", "signer.socket"].iter().any(|key| configuration.is_set(key));
    let notes = [
        (
            has_signer || signer == Some(SignerKind::Capstan),
            "this is the node's slashing protection; the remote signer's own is not here: run `capstan report --data-dir` on its directory",
        ),
        (
            configuration.is_set("signer.web3signer_url") || signer == Some(SignerKind::Web3signer),
            "this is the node's slashing protection; web3signer's own is not here: export it with `web3signer eth2 export`",
        ),
        (
            configuration.is_set("standby.etcd_urls")
                || status.is_some_and(|status| status.standby.is_some()),
            "this is one machine of a standby group; newer watermarks in etcd, and the attestations that the other machines \
             signed, are not here: make a report on each",
        ),
        (
            !configuration.is_known() && status.is_none(),
            "without the settings it is not known whether a remote signer or a standby group has further slashing protection records",
        ),
    ];
    notes.into_iter().filter(|(applies, _)| *applies).map(|(_, note)| note.to_owned()).collect()
}

fn shares_part(mut shares: Vec<ShareReport>) -> anyhow::Result<Part> {
    let each = MAX_ATTESTATIONS.checked_div(shares.len()).unwrap_or_default().max(1);
    let is_cut = shares.iter().any(|share| share.attestations.len() > each);
    for share in &mut shares {
        share.attestations.drain(..share.attestations.len().saturating_sub(each));
    }
    let pairs: usize = shares.iter().map(|share| share.slashable_pairs).sum();
    let holds =
        format!("each share's validator and recent attestations: {}", plural(pairs, "slashable pair"));
    let note = is_cut.then(|| format!("only the latest {} of each share", plural(each, "attestation")));
    Ok(Part::verbatim(holds, &shares)?.with_notes(note))
}

async fn read(subject: &ReportSource) -> anyhow::Result<(Option<Interchange>, Vec<ShareReport>)> {
    let data_dir = subject.data_dir()?.to_owned();
    let scratch = subject.disks.scratch(disks::size(&data_dir.join(FILE), None))?;
    let (to, attempts) = (scratch.path().to_owned(), if subject.disks.is_in_use() { ATTEMPTS } else { 1 });
    let work = move || {
        let open = || open_history_copy(&data_dir, &to);
        let db = (1..attempts).fold(open(), |opened, _| opened.or_else(|_| open()))?;
        let watermarks =
            interchange::stored_genesis_root(&db)?.map(|_| interchange::export(&db)).transpose()?;
        Ok((watermarks, interchange::share_reports(&db)?))
    };
    run_with_timeout(subject.database_timeout(), "copying the slashing protection database", work).await
}
