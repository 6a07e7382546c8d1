//! Runs the program of a crate that `synod new` has made.

use std::path::PathBuf;
use std::process::Command;

/// The program, with a folder of its own. Its network is stopped when the value is dropped.
pub struct Program {
    file: &'static str,
    pub folder: PathBuf,
}

impl Program {
    pub fn new(file: &'static str, test: &str) -> Self {
        let folder = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(test);
        std::fs::create_dir(&folder).expect("a new folder");
        Self { file, folder }
    }

    /// Returns the output of a command, which must succeed.
    pub fn run(&self, line: &str) -> String {
        let (code, text) = self.try_run(line);
        assert_eq!(code, Some(0), "{line}: {text}");
        text
    }

    /// Returns the exit code of a command, and what it has printed.
    pub fn try_run(&self, line: &str) -> (Option<i32>, String) {
        let mut command = Command::new(self.file);
        let output = command
            .args(line.split(' '))
            .current_dir(&self.folder)
            .env_remove("SYNOD_DIR")
            .output();
        let output = output.expect("the program runs");
        (
            output.status.code(),
            String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(),
        )
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        self.try_run("down");
    }
}

pub fn assert_has(text: &str, parts: &[&str]) {
    parts.iter().for_each(|part| assert!(text.contains(part), "no `{part}` in: {text}"));
}
