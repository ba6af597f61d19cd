use crate::core::Core;
use mesoform_mesos::scheduler::{Event, Rescind};
use mesoform_mesos::{AgentId, FrameworkId};

impl Core {
    /// Removes all offers with resources of this agent, and informs the frameworks.
    pub(in crate::core) fn withdraw_offers_of_agent(&mut self, agent: &AgentId) {
        let offers = self.agents.get(agent).map(|a| a.offers.clone()).unwrap_or_default();
        for offer_id in offers {
            if let Some(offer) = self.remove_offer(&offer_id) {
                self.send_event(&offer.framework_id, Event::Rescind(Rescind { offer_id }));
            }
        }
    }

    /// Removes all offers to this framework. Does not inform the framework, since its connection
    /// has ended or will end.
    pub(in crate::core) fn remove_offers_to_framework(&mut self, framework: &FrameworkId) {
        let offers = self.frameworks.get(framework).map(|f| f.offers.clone()).unwrap_or_default();
        for offer_id in offers {
            self.remove_offer(&offer_id);
        }
    }
}
