//! A host's destination: `HOST`, `USER@HOST` or `ssh://USER@HOST:PORT`.

use std::num::NonZeroU16;

use super::is_word;

/// The parts of a destination.
#[derive(Debug)]
pub(crate) struct Destination<'a> {
    text: &'a str,
    user: Option<&'a str>,
    /// A name or an address, without brackets.
    pub(super) host: &'a str,
    port: Option<NonZeroU16>,
}

impl<'a> Destination<'a> {
    pub(crate) fn parse(text: &'a str) -> Result<Self, String> {
        let refuse = || {
            format!(
                "{text:?} is not a destination; expected one HOST, USER@HOST or \
                 ssh://USER@HOST:PORT"
            )
        };
        if !is_word(text, "@:/%+[]") {
            return Err(refuse());
        }
        let uri = text.strip_prefix("ssh://").map(|rest| rest.trim_end_matches('/'));
        let rest = uri.unwrap_or(text);
        let (user, rest) = rest.rsplit_once('@').map_or((None, rest), |it| (Some(it.0), it.1));
        let (host, port) = match rest.strip_prefix('[').and_then(|it| it.split_once(']')) {
            Some((host, "")) => (host, None),
            Some((host, rest)) => (host, Some(rest.strip_prefix(':').ok_or_else(refuse)?)),
            None => match rest.split_once(':') {
                // An IPv6 address has more colons.
                Some((host, port)) if !port.contains(':') => (host, Some(port)),
                Some(_) | None => (rest, None),
            },
        };
        if !is_word(host, ":%+") || user == Some("") {
            return Err(refuse());
        }
        let port = port.map(|port| {
            let port = port.parse().ok().filter(|_| uri.is_some());
            port.ok_or_else(|| {
                format!("{text:?}: a port is written as ssh://HOST:PORT, and is from 1 to 65535")
            })
        });
        Ok(Self { text, user, host, port: port.transpose()? })
    }

    /// The last arguments of `ssh` before its command.
    pub(crate) fn arguments(&self) -> Vec<String> {
        if !self.host.contains(':') && !self.text.contains('[') {
            return vec!["--".to_owned(), self.text.to_owned()];
        }
        // OpenSSH 9.2 takes an IPv6 address neither in a URI nor in brackets.
        let mut arguments = Vec::new();
        if let Some(port) = self.port {
            arguments.extend(["-p".to_owned(), port.to_string()]);
        }
        let user = self.user.map(|user| format!("{user}@")).unwrap_or_default();
        arguments.extend(["--".to_owned(), format!("{user}{}", self.host)]);
        arguments
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ssh_gets_a_destination_as_it_is_written_but_an_ipv6_address_bare() {
        for (text, expected) in [
            ("ada@rack1", "-- ada@rack1"),
            ("ssh://ada@rack1:2222", "-- ssh://ada@rack1:2222"),
            ("ssh://ada@[::1]:2222", "-p 2222 -- ada@::1"),
            ("[2001:db8::1]", "-- 2001:db8::1"),
            ("ada@2001:db8::1", "-- ada@2001:db8::1"),
        ] {
            assert_eq!(Destination::parse(text).expect(text).arguments().join(" "), expected);
        }
    }
}
