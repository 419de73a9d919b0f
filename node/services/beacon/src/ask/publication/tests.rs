//! Beacon nodes with the habits of each client, on a paused clock. Times are milliseconds from the block's
//! signature, which comes 1 s into a slot of 12 s unless a test says otherwise.

use super::*;
use parking_lot::Mutex;
use types::Minimal;
use types::beacon::gloas::proposal::BlockContentsGloas;
use types::{Decode, SignatureBytes};

const BLOCK_DUE: u64 = 2_000;
const DUE: u64 = 5_000;
const END: u64 = 11_000;
const BUDGET: u64 = 5_000;
const NEVER: u64 = u64::MAX;

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

const TIMES: PublicationTimes = PublicationTimes {
    last_call: ms(DUE - 500),
    block_due: ms(BLOCK_DUE),
    due: ms(DUE),
    end: ms(END),
    retry: ms(100),
    max_pause: ms(375),
    stall: ms(2_000),
};

/// How a node answers one request.
#[derive(Clone, Copy)]
enum Says {
    Taken,
    /// 200, once it has imported the block.
    TakenAfterImport,
    Not(Verdict),
    Nothing,
}

use Says::{Not, Nothing, Taken, TakenAfterImport};
use Verdict::{Known, PassedOn, Refused, Unanswered};

/// The default is a healthy Nimbus.
#[derive(Clone, Copy)]
struct Habits {
    /// It refuses connections until then.
    up_at: u64,
    /// When the block arrives by gossip.
    gossip_at: u64,
    import: u64,
    /// The answers to the block in order; the last one stays.
    block: &'static [Says],
    /// The same to a payload that comes after the import.
    payload: &'static [Says],
    /// The answer to an earlier payload, whose blobs are dropped.
    early: Verdict,
    /// After an early payload it calls every other a duplicate, as Teku does.
    never_recovers: bool,
    /// From when it serves the envelope, whatever became of the blobs.
    envelope_at: u64,
    /// What it says of the block, if not the truth.
    header: Option<Option<bool>>,
    /// So many of the first look-ups of the block fail.
    lost_look_ups: usize,
    /// It refuses the block until then, as it lacks the parent.
    parent_at: u64,
}

const HEALTHY: Habits = Habits {
    up_at: 0,
    gossip_at: NEVER,
    import: 150,
    block: &[TakenAfterImport],
    payload: &[Taken],
    early: PassedOn,
    never_recovers: false,
    envelope_at: NEVER,
    header: None,
    lost_look_ups: 0,
    parent_at: 0,
};
const TEKU: Habits = Habits { early: Refused, never_recovers: true, ..HEALTHY };
const HUNG: Habits = Habits { block: &[Nothing], payload: &[Nothing], header: Some(None), ..HEALTHY };

/// What a node was sent, and when.
#[derive(Debug, Default, Clone)]
struct Story {
    blocks: Vec<u64>,
    payloads: Vec<u64>,
    look_ups: usize,
    block_read_at: Option<u64>,
    has_dropped_blobs: bool,
    whole_at: Option<u64>,
}

#[derive(Clone)]
struct Fake {
    habits: Habits,
    start: Instant,
    story: Arc<Mutex<Story>>,
}

impl Fake {
    fn now(&self) -> u64 {
        self.start.elapsed().as_millis().try_into().unwrap()
    }

    fn imported_at(&self) -> u64 {
        let read_at = self.story.lock().block_read_at.unwrap_or(NEVER);
        read_at.min(self.habits.gossip_at).saturating_add(self.habits.import)
    }

    fn in_turn(&self, answers: &[Says], requests: usize) -> Says {
        if self.now() < self.habits.up_at {
            Not(Unanswered)
        } else {
            answers[requests.min(answers.len() - 1)]
        }
    }

    async fn answer(&self, says: Says) -> Result<(), NotTaken> {
        let verdict = match says {
            Taken => return Ok(()),
            TakenAfterImport => {
                sleep_until(self.start + ms(self.imported_at())).await;
                return Ok(());
            }
            Nothing => {
                sleep(ms(BUDGET)).await;
                Unanswered
            }
            Not(verdict) => verdict,
        };
        let status = match verdict {
            Unanswered => 503,
            Refused | Known => 400,
            PassedOn => 202,
        };
        let error = CallError::Status { status, message: String::new(), failures: Vec::new() };
        Err(NotTaken { verdict, error })
    }
}

