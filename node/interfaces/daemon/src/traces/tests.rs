//! From a record in the journal to what a receiver decodes.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Mutex;

use axum::body::Bytes;
use axum::http::{HeaderMap, StatusCode};
use journal::{Micros, RoundSpan};
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::trace::v1::Span;
use prost::Message;
use test_support::http::{Name, answering, serve, silent_port};
use test_support::rules::{chain_rules, mainnet};
use types::{
    BeaconRole, CommitteeId, Epoch, OperatorId, PublicKeyBytes, Round, Slot, ValidatorDuty, ValidatorIndex,
};

use super::*;
use crate::config::TracesSection;

const SLOT: Slot = Slot(64);

fn origin(peer_id: &str) -> Origin {
    let chain = Arc::new(chain_rules(mainnet(), 1_606_824_023, types::Root::repeat_byte(7), &[0; 5], &[]));
    Origin { chain, service_name: "capstan".to_owned(), peer_id: peer_id.to_owned() }
}

fn duty(validator: u64, outcome: Outcome) -> DutyRecord {
    let key = PublicKeyBytes([2; 48]);
    let duty = ValidatorDuty::without_committee(BeaconRole::Attester, key, ValidatorIndex(validator), SLOT);
    DutyRecord { outcome, ..DutyRecord::open(Epoch(2), CommitteeId([3; 32]), &duty).unwrap() }
}

fn spans_of(request: ExportTraceServiceRequest) -> Vec<Span> {
    request.resource_spans.into_iter().flat_map(|all| all.scope_spans).flat_map(|scope| scope.spans).collect()
}

/// `parent>name start..end`, in microseconds of the slot, with `!` and the reason where it failed.
fn outline(record: DutyRecord) -> Vec<String> {
    let origin = origin("a");
    let spans = spans_of(spans::request(&origin, &[record]));
    let micros = |nanos: u64| nanos / 1_000 - origin.chain.slot_start_millis(SLOT) * 1_000;
    let line = |span: &Span| {
        let parent =
            spans.iter().find(|other| other.span_id == span.parent_span_id).map_or("", |parent| &parent.name);
        let failure = span.status.as_ref().map(|status| format!(" !{}", status.message)).unwrap_or_default();
        format!(
            "{parent}>{} {}..{}{failure}",
            span.name,
            micros(span.start_time_unix_nano),
            micros(span.end_time_unix_nano)
        )
    };
    spans.iter().map(line).collect()
}

#[test]
fn the_spans_of_a_duty_are_its_phases_and_rounds() {
    let micros = Micros {
        start: Some(10),
        data: Some(20),
        decided: Some(70),
        post_quorum: Some(80),
        submit_start: Some(85),
        submitted: Some(90),
        ..Micros::default()
    };
    let rounds = [(Round(1), RoundSpan::new(20, 50)), (Round(2), RoundSpan::new(50, 2_000))].into();
    assert_eq!(
        outline(DutyRecord { micros, rounds, ..duty(1, Outcome::Submitted) }),
        [
            "attester>beacon 10..20",
            "consensus>round 1 20..50",
            "consensus>round 2 50..70",
            "attester>consensus 20..70",
            "attester>post_consensus 70..80",
            "attester>submission 85..90",
            ">attester 10..90",
        ]
    );
}

#[test]
fn a_failure_is_an_error_of_the_duty_and_of_its_phase() {
    let mut record = duty(1, Outcome::Failed);
    record.micros = Micros { start: Some(10), data: Some(20), ..Micros::default() };
    record.heard.prepares.insert(OperatorId(2), 40);
    (record.reason, record.room) = (Some("not_decided".to_owned()), Some("consensus".to_owned()));
    let expected =
        ["attester>beacon 10..20", "attester>consensus 20..40 !not_decided", ">attester 10..40 !not_decided"];
    assert_eq!(outline(record), expected);
}

#[test]
fn every_span_has_a_length_and_lies_within_its_parent() {
    let mut record = duty(1, Outcome::Failed);
    record.micros = Micros {
        start: Some(10),
        asked: Some(12),
        data: Some(60),
        decided: Some(70),
        submit_start: Some(85),
        ..Micros::default()
    };
    record.rounds.insert(Round(1), RoundSpan::new(30, 2_000));
    (record.reason, record.room) = (Some("submission_refused".to_owned()), Some("submission".to_owned()));
    let expected = |end| {
        [
            "attester>beacon 12..60".to_owned(),
            "consensus>round 1 30..70".to_owned(),
            "attester>consensus 30..70".to_owned(),
            format!("attester>submission 85..{end} !submission_refused"),
            format!(">attester 10..{end} !submission_refused"),
        ]
    };
    assert_eq!(outline(record.clone()), expected(86), "an older record");
    record.micros.failed = Some(99);
    assert_eq!(outline(record), expected(99));
}

#[test]
fn operators_share_the_trace_of_a_duty_and_no_span() {
    let root = |peer, validator| {
        spans_of(spans::request(&origin(peer), &[duty(validator, Outcome::Submitted)])).remove(0)
    };
    let (ours, theirs) = (root("a", 1), root("b", 1));
    assert!(ours.trace_id == theirs.trace_id && ours.span_id != theirs.span_id);
    assert_ne!(ours.trace_id, root("a", 2).trace_id);
}

#[test]
fn headers_are_read_in_both_spellings_and_a_bad_line_is_named_by_its_number() {
    let headers = parse_headers("# tenant\r\nX-Scope: a=b\r\n\r\nauthorization=Basic dTpw:==\n").unwrap();
    assert_eq!(
        (&headers["x-scope"], &headers["authorization"]),
        (&"a=b".parse().unwrap(), &"Basic dTpw:==".parse().unwrap())
    );
    assert!(!format!("{headers:?}").contains("dTpw"));
    assert_eq!(parse_headers("a: b\nsecret"), Err(2));
}

