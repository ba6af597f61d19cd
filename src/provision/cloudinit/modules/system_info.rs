//! `system_info`: defaults for other modules, which usually are in the `cloud.cfg` of an image.

use crate::fields::Fields;
use crate::yaml::Node;

#[derive(Default)]
pub struct SystemInfo<'a> {
    pub default_user: Option<&'a Node>,
    pub ntp_client: Option<String>,
}

pub fn read<'a>(fields: &mut Fields<'a>) -> SystemInfo<'a> {
    let Some(mut fields) = fields.mapping("system_info") else { return SystemInfo::default() };
    let info = SystemInfo {
        default_user: fields.node("default_user"),
        ntp_client: fields.text("ntp_client"),
    };
    for key in ["distro", "ssh_svcname"] {
        fields.ignored(key, "mesoform finds it on the host");
    }
    for key in ["paths", "network"] {
        fields.ignored(key, "it configures cloud-init itself");
    }
    fields.unsupported("package_mirrors", "use primary and security below apt");
    fields.finish();
    info
}