impl Publisher for Fake {
    type Payload = SignedEnvelopeContents;

    fn name(&self) -> NodeName {
        NodeName::of(&"http://node".parse().unwrap())
    }

    async fn send_block(&self) -> Result<(), NotTaken> {
        let says = {
            let mut story = self.story.lock();
            let answers =
                if self.now() < self.habits.parent_at { &[Not(Refused)] } else { self.habits.block };
            let says = self.in_turn(answers, story.blocks.len());
            story.blocks.push(self.now());
            if matches!(says, Taken | TakenAfterImport) {
                story.block_read_at.get_or_insert(self.now());
            }
            says
        };
        self.answer(says).await
    }

    async fn send_payload(&self, _: &Self::Payload) -> Result<(), NotTaken> {
        let is_early = self.now() < self.imported_at();
        let says = {
            let mut story = self.story.lock();
            let says = match self.in_turn(self.habits.payload, story.payloads.len()) {
                Taken if is_early => {
                    story.has_dropped_blobs = true;
                    Not(self.habits.early)
                }
                Taken if story.has_dropped_blobs && self.habits.never_recovers => Not(Known),
                says @ (Taken | TakenAfterImport | Not(_) | Nothing) => says,
            };
            story.payloads.push(self.now());
            if matches!(says, Taken) {
                story.whole_at.get_or_insert(self.now());
            }
            says
        };
        self.answer(says).await
    }

    async fn has_block(&self) -> Option<bool> {
        self.story.lock().look_ups += 1;
        if self.story.lock().look_ups <= self.habits.lost_look_ups {
            return None;
        }
        let truth = (self.now() >= self.habits.up_at).then(|| self.now() >= self.imported_at());
        self.habits.header.unwrap_or(truth)
    }

    async fn has_payload(&self) -> bool {
        self.now() >= self.habits.envelope_at
    }
}

fn payload() -> SignedEnvelopeContents {
    let recorded = include_bytes!("../../../tests/answers/block_gloas.ssz");
    BlockContentsGloas::<Minimal>::from_ssz_bytes(recorded).unwrap().split().1.sign(SignatureBytes([9; 96]))
}

/// The caller's results with their times, and each node's story once all tasks have ended.
struct Ending {
    block: Result<u64, BeaconError>,
    payload: Option<Result<u64, BeaconError>>,
    nodes: Vec<Story>,
}

impl Ending {
    #[track_caller]
    fn assert_whole_by(&self, node: usize, time: u64) {
        let story = &self.nodes[node];
        assert!(story.whole_at.is_some_and(|at| at <= time), "not whole by {time}: {story:?}");
        assert!(matches!(self.payload, Some(Ok(at)) if at <= time), "{:?}", self.payload);
    }
}

/// `payload_at` is when the payload is signed, if there is one.
async fn run(nodes: &[Habits], times: PublicationTimes, payload_at: Option<u64>) -> Ending {
    let start = Instant::now();
    let nodes: Vec<_> = nodes.iter().map(|&habits| Fake { habits, start, story: Arc::default() }).collect();
    let (block, outlet) = publish(nodes.clone(), times);
    let block = async { block.wait().await.map(|()| nodes[0].now()) };
    let payload = async {
        let outlet = outlet;
        sleep(ms(payload_at?)).await;
        Some(outlet.publish(payload()).await.map(|()| nodes[0].now()))
    };
    let (block, payload) = tokio::join!(block, payload);
    sleep_until(start + ms(END + 3 * BUDGET)).await;
    assert!(nodes.iter().all(|node| Arc::strong_count(&node.story) == 1), "a task has not ended");
    Ending { block, payload, nodes: nodes.iter().map(|node| node.story.lock().clone()).collect() }
}

async fn with_payload(nodes: &[Habits]) -> Ending {
    run(nodes, TIMES, Some(0)).await
}

#[tokio::test(start_paused = true)]
async fn a_healthy_node_gets_the_block_and_after_its_answer_the_payload_and_nothing_else() {
    let ending = with_payload(&[HEALTHY]).await;
    let story = &ending.nodes[0];
    assert_eq!((&story.blocks[..], &story.payloads[..], story.look_ups), (&[0][..], &[150][..], 0));
    ending.assert_whole_by(0, 150);
}

#[tokio::test(start_paused = true)]
async fn a_payload_that_is_signed_later_goes_out_at_once() {
    let ending = run(&[HEALTHY], TIMES, Some(2_000)).await;
    assert_eq!(ending.block.as_ref().ok(), Some(&150), "the block does not wait for it");
    ending.assert_whole_by(0, 2_000);
}

