//! What the table adds to an engine's [`About`]. An engine that the program has not added gets the
//! defaults of a plugin.

use synod_ledger::{EngineFields, OTHER_VALIDATORS_MAX};

use super::{EngineError, EngineType};
use crate::about::{About, BlockRoute, Family, Makers, Profile};

impl About {
    /// Who makes its blocks. Every plugin engine has validators.
    pub fn makers(&self) -> Makers {
        let built_in = EngineType::built_in().iter().find(|engine| engine.about.name == self.name);
        built_in.map_or(Makers::Validators, EngineType::makers)
    }

    /// See [`Engine::CHOOSES_HEAD`](crate::engine::Engine::CHOOSES_HEAD).
    pub fn chooses_head(&self) -> bool {
        self.entry().is_some_and(EngineType::chooses_head)
    }

    /// The names of the ways in which its validators can misbehave. Empty without validators.
    pub fn adversaries(&self) -> &'static [&'static str] {
        self.entry().map_or(&[], EngineType::adversaries)
    }

    /// How many of these validators may be [faulty](crate::engine::Engine::faulty_max).
    pub fn faulty_max(&self, validators: usize) -> usize {
        match self.entry() {
            Some(engine) => engine.faulty_max(validators),
            None => self.faults.faulty_max(validators),
        }
    }

    /// The maximum number of its validators, if it has any.
    pub fn validators_max(&self) -> usize {
        self.entry().map_or(OTHER_VALIDATORS_MAX, |engine| *engine.validator_counts().end())
    }

    /// The number of validators of a small network that survives a crash: four, or more if its
    /// [quorum](crate::engine::Engine::quorum) takes all of those.
    pub fn small_committee(&self) -> usize {
        const USUAL: usize = 4;
        let Some(engine) = self.entry() else { return USUAL };
        let spares_one = |count: &usize| engine.quorum(*count).is_none_or(|it| it < *count);
        (USUAL..=self.validators_max()).find(spares_one).unwrap_or(USUAL)
    }

    /// See [`Engine::PROFILE`](crate::engine::Engine::PROFILE).
    pub fn profile(&self) -> Profile {
        self.entry().map_or(Profile::new(Family::Other, ""), |engine| engine.profile)
    }

    /// How its blocks travel.
    pub fn block_route(&self) -> BlockRoute {
        self.entry().map_or(BlockRoute::Gossip, |engine| engine.block_route)
    }

    /// All parameters of the engine: the given ones, and the defaults of the others.
    pub fn complete_params(&self, given: &EngineFields) -> Result<EngineFields, EngineError> {
        EngineType::named(self.name)?.complete(given)
    }

    /// Whether the engine has messages of this kind. Those of a plugin engine are the variants of
    /// its message, and what [`message_kind`](crate::engine::Engine::message_kind) calls the
    /// variants within these.
    #[doc(hidden)]
    pub fn has_message_kind(&self, kind: &str) -> bool {
        self.entry().is_some_and(|engine| engine.definition.has_message_kind(kind))
    }

    fn entry(&self) -> Option<&'static EngineType> {
        EngineType::find(self.name)
    }
}
