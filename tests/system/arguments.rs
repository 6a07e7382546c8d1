//! Generated command lines: whatever a person types, `synod` answers with an error and an exit
//! code, and never panics.

use std::ffi::{OsStr, OsString};
use std::io::Read as _;
use std::os::unix::ffi::OsStringExt as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use synod_machine::Rng;

use crate::support::{Net, Running, is_listening, program, wait};

/// Values that are wrong, or unusual, for most options.
const VALUES: [&str; 30] = [
    "",
    " ",
    "0",
    "-1",
    "-0",
    "1e400",
    "1e-400",
    "NaN",
    "inf",
    "18446744073709551616",
    "0.000000001",
    "0s",
    "1 y",
    "584542046091 y",
    "1..=0",
    "0..",
    "..",
    "=",
    ",",
    "|",
    "a=b=c",
    "all",
    "rest",
    "peer1,peer1",
    "alice,alice",
    "\u{feff}1",
    "٣",
    "u\u{308}",
    "/dev/null",
    "000000000000",
];
/// Commands that would end the network which the others need.
const EXCLUDED: [&str; 4] = ["down", "node", "fault crash", "fault pause"];
const LINES: u64 = 120;

#[tokio::test(flavor = "multi_thread")]
async fn no_command_line_makes_the_program_panic() {
    let net = Net::up(2, |_| {}).await;
    let examples = examples(&[]);
    assert!(examples.len() > 40, "each command's help has examples: {examples:?}");
    // The amount must be refused before any client builds a payment.
    let known = ["load", "--rate", "5", "--duration", "1s", "--amount", "0"].map(OsString::from);
    run(net.network.dir(), net.folder.path(), &known, 0).await;
    for seed in 1..=LINES {
        let mut rng = Rng::new(seed, 0, "arguments");
        let arguments = generate(&examples, &mut rng);
        run(net.network.dir(), net.folder.path(), &arguments, seed).await;
    }
}

/// A command line from the help of a command.
#[derive(Debug)]
struct Example {
    /// The words after the program's name.
    words: Vec<String>,
    /// The command's options that take a value.
    options: Vec<String>,
}

/// Returns the examples in the help of a command and of those below it.
fn examples(command: &[&str]) -> Vec<Example> {
    let output = Command::new(program())
        .args(command)
        .arg("--help")
        .output()
        .expect("the program can be started");
    let help = String::from_utf8(output.stdout).expect("help is UTF-8");
    let option = |line: &str| Some(line.split_once("--")?.1.split_once(" <")?.0.to_owned());
    // These would choose another network, or start any program with the value's name.
    let is_safe = |name: &String| name != "dir" && name != "protocol";
    let options: Vec<String> = help.lines().filter_map(option).filter(is_safe).collect();
    let words = |line: &str| {
        let line = line.split(['#', '>']).next().unwrap_or_default();
        line.split_whitespace().map(|word| word.trim_matches('\'').to_owned()).collect()
    };
    let lines = help.lines().filter_map(|line| line.strip_prefix("  synod "));
    let mut examples: Vec<Example> =
        lines.map(|line| Example { words: words(line), options: options.clone() }).collect();
    // Commands stand under `Commands:`, or under the headings of their groups.
    let sections = help.split("\n\n").filter_map(|section| section.split_once(":\n"));
    let is_of_commands = |heading: &str| {
        heading.chars().all(char::is_alphabetic)
            && !["Arguments", "Example", "Examples", "Options"].contains(&heading)
    };
    let lines =
        sections.filter(|(heading, _)| is_of_commands(heading)).flat_map(|(_, text)| text.lines());
    let names = lines.filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
    let names = names.filter(|name| name.starts_with(|first: char| first.is_ascii_lowercase()));
    names
        .filter(|name| *name != "help")
        .for_each(|name| examples.extend(self::examples(&[command, &[name]].concat())));
    // Those with a folder belong to other networks.
    let is_excluded = |example: &Example| {
        let line = example.words.join(" ");
        EXCLUDED.iter().any(|excluded| line.starts_with(excluded))
            || line.contains("--dir")
            || line.contains("slurm")
    };
    examples.retain(|example| !is_excluded(example));
    examples
}

/// Returns an example of which one argument was replaced, or that has another option.
fn generate(examples: &[Example], rng: &mut Rng) -> Vec<OsString> {
    let mut pick = |len: usize| rng.below(len as u64) as usize;
    let Example { words, options } = &examples[pick(examples.len())];
    let mut arguments: Vec<OsString> = words.iter().map(OsString::from).collect();
    let value = match pick(VALUES.len() + 2) {
        0 => OsString::from_vec(b"caf\xe9".to_vec()),
        1 => "9".repeat(5_000).into(),
        index => VALUES[index - 2].into(),
    };
    // The first word is the command's name.
    match pick(arguments.len()) {
        0 if options.is_empty() => arguments.push(value),
        index if index == 0 || pick(2) == 0 && !options.is_empty() => {
            arguments.extend([format!("--{}", options[pick(options.len())]).into(), value]);
        }
        index => arguments[index] = value,
    }
    if pick(2) == 0 {
        arguments.push("--json".into());
    }
    arguments
}

/// Runs a command, interrupts it if it takes long, and checks how it ends.
async fn run(dir: &Path, folder: &Path, arguments: &[OsString], seed: u64) {
    let mut command = Command::new(program());
    command
        .current_dir(folder)
        .env("SYNOD_DIR", dir)
        .env("SYNOD_PASSPHRASE", "word")
        .args(arguments);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = Running(command.spawn().expect("the program can be started"));
    let mut errors = child.0.stderr.take().expect("a pipe");
    let errors = std::thread::spawn(move || {
        let mut text = Vec::new();
        errors.read_to_end(&mut text).map(|_| String::from_utf8_lossy(&text).into_owned())
    });
    let line = arguments.join(OsStr::new(" "));
    let begin = Instant::now();
    let mut code = None;
    let mut is_interrupted = false;
    wait(&format!("`synod {}` to end (seed {seed})", line.display()), async || {
        let is_due = begin.elapsed() > Duration::from_secs(1) && !is_interrupted;
        // On a busy machine, it may still be reading its arguments.
        if is_due && is_listening(child.0.id()) != Some(false) {
            is_interrupted = kill(Pid::from_raw(child.0.id() as i32), Signal::SIGINT).is_ok();
        }
        code = child.0.try_wait().expect("the program was started").map(|status| status.code());
        code.is_some()
    })
    .await;
    let errors = errors.join().expect("no thread panics").expect("readable");
    let is_known = code.flatten().is_some_and(|code| (0..=10).contains(&code));
    assert!(
        is_known && !errors.contains("panicked"),
        "seed {seed}: `synod {}` {code:?}: {errors}",
        line.display()
    );
}
