//! Reads a file of hosts. Each line begins with a destination for `ssh`. These optional words
//! follow in any order: a number of nodes, a region, `name=NAME`, `address=IP`, `folder=PATH` and
//! `program=PATH`.

mod destination;
pub(super) mod folder;
mod words;

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use synod_node::config::ConfigError;
use synod_scenario::input;
use synod_scenario::network::built_in_regions;

pub(super) use self::destination::Destination;
use crate::description::settings::{self, NODES_MAX};
use crate::error::LocalnetError;

/// A machine, as one line of the file describes it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Host {
    /// The machine's name in tables and faults.
    pub name: String,
    /// What `ssh` connects to.
    pub destination: String,
    /// The number of nodes on this host. Hosts without a number share the remaining nodes.
    pub nodes: Option<usize>,
    /// The region that determines the latencies of the host's links.
    pub region: Option<String>,
    /// The address at which the host's nodes listen. By default, the address at which `ssh` reached
    /// the host.
    pub address: Option<IpAddr>,
    /// The folder on the host's own disk for the program and the nodes' files. The path may contain
    /// variables, such as `$USER`.
    pub folder: Option<String>,
    /// The local program file to copy to the host. By default, the running program.
    pub program: Option<PathBuf>,
}

impl Host {
    /// Reads the hosts in a file.
    pub fn load_all(path: &Path) -> Result<Vec<Self>, LocalnetError> {
        let bytes = input::read(path, FILE_BYTES_MAX)
            .map_err(|source| ConfigError::Read { path: path.to_owned(), source })?;
        parse(&settings::decode(path, &bytes)?)
            .map_err(|reason| LocalnetError::Toml { path: path.to_owned(), reason })
    }

    /// Whether the host is the machine that runs the command, and so needs no SSH.
    pub(crate) fn is_local(&self) -> bool {
        self.destination.eq_ignore_ascii_case("localhost")
    }

    /// Whether the line asks for nothing but a number of nodes on this machine.
    pub(super) fn is_plainly_local(&self) -> bool {
        let plain = Self::parse(&self.destination, &[]);
        self.is_local() && plain.is_ok_and(|plain| *self == Self { nodes: self.nodes, ..plain })
    }

    fn parse(destination: &str, words: &[String]) -> Result<Self, String> {
        let default_name = Destination::parse(destination)?.host;
        let mut host = Self { destination: destination.to_owned(), ..Self::default() };
        let mut name = None;
        for word in words {
            let is_repeated = match word.split_once('=') {
                Some(("address", text)) => host.address.replace(parse_address(text)?).is_some(),
                Some(("folder", text)) => {
                    folder::split(text)?;
                    host.folder.replace(text.to_owned()).is_some()
                }
                Some(("name", text)) => name.replace(text.to_owned()).is_some(),
                Some(("program", text)) => host.program.replace(parse_program(text)?).is_some(),
                Some(_) => {
                    return Err(format!(
                        "{word:?}: expected name=NAME, address=IP, folder=/PATH or program=/PATH"
                    ));
                }
                None if word.starts_with(char::is_alphabetic) => {
                    host.region.replace(parse_region(word)?).is_some()
                }
                None => host.nodes.replace(parse_nodes(word)?).is_some(),
            };
            if is_repeated {
                return Err(format!("{word:?} sets what the line has already set"));
            }
        }
        host.name = name.unwrap_or_else(|| default_name.to_owned());
        let is_peer = host.name.strip_prefix("peer").is_some_and(|it| it.parse::<u32>().is_ok());
        if !is_name(&host.name) || is_peer || ["all", "rest"].contains(&&*host.name) {
            return Err(format!("a machine cannot be called {:?}; add name=NAME", host.name));
        }
        Ok(host)
    }
}

/// Whether a text is valid as a machine's name, which is also used in file names.
pub(crate) fn is_name(text: &str) -> bool {
    is_word(text, ":") && text.len() <= NAME_BYTES_MAX
}

