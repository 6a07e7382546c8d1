//! The commands that the output suggests reach the network in the user's `--dir`.

use std::process::Command;

use crate::outside::NetDir;
use crate::support::program;

#[test]
fn suggestions_in_errors_notes_and_results_repeat_the_directory() {
    let mut net = NetDir::new();
    net.path.set_file_name("it's a $net");
    let dir = r#"--dir "it's a "'$net'"#;
    let shell = |line: &str| {
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("synod() {{ \"$0\" \"$@\"; }}\n{line} 2>&1")]).arg(program());
        shell.env_remove("SYNOD_DIR").current_dir(net.path.with_file_name(""));
        String::from_utf8(shell.output().expect("the shell runs").stdout).expect("text")
    };
    // `@` stands for the option.
    for (line, expected) in [
        ("status", "`synod up` creates one"),
        ("@ status", "`synod up @` creates one"),
        ("up --nodes 2 --mine on-demand --detach @", "\n  synod status @\n"),
        ("wallet show nobody @", "`synod wallet list @`"),
        ("wallet show nobody --json @", r#"`synod wallet list --dir \"it's"#),
        ("stake show @", "`synod switch pos @` changes"),
        ("up --consensus pbft @", "`synod switch pbft @` changes"),
        ("sim run nothing @", "`synod sim list`"),
        ("find anything @", "--search all @`"),
        ("fault partition peer1 @", ""),
        ("status @", "`synod fault heal @`"),
        ("fault omit peer1 peer2 --sent 1 @", "changed: peer1, peer2"),
        ("status @", "faults are active: `synod fault show @`"),
        ("fault show @", "unlimited"),
        ("fault pause peer2 @", ""),
        ("fault heal @", "`synod fault resume peer2 @`"),
        ("status @", "`synod fault resume peer2 @`"),
        ("chain --tree @", "peer2 is paused and left out"),
    ] {
        let output = shell(&format!("synod {}", line.replace('@', dir)));
        assert!(output.contains(&expected.replace('@', dir)), "{line}: {output}");
    }
    let error = shell(&format!("synod mempool --peer peer2 {dir}"));
    shell(error.split('`').nth(1).expect("a suggestion"));
    net.run("mempool --peer peer2");
}
