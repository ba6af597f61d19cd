//! The network interface with the service's address.
//!
//! It is a veth pair: systemd-resolved ignores the loopback interface and interfaces without a carrier. A bridge without
//! ports loses its carrier when udev sets its MAC address, and some kernels have no dummy devices.

use crate::DnsError;
use nix::net::if_::if_nametoindex;
use rtnetlink::packet_route::address::AddressScope;
use rtnetlink::{AddressMessageBuilder, Handle, LinkUnspec, LinkVeth};
use std::error::Error;
use std::net::IpAddr;

pub const NAME: &str = "mesoform-dns";
const PEER: &str = "mesoform-dns-p";

type Cause = Box<dyn Error + Send + Sync>;

pub fn exists() -> bool {
    if_nametoindex(NAME).is_ok()
}

pub async fn create(address: IpAddr) -> Result<(), DnsError> {
    let create = async {
        let netlink = connect()?;
        if !exists() {
            netlink.link().add(LinkVeth::new(NAME, PEER).build()).execute().await?;
        }
        let prefix = if address.is_ipv4() { 32 } else { 128 };
        let message = AddressMessageBuilder::<IpAddr>::new().address(address, prefix);
        // The kernel may use a global address as the source of other traffic, and systemd-resolved ignores interfaces
        // that have only the scopes `link` and `host`.
        let message = message.ifindex(if_nametoindex(NAME)?).scope(AddressScope::Site);
        netlink.address().replace(message.build()).execute().await?;
        for name in [PEER, NAME] {
            let link = LinkUnspec::new_with_ifindex(if_nametoindex(name)?).up().build();
            netlink.link().set(link).execute().await?;
        }
        Ok(())
    };
    create.await.map_err(failed("created"))
}

pub async fn remove() -> Result<(), DnsError> {
    let Ok(index) = if_nametoindex(NAME) else { return Ok(()) };
    let remove = async { Ok(connect()?.link().del_ifindex(index).execute().await?) };
    remove.await.map_err(failed("removed"))
}

fn connect() -> Result<Handle, Cause> {
    let (connection, handle, _) = rtnetlink::new_connection()?;
    tokio::spawn(connection);
    Ok(handle)
}

fn failed(action: &'static str) -> impl FnOnce(Cause) -> DnsError {
    move |cause| DnsError::Interface { name: NAME, action, cause: cause.to_string() }
}
