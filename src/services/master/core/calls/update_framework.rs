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
        framework.info = info;
        framework.suppressed = Suppressed(update.suppressed_roles.into_iter().collect());
        self.allocate_soon();
        Ok(())
    }
}
