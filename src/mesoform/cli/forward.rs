use super::ApiOptions;
use clap::Args;
use std::str::FromStr;

const EXAMPLES: &str = "\
Examples:
  mesoform app forward shop/db 5432          127.0.0.1:5432 leads to port 5432 of the database
  mesoform app forward shop/db 15432:5432    the same from the local port 15432
  mesoform app forward 3f2a1b9c 0:80 0:9229  two ports of one instance, from any free ports

The ports need not be published. The command runs until Ctrl-C.";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct ForwardArgs {
    /// Id of an app, or id or short name of an instance
    pub id: String,
    /// A TCP port of the instance, after the port on 127.0.0.1 if that differs; 0 is any free one
    #[arg(required = true, value_name = "[LOCAL:]PORT")]
    pub ports: Vec<PortMapping>,
    #[command(flatten)]
    pub api: ApiOptions,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PortMapping {
    /// 0: any free port.
    pub local: u16,
    pub remote: u16,
}

impl FromStr for PortMapping {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.ends_with("/udp") {
            return Err("only TCP can be forwarded");
        }
        let text = text.strip_suffix("/tcp").unwrap_or(text);
        let (local, remote) = match text.split(':').collect::<Vec<_>>()[..] {
            [port] => (port, port),
            // As with kubectl.
            ["", remote] => ("0", remote),
            [local, remote] | ["127.0.0.1" | "localhost", local, remote] => (local, remote),
            _ => return Err("expected PORT or LOCAL:PORT; the local address is always 127.0.0.1"),
        };
        match (local.parse(), remote.parse()) {
            (Ok(local), Ok(remote @ 1..)) => Ok(Self { local, remote }),
            _ => Err("expected PORT or LOCAL:PORT, with ports from 1 to 65535"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mapping_has_two_ports_and_no_other_address() {
        let parse = |text: &str| text.parse().map(|PortMapping { local, remote }| (local, remote));
        assert_eq!(parse("5432"), Ok((5432, 5432)));
        assert_eq!([parse("8:80/tcp"), parse("127.0.0.1:8:80")], [Ok((8, 80)); 2]);
        assert_eq!([parse("0:80"), parse(":80")], [Ok((0, 80)); 2]);
        for text in ["", "0", "80:", "80:0", "65536", "http", "53/udp", "0.0.0.0:8:80", "8:db:80"] {
            assert!(parse(text).is_err(), "{text}");
        }
    }
}
