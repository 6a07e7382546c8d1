//! Puts many bugs into one source file, each behind a switch. Such a mutant schema is compiled
//! once, instead of once for each bug.
//!
//! A patched function gets a first statement, which returns the value of the patched body if the
//! bug is on. So a hunk must stay within the body of one function, and no constant may call that
//! function. Two bodies cannot return the same `impl Trait`; there the hunk itself asks
//! `is_planted("NAME")`, and is applied as it is.

use std::path::PathBuf;

/// The environment variable with the name of the bug that is on.
pub(crate) const BUG_VARIABLE: &str = "SYNOD_PLANTED_BUG";

/// Lines of a file and their replacement.
pub(crate) struct Hunk {
    pub(crate) file: PathBuf,
    bug: String,
    before: String,
    after: String,
}

/// Returns the text of a file with the bugs of all its hunks.
pub(crate) fn plant(text: &str, hunks: &[&Hunk]) -> String {
    let mut branches: Vec<Branch> =
        hunks.iter().filter(|hunk| !hunk.has_switch()).map(|hunk| hunk.branch(text)).collect();
    branches.sort_by_key(|branch| branch.body);
    let mut planted = String::new();
    let mut copied = 0;
    for branch in branches {
        // A function may have several bugs.
        if copied < branch.body {
            planted.push_str(&text[copied..branch.signature]);
            planted.push_str(&text[branch.signature..branch.body].replace("const fn ", "fn "));
            copied = branch.body;
        }
        planted.push_str(&branch.code);
    }
    planted.push_str(&text[copied..]);
    for hunk in hunks.iter().filter(|hunk| hunk.has_switch()) {
        planted = hunk.apply(&planted);
    }
    planted.push_str(&SWITCH.replace("VARIABLE", BUG_VARIABLE));
    planted
}

/// Ends every patched file. Most of their crates are `no_std`.
const SWITCH: &str = r#"
fn is_planted(name: &str) -> bool {
    extern crate std;
    static BUG: std::sync::OnceLock<std::string::String> = std::sync::OnceLock::new();
    BUG.get_or_init(|| std::env::var("VARIABLE").unwrap_or_default()).as_str() == name
}
"#;

/// The statement that runs a patched body, and the offsets of its function in the file.
struct Branch {
    signature: usize,
    body: usize,
    code: String,
}

impl Hunk {
    /// Parses what follows `--- a/` in a unified diff.
    pub(crate) fn parse(bug: &str, diff: &str) -> Self {
        let (head, body) = diff.split_once("\n@@").unwrap_or_else(|| panic!("{bug} has no hunk"));
        let file = head.lines().find_map(|line| line.strip_prefix("+++ b/"));
        let file = PathBuf::from(file.unwrap_or_else(|| panic!("{bug} has no line `+++ b/FILE`")));
        let mut before = String::new();
        let mut after = String::new();
        for line in body.lines().skip(1) {
            let (mark, rest) = line.split_at(line.len().min(1));
            for (side, is_included) in [(&mut before, mark != "+"), (&mut after, mark != "-")] {
                if is_included {
                    side.push_str(rest);
                    side.push('\n');
                }
            }
        }
        assert_ne!(before, after, "{bug} changes nothing");
        Self { file, bug: bug.to_owned(), before, after }
    }

    fn switch(&self) -> String {
        format!("is_planted({:?})", self.bug)
    }

    fn has_switch(&self) -> bool {
        self.after.contains(&self.switch())
    }

    fn apply(&self, text: &str) -> String {
        let times = text.matches(&self.before).count();
        assert!(
            times == 1,
            "{} must match {} once, but matches {times} times: update the patch",
            self.bug,
            self.file.display()
        );
        text.replacen(&self.before, &self.after, 1)
    }

    fn branch(&self, text: &str) -> Branch {
        self.find_branch(text).unwrap_or_else(|| {
            panic!("{} must change the body of one function, which returns no `impl`", self.bug)
        })
    }

    /// Finds the function around the change. It relies on rustfmt's layout.
    fn find_branch(&self, text: &str) -> Option<Branch> {
        let patched = self.apply(text);
        let change = text.bytes().zip(patched.bytes()).position(|(old, new)| old != new)?;
        let mut line_starts = text.rmatch_indices('\n').map(|(offset, _)| offset + 1);
        let signature =
            line_starts.find(|&start| start <= change && is_function(&text[start..]))?;
        let body = signature + text[signature..].find("{\n")? + 2;
        if change < body || text[signature..body].contains("-> impl ") {
            return None;
        }
        let indent = text[signature..].bytes().take_while(|byte| *byte == b' ').count();
        let end = format!("\n{}}}\n", " ".repeat(indent));
        let (_, rest) = text[body..].split_once(&end)?;
        let (patched_body, patched_rest) = patched[body..].split_once(&end)?;
        let code = format!("if {} {{ return {{\n{patched_body}\n}}; }}\n", self.switch());
        (rest == patched_rest).then_some(Branch { signature, body, code })
    }
}

/// Whether the first line begins a function.
fn is_function(text: &str) -> bool {
    let mut words = text.lines().next().unwrap_or_default().split_whitespace();
    words.find(|word| !word.starts_with("pub") && *word != "const") == Some("fn")
}

#[test]
fn each_bug_gets_a_branch_before_the_unchanged_body() {
    let more = Hunk::parse("more", "+++ b/two.rs\n@@\n-    2\n+    3");
    let less = Hunk::parse("less", "+++ b/two.rs\n@@\n-    2\n+    1");
    let planted = plant("\npub const fn two() -> u8 {\n    2\n}\n", &[&more, &less]);
    let expected = r#"
pub fn two() -> u8 {
if is_planted("more") { return {
    3
}; }
if is_planted("less") { return {
    1
}; }
    2
}
"#;
    assert!(planted.starts_with(expected), "{planted}");
}

#[test]
fn a_change_outside_a_function_gets_no_branch() {
    let hunk = Hunk::parse("more", "+++ b/two.rs\n@@\n-const TWO: u8 = 2;\n+const TWO: u8 = 3;");
    assert!(hunk.find_branch("\nfn two() -> u8 {\n    TWO\n}\nconst TWO: u8 = 2;\n").is_none());
}
