//! The standby group: each member of etcd, and whether a machine could take over.

use crypto::rsa::OperatorPublicKey;
use daemon::config::StandbySection;
use daemon::tasks::standby_group::probe;
use futures::future::join_all;
use standby::StandbyError;
use types::NetworkRules;
use url::Url;

use super::report::{Finding, Grade};
use crate::exit::Exit;

/// The fewest members with which etcd survives the loss of one.
const MIN_MEMBERS: usize = 3;

pub(super) async fn check(
    section: &StandbySection,
    rules: &NetworkRules,
    key: &OperatorPublicKey,
    status: Option<&api::Status>,
) -> Vec<Finding> {
    if !section.is_on() {
        return Vec::new();
    }
    let ask = async |url: &String| {
        let found =
            probe(&StandbySection { etcd_urls: vec![url.clone()], ..section.clone() }, rules, key).await?;
        anyhow::Ok(format!("{}: {found}", common::SafeUrl::from(Url::parse(url)?)))
    };
    let answers = join_all(section.etcd_urls.iter().map(ask)).await;
    let (members, grade) =
        (answers.len(), if answers.iter().any(Result::is_ok) { Grade::Warning } else { Grade::Failed });
    let finding = |answer: anyhow::Result<String>| {
        // The node works while one etcd member is up.
        let error = answer.as_ref().err().filter(|_| grade == Grade::Failed);
        let reason = error.and_then(anyhow::Error::downcast_ref).map(StandbyError::reason);
        let exit = error.map_or(Exit::Ok, Exit::of);
        let found = grade.on_error("etcd", answer, "no machine can sign without an etcd quorum");
        found.because(reason).with_exit(exit)
    };
    let mut findings: Vec<_> = answers.into_iter().map(finding).collect();
    let of_etcd = findings.iter().find_map(|found| found.code.clone());
    if members < MIN_MEMBERS {
        findings.push(Grade::Warning.of("etcd members", members, "list three members in standby.etcd_urls"));
    }
    if section.cert_file.is_none() {
        findings.push(Grade::Warning.of(
            "etcd access",
            "no client certificate",
            "anyone who can write to etcd can defeat slashing protection: require client certificates",
        ));
    }
    findings.push(match status.and_then(|status| status.standby.as_ref()) {
        Some(standby) => {
            let active = standby.machines.iter().find(|one| one.is_active).map(|one| one.name.as_str());
            let grade = Grade::Failed.when(active.is_none()).max(Grade::Warning.when(standby.spare() == 0));
            let detail = format!(
                "{} is active, {} available for failover",
                active.unwrap_or("no machine"),
                standby.spare()
            );
            grade
                .of("standby", detail, "`capstan status` lists the machines and why they are not eligible")
                .explained_by(of_etcd.as_ref())
        }
        None => Grade::Skipped.of(
            "standby",
            "the node is not running in its standby group",
            "start the node and run this again",
        ),
    });
    findings
}
