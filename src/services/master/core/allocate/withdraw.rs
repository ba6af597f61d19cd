use crate::core::Core;
use crate::core::offer::OpenOffer;
use mesoform_mesos::scheduler::{Event, Rescind};
use mesoform_mesos::{AgentId, FrameworkId, OfferId};

impl Core {
    /// Removes all offers with resources of this agent, and informs the frameworks.
    pub(in crate::core) fn withdraw_offers_of_agent(&mut self, agent: &AgentId) {
        let offers = self.agents.get(agent).map(|a| a.offers.clone()).unwrap_or_default();
        offers.iter().for_each(|offer| self.rescind(offer));
    }

    pub(in crate::core) fn rescind(&mut self, id: &OfferId) {
        if let Some(offer) = self.remove_offer(id) {
            self.send_event(&offer.framework_id, Event::Rescind(Rescind { offer_id: id.clone() }));
        }
    }

    /// Removes an offer that its framework accepts or declines.
    pub(in crate::core) fn take_answered_offer(&mut self, id: &OfferId) -> Option<OpenOffer> {
        let offer = self.remove_offer(id)?;
        self.frameworks.get_mut(&offer.framework_id)?.keeps_offers = false;
        Some(offer)
    }

    /// Rescinds an unanswered offer, which then counts as declined.
    pub(in crate::core) fn expire_offer(&mut self, id: &OfferId) {
        let Some(offer) = self.offers.get(id).cloned() else { return };
        if let Some(framework) =
            self.frameworks.get_mut(&offer.framework_id).filter(|it| !it.keeps_offers)
        {
            tracing::warn!(framework = %offer.framework_id, name = framework.info.name, "a framework does not answer its offers");
            framework.keeps_offers = true;
        }
        self.rescind(id);
        self.add_offer_filter(
            &offer.framework_id,
            &offer.agent_id,
            offer.role,
            offer.resources,
            None,
        );
    }

    /// A framework that asks for offers does not wait for those that are known to keep theirs.
    pub(in crate::core) fn rescind_kept_offers(&mut self, asking: &FrameworkId) {
        let keeping = self.frameworks.iter().filter(|(id, it)| it.keeps_offers && *id != asking);
        let offers: Vec<_> = keeping.flat_map(|(_, it)| it.offers.keys()).cloned().collect();
        offers.iter().for_each(|offer| self.rescind(offer));
    }

    /// Removes all offers to this framework. Does not inform the framework, since its connection
    /// has ended or will end.
    pub(in crate::core) fn remove_offers_to_framework(&mut self, framework: &FrameworkId) {
        let offers = self.frameworks.get(framework).map(|f| f.offers.clone()).unwrap_or_default();
        for offer_id in offers.keys() {
            self.remove_offer(offer_id);
        }
    }
}
