//! Fakes of programs that would change the machine. They are embedded in the test binary, so that a
//! missing script file cannot make a test run the real program.

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;

/// The name and the content of a script.
type Script = (&'static str, &'static str);

/// Programs of Debian and of other systems.
pub const PROGRAMS: &[Script] = &[
    ("apk", include_str!("programs/apk")),
    ("blkid", include_str!("programs/blkid")),
    ("crontab", include_str!("programs/crontab")),
    ("debconf-get-selections", include_str!("programs/debconf-get-selections")),
    ("debconf-set-selections", include_str!("programs/debconf-set-selections")),
    ("debconf-show", include_str!("programs/debconf-show")),
    ("dpkg", include_str!("programs/dpkg")),
    ("gem", include_str!("programs/gem")),
    ("getcap", include_str!("programs/getcap")),
    ("getfacl", include_str!("programs/getfacl")),
    ("iptables", include_str!("programs/iptables")),
    ("logged-program", include_str!("programs/logged-program")),
    ("lvm-tool", include_str!("programs/lvm-tool")),
    ("mkfs.ext4", include_str!("programs/mkfs.ext4")),
    ("mkfs.xfs", include_str!("programs/mkfs.xfs")),
    ("modprobe", include_str!("programs/modprobe")),
    ("npm", include_str!("programs/npm")),
    ("parted", include_str!("programs/parted")),
    ("pip3", include_str!("programs/pip3")),
    ("setcap", include_str!("programs/setcap")),
    ("setfacl", include_str!("programs/setfacl")),
    ("supervisorctl", include_str!("programs/supervisorctl")),
    ("sysctl", include_str!("programs/sysctl")),
    ("ufw", include_str!("programs/ufw")),
    ("update-alternatives", include_str!("programs/update-alternatives")),
    ("wipefs", include_str!("programs/wipefs")),
];

/// Package managers.
pub const PACKAGES: &[Script] = &[
    ("apt-cache", include_str!("packages/apt-cache")),
    ("apt-mark", include_str!("packages/apt-mark")),
    ("dpkg", include_str!("packages/dpkg")),
    ("dpkg-deb", include_str!("packages/dpkg-deb")),
    ("dpkg-query", include_str!("packages/dpkg-query")),
    ("package-manager", include_str!("packages/package-manager")),
    ("pacman", include_str!("packages/pacman")),
    ("rpm", include_str!("packages/rpm")),
];

/// `apache2ctl`, `a2enmod` and `a2dismod`.
pub const APACHE: &[Script] = &[("apache2", include_str!("apache/apache2"))];

/// The clients of MySQL and PostgreSQL.
pub const DATABASES: &[Script] =
    &[("mariadb", include_str!("databases/mariadb")), ("psql", include_str!("databases/psql"))];

/// The client of Docker, for `docker compose`.
pub const DOCKER: &[Script] = &[("docker", include_str!("docker/docker"))];

/// Programs of hosts with SELinux and firewalld.
pub const RED_HAT: &[Script] = &[
    ("chcon", include_str!("redhat/chcon")),
    ("firewall-cmd", include_str!("redhat/firewall-cmd")),
    ("getsebool", include_str!("redhat/getsebool")),
    ("restorecon", include_str!("redhat/restorecon")),
    ("semanage", include_str!("redhat/semanage")),
    ("setsebool", include_str!("redhat/setsebool")),
    ("stat", include_str!("redhat/stat")),
];

/// Each fake with the names of its symlinks. The symlinks of the fakes in `programs/` also exist in
/// that folder, for `ask_ansible.py`.
const LINKS: &[(&str, &[&str])] = &[
    ("apache2", &["apache2ctl", "a2enmod", "a2dismod"]),
    (
        "logged-program",
        &[
            "addgroup",
            "adduser",
            "chage",
            "chpasswd",
            "delgroup",
            "groupadd",
            "groupdel",
            "groupmod",
            "lchage",
            "lgroupadd",
            "lgroupdel",
            "lgroupmod",
            "luseradd",
            "luserdel",
            "lusermod",
            "mount",
            "service",
            "systemctl",
            "tune2fs",
            "umount",
            "useradd",
            "userdel",
            "usermod",
            "xfs_admin",
        ],
    ),
    ("iptables", &["ip6tables"]),
    (
        "lvm-tool",
        &[
            "lvchange", "lvcreate", "lvextend", "lvm", "lvreduce", "lvremove", "lvresize", "lvs",
            "pvchange", "pvcreate", "pvresize", "pvs", "vgchange", "vgcreate", "vgextend",
            "vgreduce", "vgremove", "vgs",
        ],
    ),
    ("mariadb", &["mariadb-dump"]),
    ("package-manager", &["apt-get", "dnf", "zypper"]),
    ("psql", &["pg_dump"]),
];

/// Writes the programs to a folder.
pub fn write(programs: &[Script], folder: &Path) {
    for (name, script) in programs {
        let path = folder.join(name);
        fs::write(&path, script).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
        let links = LINKS.iter().filter(|(target, _)| target == name);
        for link in links.flat_map(|(_, links)| *links) {
            symlink(name, folder.join(link)).unwrap();
        }
    }
}
