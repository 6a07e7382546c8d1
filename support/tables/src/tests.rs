//! Every kind of table in every form in which it is saved. The modules have what is particular to
//! one kind.

mod arrivals;
mod columns;
mod edges;
mod former;
mod history;
mod latencies;
mod properties;
mod recipients;
mod stakes;

use synod_machine::Rng;
use synod_machine::text::decode;

use crate::TableError;

/// A kind of table, with a sample whose first line is a header.
struct Kind {
    /// The module that reads it.
    module: &'static str,
    sample: &'static str,
    /// The content as text, without the numbers of lines, and the warnings.
    read: fn(&str) -> Result<Reading, TableError>,
    /// Whether the header tells the columns apart, so that they may have any order.
    has_named_columns: bool,
}

type Reading = (String, Vec<String>);

/// Each sample has the number 1290 once.
const KINDS: [Kind; 7] = [
    Kind {
        module: "arrivals",
        sample: "time\n80.5\n1290\n2",
        read: arrivals::reading,
        has_named_columns: true,
    },
    Kind {
        module: "edges",
        sample: "source,target\n0,1\n1,1290\n2,0",
        read: edges::reading,
        has_named_columns: true,
    },
    Kind {
        module: "history",
        sample: "process,operation,key,value,begin,end,status\nZoë,write,x,7,0,950.5,ok\n\
                 b c,read,x,,2,1290,ok\nZoë,write,x,8,960,970,fail\nd,write,y,9,3,,info",
        read: history::reading,
        has_named_columns: true,
    },
    Kind {
        module: "latencies",
        sample: "from,to,rtt_ms\nKöln,New York,80.5\nKöln,Lima,1290\nLima,New York,\nLima,Köln,30",
        read: latencies::reading,
        has_named_columns: true,
    },
    Kind {
        module: "latencies",
        sample: ",Köln,New York,Lima\nKöln,0,80.5,1290\nNew York,90,0,\nLima,30,50,0",
        read: latencies::reading,
        has_named_columns: false,
    },
    Kind {
        module: "recipients",
        sample: "to,amount\nbob,80.5\ncarol,1290\ndave,2",
        read: recipients::reading,
        has_named_columns: true,
    },
    Kind {
        module: "stakes",
        sample: "stake\n80.5\n1290\n2",
        read: stakes::reading,
        has_named_columns: true,
    },
];

