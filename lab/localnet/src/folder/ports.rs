//! Free ports for a network's nodes.
//!
//! The ports are below the range of ephemeral ports. Otherwise an outgoing connection of any
//! program could take a stopped node's port, and the node could not restart.
//!
//! A chosen port is not bound until its node starts. All processes of a user therefore take ports
//! from one shared counter, so that networks that are created at the same time get different ports.
//!
//! Ports that browsers refuse are left out.

use std::collections::BTreeSet;
use std::net::{IpAddr, TcpListener, UdpSocket};
use std::os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::{fs, io};

use crate::description::LOOPBACK;
use crate::description::settings::Transport;
use crate::error::LocalnetError;

/// Finds distinct ports that are free for TCP and UDP on loopback, and not in `reserved`.
pub fn free(count: usize, reserved: &BTreeSet<u16>) -> Result<Vec<u16>, LocalnetError> {
    let range = PORT_MIN..port_end();
    let counter = lock_counter();
    let mut next = match counter.as_ref().and_then(read_counter) {
        Some(next) => next,
        None => getrandom::u32().map_err(|_| LocalnetError::NoRandomness)?,
    };
    let mut found = Vec::with_capacity(count);
    let mut last = None;
    for _ in range.clone() {
        if found.len() == count {
            break;
        }
        let port = range.start + (next % u32::from(range.end - range.start)) as u16;
        next = next.wrapping_add(1);
        if found.contains(&port) || reserved.contains(&port) || is_blocked(port) {
            continue;
        }
        match check_free(LOOPBACK, port, Transport::Both) {
            Ok(()) => found.push(port),
            Err(error) => last = Some(error),
        }
    }
    if let Some(counter) = counter {
        // Ignore an error: the chosen ports are usable even if the counter is not saved.
        let _ = counter.write_all_at(&next.to_le_bytes(), 0);
    }
    if found.len() < count {
        let reason = last.map_or_else(String::new, |error| error.to_string());
        return Err(LocalnetError::NoPorts { expected: count, got: found.len(), reason });
    }
    Ok(found)
}

/// Whether browsers and `fetch` refuse to connect to a port.
pub fn is_blocked(port: u16) -> bool {
    BLOCKED.contains(&port)
}

/// The "bad ports" of the Fetch standard, section "Port blocking".
const BLOCKED: [u16; 82] = [
    1, 7, 9, 11, 13, 15, 17, 19, 20, 21, 22, 23, 25, 37, 42, 43, 53, 69, 77, 79, 87, 95, 101, 102,
    103, 104, 109, 110, 111, 113, 115, 117, 119, 123, 135, 137, 139, 143, 161, 179, 389, 427, 465,
    512, 513, 514, 515, 526, 530, 531, 532, 540, 548, 554, 556, 563, 587, 601, 636, 989, 990, 993,
    995, 1719, 1720, 1723, 2049, 3659, 4045, 4190, 5060, 5061, 6000, 6566, 6665, 6666, 6667, 6668,
    6669, 6679, 6697, 10080,
];

/// Opens the file with the counter, and waits for its lock. `None` if there is no usable temporary
/// directory.
fn lock_counter() -> Option<fs::File> {
    let user = nix::unistd::getuid().as_raw();
    let mut options = fs::OpenOptions::new();
    options
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .mode(0o600)
        .custom_flags(nix::libc::O_NOFOLLOW);
    let file = options.open(std::env::temp_dir().join(format!("synod-ports-{user}"))).ok()?;
    // Refuse another user's file, because that user could hold its lock for ever.
    file.metadata().ok().filter(|metadata| metadata.uid() == user)?;
    file.lock().ok().map(|()| file)
}

fn read_counter(file: &fs::File) -> Option<u32> {
    let mut bytes = [0; 4];
    file.read_exact_at(&mut bytes, 0).ok().map(|()| u32::from_le_bytes(bytes))
}

/// Checks that a port of this machine is free for this transport.
pub(crate) fn check_free(ip: IpAddr, port: u16, transport: Transport) -> io::Result<()> {
    if transport != Transport::Quic {
        TcpListener::bind((ip, port))?;
    }
    if transport != Transport::Tcp {
        UdpSocket::bind((ip, port))?;
    }
    Ok(())
}

/// Checks that an API port which the user has chosen is free.
pub(crate) fn check_fixed(port: u16) -> Result<(), LocalnetError> {
    check_free(LOOPBACK, port, Transport::Tcp)
        .map_err(|error| LocalnetError::PortInUse { port, reason: error.to_string() })
}

/// The lowest port to use; lower ones are often in use or need privileges.
const PORT_MIN: u16 = 10_000;
/// The start of the ephemeral range if the system does not report it: Linux's default.
const EPHEMERAL_MIN: u16 = 32_768;

/// The end of the range of ports to use: the start of the ephemeral range. If that leaves fewer
/// than 2,000 ports, ephemeral ports are used too.
fn port_end() -> u16 {
    let range = fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range").unwrap_or_default();
    let ephemeral_min =
        range.split_whitespace().next().and_then(|text| text.parse().ok()).unwrap_or(EPHEMERAL_MIN);
    if ephemeral_min < PORT_MIN + 2_000 { u16::MAX } else { ephemeral_min }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_are_different_and_can_be_bound() {
        let ports = free(40, &BTreeSet::new()).expect("there are enough free ports");
        assert_eq!(ports.iter().collect::<BTreeSet<_>>().len(), 40);
        let bound =
            ports.iter().filter(|port| TcpListener::bind((LOOPBACK, **port)).is_ok()).count();
        assert!(
            bound >= 38,
            "only {bound} of 40 ports are free, but other programs may take at most two"
        );
        assert!(ports.iter().all(|port| *port >= PORT_MIN));
    }

    #[test]
    fn networks_that_are_created_at_the_same_time_get_different_ports() {
        let threads = [(); 4].map(|()| std::thread::spawn(|| free(200, &BTreeSet::new())));
        let ports = threads
            .into_iter()
            .flat_map(|thread| thread.join().expect("no panic").expect("free ports"));
        assert_eq!(ports.collect::<BTreeSet<_>>().len(), 800);
    }

    #[test]
    fn a_port_that_browsers_refuse_is_not_taken_even_if_it_is_the_last() {
        let others = (PORT_MIN..=u16::MAX).filter(|port| *port != 10_080).collect();
        assert!(matches!(free(1, &others), Err(LocalnetError::NoPorts { got: 0, .. })));
    }

    #[test]
    fn the_error_for_too_few_ports_tells_why() {
        let all = (PORT_MIN..=u16::MAX).collect();
        let error = free(2, &all).expect_err("all ports are reserved").to_string();
        assert_eq!(error, "found only 0 free ports, but 2 are needed");
        let in_use =
            LocalnetError::NoPorts { expected: 2, got: 1, reason: "Address in use".to_owned() }
                .to_string();
        assert_eq!(in_use, "found only 1 free ports, but 2 are needed: Address in use");
    }
}