#[tokio::test(start_paused = true)]
async fn a_node_that_answers_while_it_imports_gets_the_payload_again() {
    for early in [Refused, PassedOn] {
        let ending = with_payload(&[Habits { block: &[Taken], import: 1_200, early, ..HEALTHY }]).await;
        ending.assert_whole_by(0, 1_200 + 375);
    }
}

#[tokio::test(start_paused = true)]
async fn an_envelope_that_a_node_serves_is_no_proof_of_its_blobs() {
    for header in [None, Some(Some(true))] {
        let node = Habits { block: &[Taken], import: 1_200, envelope_at: 0, header, ..HEALTHY };
        with_payload(&[node]).await.assert_whole_by(0, 2_000);
    }
}

#[tokio::test(start_paused = true)]
async fn no_payload_is_early_however_a_node_answers_for_a_block_that_gossip_brought() {
    let answers: [&[Says]; 5] =
        [&[Not(PassedOn)], &[Not(Known)], &[Not(Refused)], &[Not(Unanswered)], &[Nothing]];
    for block in answers {
        let ending = with_payload(&[Habits { block, gossip_at: 100, import: 1_500, ..TEKU }]).await;
        ending.assert_whole_by(0, 1_600 + 375);
        assert_eq!(ending.nodes[0].payloads.len(), 1);
        assert!(matches!(ending.block, Ok(1_600..2_000)), "{:?}", ending.block);
    }
}

