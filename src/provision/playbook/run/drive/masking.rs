//! All output of a run passes this observer, which masks the secrets of modules.

use super::{Event, Observer};
use crate::VarsPrompt;
use crate::run::secrets::{masked, masked_report};

pub(super) struct Masking<'a>(pub &'a dyn Observer);

impl Observer for Masking<'_> {
    fn on(&self, event: Event<'_>) {
        match event {
            Event::Play { name, hosts } => self.0.on(Event::Play { name: &masked(name), hosts }),
            Event::Report { host, report } => {
                self.0.on(Event::Report { host, report: &masked_report(report) })
            }
            Event::Note { text } => self.0.on(Event::Note { text: &masked(text) }),
            Event::Warning { text } => self.0.on(Event::Warning { text: &masked(text) }),
            Event::NoHosts | Event::NoHostsLeft => self.0.on(event),
        }
    }

    fn ask(&self, prompt: &VarsPrompt) -> Option<String> {
        self.0.ask(&VarsPrompt { prompt: masked(&prompt.prompt), ..prompt.clone() })
    }
}
