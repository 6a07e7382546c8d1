//! What a child puts into messages, vertices and records: JSON with references and signatures.
//!
//! On the wire a value is a flat list of tokens. It is about as long as the message of a protocol
//! in Rust, and decoding it needs no recursion.

use std::fmt;
use std::sync::{Arc, OnceLock};

use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Map, Value as Json, json};
use synod_consensus::engine::{
    Bytes, Context, Reject, Signature, SignatureList, ValidatorId, Verified, digest, wire,
};
use synod_ordering::Ref;

use crate::lines::{RefText, shorten};
use crate::notation;

/// How deeply lists and objects may be nested. A line adds some levels, and JSON parsers take 128.
const DEPTH_MAX: usize = 48;
/// The longest encoding. About 45 certificates of 128 validators fit, and 22 of 255.
const BYTES_MAX: usize = 256 << 10;

/// A clone only increments a reference count.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Value(Arc<Content>);

#[derive(Serialize, Deserialize)]
struct Content {
    tokens: Vec<Token>,
    /// Whether this process has made the tokens, which are then canonical.
    #[serde(skip)]
    is_local: bool,
    #[serde(skip)]
    text: OnceLock<Box<RawValue>>,
    /// Simulated receivers share a value, so only the first checks it.
    #[serde(skip)]
    verified: Verified,
    /// For the data of a vertex: whether the child finds that vertex valid.
    #[serde(skip)]
    verdict: OnceLock<(Ref, bool)>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Token {
    Null,
    Bool(bool),
    Integer(i64),
    Text(String),
    Ref(Ref),
    /// This many values follow.
    List(usize),
    /// This many pairs of a text and a value follow, in the order of the texts.
    Object(usize),
    /// The statement follows.
    Signed(SignatureList),
}

/// Signs a statement in the name of a validator, or says why it cannot.
type Signer<'a> = &'a mut dyn FnMut(ValidatorId, &[Token]) -> Result<Signature, String>;

impl Value {
    /// Converts a value of the child, and adds the signatures of `me` that it asks for.
    pub(crate) fn sign(json: &Json, me: ValidatorId, cx: &mut Context<'_>) -> Result<Self, String> {
        let tokens = flatten(json, &mut |by, statement| {
            if by != me {
                return Err(format!("it cannot sign for validator {}", by.0));
            }
            let digest = digest_of(statement, cx);
            Ok(cx.sign(&digest))
        })?;
        Ok(Self(Arc::new(Content {
            tokens,
            is_local: true,
            text: OnceLock::new(),
            verified: Verified::default(),
            verdict: OnceLock::new(),
        })))
    }

    /// Checks a value of another validator: its form, and all signatures in it.
    pub(crate) fn verify(&self, cx: &mut Context<'_>) -> Result<(), Reject> {
        let tokens = &self.0.tokens;
        cx.verify_once(&self.0.verified, (), |cx| {
            if !self.0.is_local && !is_canonical(tokens) {
                return Err(Reject::Malformed);
            }
            for (index, token) in tokens.iter().enumerate() {
                let Token::Signed(votes) = token else { continue };
                let digest = digest_of(first_value(&tokens[index + 1..]), cx);
                let is_valid = match &votes[..] {
                    [] => true,
                    [(by, signature)] => cx.verify(*by, &digest, signature),
                    several => cx.verify_all(&digest, several),
                };
                if !is_valid {
                    return Err(Reject::VoteSignature);
                }
            }
            Ok(())
        })
    }

    /// The value as the child reads it. It is null if it is malformed.
    pub(crate) fn json(&self) -> Json {
        build(&mut self.0.tokens.iter(), DEPTH_MAX).unwrap_or_default()
    }

    /// The text of [`json`](Self::json). It is written once for all simulated receivers.
    pub(crate) fn text(&self) -> Box<RawValue> {
        let write = || to_raw_value(&self.json()).expect("the keys of all maps are strings");
        self.0.text.get_or_init(write).clone()
    }