/// What a change to a sample must lead to.
#[derive(Clone, Copy, Debug)]
enum Outcome {
    Same,
    /// The same content, and a warning with this text.
    Warning(&'static str),
    /// An error with this text.
    Error(&'static str),
}

type Cells = Vec<Vec<String>>;
type Dialect = (&'static str, fn(&Cells) -> String);
type Encoding = (&'static str, fn(&str) -> Vec<u8>);
type Layout = (&'static str, fn(&mut Cells), Outcome);

/// Changes to the cells.
const LAYOUTS: [Layout; 17] = [
    ("as it is", |_| {}, Outcome::Same),
    ("a title", |it| insert(it, 0, &["Run of Monday"]), Outcome::Warning("is skipped as a title")),
    ("an empty row", |it| insert(it, 2, &[]), Outcome::Same),
    ("an empty column", |it| it.iter_mut().for_each(|row| row.push(String::new())), Outcome::Same),
    ("a margin", |it| it.iter_mut().for_each(|row| row.insert(0, String::new())), Outcome::Same),
    (
        "another column",
        |it| add_column(it, "Remarks", "a \"b\", c;\nd"),
        Outcome::Warning("`Remarks`"),
    ),
    ("R's gaps", |it| replace_gaps(it, "NA"), Outcome::Same),
    ("Excel's gaps", |it| replace_gaps(it, "#N/A"), Outcome::Same),
    ("NumPy's gaps", |it| replace_gaps(it, "nan"), Outcome::Same),
    ("a float", |it| replace(it, "1290", "1290.0"), Outcome::Same),
    ("an exponent", |it| replace(it, "1290", "1.29E+03"), Outcome::Same),
    ("English groups", |it| replace(it, "1290", "1,290.00"), Outcome::Same),
    ("German groups", |it| replace(it, "1290", "1.290,00"), Outcome::Same),
    ("French groups", |it| replace(it, "1290", "1\u{202f}290"), Outcome::Same),
    ("a lone comma", add_lone_comma, Outcome::Error("can be 1290 or 1.29")),
    ("a failed formula", |it| replace(it, "1290", "#DIV/0!"), Outcome::Error("#DIV/0!")),
    ("a word", |it| replace(it, "1290", "about 1290"), Outcome::Error("about 1290")),
];

/// Ways to write cells as text.
const DIALECTS: [Dialect; 10] = [
    ("Markdown's fences", |it| format!("```csv\n{}```\n", joined(it, ",", false))),
    ("commas", |it| joined(it, ",", false)),
    ("commas and spaces", |it| joined(it, " , ", false)),
    ("commas and quotes", |it| joined(it, ", ", true)),
    ("semicolons", |it| joined(it, ";", false)),
    ("tabs", |it| joined(it, "\t", false)),
    ("spaces and quotes", |it| joined(it, "  ", true)),
    ("German Excel", |it| joined(it, ";", false).replace("0.5", "0,5")),
    ("Excel's hint", |it| joined(it, ";", false) + "sep=;\n"),
    ("comments", |it| joined(it, ",", false) + "# the \"end, really\n   \n"),
];

/// Ways to save a text.
const ENCODINGS: [Encoding; 6] = [
    ("UTF-8", |text| text.into()),
    ("no last line feed", |text| text.trim_end_matches('\n').into()),
    ("Windows", |text| format!("\u{feff}{}", text.replace('\n', "\r\n")).into()),
    ("an old Mac", |text| text.replace('\n', "\r").into()),
    ("UTF-16", |text| {
        format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect()
    }),
    ("one accent apart", |text| {
        text.replacen('ö', "o\u{308}", 1).replacen('ë', "e\u{308}", 1).into()
    }),
];

#[test]
fn every_kind_of_table_reads_alike_in_every_form_or_is_refused_with_the_cause() {
    let modules = include_str!("lib.rs").lines().filter_map(|line| line.strip_prefix("pub mod "));
    for module in modules.filter(|module| *module != "former;") {
        assert!(KINDS.iter().any(|kind| module == format!("{};", kind.module)), "{module}");
    }
    let reversed: Layout =
        ("reversed", |it| it.iter_mut().for_each(|row| row.reverse()), Outcome::Same);
    let capitals: Layout = (
        "capitals",
        |it| it[0].iter_mut().for_each(|name| *name = name.to_uppercase()),
        Outcome::Same,
    );
    for kind in &KINDS {
        let (expected, warnings) = (kind.read)(kind.sample).expect(kind.sample);
        assert_eq!(warnings, [""; 0], "{}", kind.sample);
        let further = if kind.has_named_columns { &[reversed, capitals][..] } else { &[] };
        for (layout, change, outcome) in LAYOUTS.iter().chain(further) {
            let row = |line: &str| line.split(',').map(str::to_owned).collect();
            let mut cells: Cells = kind.sample.lines().map(row).collect();
            change(&mut cells);
            for (dialect, write) in DIALECTS {
                for (encoding, save) in ENCODINGS {
                    let text = decode(&save(&write(&cells))).expect("a known encoding");
                    let got = (kind.read)(&text);
                    let is_right = match (outcome, &got) {
                        (Outcome::Same, Ok((it, warnings))) => {
                            *it == expected && warnings.is_empty()
                        }
                        (Outcome::Warning(text), Ok((it, warnings))) => {
                            *it == expected && warnings.concat().contains(text)
                        }
                        (Outcome::Error(text), Err(error)) => error.reason.contains(text),
                        _ => false,
                    };
                    assert!(is_right, "{layout}, {dialect}, {encoding}:\n{text}\n{got:?}");
                }
            }
        }
    }
}

#[test]
fn every_kind_of_table_refuses_an_endless_row_and_an_open_quote_with_the_line() {
    for kind in &KINDS {
        let line = kind.sample.lines().count() as u64 + 1;
        for (row, reason) in [
            ("x,".repeat(100_000), "a table has at most 100000 columns"),
            ("\"x,y\nz".to_owned(), "a cell begins with a quote that is never closed"),
        ] {
            let error = TableError { line, reason: reason.to_owned() };
            assert_eq!((kind.read)(&format!("{}\n{row}", kind.sample)), Err(error));
        }
    }
}

#[test]
fn no_damaged_table_causes_a_panic() {
    let pieces =
        [",", ";", "\t", " ", "\n", "\"", "#", "%", ".", "0", "1", "e99", "s", "é", "{", ""];
    for seed in 0..4_000 {
        let rng = &mut Rng::new(seed, 0, "damage");
        let numbered = ["0,1,2\n0,10,20\n10,0,30\n20,30,0", r#"{"data": {"a": {"b": "1,5"}}}"#];
        let samples: Vec<&str> = KINDS.iter().map(|kind| kind.sample).chain(numbered).collect();
        let sample = rng.pick(&samples).expect("there are samples");
        let mut letters: Vec<String> = sample.chars().map(String::from).collect();
        for _ in 0..=rng.below(12) {
            let at = rng.below(letters.len() as u64) as usize;
            letters[at] = (*rng.pick(&pieces).expect("there are pieces")).to_owned();
        }
        letters.truncate(rng.below(2 * letters.len() as u64) as usize);
        let text = letters.concat();
        former::of_all_kinds(&text);
        for kind in &KINDS {
            let is_calm = std::panic::catch_unwind(|| (kind.read)(&text)).is_ok();
            assert!(is_calm, "seed {seed}: {text:?}");
        }
    }
}

fn insert(cells: &mut Cells, at: usize, first: &[&str]) {
    let mut row: Vec<String> = first.iter().map(|cell| (*cell).to_owned()).collect();
    row.resize(cells[0].len(), String::new());
    cells.insert(at, row);
}

fn add_column(cells: &mut Cells, name: &str, value: &str) {
    cells[0].push(name.to_owned());
    cells[1..].iter_mut().for_each(|row| row.push(value.to_owned()));
}

fn replace(cells: &mut Cells, old: &str, new: &str) {
    cells[1..].iter_mut().flatten().filter(|cell| *cell == old).for_each(|cell| *cell = new.into());
}

/// Writes 1290 with a comma, and leaves no number that would show what it means.
fn add_lone_comma(cells: &mut Cells) {
    replace(cells, "1290", "1,290");
    replace(cells, "80.5", "80");
    replace(cells, "950.5", "950");
}

fn replace_gaps(cells: &mut Cells, gap: &str) {
    replace(cells, "", gap);
}

fn joined(cells: &Cells, separator: &str, is_all_quoted: bool) -> String {
    let cell = |cell: &String| {
        let needs_quotes = cell.contains(['"', '\n']) || cell.contains(separator.trim_matches(' '));
        match is_all_quoted || needs_quotes {
            true => format!("\"{}\"", cell.replace('"', "\"\"")),
            false => cell.clone(),
        }
    };
    cells
        .iter()
        .map(|row| row.iter().map(cell).collect::<Vec<_>>().join(separator) + "\n")
        .collect()
}

/// Checks that each text is refused with an error that begins as expected.
fn assert_refused(read: fn(&str) -> Result<Reading, TableError>, cases: &[(&str, &str)]) {
    let wrong = cases.iter().filter_map(|(text, expected)| {
        let got = read(text).map_err(|error| error.to_string());
        let is_right = got.as_ref().is_err_and(|error| error.starts_with(expected));
        (!is_right).then(|| format!("{text:?}: {got:?}"))
    });
    assert_eq!(wrong.collect::<Vec<_>>(), [""; 0]);
}

/// Checks that each text has the content of `plain`, and this warning or none.
fn assert_alike(
    read: fn(&str) -> Result<Reading, TableError>,
    plain: &str,
    cases: &[(&str, &str)],
) {
    let (content, _) = read(plain).expect(plain);
    let wrong = cases.iter().filter_map(|(text, warning)| {
        let got = read(text).map(|(content, warnings)| (content, warnings.join("; ")));
        (got != Ok((content.clone(), (*warning).to_owned()))).then(|| format!("{text:?}: {got:?}"))
    });
    assert_eq!(wrong.collect::<Vec<_>>(), [""; 0], "expected {content}");
}
