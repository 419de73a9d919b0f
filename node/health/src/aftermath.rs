//! Failed attestations are remembered until later ones outweigh them, which may take an epoch. So they outlast their cause, and would then be
//! taken for a new one, or for the fault of other operators.

use types::Slot;

use crate::{Code, Failures, Reason};

/// The last cause of failures, and the last slot that it may have spoilt: it can last into the one after that in which it was seen last.
#[derive(Debug, Clone, Copy, Default)]
pub struct Aftermath(Option<(Code, Slot)>);

impl Aftermath {
    /// Notes the reasons of slot `now`; to be called at least once in a slot. Returns [`Reason::Recovering`] if it accounts for one of them.
    pub fn look(&mut self, reasons: &[Reason], now: Slot) -> Option<Reason> {
        let failures = Failures { failed: 0, judged: 0, commonest: "", last: now };
        let any = Reason::DutiesFailing { failures, advice: String::new() };
        if let Some(cause) = reasons.iter().filter(|reason| reason.explains(&any)).map(Reason::code).min() {
            self.0 = Some((cause, now.next()));
            return None;
        }
        // A clock that was ahead must not excuse the failures to come.
        self.0 = self.0.map(|(after, until)| (after, if until > now.next() { now } else { until }));
        let (after, until) = self.0?;
        let recovering = Reason::Recovering { after, until };
        reasons.iter().any(|reason| recovering.explains(reason)).then_some(recovering)
    }
}