    /// Whether the vertex with this data is valid. Of its simulated receivers, only the first asks.
    pub(crate) fn verdict(&self, vertex: Ref, ask: impl Fn() -> bool) -> bool {
        let (judged, is_valid) = *self.0.verdict.get_or_init(|| (vertex, ask()));
        if judged == vertex { is_valid } else { ask() }
    }
}

/// Traces show values without their signatures, and with short references.
impl fmt::Debug for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&notation::of_items(&self.json()))
    }
}

fn digest_of(statement: &[Token], cx: &Context<'_>) -> Bytes<32> {
    digest("statement of a child", &(cx.tip().header().chain, statement))
}

/// Whether a child could have made these tokens. Otherwise a plain object could pass for a signed
/// statement, or one statement could have two digests.
pub(crate) fn is_canonical(tokens: &[Token]) -> bool {
    let json = build(&mut tokens.iter(), DEPTH_MAX);
    let again = json.and_then(|json| flatten(&json, &mut |_, _| Err(String::new())).ok());
    again.is_some_and(|again| again == tokens)
}

/// The tokens of the first value among canonical ones.
pub(crate) fn first_value(tokens: &[Token]) -> &[Token] {
    let mut missing = 1;
    let mut length = 0;
    while missing > 0 {
        missing += match tokens[length] {
            Token::List(count) => count,
            Token::Object(count) => 2 * count,
            Token::Signed(_) => 1,
            Token::Bool(_) | Token::Integer(_) | Token::Null | Token::Ref(_) | Token::Text(_) => 0,
        };
        missing -= 1;
        length += 1;
    }
    &tokens[..length]
}

fn build(tokens: &mut std::slice::Iter<'_, Token>, depth: usize) -> Option<Json> {
    let depth = depth.checked_sub(1)?;
    Some(match tokens.next()? {
        Token::Null => Json::Null,
        Token::Bool(value) => Json::Bool(*value),
        Token::Integer(value) => Json::from(*value),
        Token::Text(text) => Json::String(text.clone()),
        Token::Ref(reference) => Json::String(RefText(*reference).text()),
        Token::List(count) => {
            Json::Array((0..*count).map(|_| build(tokens, depth)).collect::<Option<_>>()?)
        }
        Token::Object(count) => {
            let mut object = Map::new();
            for _ in 0..*count {
                let Token::Text(key) = tokens.next()? else { return None };
                object.insert(key.clone(), build(tokens, depth)?);
            }
            Json::Object(object)
        }
        Token::Signed(votes) => {
            let by = votes.iter().map(|(by, signature)| json!([by.0, signature.0.to_string()]));
            let fields =
                [("by".to_owned(), by.collect()), ("signed".to_owned(), build(tokens, depth)?)];
            Json::Object(Map::from_iter(fields))
        }
    })
}

pub(crate) fn flatten(json: &Json, signer: Signer<'_>) -> Result<Vec<Token>, String> {
    let mut tokens = Vec::new();
    append(json, &mut tokens, signer, DEPTH_MAX)?;
    match wire::encoded_len(&tokens) {
        ..=BYTES_MAX => Ok(tokens),
        bytes => Err(format!("a value has {bytes} bytes, but may have at most {BYTES_MAX}")),
    }
}

