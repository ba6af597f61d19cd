//! `/mesoform/frameworks`.

use crate::core::Core;
use crate::core::amounts::Amounts as Sums;
use crate::core::framework::Framework;
use mesoform_api::Amounts;
use mesoform_api::frameworks::{FrameworkList, FrameworkRow, FrameworkState};
use mesoform_mesos::FrameworkId;

impl Core {
    /// The current frameworks, and then the completed ones, newest first.
    pub fn framework_rows(&self) -> FrameworkList {
        let current =
            self.frameworks.iter().map(|(id, framework)| self.framework_row(id, framework));
        let completed =
            self.completed_frameworks.iter().rev().map(|(id, it)| self.framework_row(id, it));
        FrameworkList { items: current.chain(completed).collect() }
    }

    fn framework_row(&self, id: &FrameworkId, framework: &Framework) -> FrameworkRow {
        let mut offered = Sums::default();
        for offer in framework.offers.keys().filter_map(|offer| self.offers.get(offer)) {
            offered.add(&offer.resources);
        }
        let (info, allocated) = (&framework.info, &framework.allocated);
        FrameworkRow {
            id: id.value.clone(),
            name: info.name.clone(),
            state: state_of(framework),
            user: info.user.clone(),
            host: info.hostname.clone(),
            roles: info.effective_roles(),
            webui_url: info.webui_url.clone(),
            tasks: framework.tasks.len(),
            ended_tasks: framework.completed_tasks.len(),
            offers: framework.offers.len(),
            used: Amounts::from_milli(|name| {
                allocated.milli(name).saturating_sub(offered.milli(name))
            }),
            offered: Amounts::from_milli(|name| offered.milli(name)),
            registered_at: Some(framework.registered_at),
        }
    }
}

pub(super) fn state_of(framework: &Framework) -> FrameworkState {
    match framework.stream_id {
        Some(_) => FrameworkState::Connected,
        None if framework.removed_at.is_some() => FrameworkState::Completed,
        None if framework.recovered => FrameworkState::Recovered,
        None => FrameworkState::Disconnected,
    }
}
