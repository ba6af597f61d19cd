//! VMware's network card vmxnet3 computes wrong checksums for TCP inside VXLAN, so the kernel must do that there.

use mesoform_subnets::VXLAN_INTERFACE;
use nix::libc;
use std::io;
use std::net::UdpSocket;
use std::os::fd::AsRawFd as _;

const FAULTY_DRIVER: &str = "vmxnet3";
/// `ETHTOOL_STXCSUM` in `linux/ethtool.h`.
const SET_CHECKSUM_OFFLOAD: u32 = 0x17;

pub fn has_faulty_card() -> bool {
    let cards = std::fs::read_dir("/sys/class/net").into_iter().flatten().flatten();
    let mut drivers = cards.filter_map(|card| card.path().join("device/driver").read_link().ok());
    drivers.any(|driver| driver.ends_with(FAULTY_DRIVER))
}

/// As `ethtool --offload mesoform-vxlan tx off`.
pub fn switch_off() -> io::Result<()> {
    let socket = UdpSocket::bind("0.0.0.0:0")?;
    let mut command = [SET_CHECKSUM_OFFLOAD, 0];
    let mut name = [0; libc::IFNAMSIZ];
    name.iter_mut().zip(VXLAN_INTERFACE.bytes()).for_each(|(to, from)| *to = from as libc::c_char);
    let data = libc::__c_anonymous_ifr_ifru { ifru_data: command.as_mut_ptr().cast() };
    let mut request = libc::ifreq { ifr_name: name, ifr_ifru: data };
    // SAFETY: the request has a name that ends with a zero, and points to a `struct ethtool_value`.
    let result =
        unsafe { libc::ioctl(socket.as_raw_fd(), libc::SIOCETHTOOL as _, &raw mut request) };
    if result < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
}
