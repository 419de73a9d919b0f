//! The consensus suite: 203 vectors of Boole, 199 of Alan, 217 of Gloas, and 24 on messages of another instance.

pub(crate) mod controller;
mod create;
mod message;
mod processing;
mod round_robin;
pub(crate) mod state;
mod timeout;
pub(crate) mod world;

use crate::suite::{Run, Suite, kind};

/// What runs the consensus vectors.
pub const SUITE: Suite = Suite {
    folder: "qbft",
    states: true,
    kinds: &[
        kind("tests.MsgProcessingSpecTest", Run::With(processing::run)),
        kind("tests.ControllerSpecTest", Run::With(controller::run)),
        kind("tests.MsgSpecTest", Run::With(message::run)),
        kind("tests.CreateMsgSpecTest", Run::With(create::run)),
        kind("timeout.SpecTest", Run::With(timeout::run)),
        // The commit of the Alan archive already has the Boole formula, so its four files are left out there.
        kind("tests.RoundRobinSpecTest", Run::With(round_robin::run)),
    ],
};
