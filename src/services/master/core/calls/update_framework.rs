use crate::core::framework::Suppressed;
use crate::core::{Core, Refusal};
use mesoform_mesos::FrameworkId;
use mesoform_mesos::scheduler::UpdateFramework;

impl Core {
    /// UPDATE_FRAMEWORK: applies the fields that a framework may change.
    pub(super) fn update_framework(
        &mut self,
        id: &FrameworkId,
        update: UpdateFramework,
    ) -> Result<(), Refusal> {
        let mut info = update.framework_info;
        info.id = Some(id.clone());
        self.check_framework_info(&info).map_err(Refusal::InvalidFrameworkInfo)?;
        let framework = self.frameworks.get_mut(id).ok_or(Refusal::UnknownFramework)?;
        if info.checkpoint.unwrap_or(false) != framework.info.checkpoint.unwrap_or(false) {
            return Err(Refusal::InvalidFrameworkInfo("'checkpoint' cannot be changed".to_owned()));
        }
        let (roles, offers) = (info.effective_roles(), framework.offers.clone());
        framework.info = info;
        framework.suppressed = Suppressed(update.suppressed_roles.into_iter().collect());
        for offer in offers.keys() {
            if self.offers.get(offer).is_some_and(|offer| !roles.contains(&offer.role)) {
                self.rescind(offer);
            }
        }
        self.report_ignored_framework_fields(id);
        self.publish_framework("FRAMEWORK_UPDATED", id);
        self.offer_all_agents(id);
        Ok(())
    }
}
