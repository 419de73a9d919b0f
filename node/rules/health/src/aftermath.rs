//! Failed attestations count until later ones outweigh them, which may take an epoch. So they outlast their
//! cause, and could be mistaken for a new problem, or blamed on other operators. So do failed requests to a
//! beacon node, until the next one of their kind.

use types::Slot;

use crate::{Code, Failures, Reason};

/// The latest cause of failed duties, and the last slot that it may have affected: the slot after it was last
/// seen.
#[derive(Debug, Clone, Copy, Default)]
pub struct Aftermath(Option<(Code, Slot)>);

impl Aftermath {
    /// Records the reasons of slot `now`; call at least once per slot. Returns [`Reason::Recovering`] if that
    /// explains one of them.
    pub fn look(&mut self, reasons: &[Reason], now: Slot) -> Option<Reason> {
        let failures = Failures { failed: 0, judged: 0, commonest: "", last: now };
        let any = Reason::DutiesFailing { failures, advice: String::new() };
        if let Some(cause) = reasons.iter().filter(|reason| reason.explains(&any)).map(Reason::code).min() {
            self.0 = Some((cause, now.next()));
            return None;
        }
        // While the execution client is still away, the registry may grow too old between two looks.
        if reasons.iter().any(|reason| reason.code().explains(Code::RegistryTooOld)) {
            self.0 = self.0.map(|(after, until)| (after, if until == now { now.next() } else { until }));
        }
        // A clock that was ahead must not excuse future failures.
        self.0 = self.0.map(|(after, until)| (after, if until > now.next() { now } else { until }));
        let (after, until) = self.0?;
        let recovering = Reason::Recovering { after, until };
        reasons.iter().any(|reason| recovering.explains(reason)).then_some(recovering)
    }
}