/// A receiver that answers with these codes, and then takes everything. It tells of each request how many
/// traces it had.
async fn receiver(codes: &[u16]) -> (String, mpsc::Receiver<usize>) {
    let (codes, (tell, told)) = (Arc::new(Mutex::new(VecDeque::from(codes.to_vec()))), mpsc::channel(16));
    let answer = move |headers: HeaderMap, body: Bytes| async move {
        assert_eq!(headers["content-type"], "application/x-protobuf");
        let spans = spans_of(ExportTraceServiceRequest::decode(body).unwrap());
        tell.try_send(spans.into_iter().map(|span| span.trace_id).collect::<BTreeSet<_>>().len()).unwrap();
        let code = codes.lock().unwrap().pop_front().unwrap_or(200);
        (StatusCode::from_u16(code).unwrap(), [("retry-after", if code == 429 { "900" } else { "0" })])
    };
    (serve(axum::Router::new().route("/v1/traces", axum::routing::post(answer))).await, told)
}

fn exporter(dir: &std::path::Path, urls: Vec<String>) -> (DutyLog, Exporter, Dropped) {
    let section = TracesSection { urls, headers_file: None, service_name: "capstan".to_owned() };
    let (receivers, dropped) = (Receivers::read(&section).unwrap().unwrap(), Dropped::default());
    let (log, exporter) = Exporter::of(DutyLog::open(dir).unwrap(), receivers, &dropped);
    (log, exporter, dropped)
}

#[tokio::test]
async fn traces_are_sent_again_only_where_otlp_allows() {
    let dir = tempfile::tempdir().unwrap();
    let (url, mut requests) = receiver(&[503, 200, 400]).await;
    let (log, exporter, dropped) = exporter(dir.path(), vec![format!("{url}/v1/traces/")]);
    log.write(&[
        duty(1, Outcome::Submitted),
        duty(2, Outcome::Failed),
        duty(3, Outcome::NotSelected),
        duty(4, Outcome::Running),
    ])
    .unwrap();
    let stop = CancellationToken::new();
    let running = tokio::spawn(exporter.run(origin("a"), stop.clone()));
    assert_eq!((requests.recv().await, requests.recv().await), (Some(2), Some(2)));
    log.write(&[duty(1, Outcome::Submitted), duty(4, Outcome::Submitted)]).unwrap();
    assert_eq!(requests.recv().await, Some(1));
    log.write(&[duty(5, Outcome::Submitted), duty(6, Outcome::Submitted), duty(7, Outcome::Failed)]).unwrap();
    let mut later = 0;
    while later < 3 {
        later += requests.recv().await.unwrap();
    }
    stop.cancel();
    running.await.unwrap().unwrap();
    assert_eq!((later, dropped.count()), (3, 1));
}

#[tokio::test]
async fn the_receiver_that_takes_traces_is_kept_and_the_doctor_still_names_the_others() {
    let (_socket, dead) = silent_port();
    let ((refusing, mut refused), (good, mut taken)) = (receiver(&[404]).await, receiver(&[]).await);
    let section = TracesSection {
        urls: vec![dead.clone(), refusing, good],
        headers_file: None,
        service_name: String::new(),
    };
    let mut receivers = Receivers::read(&section).unwrap().unwrap();
    let request = spans::request(&origin("a"), &[duty(1, Outcome::Submitted)]);
    for _ in 0..2 {
        receivers.send(&request).await.unwrap();
    }
    assert_eq!((refused.recv().await, taken.recv().await, taken.recv().await), (Some(1), Some(1), Some(1)));
    assert!(refused.is_empty());
    assert!(receivers.probe().await.unwrap_err().to_string().starts_with(&dead));
}

#[tokio::test]
async fn a_dead_receiver_holds_up_neither_the_journal_nor_the_stop() {
    let (dir, (_socket, dead)) = (tempfile::tempdir().unwrap(), silent_port());
    let (log, exporter, dropped) = exporter(dir.path(), vec![dead]);
    let duties: Vec<_> = (0..).take(QUEUE + 5).map(|validator| duty(validator, Outcome::Submitted)).collect();
    log.write(&duties).unwrap();
    assert_eq!((log.of_slot(SLOT).unwrap().len(), dropped.count()), (QUEUE + 5, 5));
    let stop = CancellationToken::new();
    stop.cancel();
    exporter.run(origin("a"), stop).await.unwrap();
}

#[tokio::test]
async fn a_receiver_that_asks_for_a_pause_gets_it_and_the_others_are_still_asked() {
    let ((busy, paused), (other, asked)) = (receiver(&[429]).await, receiver(&[503]).await);
    let section = TracesSection { urls: vec![busy, other], headers_file: None, service_name: String::new() };
    let mut receivers = Receivers::read(&section).unwrap().unwrap();
    let request = spans::request(&origin("a"), &[duty(1, Outcome::Submitted)]);
    receivers.send(&request).await.unwrap_err();
    receivers.send(&request).await.unwrap();
    assert_eq!((paused.len(), asked.len()), (1, 2));
}

#[tokio::test]
async fn a_failing_receiver_is_left_when_its_name_points_elsewhere() {
    let (good, _taken) = receiver(&[]).await;
    let name = Name::of(&answering(503).await).await;
    let urls = vec![name.url.clone()];
    let section = TracesSection { urls, headers_file: None, service_name: String::new() };
    let mut receivers = Receivers::read(&section).unwrap().unwrap();
    let request = spans::request(&origin("a"), &[duty(1, Outcome::Submitted)]);
    receivers.send(&request).await.unwrap_err();
    name.point_at(&good);
    receivers.send(&request).await.unwrap();
}
