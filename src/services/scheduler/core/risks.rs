//! Decides whether a request may take its risks.

use super::{CommandResult, Core, Now, Output, Refusal};
use crate::records;
use mesoform_api::risks::{OpenRisks, Risk};

/// What a request says about risks. The default accepts all, as Marathon's and Chronos' routes do.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Consent {
    /// The route is one of mesoform's own, so the safeguards apply.
    pub is_own_route: bool,
    /// The client wants a refusal in any case, so that it can ask or warn its user.
    pub wants_refusal: bool,
    /// The names of kinds.
    pub allowed: Vec<String>,
}

impl Core {
    /// The last check before a change. The history keeps the risks that were taken.
    pub(super) fn take_risks(&mut self, risks: &[Risk], now: Now) -> Result<(), Refusal> {
        let (consent, safeguards) = (&self.source.consent, self.state.safeguards);
        let open =
            Vec::from_iter(risks.iter().filter(|it| !consent.allowed.contains(&it.kind)).cloned());
        if !open.is_empty() && (consent.wants_refusal || consent.is_own_route && safeguards) {
            return Err(Refusal::Risky(OpenRisks { risks: open, safeguards }));
        }
        for Risk { kind, loss, .. } in risks {
            self.note("change", [], &format!("took the risk {kind}: {loss}"), None, now);
        }
        Ok(())
    }

    pub(super) fn set_safeguards(&mut self, is_on: bool, output: &mut Output) -> CommandResult {
        self.state.safeguards = is_on;
        output.put(records::SAFEGUARDS.to_owned(), &is_on);
        CommandResult::Done
    }
}
