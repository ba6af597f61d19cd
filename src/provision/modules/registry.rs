//! The table of all modules, and lookup by name.

use crate::{Module, modules};

/// All modules.
pub const ALL: &[&dyn Module] = &[
    &modules::acl::Acl,
    &modules::alternatives::Alternatives,
    &modules::apache2_module::Apache2Module,
    &modules::apt::Apt,
    &modules::apt_key::AptKey,
    &modules::apt_repository::AptRepository,
    &modules::archive::Archive,
    &modules::assemble::Assemble,
    &modules::async_status::AsyncStatus,
    &modules::authorized_key::AuthorizedKey,
    &modules::blockinfile::BlockInFile,
    &modules::capabilities::Capabilities,
    &modules::command::Command,
    &modules::command::Raw,
    &modules::command::Script,
    &modules::command::Shell,
    &modules::copy::Copy,
    &modules::cron::Cron,
    &modules::deb822_repository::Deb822Repository,
    &modules::debconf::Debconf,
    &modules::debconf::DpkgSelections,
    &modules::dnf::Dnf,
    &modules::docker::Docker,
    &modules::docker_compose::DockerCompose,
    &modules::docker_container::DockerContainer,
    &modules::docker_image::DockerImage,
    &modules::docker_image::DockerLogin,
    &modules::docker_info::DockerContainerInfo,
    &modules::docker_info::DockerImageInfo,
    &modules::docker_network::DockerNetwork,
    &modules::docker_network::DockerVolume,
    &modules::expect::Expect,
    &modules::file::File,
    &modules::filesystem::Filesystem,
    &modules::find::Find,
    &modules::firewalld::Firewalld,
    &modules::get_url::GetUrl,
    &modules::getent::Getent,
    &modules::git::Git,
    &modules::group::Group,
    &modules::hostname::Hostname,
    &modules::htpasswd::Htpasswd,
    &modules::ini_file::IniFile,
    &modules::iptables::Iptables,
    &modules::known_hosts::KnownHosts,
    &modules::lineinfile::LineInFile,
    &modules::locale_gen::LocaleGen,
    &modules::lvg::Lvg,
    &modules::lvol::Lvol,
    &modules::modprobe::Modprobe,
    &modules::mount::Mount,
    &modules::mysql_db::MysqlDb,
    &modules::mysql_user::MysqlUser,
    &modules::mysql_variables::MysqlVariables,
    &modules::npm::Gem,
    &modules::npm::Npm,
    &modules::openssh_keypair::OpensshKeypair,
    &modules::openssl_csr::OpensslCsr,
    &modules::openssl_dhparam::OpensslDhParam,
    &modules::openssl_privatekey::OpensslPrivateKey,
    &modules::openssl_publickey::OpensslPublicKey,
    &modules::apk_zypper_pacman::Apk,
    &modules::apk_zypper_pacman::Pacman,
    &modules::apk_zypper_pacman::Zypper,
    &modules::package::Package,
    &modules::package_facts::PackageFacts,
    &modules::package_facts::ServiceFacts,
    &modules::pam_limits::PamLimits,
    &modules::parted::Parted,
    &modules::ping::Ping,
    &modules::pip::Pip,
    &modules::postgresql_db::PostgresqlDb,
    &modules::postgresql_ext::PostgresqlExt,
    &modules::postgresql_privs::PostgresqlPrivs,
    &modules::postgresql_user::PostgresqlUser,
    &modules::replace::Replace,
    &modules::rpm_key::RpmKey,
    &modules::selinux::Seboolean,
    &modules::selinux::Sefcontext,
    &modules::selinux::Selinux,
    &modules::selinux::SelinuxPermissive,
    &modules::seport::Seport,
    &modules::service::Service,
    &modules::setup::Setup,
    &modules::slurp::Slurp,
    &modules::stat::Stat,
    &modules::supervisorctl::Supervisorctl,
    &modules::synchronize::Synchronize,
    &modules::sysctl::Sysctl,
    &modules::systemd::Systemd,
    &modules::tempfile::TempFile,
    &modules::timezone::Timezone,
    &modules::ufw::Ufw,
    &modules::unarchive::Unarchive,
    &modules::uri::Uri,
    &modules::user::User,
    &modules::wait_for::WaitFor,
    &modules::x509_certificate::X509Certificate,
    &modules::x509_certificate_info::X509CertificateInfo,
    &modules::yum_repository::YumRepository,
];

/// The module with this name. The name may start with an Ansible collection: `ansible.builtin.apt`.
pub fn find(name: &str) -> Option<&'static dyn Module> {
    let short = short_name(name)?;
    ALL.iter().copied().find(|module| module.names().contains(&short))
}

/// The names of all modules.
pub fn names() -> impl Iterator<Item = &'static str> {
    ALL.iter().flat_map(|module| module.names().iter().copied())
}

/// The module's name without its collection. `None` if [`ALL`] has no modules of the collection.
fn short_name(name: &str) -> Option<&str> {
    const COLLECTIONS: &[&str] = &[
        "ansible.builtin.",
        "ansible.legacy.",
        "ansible.mysql.",
        "ansible.posix.",
        "community.crypto.",
        "community.docker.",
        "community.general.",
        "community.mysql.",
        "community.postgresql.",
    ];
    if !name.contains('.') {
        return Some(name);
    }
    COLLECTIONS.iter().find_map(|collection| name.strip_prefix(collection))
}
