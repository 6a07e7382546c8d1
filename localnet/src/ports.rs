//! Free ports for a network's peers.
//!
//! They are below the range of ephemeral ports. Otherwise an outgoing connection of any program could take a
//! stopped peer's port, and the peer could not restart.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};

use crate::error::LocalnetError;
use crate::settings::Transport;

/// Finds distinct ports that are free for TCP and UDP on loopback, and not in `reserved`.
pub fn free(count: usize, reserved: &BTreeSet<u16>) -> Result<Vec<u16>, LocalnetError> {
    let range = PORT_MIN..port_end();
    let mut found = Vec::with_capacity(count);
    let mut last = None;
    for _ in 0..ATTEMPTS_PER_PORT * count {
        if found.len() == count {
            break;
        }
        let random = getrandom::u32().map_err(|_| LocalnetError::NoRandomness)?;
        let port = range.start + (random % u32::from(range.end - range.start)) as u16;
        if found.contains(&port) || reserved.contains(&port) {
            continue;
        }
        match check_free(port, Transport::Both) {
            Ok(()) => found.push(port),
            Err(error) => last = Some(error),
        }
    }
    if found.len() < count {
        let reason = last.map_or_else(String::new, |error| error.to_string());
        return Err(LocalnetError::NoPorts { expected: count, got: found.len(), reason });
    }
    Ok(found)
}

/// Checks that a port on loopback is free for this transport.
pub(crate) fn check_free(port: u16, transport: Transport) -> io::Result<()> {
    if transport != Transport::Quic {
        TcpListener::bind((Ipv4Addr::LOCALHOST, port))?;
    }
    if transport != Transport::Tcp {
        UdpSocket::bind((Ipv4Addr::LOCALHOST, port))?;
    }
    Ok(())
}

/// The lowest port to use; lower ones are often in use or need privileges.
const PORT_MIN: u16 = 10_000;
/// The start of the ephemeral range if the system does not report it: Linux's default.
const EPHEMERAL_MIN: u16 = 32_768;
/// The number of random ports to try for each port needed. If half of all ports are in use, so many attempts fail with
/// a probability of 1 in 4,096.
const ATTEMPTS_PER_PORT: usize = 12;

/// The end of the range of ports to use: the start of the ephemeral range. If that leaves fewer than 2,000 ports,
/// ephemeral ports are used too.
fn port_end() -> u16 {
    let range = fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range").unwrap_or_default();
    let ephemeral_min = range.split_whitespace().next().and_then(|text| text.parse().ok()).unwrap_or(EPHEMERAL_MIN);
    if ephemeral_min < PORT_MIN + 2_000 { u16::MAX } else { ephemeral_min }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_are_different_and_can_be_bound() {
        let ports = free(40, &BTreeSet::new()).expect("there are enough free ports");
        assert_eq!(ports.iter().collect::<BTreeSet<_>>().len(), 40);
        let bound = ports.iter().filter(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, **port)).is_ok()).count();
        assert!(bound >= 38, "only {bound} of 40 ports are free, but other programs may take at most two");
        assert!(ports.iter().all(|port| *port >= PORT_MIN));
    }

    #[test]
    fn the_error_for_too_few_ports_tells_why() {
        let all = (PORT_MIN..=u16::MAX).collect();
        let error = free(2, &all).expect_err("all ports are reserved").to_string();
        assert_eq!(error, "found only 0 free ports, but 2 are needed");
        let in_use = LocalnetError::NoPorts { expected: 2, got: 1, reason: "Address in use".to_owned() }.to_string();
        assert_eq!(in_use, "found only 1 free ports, but 2 are needed: Address in use");
    }
}
