use crate::core::Core;
use mesoform_mesos::FrameworkId;
use mesoform_mesos::scheduler::{Decline, Revive, Suppress};

impl Core {
    /// DECLINE: refuses the offers for some time.
    pub(super) fn decline(&mut self, id: &FrameworkId, decline: Decline) {
        for offer_id in decline.offer_ids {
            if self.offers.get(&offer_id).is_none_or(|o| o.framework_id != *id) {
                continue;
            }
            if let Some(offer) = self.take_answered_offer(&offer_id) {
                self.add_offer_filter(
                    id,
                    &offer.agent_id,
                    offer.role,
                    offer.resources,
                    decline.filters,
                );
            }
        }
    }

    /// REVIVE: removes the suppression of these roles (all, if none is named), and their offer filters.
    pub(super) fn revive(&mut self, id: &FrameworkId, revive: &Revive) {
        let Some(framework) = self.frameworks.get_mut(id) else { return };
        framework.offer_filters.remove_roles(&revive.roles);
        if revive.roles.is_empty() {
            framework.suppressed.0.clear();
        }
        for role in &revive.roles {
            framework.suppressed.0.remove(role);
        }
        self.rescind_kept_offers(id);
        self.offer_all_agents(id);
        self.allocate_at_once();
    }

    /// SUPPRESS: stops offers to these roles (all, if none is named).
    pub(super) fn suppress(&mut self, id: &FrameworkId, suppress: Suppress) {
        let Some(framework) = self.frameworks.get_mut(id) else { return };
        let has_roles = !suppress.roles.is_empty();
        let roles = if has_roles { suppress.roles } else { framework.info.effective_roles() };
        framework.suppressed.0.extend(roles);
    }
}
