//! The judge of blocks, against cases that were worked out on paper. Operator 1 leads the first round and operator 2 the second, and every
//! message takes 100 ms.

use anyhow::{Result, bail, ensure};

use crate::history;
use crate::injection::Injection;
use crate::invariants::blocks::Fate;
use crate::invariants::possible::Owed;
use crate::scenario::{
    Activation, Chain, Client, Conduct, Duty, Fault, Incident, Kind, Links, NEXT_EPOCH, Reorg, SLOT_MS,
    Scenario, Setup, Spread, Traitor,
};

pub const START_MS: u64 = NEXT_EPOCH * SLOT_MS;

/// Four operators of one kind.
pub fn committee(gloas: Activation, client: Client, building_ms: u64) -> Scenario {
    Scenario {
        noise: 0,
        size: 4,
        epoch: 99,
        boole: Activation::Never,
        gloas,
        links: Links { latency_ms: 100, spread: Spread::Constant, loss_percent: 0, lossy_until: 0 },
        chain: Chain::default(),
        head_ms: 500,
        options: Vec::new(),
        duties: vec![Duty { slot: NEXT_EPOCH, validator: 1, kind: Kind::Block }],
        traitors: Vec::new(),
        incidents: Vec::new(),
        registry: Vec::new(),
        lost_registry: Vec::new(),
        beacon_nodes: Vec::new(),
        neighbour: None,
        second_signer: None,
        settings: Vec::new(),
        setups: (1..=4).map(|operator| Setup { operator, client, building_ms, ..Setup::default() }).collect(),
        publishers: Vec::new(),
        reorg: None,
        new_recipient: None,
    }
}

impl Scenario {
    fn with_traitor(self, operator: u64, conduct: Conduct) -> Self {
        Self { traitors: vec![Traitor { operator, conduct }], ..self }
    }

    /// From so long before the block's slot until its end.
    fn with_fault(self, fault: Fault, operators: &[u64], before_ms: u64) -> Self {
        let ms = START_MS - before_ms..START_MS + SLOT_MS;
        Self { incidents: vec![Incident { fault, operators: operators.into(), ms }], ..self }
    }

    pub fn with_setup(mut self, operator: u64, change: impl Fn(&mut Setup)) -> Self {
        self.setups.iter_mut().filter(|setup| setup.operator == operator).for_each(change);
        self
    }
}

/// Each fate occurs, a block is owed up to the moment at which it gets lost, and the Go nodes lose what Capstans make.
pub fn fates() -> Result<()> {
    use Client::{Capstan, Go, OldGo};
    let fulu = |client, building_ms| committee(Activation::Never, client, building_ms);
    let gloas = |client, building_ms| committee(Activation::Before, client, building_ms);
    let local = |it: Scenario| it.with_setup(1, |setup| setup.builds_locally = true);
    let behind =
        |client| fulu(client, 100).with_traitor(3, Conduct::Silent).with_setup(4, |it| it.clock_ms = -200);
    let quick = |client| {
        fulu(client, 2_300).with_traitor(1, Conduct::Silent).with_setup(4, |it| it.building_ms = 100)
    };
    let stalled = |client| fulu(client, 100).with_fault(Fault::BeaconStalled, &[1], 3 * SLOT_MS);
    let switched =
        |it: Scenario| local(it).with_fault(Fault::BeaconSwitched { is_noticed: false }, &[1], 200);
    let withheld = |it: Scenario| local(it).with_traitor(1, Conduct::BadSignatures);
    let reorged = Scenario { reorg: Some(Reorg { slot: 3, former: Some(2) }), ..fulu(Capstan, 100) };
    let (paid, lost) = ((Owed::Paid, Fate::Paid), |fate| (Owed::Nothing, fate));
    let cases = [
        ("just in time", fulu(Capstan, 3_400), paid),
        ("just late", fulu(Capstan, 3_550), lost(Fate::Late)),
        ("just in time with Gloas", local(gloas(Capstan, 2_400)), paid),
        ("just late with Gloas", gloas(Capstan, 2_550), lost(Fate::Late)),
        ("no quorum", fulu(Capstan, 100).with_fault(Fault::Mute, &[3, 4], SLOT_MS), lost(Fate::NotSigned)),
        ("a clock behind", behind(Capstan), paid),
        ("a clock behind, ssv 2.5", behind(Go), paid),
        ("a clock behind, ssv 2.3.7", behind(OldGo), lost(Fate::NotSigned)),
        ("a quick beacon node", quick(Capstan), paid),
        ("a quick beacon node, Go", quick(Go), lost(Fate::NotSigned)),
        (
            "a slow leader, and no block at the next",
            fulu(Capstan, 100).with_setup(1, |it| it.building_ms = 1_900).with_fault(
                Fault::BeaconFailing,
                &[2],
                SLOT_MS,
            ),
            paid,
        ),
        ("no time for a second block", switched(gloas(Capstan, 1_500)), (Owed::Made, Fate::Unpaid)),
        ("a stalled leader", stalled(Capstan), paid),
        ("a stalled leader, Go", stalled(Go), lost(Fate::WrongParent)),
        ("a switch", switched(fulu(Capstan, 100)), paid),
        ("a switch with Gloas", switched(gloas(Capstan, 100)), paid),
        ("a switch with Gloas, Go", switched(gloas(Go, 100)), (Owed::Made, Fate::Unpaid)),
        ("a thief", fulu(Capstan, 100).with_traitor(1, Conduct::PaysStranger), (Owed::Made, Fate::Unpaid)),
        ("a thief with Gloas", gloas(Capstan, 100).with_traitor(1, Conduct::PaysStranger), paid),
        (
            "a thief with Gloas, and no time for a second round",
            gloas(Capstan, 1_800).with_traitor(1, Conduct::PaysStranger),
            lost(Fate::Late),
        ),
        ("a payload withheld", withheld(fulu(Capstan, 100)), lost(Fate::NoPayload)),
        ("an envelope withheld", withheld(gloas(Capstan, 100)), lost(Fate::NoPayload)),
        (
            "a forged block",
            fulu(Capstan, 100).with_traitor(1, Conduct::WrongJustification),
            lost(Fate::Invalid),
        ),
        ("a reorg", reorged.clone(), paid),
        (
            "a reorg unseen",
            reorged.with_fault(Fault::BeaconStale, &[1, 2, 3, 4], 2 * SLOT_MS),
            lost(Fate::WrongProposer),
        ),
    ];
    let mut wrong = Vec::new();
    for (name, scenario, expected) in cases {
        scenario.validate()?;
        let history = history::run(&scenario, Injection::NONE);
        if let Some(violation) = history.violation {
            bail!("{name}: {violation}");
        }
        if !history.totals.blocks.keys().eq([&expected]) {
            wrong.push(format!("{name}: {:?} in place of {expected:?}", history.totals.blocks));
        }
    }
    ensure!(wrong.is_empty(), "{}", wrong.join("; "));
    Ok(())
}