#[tokio::test(start_paused = true)]
async fn a_block_is_repeated_at_the_node_that_did_not_take_it_and_at_no_other() {
    let answers: [&[Says]; 4] = [
        &[Not(Unanswered), TakenAfterImport],
        &[Not(Refused), TakenAfterImport],
        &[Not(PassedOn), TakenAfterImport],
        &[Nothing, TakenAfterImport],
    ];
    for block in answers {
        let ending = with_payload(&[HEALTHY, Habits { block, ..TEKU }]).await;
        assert_eq!([ending.nodes[0].blocks.len(), ending.nodes[1].blocks.len()], [1, 2]);
        ending.assert_whole_by(1, 2_150);
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_block_is_sent_again_before_attestations_are_due() {
    for parent_at in (100..=BLOCK_DUE - 100).step_by(100) {
        let story = &with_payload(&[Habits { parent_at, ..HEALTHY }]).await.nodes[0];
        assert!(story.block_read_at.is_some_and(|at| at < BLOCK_DUE), "{parent_at}: {story:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_block_request_that_hangs_gets_another_before_each_deadline() {
    let once = with_payload(&[Habits { block: &[Nothing, TakenAfterImport], ..HEALTHY }]).await;
    assert!(matches!(once.block, Ok(..BLOCK_DUE)), "{:?}", once.nodes);

    let twice = with_payload(&[Habits { block: &[Nothing, Nothing, TakenAfterImport], ..HEALTHY }]).await;
    twice.assert_whole_by(0, DUE);
    assert!(twice.nodes[0].blocks[2] > BLOCK_DUE, "none was left for the payload: {:?}", twice.nodes);
}

#[tokio::test(start_paused = true)]
async fn one_lost_look_up_does_not_make_the_payload_early() {
    with_payload(&[Habits { parent_at: 300, lost_look_ups: 1, ..TEKU }]).await.assert_whole_by(0, 1_000);
}

#[tokio::test(start_paused = true)]
async fn no_node_waits_for_one_that_hangs_or_is_down() {
    let importing = Habits { block: &[Taken], early: Refused, ..HEALTHY };
    for first in [HUNG, Habits { up_at: NEVER, ..HEALTHY }] {
        let ending = with_payload(&[first, importing]).await;
        ending.assert_whole_by(1, 300);
        assert_eq!(ending.block.ok(), Some(0));
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_comes_back_is_served_although_another_has_taken_all() {
    let ending = with_payload(&[HEALTHY, Habits { up_at: 4_000, ..TEKU }]).await;
    ending.assert_whole_by(0, 150);
    ending.assert_whole_by(1, 4_000 + 375 + 150);
}

#[tokio::test(start_paused = true)]
async fn a_payload_request_that_hangs_gets_another_beside_it() {
    with_payload(&[Habits { payload: &[Nothing, Taken], ..HEALTHY }]).await.assert_whole_by(0, 2_150);
}

#[tokio::test(start_paused = true)]
async fn a_node_that_does_not_show_its_block_gets_the_payload_in_time() {
    let node = Habits { gossip_at: 0, ..HEALTHY };
    let silent = Habits { block: &[Not(Known)], header: Some(None), ..node };
    with_payload(&[silent]).await.assert_whole_by(0, 300);
    for header in [Some(None), Some(Some(false))] {
        let ending = with_payload(&[Habits { block: &[Nothing], header, ..node }]).await;
        ending.assert_whole_by(0, DUE - 500);
        assert!(ending.block.is_ok(), "a node that takes the payload has the block");
    }
}

#[tokio::test(start_paused = true)]
async fn the_last_attempt_before_the_deadline_is_close_to_it() {
    for import in (DUE - 1_000..=DUE - 100).step_by(50) {
        with_payload(&[Habits { block: &[Taken], import, ..HEALTHY }]).await.assert_whole_by(0, DUE);
    }
}

#[tokio::test(start_paused = true)]
async fn a_payload_is_still_published_after_it_was_due() {
    with_payload(&[Habits { up_at: 7_000, ..HEALTHY }]).await.assert_whole_by(0, END);
    for end in [ms(4_000), Duration::ZERO] {
        let late = PublicationTimes { last_call: ms(0), block_due: ms(0), due: ms(0), end, ..TIMES };
        run(&[Habits { import: 1_000, ..TEKU }], late, Some(0)).await.assert_whole_by(0, 1_000);
    }
}

#[tokio::test(start_paused = true)]
async fn a_payload_that_is_never_taken_fails_after_a_bounded_number_of_attempts() {
    let answers: [&[Says]; 4] = [&[Not(PassedOn)], &[Not(Refused)], &[Not(Unanswered)], &[Nothing]];
    for payload in answers {
        let ending = with_payload(&[Habits { payload, ..HEALTHY }]).await;
        let sent = &ending.nodes[0].payloads;
        assert!((4..=25).contains(&sent.len()) && sent.iter().all(|at| *at < END), "{sent:?}");
        let error = ending.payload.unwrap().unwrap_err();
        assert_eq!(error.is_refused(), matches!(payload, [Not(PassedOn | Refused)]), "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_duplicate_ends_the_attempts_and_counts_once_the_node_serves_it() {
    let teku = Habits { payload: &[Not(Known)], envelope_at: 600, ..HEALTHY };
    let ending = with_payload(&[teku]).await;
    assert_eq!(ending.nodes[0].payloads.len(), 1);
    assert!(matches!(ending.payload, Some(Ok(600..1_000))), "{:?}", ending.payload);

    let without_blobs = with_payload(&[Habits { envelope_at: NEVER, ..teku }]).await;
    assert_eq!(without_blobs.nodes[0].payloads.len(), 1);
    assert!(without_blobs.payload.unwrap().is_err());

    let grandine = with_payload(&[Habits { payload: &[Not(PassedOn)], envelope_at: 0, ..HEALTHY }]).await;
    assert_eq!(grandine.nodes[0].payloads.len(), 2);
    assert!(matches!(grandine.payload, Some(Ok(..DUE))), "{:?}", grandine.payload);
}

/// Only the leader's beacon node has the rest of a local block that was decided in its blinded form.
#[tokio::test(start_paused = true)]
async fn a_refused_block_is_out_if_the_node_has_it_by_the_end_of_the_slot() {
    let refusing = Habits { block: &[Not(Refused)], ..HEALTHY };
    let before_gloas = PublicationTimes { block_due: TIMES.due, ..TIMES };
    assert!(run(&[Habits { gossip_at: END - 200, ..refusing }], before_gloas, None).await.block.is_ok());
    let never = run(&[refusing], before_gloas, None).await;
    assert!(never.block.unwrap_err().is_refused());
    assert!(never.nodes[0].blocks.len() <= 10 && never.nodes[0].payloads.is_empty(), "{:?}", never.nodes);
}

#[tokio::test(start_paused = true)]
async fn a_block_that_was_only_broadcast_counts_when_no_node_can_confirm_it() {
    let broadcasts = Habits { block: &[Not(PassedOn)], ..HEALTHY };
    assert_eq!(run(&[broadcasts, HEALTHY], TIMES, None).await.block.ok(), Some(150));
    assert_eq!(run(&[broadcasts], TIMES, None).await.block.ok(), Some(END));
}
