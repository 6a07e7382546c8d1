//! Keeps the text of a user or a node from acting as commands, formulas or markup. Each format has
//! one function, which all crates use.
//!
//! Formats for people show control characters as `\n` or `\u001b`. Formats for programs (CSV, JSON
//! and shell commands) keep them, so that a reader gets the original text.

pub mod latex_letters;

use std::borrow::Cow;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;

/// Whether a character controls how text is shown: a control code, a separator of lines, one of
/// Unicode's controls of the writing direction, or a code point that XML forbids.
pub fn is_control(letter: char) -> bool {
    letter.is_control()
        || matches!(
            letter,
            '\u{61c}'
                | '\u{200e}'..='\u{200f}'
                | '\u{2028}'..='\u{202e}'
                | '\u{2066}'..='\u{2069}'
                | '\u{fffe}'..='\u{ffff}'
        )
}

/// Escapes a text for one line of a terminal or a plot.
pub fn line(text: &str) -> Cow<'_, str> {
    show_controls(text, &[])
}

/// Like [`line()`], but keeps line breaks and tabs. The escapes are those of JSON, so a JSON text
/// keeps its value.
pub fn lines(text: &str) -> Cow<'_, str> {
    show_controls(text, &['\n', '\t'])
}

/// Finishes a page of HTML. Its template has escaped the markup in all texts, but has left their
/// control characters.
pub fn page(html: impl Into<String>) -> String {
    format!("{}\n", lines(&html.into()))
}

/// Escapes a text for SVG, including quoted attributes. HTML is made by templates; see [`page`].
pub fn markup(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for letter in lines(text).chars() {
        match letter {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            '\'' => escaped.push_str("&#39;"),
            letter => escaped.push(letter),
        }
    }
    escaped
}

/// Escapes JSON for a script element of a page. `<` occurs only in its strings, where it can be
/// written as an escape sequence.
pub fn script(json: &str) -> String {
    lines(json).replace('<', "\\u003c")
}

/// Escapes a text for a paragraph, a heading, a list item or a table cell of Markdown, with the
/// extensions of GitHub and Jupyter. Line breaks become spaces.
pub fn markdown(text: &str) -> String {
    let text = lines(text).replace(['\n', '\t'], " ");
    let text = text.trim_matches(' ');
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    let mut escaped = String::with_capacity(text.len());
    for (at, letter) in text.char_indices() {
        let before = &text[..at];
        let after = &text[at + letter.len_utf8()..];
        let is_markup = match letter {
            '\\' | '`' | '*' | '[' | ']' | '|' | '~' | '$' | '#' | '@' => true,
            '_' => {
                !before.ends_with(char::is_alphanumeric)
                    || !after.starts_with(char::is_alphanumeric)
            }
            // A list or a rule.
            '-' | '+' | '=' => at == 0,
            '.' | ')' if at == digits && at > 0 => after.is_empty() || after.starts_with(' '),
            // An address, which would become a link.
            '.' => before.ends_with("www"),
            ':' => after.starts_with("//"),
            _ => false,
        };
        match letter {
            '&' | '<' | '>' => escaped.push_str(&markup(&letter.to_string())),
            _ if is_markup => escaped.extend(['\\', letter]),
            _ => escaped.push(letter),
        }
    }
    escaped
}

/// Escapes a text for a caption or a table cell of LaTeX. Line breaks become spaces. Greek letters
/// and mathematical signs become formulas. Other scripts need the command that a table defines.
pub fn latex(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for letter in lines(text).chars() {
        match letter {
            '#' | '$' | '%' | '&' | '_' | '{' | '}' => escaped.extend(['\\', letter]),
            // At the start of a row, these would be arguments of the line break before it.
            '[' | ']' | '*' => escaped.extend(['{', letter, '}']),
            '\n' | '\t' => escaped.push(' '),
            '\\' => escaped.push_str(r"\textbackslash{}"),
            '^' => escaped.push_str(r"\textasciicircum{}"),
            '~' => escaped.push_str(r"\textasciitilde{}"),
            '<' | '>' | '|' => escaped.extend(['$', letter, '$']),
            '-' if escaped.ends_with('-') => escaped.push_str("{}-"),
            '–' => escaped.push_str(r"\textendash{}"),
            _ if letter.is_ascii() => escaped.push(letter),
            _ => escaped.push_str(&latex_letters::escape(letter)),
        }
    }
    escaped
}

/// Puts an apostrophe before a cell of CSV that a spreadsheet would take for a formula. Numbers
/// stay as they are. A cell that begins with an apostrophe gets another, so a reader that removes
/// one leading apostrophe from every cell has the original. Quoting is left to the CSV writer.
pub fn csv(cell: &str) -> Cow<'_, str> {
    let start =
        cell.trim_start_matches(|letter: char| letter.is_whitespace() || is_control(letter));
    // Spreadsheets in East Asian languages also accept the wide signs.
    let has_sign = start.starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']);
    let is_formula = has_sign && cell.parse::<f64>().is_err();
    if is_formula || cell.starts_with(['\'', '\t', '\r']) {
        format!("'{cell}").into()
    } else {
        cell.into()
    }
}

/// Escapes a text for a quoted string of Graphviz's DOT language.
pub fn dot(text: &str) -> String {
    line(text).replace('\\', "\\\\").replace('"', "\\\"")
}