fn append(
    json: &Json,
    tokens: &mut Vec<Token>,
    signer: Signer<'_>,
    depth: usize,
) -> Result<(), String> {
    let too_deep = || format!("a value is nested more than {DEPTH_MAX} levels deep");
    let depth = depth.checked_sub(1).ok_or_else(too_deep)?;
    match json {
        Json::Null => tokens.push(Token::Null),
        Json::Bool(value) => tokens.push(Token::Bool(*value)),
        Json::Number(number) => {
            let wrong = || format!("a value has {number}, but numbers must be integers of 64 bits");
            tokens.push(Token::Integer(number.as_i64().ok_or_else(wrong)?));
        }
        Json::String(text) => match RefText::parse(text) {
            Some(RefText(reference)) => tokens.push(Token::Ref(reference)),
            None => tokens.push(Token::Text(text.clone())),
        },
        Json::Array(items) => {
            tokens.push(Token::List(items.len()));
            for item in items {
                append(item, tokens, signer, depth)?;
            }
        }
        Json::Object(object) if object.contains_key("signed") => {
            let place = tokens.len();
            tokens.push(Token::Null);
            append(&object["signed"], tokens, signer, depth)?;
            tokens[place] = Token::Signed(signatures(object, &tokens[place + 1..], signer)?);
        }
        Json::Object(object) => {
            tokens.push(Token::Object(object.len()));
            let mut fields = Vec::from_iter(object);
            fields.sort_by_key(|(key, _)| *key);
            for (key, value) in fields {
                tokens.push(Token::Text(key.clone()));
                append(value, tokens, signer, depth)?;
            }
        }
    }
    Ok(())
}

/// The signatures of a signed statement, in the order of their validators.
fn signatures(
    object: &Map<String, Json>,
    statement: &[Token],
    signer: Signer<'_>,
) -> Result<SignatureList, String> {
    let wrong = || {
        let got = shorten(&Json::Object(object.clone()).to_string());
        format!("`{got}` must have `signed`, and in `by` each signer once with its signature")
    };
    let list = object.get("by").filter(|_| object.len() == 2).ok_or_else(wrong)?;
    let list = Vec::<(u8, Option<&str>)>::deserialize(list).map_err(|_| wrong())?;
    let mut votes = Vec::new();
    for (by, signature) in list {
        let signature = match signature {
            Some(text) => Signature(text.parse().map_err(|_| wrong())?),
            None => signer(ValidatorId(by), statement)?,
        };
        votes.push((ValidatorId(by), signature));
    }
    votes.sort_by_key(|(by, _)| *by);
    if !votes.is_sorted_by(|one, other| one.0 < other.0) {
        return Err(wrong());
    }
    Ok(votes.into_iter().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tokens_of(json: &Json) -> Result<Vec<Token>, String> {
        flatten(json, &mut |_, _| Ok(Signature::NONE))
    }

    #[test]
    fn a_value_comes_back_as_it_was_but_with_its_signatures() {
        let statement = json!({"a": [RefText(Ref::GENESIS).text(), -1]});
        let with =
            |signature: Json| json!([{"signed": statement, "by": [[2, signature]]}, "@", null]);
        let tokens = tokens_of(&with(Json::Null)).expect("the value is valid");
        assert!(is_canonical(&tokens));
        assert_eq!(first_value(&tokens[2..]).len(), 5);
        assert_eq!(build(&mut tokens.iter(), DEPTH_MAX), Some(with("00".repeat(64).into())));
    }

    #[test]
    fn tokens_that_no_child_could_have_made_are_refused() {
        let text = |text: &str| Token::Text(text.into());
        let vote = (ValidatorId(1), Signature::NONE);
        for tokens in [
            vec![Token::Object(2), text("by"), Token::List(0), text("signed"), Token::Null],
            vec![Token::Signed([vote, vote].into_iter().collect()), Token::Null],
            vec![Token::List(usize::MAX), Token::Null],
            vec![Token::Null, Token::Null],
            vec![],
        ] {
            assert!(!is_canonical(&tokens), "{tokens:?}");
        }
    }

    #[test]
    fn values_are_bounded_in_depth_and_size() {
        let nested = |depth| (1..depth).fold(Json::Null, |inner, _| json!([inner]));
        assert!(tokens_of(&nested(DEPTH_MAX)).is_ok_and(|tokens| is_canonical(&tokens)));
        assert!(tokens_of(&nested(DEPTH_MAX + 1)).is_err());
        // The list's length, the tag, and five bytes for the text's length.
        assert!(tokens_of(&"x".repeat(BYTES_MAX - 7).into()).is_ok());
        assert!(tokens_of(&"x".repeat(BYTES_MAX - 6).into()).is_err());
    }
}
