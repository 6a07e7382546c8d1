//! A network as another program sees it: through the command line and plain HTTP, without synod's
//! types. Tests that use nothing else also run with another release (`SYNOD_TEST_PROGRAM`).

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use serde_json::Value;
use tempfile::TempDir;

use crate::support::{PATIENCE, json, program, synod_in};

/// The directory of a network, which is stopped and removed when the value is dropped.
pub(crate) struct NetDir {
    pub(crate) path: PathBuf,
    _folder: TempDir,
}

impl NetDir {
    /// A directory that does not exist yet.
    pub(crate) fn new() -> Self {
        let folder = tempfile::tempdir().expect("the folder can be created");
        Self { path: folder.path().join("net"), _folder: folder }
    }

    /// Starts the network with these options, and returns the address of each peer's API.
    pub(crate) fn up(&self, options: &str) -> Vec<String> {
        self.run(&format!("up --detach {options}"));
        list(&self.run("status")["peers"])
            .iter()
            .map(|peer| text(&peer["api"]).to_owned())
            .collect()
    }

    /// Runs a command, which must succeed, and returns its JSON.
    pub(crate) fn run(&self, command: &str) -> Value {
        let args: Vec<&str> = command.split_whitespace().chain(["--json"]).collect();
        json(&args, &synod_in(&self.path, &args))
    }

    /// A command on this network, which has no input and shows only its errors.
    pub(crate) fn command(&self, line: &str) -> Command {
        let mut command = Command::new(program());
        command.args(line.split_whitespace()).env("SYNOD_DIR", &self.path);
        command.stdin(Stdio::null()).stdout(Stdio::null());
        command
    }

    /// Runs a command, which must fail without a panic, and returns the error's message.
    pub(crate) fn refuse(&self, command: &str) -> String {
        let args: Vec<&str> = command.split_whitespace().chain(["--json"]).collect();
        let output = synod_in(&self.path, &args);
        let answer: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        let message = answer["error"]["message"].as_str().filter(|_| !output.status.success());
        message.unwrap_or_else(|| panic!("`{command}` was not refused: {output:?}")).to_owned()
    }
}

impl Drop for NetDir {
    fn drop(&mut self) {
        synod_in(&self.path, &["down"]);
    }
}

/// The JSON at a path of the API, which may be that of an error. Null if the peer does not answer.
pub(crate) fn get(api: &str, path: &str) -> Value {
    request(api, path, "")
        .ok()
        .and_then(|body| serde_json::from_reader(body).ok())
        .unwrap_or_default()
}

/// The text at a path of the API. Each line of `headers` ends with CR LF.
pub(crate) fn page(api: &str, path: &str, headers: &str) -> String {
    request(api, path, headers).and_then(io::read_to_string).expect("the peer answers")
}

/// The data of the server-sent events at a path. Each line of `headers` ends with CR LF.
pub(crate) fn events(api: &str, path: &str, headers: &str) -> impl Iterator<Item = Value> + use<> {
    let lines =
        request(api, path, headers).expect("the peer answers").lines().map_while(Result::ok);
    // Comments keep a stream without events open.
    let start = std::time::Instant::now();
    let lines = lines.take_while(move |_| start.elapsed() < PATIENCE);
    lines.filter_map(|line| serde_json::from_str(line.strip_prefix("data:")?).ok())
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_else(|| panic!("expected text: {value}"))
}

pub(crate) fn list(value: &Value) -> &[Value] {
    value.as_array().unwrap_or_else(|| panic!("expected a list: {value}"))
}

/// Returns the body of the answer. With HTTP/1.0 it has no chunks.
fn request(api: &str, path: &str, headers: &str) -> io::Result<BufReader<TcpStream>> {
    let mut stream = TcpStream::connect(api)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    stream.write_all(format!("GET {path} HTTP/1.0\r\nhost: {api}\r\n{headers}\r\n").as_bytes())?;
    let mut answer = BufReader::new(stream);
    while answer.read_line(&mut String::new())? > "\r\n".len() {}
    Ok(answer)
}
