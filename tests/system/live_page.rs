//! The server of the live page, without a browser: who may command it, and how its command ends.

use std::fs;
use std::io::{self, Write as _};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::membership::watchers::Watcher;
use crate::outside::{NetDir, events, page, text};
use crate::support::{Running, synod_in, wait};

#[tokio::test]
async fn only_the_printed_address_has_the_token_that_commands_need() {
    let net = NetDir::new();
    net.up("--nodes 1 --mine on-demand");
    let view = Watcher::start(&net, "view --no-open");
    let live = view.page().await;
    let pay = r#"{"do":"pay","node":0,"from":"alice","to":"bob","amount":"1"}"#;
    assert_eq!(command(&live.address, "", pay), "401");
    assert_eq!(command(&live.address, &live.token, pay), "200");
    for path in ["/", "/session.js", "/v1/recording", "/v1/nodes/0", "/v1/scenario"] {
        assert!(!page(&live.address, path, "").contains(&live.token), "{path}");
    }
}

#[tokio::test]
async fn the_browser_gets_the_token_through_a_private_file_that_is_removed() {
    let net = NetDir::new();
    let folder = net.path.parent().expect("a temporary folder");
    for name in ["open", "xdg-open"] {
        fs::write(folder.join(name), "#!/bin/sh\necho \"$@\" > \"$OPENED\"\n").expect("our folder");
        fs::set_permissions(folder.join(name), fs::Permissions::from_mode(0o700)).expect("ours");
    }
    let search_path = format!("{}:{}", folder.display(), std::env::var("PATH").expect("it is set"));
    for line in ["up --nodes 1 --mine on-demand --open", "sim run pow-small --view"] {
        let opened = folder.join("opened");
        let mut command = net.command(line);
        command.env("DISPLAY", ":0").env("PATH", &search_path).env("OPENED", &opened);
        let mut server = Running(command.spawn().expect("the program can be started"));
        let arguments = || fs::read_to_string(&opened).unwrap_or_default();
        wait("the browser to start", async || arguments().ends_with('\n')).await;
        let arguments = arguments();
        let file = Path::new(arguments.trim_end());
        let mode = file.metadata().expect("the only argument is a file").permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "{line}");
        assert!(fs::read_to_string(file).expect("our file").contains("/?token="), "{line}");

        kill(Pid::from_raw(server.0.id().cast_signed()), Signal::SIGINT).expect("it runs");
        assert!(server.0.wait().expect("a child").success(), "{line}");
        assert!(!file.exists(), "{line}");
        fs::remove_file(opened).expect("our file");
    }
}

#[tokio::test]
async fn a_watched_run_ends_as_it_does_without_the_page() {
    let crash = "{ at = '0 s', do = 'crash', peers = [0, 1] }";
    for (fields, code) in [
        (String::new(), 0),
        (format!("actions = [{crash}]"), 5),
        ("checks = ['agreement', 'oracles']".to_owned(), 0),
        (format!("checks = ['agreement', 'oracles']\nactions = [{crash}]"), 5),
    ] {
        let net = NetDir::new();
        let file = net.path.with_file_name("run.toml");
        fs::write(&file, format!("{SCENARIO}{fields}")).expect("a writable folder");
        let line = format!("sim run {}", file.display());
        let plain = synod_in(&net.path, &Vec::from_iter(line.split(' ')));
        assert_eq!(plain.status.code(), Some(code), "{fields}: {plain:?}");

        let mut view = Watcher::start(&net, &format!("{line} --view --no-open"));
        let live = view.page().await;
        assert_eq!(command(&live.address, &live.token, r#"{"do":"pace","speed":100}"#), "200");
        let end = events(&live.address, "/v1/events", "").find(|record| record["event"] == "end");
        let end = end.expect("the run ends");
        assert_eq!(text(&end["text"]).contains("check has failed"), code == 5, "{fields}: {end}");
        view.signal(Signal::SIGINT);
        assert_eq!(view.exit_code().await, Some(code), "{fields}");
    }
}

const SCENARIO: &str = "\
name = 'run'
peers = 4
topology.kind = 'complete'
links.delay = '50 ms'
chain.engine = { kind = 'pbft', validators = 4 }
load.rate = 5.0
stop = { blocks = 3, time = '10 s' }
";

/// Sends a command as the page does, and returns the status of the answer.
fn command(address: &str, token: &str, body: &str) -> String {
    let mut stream = TcpStream::connect(address).expect("the server listens");
    let request = format!(
        "POST /v1/commands HTTP/1.0\r\nhost: {address}\r\nauthorization: Bearer {token}\r\n\
         content-length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(request.as_bytes()).expect("the server reads");
    let answer = io::read_to_string(stream).expect("the server answers");
    answer.split(' ').nth(1).expect("a status line").to_owned()
}