fn parse(text: &str) -> Result<Vec<Host>, String> {
    let mut hosts: Vec<Host> = Vec::new();
    for (line, number) in text.replace("\r\n", "\n").split(['\n', '\r']).zip(1..) {
        let in_line = |reason| format!("line {number}: {reason}");
        let words = words::split(line).map_err(in_line)?;
        let Some((destination, words)) = words.split_first() else { continue };
        let host = Host::parse(destination, words).and_then(|host| check_beside(host, &hosts));
        hosts.push(host.map_err(in_line)?);
    }
    if hosts.is_empty() {
        return Err("it names no host; write one in each line, such as `rack1 10`".to_owned());
    }
    Ok(hosts)
}

fn check_beside(host: Host, earlier: &[Host]) -> Result<Host, String> {
    if earlier.len() >= NODES_MAX {
        return Err(format!("a network has at most {NODES_MAX} machines"));
    }
    if earlier.iter().any(|other| other.name == host.name) {
        return Err(format!("{} is named twice; remove the line, or add name=NAME", host.name));
    }
    if earlier.iter().any(|other| other.region.is_some() != host.region.is_some()) {
        return Err("either all hosts have a region, or none".to_owned());
    }
    Ok(host)
}

/// Whether a text has only letters, digits, `._-` and the `extra` characters, and cannot be taken
/// for an option.
fn is_word(text: &str, extra: &str) -> bool {
    let is_allowed =
        |it: char| it.is_ascii_alphanumeric() || "._-".contains(it) || extra.contains(it);
    let begins_well = |part: &str| !part.starts_with(['-', '.']);
    !text.is_empty() && text.chars().all(is_allowed) && text.split(['@', '/']).all(begins_well)
}

/// Requires an absolute path, because later commands may run in other folders.
fn parse_program(text: &str) -> Result<PathBuf, String> {
    if !text.starts_with('/') {
        return Err(format!("{text:?}: expected the program's whole path, without quotes"));
    }
    Ok(text.into())
}

fn parse_address(text: &str) -> Result<IpAddr, String> {
    let address =
        text.parse().ok().filter(|it: &IpAddr| !it.is_unspecified() && !it.is_multicast());
    address.ok_or_else(|| format!("{text:?} is not the IP address of a machine"))
}

fn parse_nodes(word: &str) -> Result<usize, String> {
    let nodes = word.parse().ok().filter(|nodes| (1..=NODES_MAX).contains(nodes));
    nodes.ok_or_else(|| format!("{word:?} is not a number of nodes from 1 to {NODES_MAX}"))
}

fn parse_region(word: &str) -> Result<String, String> {
    let regions = built_in_regions("aws").expect("the regions are built in").regions;
    let names: Vec<String> = regions.into_iter().map(|region| region.name).collect();
    let found = names.iter().find(|name| name.eq_ignore_ascii_case(word)).cloned();
    found.ok_or_else(|| {
        format!(
            "{word:?} is not a region; write one host in each line, and a # before a title or a \
             header; the regions are: {}",
            names.join(", ")
        )
    })
}

