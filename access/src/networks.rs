//! Lists of IP networks from which the server believes a proxy's headers.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

/// The shortest prefix is that of `fc00::/7`, the largest private network. Any larger one has public addresses.
const MIN_PREFIX: u32 = 7;

/// Addresses and networks, written as `192.0.2.7,10.0.0.0/8,::1`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Networks(Vec<Network>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Network {
    first: IpAddr,
    prefix: u32,
}

impl Networks {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// An IPv4 address also matches in the form that an IPv6 socket reports.
    pub fn contains(&self, address: IpAddr) -> bool {
        let (bits, length) = left_aligned(address.to_canonical());
        self.0.iter().any(|network| {
            let (first, own_length) = left_aligned(network.first);
            length == own_length && (bits ^ first).leading_zeros() >= network.prefix
        })
    }
}

/// Returns the bits of an address, beginning at the highest bit, and their number.
fn left_aligned(address: IpAddr) -> (u128, u32) {
    match address {
        IpAddr::V4(address) => (u128::from(address.to_bits()) << 96, 32),
        IpAddr::V6(address) => (address.to_bits(), 128),
    }
}

impl FromStr for Networks {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parts = text.split(',').map(str::trim).filter(|part| !part.is_empty());
        parts.map(Network::parse).collect::<Result<_, _>>().map(Self)
    }
}

impl Network {
    fn parse(text: &str) -> Result<Self, String> {
        let malformed = || {
            format!("expected IP addresses or networks, such as 192.0.2.7,10.0.0.0/8, not {text:?}")
        };
        let (first, prefix) = text.split_once('/').map_or((text, None), |(a, b)| (a, Some(b)));
        let first = first.parse::<IpAddr>().map_err(|_| malformed())?.to_canonical();
        let (bits, length) = left_aligned(first);
        let prefix = prefix.map_or(Some(length), |prefix| prefix.parse().ok());
        let prefix = prefix.filter(|prefix| *prefix <= length).ok_or_else(malformed)?;
        if prefix < MIN_PREFIX || first.is_unspecified() {
            return Err(format!("expected only the addresses of the proxy, not {text}"));
        }
        // `10.1.2.3/8` may have been meant as one address.
        if bits.trailing_zeros() < 128 - prefix {
            return Err(format!("expected the first address of a network, not {text}"));
        }
        Ok(Self { first, prefix })
    }
}

impl fmt::Display for Networks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let written = |Network { first, prefix }: &Network| match left_aligned(*first).1 == *prefix
        {
            true => first.to_string(),
            false => format!("{first}/{prefix}"),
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
