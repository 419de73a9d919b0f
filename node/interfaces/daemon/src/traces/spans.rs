//! The spans of a duty, from the times in its record.

use std::sync::Arc;

use duty::DutyPhase;
use journal::{DutyRecord, Outcome, Times};
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::common::v1::{AnyValue, InstrumentationScope, KeyValue, any_value};
use opentelemetry_proto::tonic::resource::v1::Resource;
use opentelemetry_proto::tonic::trace::v1::span::{Event, SpanKind};
use opentelemetry_proto::tonic::trace::v1::status::StatusCode;
use opentelemetry_proto::tonic::trace::v1::{ResourceSpans, ScopeSpans, Span, Status};
use sha2::{Digest, Sha256};
use types::{ChainRules, OperatorId};

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The node whose duties are traced.
pub(crate) struct Origin {
    pub chain: Arc<ChainRules>,
    pub service_name: String,
    pub peer_id: String,
}

/// One trace for each record.
pub(super) fn request(origin: &Origin, records: &[DutyRecord]) -> ExportTraceServiceRequest {
    let attributes = vec![
        text("service.name", &origin.service_name),
        text("service.version", VERSION),
        text("service.instance.id", &origin.peer_id),
        text("ssv.network", &origin.chain.network.name),
    ];
    let scope = InstrumentationScope {
        name: "capstan".to_owned(),
        version: VERSION.to_owned(),
        ..Default::default()
    };
    let spans = records.iter().flat_map(|record| Trace::of(origin, record).spans()).collect();
    ExportTraceServiceRequest {
        resource_spans: vec![ResourceSpans {
            resource: Some(Resource { attributes, ..Default::default() }),
            scope_spans: vec![ScopeSpans { scope: Some(scope), spans, ..Default::default() }],
            ..Default::default()
        }],
    }
}

/// Times are microseconds since the start of the slot, as in the record.
struct Trace<'a> {
    record: &'a DutyRecord,
    peer_id: &'a str,
    id: Vec<u8>,
    slot_start_millis: u64,
}

impl<'a> Trace<'a> {
    /// Every node gives a duty the same id, so a receiver that several operators share shows them in one
    /// trace.
    fn of(origin: &'a Origin, record: &'a DutyRecord) -> Self {
        let Origin { chain, peer_id, .. } = origin;
        let (slot, validator) = (record.slot.get().to_be_bytes(), record.validator_index.get().to_be_bytes());
        let root = chain.beacon.genesis.genesis_validators_root;
        let id = hash_id(16, &[root.as_slice(), &slot, &validator, record.role.name().as_bytes()]);
        Self { record, peer_id, id, slot_start_millis: chain.slot_start_millis(record.slot) }
    }

    fn spans(&self) -> Vec<Span> {
        let DutyRecord { micros, heard, .. } = self.record;
        let (start, end) = (micros.start.or(micros.scheduled).unwrap_or(0), self.end_micros());
        let mut root = self.span(self.record.role.name(), &[], (start, end));
        root.attributes = self.attributes();
        root.status = self.failure();
        let mut spans = Vec::new();
        // Each phase begins where the duty's previous phase ended.
        let mut reached = start;
        for (phase, began, ended, operators) in [
            (
                DutyPhase::PreConsensus,
                None,
                micros.pre_quorum,
                vec![("partial_signature", &heard.pre_signatures)],
            ),
            (DutyPhase::Beacon, micros.asked, micros.data, vec![]),
            (
                DutyPhase::Consensus,
                None,
                micros.decided,
                vec![
                    ("proposal", &heard.proposals),
                    ("prepare", &heard.prepares),
                    ("commit", &heard.commits),
                ],
            ),
            (
                DutyPhase::PostConsensus,
                None,
                micros.post_quorum,
                vec![("partial_signature", &heard.post_signatures)],
            ),
            (DutyPhase::Submission, micros.submit_start, micros.submitted, vec![]),
        ] {
            let has_failed = self.record.room.as_deref() == Some(phase.name());
            let Some(ended) = ended.or(has_failed.then_some(end)) else { continue };
            // The beacon node may answer when the duty is over.
            let ended = ended.min(end);
            // The committee may decide before our beacon node has answered.
            let began = began.or((reached <= ended).then_some(reached)).unwrap_or(start).min(ended);
            let mut span = self.span(phase.name(), &root.span_id, (began, ended));
            span.status = self.failure().filter(|_| has_failed);
            span.events = operators.into_iter().flat_map(|(name, times)| self.events(name, times)).collect();
            if phase == DutyPhase::Consensus {
                // A round may begin on the checkpoints of an earlier slot, before the beacon node has
                // answered.
                let rounds = self.rounds(&span.span_id, ended);
                rounds.iter().for_each(|round| extend_to_cover(&mut span, round));
                spans.extend(rounds);
            }
            extend_to_cover(&mut root, &span);
            reached = reached.max(ended);
            spans.push(span);
        }
        spans.push(root);
        spans
    }

