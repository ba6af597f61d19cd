//! Links to the ports of instances. Each gets a host name `SECRET.localhost`, which browsers resolve to
//! loopback. So its pages have their own origin and cookies, and other pages cannot guess its address.

use super::random_secret;
use mesoform_api::Route as _;
use mesoform_api::routes::Connect;
use serde::Deserialize;
use std::collections::VecDeque;

/// Above this number, the oldest link stops working.
const MAX_LINKS: usize = 1024;

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct InstancePort {
    task: String,
    port: u16,
}

/// Host names with their targets, oldest first.
#[derive(Default)]
pub struct Links(VecDeque<(String, InstancePort)>);

impl InstancePort {
    pub fn connect_path(&self) -> String {
        Connect.call().with("task", &self.task).with("port", self.port).target
    }
}

impl Links {
    pub fn host_for(&mut self, target: InstancePort) -> String {
        if let Some((host, _)) = self.0.iter().find(|(_, known)| *known == target) {
            return host.clone();
        }
        if self.0.len() >= MAX_LINKS {
            self.0.pop_front();
        }
        let host = format!("{}.localhost", random_secret());
        self.0.push_back((host.clone(), target));
        host
    }

    /// The target of the request with this head. Browsers use a connection for only one host name.
    pub fn target_of(&self, head: &[u8]) -> Option<InstancePort> {
        let head = String::from_utf8_lossy(head);
        let mut headers = head.lines().skip(1).take_while(|line| !line.is_empty());
        let host = headers.find_map(|line| {
            let (name, value) = line.split_once(':')?;
            value.trim().split(':').next().filter(|_| name.eq_ignore_ascii_case("host"))
        })?;
        self.0.iter().find(|(name, _)| name == host).map(|(_, target)| target.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_port_keeps_a_host_name_of_its_own() {
        let mut links = Links::default();
        let target = |port| InstancePort { task: "web".into(), port };
        let [first, second, again] = [1, 2, 1].map(|port| links.host_for(target(port)));
        assert!(first == again && first != second);
        let head = format!("GET / HTTP/1.1\r\nAccept: */*\r\nHOST: {second}:7\r\n\r\n");
        assert_eq!(links.target_of(head.as_bytes()), Some(target(2)));
        let in_body = format!("POST / HTTP/1.0\r\n\r\nHost: {second}:7\r\n");
        assert_eq!(links.target_of(in_body.as_bytes()), None);
    }
}
