//! What a consensus engine is: [`Engine`] has all that a replica may ask of one.
//!
//! An engine has two parts. Its *rule* says which headers are valid and which branch wins; all
//! peers of a process share it. The engine itself belongs to one replica and makes blocks, if that
//! replica may. It sees the chain through a [`Context`], which also takes what it wants done.
//! Everything else is the same for all engines: the replica stores blocks, follows the best chain,
//! knows which blocks are final, and carries transactions, votes and blocks to those who need them.
//!
//! A program adds an engine of its own with [`register`]. This module exports all that such an
//! engine needs, and `docs/how-to/write-an-engine.md` leads through one.
//!
//! The heaviest chain is the best, unless the engine [chooses the head](Engine::CHOOSES_HEAD). The
//! store then records that head for restarts and switches.
//!
//! Each engine has one type of [`Parameters`], whose fields `--param` and scenarios set by name. A
//! new parameter is a field there, with a doc comment and a default. In synod's own engines, a test
//! writes the manual's table from these. Those of the built-in engines are in `pbft/parameters.rs`
//! and `pos/parameters.rs`.

pub use synod_ledger::{
    Block, BlockId, BlockNode, BlockStatus, BlockTree, Bundling, Certificate, EngineFields, Header,
    Height, IdMap, IdSet, Payload, PublicKey, SealReader, SharedHeader, Signature, Tx, TxId, U256,
    commit_digest, digest, faulty_max, quorum,
};
pub use synod_machine::{Bytes, Key, PeerId, Reject, Rng, Time, wire};

pub use crate::about::{About, BlockRoute, Family, Faults, HeaderProof, Makers, Profile};
pub use crate::behaviour::{Lie, LieSubject};
pub use crate::chain::{Params, PaymentRoute};
pub use crate::contract::{Adversary, BlockTemplate, ChainEvent, Context, Engine, EventOf, Oracle};
pub use crate::description::{
    BranchWeight, Description, EngineState, LogEntryFacts, Mark, Role, Round, VertexFacts,
    VoteCount,
};
pub use crate::interface::EngineEvent;
pub use crate::message::PluginMessage;
pub use crate::parameters::{Parameters, SharedParams, SwarmSetting};
pub use crate::plugin::{Addable, Config, Executed, Selection, Stamp, Variant, Verified, seal_of};
pub use crate::rule::{HeaderError, SEAL_BYTES_MAX, era_ancestry};
pub use crate::table::{
    EngineError, EngineType, added, all, find, params_of, register, register_fallback,
    register_variant,
};
pub use crate::validators::{PlannedQuorum, SignatureList, Stakes, ValidatorId, ValidatorSet};