    /// The duty's end; for an expired duty, the time of its last activity.
    fn end_micros(&self) -> u64 {
        let DutyRecord { micros: m, heard: h, rounds, .. } = self.record;
        if let Some(answered) = m.submitted.or(m.failed) {
            return answered;
        }
        let stations = [
            m.scheduled,
            m.start,
            m.pre_quorum,
            m.asked,
            m.data,
            m.proposal,
            m.decided,
            m.post_quorum,
            m.submit_start,
        ];
        let heard =
            [&h.pre_signatures, &h.proposals, &h.prepares, &h.commits, &h.round_changes, &h.post_signatures];
        let heard = heard.into_iter().flat_map(Times::values).copied();
        stations
            .into_iter()
            .flatten()
            .chain(heard)
            .chain(rounds.values().map(|round| round.start))
            .max()
            .unwrap_or(0)
    }

    fn rounds(&self, parent: &[u8], until: u64) -> Vec<Span> {
        let rounds = &self.record.rounds;
        let ends = rounds.values().skip(1).map(|next| next.start).chain([until]);
        let spans = rounds.iter().zip(ends).map(|((round, times), end)| {
            let mut span = self.span(&format!("round {round}"), parent, (times.start, end));
            span.attributes.extend(times.leader.map(|leader| number("ssv.leader", leader.get())));
            span
        });
        spans.collect()
    }

    fn events(&self, name: &str, times: &Times) -> Vec<Event> {
        let event = |(operator, micros): (&OperatorId, &u64)| Event {
            time_unix_nano: self.nanos(*micros),
            name: name.to_owned(),
            attributes: vec![number("ssv.operator.id", operator.get())],
            ..Default::default()
        };
        times.iter().map(event).collect()
    }

    /// Beacon node responses are left out: they can hold URLs and keys, and receivers are shared.
    fn attributes(&self) -> Vec<KeyValue> {
        let record = self.record;
        let mut all = vec![
            number("ssv.slot", record.slot.get()),
            number("ssv.epoch", record.epoch.get()),
            text("ssv.role", record.role.name()),
            number("ssv.validator.index", record.validator_index.get()),
            text("ssv.validator.pubkey", &record.public_key.to_string()),
            text("ssv.committee.id", &record.committee_id.to_string()),
            text("ssv.outcome", record.outcome.name()),
        ];
        all.extend(record.own_operator.map(|own| number("ssv.operator.id", own.get())));
        all.extend(record.round.map(|round| number("ssv.round", round.get())));
        all.extend(record.leader.map(|leader| number("ssv.leader", leader.get())));
        all.extend(record.reason.as_deref().map(|reason| text("error.type", reason)));
        all
    }

    fn failure(&self) -> Option<Status> {
        let message = self.record.reason.clone().unwrap_or_default();
        (self.record.outcome == Outcome::Failed).then(|| Status { message, code: StatusCode::Error.into() })
    }

    /// A span lasts at least a microsecond: receivers treat an empty one as an error.
    fn span(&self, name: &str, parent: &[u8], (start, end): (u64, u64)) -> Span {
        Span {
            trace_id: self.id.clone(),
            span_id: hash_id(8, &[&self.id, self.peer_id.as_bytes(), name.as_bytes()]),
            parent_span_id: parent.to_vec(),
            name: name.to_owned(),
            kind: SpanKind::Internal.into(),
            start_time_unix_nano: self.nanos(start.min(end)),
            end_time_unix_nano: self.nanos(end.max(start.min(end).saturating_add(1))),
            ..Default::default()
        }
    }

    const fn nanos(&self, micros: u64) -> u64 {
        self.slot_start_millis.saturating_mul(1_000).saturating_add(micros).saturating_mul(1_000)
    }
}

fn extend_to_cover(parent: &mut Span, child: &Span) {
    parent.start_time_unix_nano = parent.start_time_unix_nano.min(child.start_time_unix_nano);
    parent.end_time_unix_nano = parent.end_time_unix_nano.max(child.end_time_unix_nano);
}

fn hash_id(length: usize, parts: &[&[u8]]) -> Vec<u8> {
    let hash = parts.iter().fold(Sha256::new(), Digest::chain_update).finalize();
    hash.into_iter().take(length).collect()
}

fn attribute(key: &str, value: any_value::Value) -> KeyValue {
    KeyValue { key: key.to_owned(), value: Some(AnyValue { value: Some(value) }), ..Default::default() }
}

fn text(key: &str, value: &str) -> KeyValue {
    attribute(key, any_value::Value::StringValue(value.to_owned()))
}

fn number(key: &str, value: u64) -> KeyValue {
    attribute(key, any_value::Value::IntValue(i64::try_from(value).unwrap_or(i64::MAX)))
}