/// Quotes an argument where a shell would change or split it.
pub fn shell(argument: impl AsRef<OsStr>) -> String {
    let argument = argument.as_ref();
    match argument.to_str().filter(|text| !text.contains(is_control)) {
        Some(text) => shlex::try_quote(text).expect("NUL is a control character").into_owned(),
        // In ordinary quotes, these bytes would reach the terminal. bash and zsh read this form.
        None => format!("$'{}'", argument.as_bytes().escape_ascii()),
    }
}

fn show_controls<'a>(text: &'a str, kept: &[char]) -> Cow<'a, str> {
    let is_escaped = |letter: char| is_control(letter) && !kept.contains(&letter);
    if !text.contains(is_escaped) {
        return text.into();
    }
    let mut escaped = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            _ if !is_escaped(letter) => escaped.push(letter),
            '\n' | '\r' | '\t' => escaped.extend(letter.escape_default()),
            _ => escaped.push_str(&format!("\\u{:04x}", u32::from(letter))),
        }
    }
    escaped.into()
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn control_characters_become_visible_and_letters_stay() {
        assert_eq!(line("a\x1b[31m\u{9b}\r\n\t\u{202e}"), r"a\u001b[31m\u009b\r\n\t\u202e");
        assert_eq!(lines("a\r\n\tb\0"), "a\\r\n\tb\\u0000");
        // Persian needs the character that keeps two letters from joining.
        for text in ["Größe δ сеть 节点 नेटवर्क", "می\u{200c}شود", "10–20 €"]
        {
            assert_eq!(line(text), text);
        }
    }

    #[test]
    fn escaped_json_keeps_its_value() {
        let text = "\\\u{7f}\u{9b}\u{2028}\u{202e}</script><!--\n";
        let json = serde_json::to_string_pretty(&[text]).expect("a string can be written");
        for escaped in [lines(&json).into_owned(), script(&json)] {
            assert!(escaped.is_ascii(), "{escaped}");
            assert_eq!(serde_json::from_str::<[String; 1]>(&escaped).expect("it is JSON"), [text]);
        }
        assert!(!script(&json).contains('<'));
    }

    #[test]
    fn markup_has_no_tags_and_no_characters_that_xml_forbids() {
        assert_eq!(
            markup("<a href=\"x\">&']]>\x01\u{ffff}"),
            r"&lt;a href=&quot;x&quot;&gt;&amp;&#39;]]&gt;\u0001\uffff"
        );
        assert_eq!(dot("a\"b\\\n"), r#"a\"b\\\\n"#);
    }

    #[test]
    fn markdown_is_escaped_only_where_it_would_be_markup() {
        for (text, escaped) in [
            ("stale_rate is 1.5 (a-b): 3 + 4", "stale_rate is 1.5 (a-b): 3 + 4"),
            ("0.5", "0.5"),
            ("_a_ *b* `c` ~d~ $e$", r"\_a\_ \*b\* \`c\` \~d\~ \$e\$"),
            ("a\\|b", r"a\\\|b"),
            ("![a](b) <c> &amp;", r"!\[a\](b) &lt;c&gt; &amp;amp;"),
            ("http://a www.b", r"http\://a www\.b"),
            ("    - a\n\n# b", r"\- a  \# b"),
            ("12. a", r"12\. a"),
            ("\x1b", r"\\u001b"),
        ] {
            assert_eq!(markdown(text), escaped);
        }
    }

    #[test]
    fn latex_gets_no_command_comment_or_paragraph_from_a_text() {
        for (text, escaped) in [
            (r"\input{a}", r"\textbackslash{}input\{a\}"),
            ("5 % & $_#", r"5 \% \& \$\_\#"),
            ("^^5c ~", r"\textasciicircum{}\textasciicircum{}5c \textasciitilde{}"),
            ("[1]*\n\n--a", "{[}1{]}{*}  -{}-a"),
            ("< 2 ± 1 µs", r"$<$ 2 $\pm$ 1 $\mu$s"),
            ("Δ ≤ α₁ Größe", r"$\Delta$ $\leq$ $\alpha$$_1$ Größe"),
            ("ą", r"{\synodletter{ą}{\fontencoding{T1}\selectfont ą}}"),
            ("节", r"{\synodletter{节}{[U+8282]}}"),
        ] {
            assert_eq!(latex(text), escaped);
        }
    }

    #[test]
    fn formulas_get_an_apostrophe_and_numbers_do_not() {
        for cell in ["=1+1", "+A1", "-2+3", "@SUM(1)", " =1", "\0=1", "\ta", "＝1", "'a", "-5 ms"]
        {
            assert_eq!(csv(cell), format!("'{cell}"));
        }
        for cell in ["", "-1", "+2.5", "-1e-7", "a=b", "it's"] {
            assert_eq!(csv(cell), cell);
        }
    }

    #[test]
    fn a_shell_reads_the_same_argument() {
        let arguments: [&[u8]; 10] = [
            b"",
            b"a b",
            b"it's",
            b"$HOME;`ls`",
            b"~",
            b"*",
            b"a\nb\\'c",
            b"caf\xe9 1",
            "\u{7}1 ü".as_bytes(),
            "a\u{202e}b".as_bytes(),
        ];
        for argument in arguments {
            let script = format!("printf %s {}", shell(OsStr::from_bytes(argument)));
            assert_eq!(line(&script), script, "a terminal must show the command as it is");
            let output = Command::new("bash").args(["-c", &script]).output().expect("bash runs");
            assert_eq!(output.stdout, argument, "{script}");
        }
    }
}
