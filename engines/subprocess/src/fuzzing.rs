//! Lets a fuzzer reach the private decoders without a child process.

use synod_consensus::engine::{Signature, wire};

use crate::lines::{self, Action, Actions, Description, Verdict};
use crate::value::{Token, first_value, flatten, is_canonical};

/// Reads a line as each kind of answer. If it is one, returns the encodings of its values.
///
/// # Panics
/// If other validators would refuse the form of a value that the child may send.
pub fn read_answer(line: &str) -> Option<Vec<Vec<u8>>> {
    let mut encodings = Vec::new();
    if Description::parse(line).is_ok() || lines::parse::<Verdict>(line).is_ok() {
        return Some(encodings);
    }
    for action in lines::parse::<Actions>(line).ok()?.actions {
        if let Action::Propose { data, .. } | Action::Save(data) | Action::Send { body: data, .. } =
            action
        {
            let encoding = wire::encode(&flatten(&data, &mut |_, _| Ok(Signature::NONE)).ok()?);
            assert!(read_value(&encoding), "others must accept {data}");
            encodings.push(encoding);
        }
    }
    Some(encodings)
}

/// Decodes the value of another validator, and returns whether a child could have made it.
///
/// # Panics
/// If accepted tokens are not exactly one value.
pub fn read_value(encoding: &[u8]) -> bool {
    let tokens = wire::decode_value::<Vec<Token>>(encoding).ok();
    let Some(tokens) = tokens.filter(|tokens| is_canonical(tokens)) else { return false };
    assert_eq!(first_value(&tokens).len(), tokens.len(), "the tokens must be one value");
    true
}
