//! Lists of IP networks from which the server believes a proxy's headers.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use ipnet::IpNet;

/// The shortest prefix is that of `fc00::/7`, the largest private network. Any larger one has public addresses.
const MIN_PREFIX: u8 = 7;

/// Addresses and networks, written as `192.0.2.7,10.0.0.0/8,::1`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Networks(Vec<IpNet>);

impl Networks {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// An IPv4 address also matches in the form that an IPv6 socket reports.
    pub fn contains(&self, address: IpAddr) -> bool {
        let address = address.to_canonical();
        self.0.iter().any(|network| network.contains(&address))
    }
}

impl FromStr for Networks {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parts = text.split(',').map(str::trim).filter(|part| !part.is_empty());
        parts.map(parse_network).collect::<Result<_, _>>().map(Self)
    }
}

/// Unlike the parser of [`IpNet`], this also accepts a single address.
fn parse_network(text: &str) -> Result<IpNet, String> {
    let malformed =
        || format!("expected IP addresses or networks, such as 192.0.2.7,10.0.0.0/8, not {text:?}");
    let (first, prefix) = text.split_once('/').map_or((text, None), |(a, b)| (a, Some(b)));
    let first = first.parse::<IpAddr>().map_err(|_| malformed())?.to_canonical();
    let network = match prefix {
        Some(prefix) => {
            let prefix = prefix.parse().map_err(|_| malformed())?;
            IpNet::new(first, prefix).map_err(|_| malformed())?
        }
        None => IpNet::from(first),
    };
    if network.prefix_len() < MIN_PREFIX || first.is_unspecified() {
        return Err(format!("expected only the addresses of the proxy, not {text}"));
    }
    // `10.1.2.3/8` may have been meant as one address.
    if network.network() != first {
        return Err(format!("expected the first address of a network, not {text}"));
    }
    Ok(network)
}

impl fmt::Display for Networks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let written = |network: &IpNet| {
            if network.prefix_len() == network.max_prefix_len() {
                network.addr().to_string()
            } else {
                network.to_string()
            }
        };
        f.write_str(&self.0.iter().map(written).collect::<Vec<_>>().join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_matches_networks_of_its_own_family() {
        let networks: Networks = "192.0.2.7, 10.16.0.0/12,fc00::/7,::1".parse().unwrap();
        assert_eq!(networks.to_string(), "192.0.2.7,10.16.0.0/12,fc00::/7,::1");
        let contains = |address: &str| networks.contains(address.parse().unwrap());
        for inside in ["192.0.2.7", "::ffff:192.0.2.7", "10.31.255.255", "fd12::1", "::1"] {
            assert!(contains(inside), "{inside}");
        }
        for outside in ["192.0.2.6", "10.32.0.0", "a10::", "252.0.0.1", "127.0.0.1", "::2"] {
            assert!(!contains(outside), "{outside}");
        }
        assert!("".parse::<Networks>().unwrap().is_empty());
    }

    #[test]
    fn names_and_networks_with_strangers_are_refused() {
        let texts = "proxy * 10.0.0.1:80 10.0.0.0/ 10.0.0.0/33 10.1.2.3/8 0.0.0.0 0.0.0.0/0 ::/0 128.0.0.0/1";
        for text in texts.split(' ') {
            assert!(text.parse::<Networks>().unwrap_err().contains(text), "{text}");
        }
    }
}
