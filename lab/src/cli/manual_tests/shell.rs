//! Splits the examples of the manual into commands and words, as a POSIX shell would. Nothing is
//! expanded: a variable stays as it is, and a substituted command leaves a `$`.

use std::iter::Peekable;
use std::str::Chars;

/// A simple command, without its redirections.
#[derive(Debug)]
pub(super) struct Command {
    /// The line of the block on which it begins, counted from 1.
    pub(super) line: usize,
    pub(super) words: Vec<String>,
}

/// Returns the commands of a block. If it has `$ ` prompts, its other lines are output.
pub(super) fn commands(block: &str) -> Vec<Command> {
    let has_prompts = block.lines().any(|text| text.trim_start().starts_with("$ "));
    let prompt = if has_prompts { "$ " } else { "" };
    let mut commands = Vec::new();
    let mut lines = (1..).zip(block.lines().map(str::trim));
    while let Some((line, text)) = lines.next() {
        let Some(mut text) = text.strip_prefix(prompt).map(str::to_owned) else { continue };
        while text.ends_with('\\')
            && let Some((_, next)) = lines.next()
        {
            text.pop();
            text += next;
        }
        if let Some((_, rest)) = text.split_once("<<") {
            // A here-document holds no commands.
            let end =
                rest.split_whitespace().next().unwrap_or_default().trim_matches(['\'', '"', '-']);
            lines.find(|(_, text)| *text == end);
        }
        commands.extend(split(&text).into_iter().map(|words| Command { line, words }));
    }
    commands
}

/// Returns the words of each command in a line, also of those in pipes, lists and substitutions.
pub(super) fn split(line: &str) -> Vec<Vec<String>> {
    let mut reader = Reader { chars: line.chars().peekable(), commands: Vec::new() };
    reader.list();
    reader.commands.retain(|words| !words.is_empty());
    reader.commands
}

struct Reader<'a> {
    chars: Peekable<Chars<'a>>,
    commands: Vec<Vec<String>>,
}

impl Reader<'_> {
    /// Reads commands up to the end of the line, a comment or a closing parenthesis.
    fn list(&mut self) {
        let mut words = Vec::new();
        while let Some(&next) = self.chars.peek() {
            if next == '#' {
                break;
            }
            if !ends_word(next) {
                let word = self.word();
                // The 2 of `2>` is no argument.
                if !(word == "2" && self.chars.peek() == Some(&'>')) {
                    words.push(word);
                }
                continue;
            }
            self.chars.next();
            match next {
                ')' => break,
                '(' => self.list(),
                '&' | ';' | '|' => self.commands.push(std::mem::take(&mut words)),
                '<' | '>' => {
                    while self.chars.next_if(|c| " &<>".contains(*c)).is_some() {}
                    self.word();
                }
                _ => {}
            }
        }
        self.commands.push(words);
    }

    /// Reads a word and removes its quotes.
    fn word(&mut self) -> String {
        let mut word = String::new();
        let mut is_quoted = false;
        while let Some(next) = self.chars.next_if(|c| is_quoted || !ends_word(*c)) {
            match next {
                '"' => is_quoted = !is_quoted,
                '\'' if !is_quoted => word.extend(self.chars.by_ref().take_while(|c| *c != '\'')),
                '\\' => word.extend(self.chars.next()),
                '$' => {
                    word.push('$');
                    if self.chars.next_if_eq(&'(').is_some() {
                        self.list();
                    }
                }
                _ => word.push(next),
            }
        }
        word
    }
}

fn ends_word(c: char) -> bool {
    c.is_whitespace() || "&();<>|".contains(c)
}

#[test]
fn a_line_is_split_at_operators_but_not_within_quotes() {
    assert_eq!(
        split(r#"a 'b|c' "d e" | f > g 2>&1 && (h; i=$(j k#l)) # m"#),
        [&["a", "b|c", "d e"][..], &["f"], &["h"], &["j", "k#l"], &["i=$"]]
    );
}

#[test]
fn output_and_here_documents_are_skipped_and_continued_lines_are_joined() {
    let read = |block| -> Vec<String> {
        let describe = |Command { line, words }| format!("{line}: {}", words.join(" "));
        commands(block).into_iter().map(describe).collect()
    };
    assert_eq!(read("$ a \\\n  b\noutput\n$ c"), ["1: a b", "4: c"]);
    assert_eq!(read("cat > a <<'END'\nb\nEND\nc"), ["1: cat", "4: c"]);
}