/// The size limit of the file: two kilobytes for each of 500 hosts.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// The length limit of a machine's name, which must fit into file names of at most 255 bytes.
const NAME_BYTES_MAX: usize = 200;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_machine_is_named_after_the_host_of_its_destination() {
        let text = "rack1\nada@rack2\nssh://ada@rack3:2222\nssh://[::1]:22\nrack1 name=other";
        let names: Vec<_> = parse(text).expect(text).into_iter().map(|host| host.name).collect();
        assert_eq!(names, ["rack1", "rack2", "rack3", "::1", "other"]);
    }

    #[test]
    fn comments_and_the_habits_of_editors_and_spreadsheets_change_nothing() {
        let clean = parse("rack1 10 us-east-1\nrack2 eu-west-1\n").expect("a clean file");
        assert_eq!((clean[0].nodes, clean[0].region.as_deref()), (Some(10), Some("us-east-1")));
        for text in [
            "# ours\r\n\r\n rack1\t10  us-east-1 # fast\r\nrack2\u{a0}EU-WEST-1\r\n\u{1a}",
            "rack1 us-east-1 10\rrack2 eu-west-1",
            "\"rack1\";10;us-east-1\n;;\nrack2,,eu-west-1",
            "\"# ours, all\"\n\"rack1 10 us-east-1\"\nrack2 eu-west-1#slow",
        ] {
            assert_eq!(parse(text).as_ref(), Ok(&clean), "{text:?}");
        }
    }

    #[test]
    fn a_folder_is_read_whole() {
        for (text, expected) in [
            ("rack1 folder=/run#2 3 # fast", "/run#2"),
            ("rack1 folder=\"/my disk, 2\" 3", "/my disk, 2"),
            ("rack1,\"folder=/a,b\",3", "/a,b"),
            ("rack1,folder=/scratch,3", "/scratch"),
            ("rack1 3 folder=/scratch;;", "/scratch"),
            ("\"rack1 3 folder=/scratch/$USER\"", "/scratch/$USER"),
        ] {
            let host = parse(text).expect(text).remove(0);
            assert_eq!((host.folder.as_deref(), host.nodes), (Some(expected), Some(3)), "{text}");
        }
    }

    #[test]
    fn a_mistake_is_named_with_its_line() {
        let many: String = (0..=NODES_MAX).map(|number| format!("rack{number}\n")).collect();
        for (text, expected) in [
            ("# none", "it names no host"),
            ("\n-oProxyCommand", "line 2: \"-oProxyCommand\" is not a destination"),
            ("ada@-F", "line 1: \"ada@-F\" is not a destination"),
            ("$(id)", "line 1: \"$(id)\" is not a destination"),
            ("rack1;id", "line 1: \"id\" is not a region"),
            ("rack1:22", "line 1: \"rack1:22\": a port is written as ssh://HOST:PORT"),
            ("ssh://rack1:0", "line 1: \"ssh://rack1:0\": a port is written as"),
            ("rack[1-3]", "line 1: \"rack[1-3]\" is not a destination; expected one HOST"),
            ("ssh://[-v]", "line 1: \"ssh://[-v]\" is not a destination"),
            ("ada@ name=a", "line 1: \"ada@\" is not a destination"),
            ("host,nodes\nrack1,2", "line 1: \"nodes\" is not a region; write one host in each"),
            ("rack1 folder=/run,2", "line 1: the folder may be \"/run\" or \"/run,2\""),
            ("rack1 folder=\"/run", "line 1: \"folder=\\\"/run\": expected folder=\"/PATH\""),
            ("rack1 folder=~/run", "line 1: folder=\"~/run\": it must begin with /"),
            ("rack1 folder=", "line 1: folder=\"\": it must begin with /"),
            ("rack1 folder=/$(whoami)", "line 1: folder=\"/$(whoami)\": no command is run"),
            ("rack1 folder=/${A:-b}", "line 1: folder=\"/${A:-b}\": a variable is written as"),
            ("rack1,#N/A,folder=/a", "line 1: #N/A is an error of a spreadsheet"),
            (",4", "line 1: the cell before \"4\" is empty"),
            ("rack1 0", "line 1: \"0\" is not a number of nodes from 1 to 500"),
            ("rack1 2 3", "line 1: \"3\" sets what the line has already set"),
            ("rack1 address=0.0.0.0", "line 1: \"0.0.0.0\" is not the IP address"),
            ("rack1 name=../up", "line 1: a machine cannot be called \"../up\""),
            ("peer2", "line 1: a machine cannot be called \"peer2\""),
            ("rack1\r\nada@rack1", "line 2: rack1 is named twice"),
            ("rack1 us-east-1\nrack2", "line 2: either all hosts have a region"),
            (&many, "line 501: a network has at most 500 machines"),
        ] {
            let error = parse(text).expect_err(text);
            assert!(error.starts_with(expected), "{error}");
        }
    }
}
