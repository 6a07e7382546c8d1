//! What a consensus engine of your own needs. `synod new engine` creates a crate with one,
//! and `docs/how-to/write-an-engine.md` explains it. Begin at [`Engine`] and [`Addable`].

pub use synod_consensus::engine::{
    About, Addable, Adversary, Block, BlockId, BlockNode, BlockRoute, BlockStatus, BlockTemplate,
    BlockTree, BranchWeight, Bundling, Bytes, Certificate, ChainEvent, Config, Context,
    Description, Engine, EngineFields, EngineState, EngineType, EventOf, Executed, Family, Faults,
    Header, HeaderError, HeaderProof, Height, IdMap, IdSet, Key, LogEntryFacts, Makers, Mark,
    Oracle, Parameters, Params, PaymentRoute, PeerId, PlannedQuorum, Profile, PublicKey, Reject,
    Rng, Role, Round, SEAL_BYTES_MAX, Selection, SharedHeader, SharedParams, Signature,
    SignatureList, Stakes, Stamp, SwarmSetting, Time, Tx, TxId, U256, ValidatorId, Verified,
    VertexFacts, VoteCount, commit_digest, digest, era_ancestry, faulty_max, quorum, register,
    seal_of, wire,
};
