//! What `build.rs` adds to the product's sources: probes, which only report, and defects, which are off unless a run names one.

/// A call into [`crate::probes`].
pub struct Probe {
    /// Relative to `node/`.
    pub file: &'static str,
    /// The text that the call follows.
    pub after: &'static str,
    pub call: &'static str,
}

/// An expression of the product, and a wrong one that the simulator must notice.
pub struct Defect {
    pub name: &'static str,
    /// The kind of rule that it breaks.
    pub rule: &'static str,
    /// Relative to `node/`.
    pub file: &'static str,
    pub sound: &'static str,
    pub broken: &'static str,
}

pub const PROBES: &[Probe] = &[
    Probe {
        file: "duty/src/consensus.rs",
        after: "self.decided |= height == self.slot;",
        call: "decided(&message, opened.qbft())",
    },
    Probe {
        file: "operator/src/safety/identity.rs",
        after: "self.voice.say(&message.message);",
        call: "said(&message.message)",
    },
    Probe { file: "vault/src/vault.rs", after: "let data = &request.data;", call: "vote_requested(data)" },
    Probe {
        file: "vault/src/vault.rs",
        after: "let slot = request.header.slot;",
        call: "block_requested(&request.header)",
    },
    Probe {
        file: "duty/src/waiting.rs",
        after: "self.messages.push_back(message);",
        call: "messages_wait(\"a duty\", self.messages.iter(), MESSAGES)",
    },
    Probe {
        file: "operator/src/committee/early.rs",
        after: "self.messages.push_back((id, message));",
        call: "early_messages_wait(&id.message_id, self.messages.iter().map(|held| &held.1), QUOTA.messages, FOLLOWING.messages)",
    },
    Probe {
        file: "operator/src/intake/queue.rs",
        after: "pub fn pop(&mut self) -> Option<T> {",
        call: "intake_holds(self.peers.lanes.values().map(|lane| lane.weight), self.bounds.per_peer, self.bounds.total)",
    },
    Probe {
        file: "qbft/src/container.rs",
        after: "self.rounds.entry(message.round()).or_default().push(message);",
        call: "holds(\"a consensus instance\", self.len(), MAX_MESSAGES)",
    },
];

pub const DEFECTS: &[Defect] = &[
    Defect {
        name: "commit-on-few-prepares",
        rule: "quorum",
        file: "qbft/src/prepare.rs",
        sound: "distinct_signers(prepares.iter().map(Arc::as_ref))",
        broken: "prepares.len() + 1",
    },
    Defect {
        name: "decide-on-few-commits",
        rule: "quorum",
        file: "qbft/src/commit.rs",
        sound: "quorum.signers.len()",
        broken: "quorum.signers.len() + 1",
    },
    Defect {
        name: "repeated-signer-counts",
        rule: "quorum",
        file: "qbft/src/container.rs",
        sound: "messages.into_iter().flat_map(|message| message.signers()).collect::<BTreeSet<_>>().len()",
        broken: "messages.into_iter().count()",
    },
    Defect {
        name: "prepare-of-any-value-counts",
        rule: "quorum",
        file: "qbft/src/prepare.rs",
        sound: "message.root() != root",
        broken: "false",
    },
    Defect {
        name: "operator-signature-unchecked",
        rule: "quorum",
        file: "qbft/src/keys.rs",
        sound: "key.verify_digest(digest, signature)",
        broken: "true",
    },
    Defect {
        name: "later-round-needs-no-justification",
        rule: "justification",
        file: "qbft/src/justification.rs",
        sound: "round == Round::FIRST",
        broken: "true",
    },
    Defect {
        name: "few-round-changes-justify",
        rule: "justification",
        file: "qbft/src/justification.rs",
        sound: "distinct_signers(round_changes.iter().map(Borrow::borrow))",
        broken: "13",
    },
    Defect {
        name: "justification-signature-unchecked",
        rule: "justification",
        file: "qbft/src/round_change.rs",
        sound: "self.check_signatures(message)",
        broken: "Ok(())",
    },
    Defect {
        name: "round-change-forgets-prepared",
        rule: "justification",
        file: "qbft/src/create.rs",
        sound: "self.state.prepared()",
        broken: "None",
    },
    Defect {
        name: "double-vote",
        rule: "slashing",
        file: "vault/src/rules.rs",
        sound: "target <= marks.target",
        broken: "target < marks.target",
    },
    Defect {
        name: "surround-vote",
        rule: "slashing",
        file: "vault/src/rules.rs",
        sound: "source < marks.source",
        broken: "false",
    },
    Defect {
        name: "target-mark-not-raised",
        rule: "slashing",
        file: "vault/src/history.rs",
        sound: "row.marks.target.max(vote.target)",
        broken: "row.marks.target",
    },
    Defect {
        name: "no-floor-after-restore",
        rule: "slashing",
        file: "vault/src/arming.rs",
        sound: "row.armed && arming == Arming::Resume",
        broken: "arming == Arming::Resume",
    },
    Defect {
        name: "old-registry-signs",
        rule: "slashing",
        file: "operator/src/safety/freshness.rs",
        sound: "!self.age_at(slot).is_too_old()",
        broken: "true",
    },
    Defect {
        name: "consensus-start-not-written",
        rule: "durability",
        file: "vault/src/history.rs",
        sound: "self.0.put(HistoryTable::Started, &key, &slot.get().to_le_bytes())?",
        broken: "()",
    },
    Defect {
        name: "speaks-after-failed-write",
        rule: "durability",
        file: "operator/src/committee/consensus_starts.rs",
        sound: "begun == Some(Consensus::Started)",
        broken: "begun.is_none_or(|begun| begun == Consensus::Started)",
    },
    Defect {
        name: "speaks-again-after-restart",
        rule: "durability",
        file: "vault/src/history.rs",
        sound: "slot <= last",
        broken: "slot < last",
    },
    Defect {
        name: "block-not-recorded",
        rule: "durability",
        file: "vault/src/history.rs",
        sound: "self.0.put(HistoryTable::Proposals, &key, &[])?",
        broken: "()",
    },
    Defect {
        name: "bad-part-kept",
        rule: "recombination",
        file: "duty/src/signature_exchange.rs",
        sound: "liars.is_empty()",
        broken: "true",
    },
    Defect {
        name: "no-retry-with-remaining-parts",
        rule: "recombination",
        file: "duty/src/signature_exchange.rs",
        sound: "self.collector.has_quorum(slot)",
        broken: "false",
    },
    Defect {
        name: "failed-recombination-submitted",
        rule: "recombination",
        file: "duty/src/recombine.rs",
        sound: "Err(liars)",
        broken: "Ok(tasks[place].1.parts[0].1)",
    },
    Defect {
        name: "exit-not-repeated",
        rule: "liveness",
        file: "operator/src/committee/unfinished_exits.rs",
        sound: "is_wanted(id)",
        broken: "false",
    },
    Defect {
        name: "exit-repeated-too-soon",
        rule: "gossip",
        file: "operator/src/committee/unfinished_exits.rs",
        sound: "exit.last + PAUSE",
        broken: "exit.last + Duration::from_mins(8)",
    },
    Defect {
        name: "intake-unbounded",
        rule: "bounds",
        file: "operator/src/intake/queue.rs",
        sound: "lane.weight > self.bounds.per_peer",
        broken: "false",
    },
    Defect {
        name: "failed-duty-not-counted",
        rule: "ledger",
        file: "operator/src/ledger.rs",
        sound: "balance.failed.saturating_add(1)",
        broken: "balance.failed",
    },
];
