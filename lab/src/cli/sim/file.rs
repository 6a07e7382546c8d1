//! Reads scenarios from files or from the program itself, applies the options of the command line,
//! and plans runs.

use std::path::{Path, PathBuf};
use std::{fs, io};

use clap::Args;
use synod_dht::OverlayKind;
use synod_localnet::folder::scenario::RealScenario;
use synod_machine::text;
use synod_resources::memory::{MemoryBound, MemoryNeed};
use synod_scenario::plan::PlanDraft;
use synod_scenario::swarm::Swarm;
use synod_scenario::{Scenario, ScenarioError, ScenarioPlan, bundled, input};
use synod_sim::model::Span;
use synod_subprocess::protocols;

use super::{Overrides, fields};
use crate::cli::choices;
use crate::cli::outputs::Outputs;
use crate::cli::swarm::options::{EngineOptions, scenario_of};
use crate::error::CommandError;
use crate::quote::quote_path;
use crate::shell::{warn_once, write_remark};

const SWARM_HEADING: &str = "A run of the swarm";

/// The options that select a scenario and a seed. The scenario is part of the program, read from a
/// file, or generated as by `synod swarm`.
#[derive(Clone, Debug, Args)]
pub(super) struct SeededScenario {
    /// A scenario file, or a name from `synod sim list`
    #[arg(value_name = "FILE|NAME", required_unless_present_any = ["swarm", "overlay"])]
    pub(super) file: Option<PathBuf>,
    /// Use the scenario that `synod swarm` generates from the seed for this consensus engine,
    /// instead of a file
    #[arg(long, value_name = "ENGINE", conflicts_with = "file", value_parser = choices::swarm())]
    #[arg(help_heading = SWARM_HEADING)]
    swarm: Option<Swarm>,
    /// With --swarm: the gossip that `synod swarm` was given
    #[arg(long, value_name = "KIND", requires = "swarm", value_parser = choices::simulated_gossip())]
    #[arg(help_heading = SWARM_HEADING)]
    gossip: Option<String>,
    /// With --swarm: the number of twins that `synod swarm` was given
    #[arg(long, value_name = "N", requires = "swarm", conflicts_with = "gossip")]
    #[arg(help_heading = SWARM_HEADING)]
    twins: Option<u32>,
    /// With --swarm: the number of switches that `synod swarm` was given
    #[arg(long, value_name = "N", requires = "swarm")]
    #[arg(conflicts_with_all = ["file", "overlay", "twins"])]
    #[arg(help_heading = SWARM_HEADING)]
    switches: Option<u8>,
    /// With --swarm: the number of nodes that `synod swarm` was given for this seed
    #[arg(long, value_name = "N", requires = "swarm")]
    #[arg(conflicts_with_all = ["file", "overlay", "peers"])]
    #[arg(help_heading = SWARM_HEADING)]
    swarm_nodes: Option<u32>,
    /// With --swarm: a parameter that `synod swarm` was given; can be repeated
    #[arg(long = "param", value_name = "NAME=VALUE", value_parser = crate::units::assignment)]
    #[arg(requires = "swarm", conflicts_with_all = ["file", "overlay"])]
    #[arg(help_heading = SWARM_HEADING)]
    params: Vec<(String, String)>,
    /// Use the scenario that `synod swarm` generates from the seed for this overlay
    #[arg(long, conflicts_with_all = ["file", "swarm"], value_parser = choices::overlay())]
    #[arg(help_heading = SWARM_HEADING)]
    overlay: Option<OverlayKind>,
    /// The seed of the run
    #[arg(long, value_name = "N")]
    pub(super) seed: u64,
    #[command(flatten)]
    overrides: Overrides,
}

impl SeededScenario {
    /// Reads or generates the scenario and applies the overrides.
    pub(super) fn read(&self) -> Result<ScenarioFile, CommandError> {
        if let Some(path) = &self.file {
            return ScenarioFile::read(path, &self.overrides);
        }
        let (name, options, scenario) = if let Some(overlay) = self.overlay {
            (
                overlay.scenario_name(),
                format!("--overlay {overlay}"),
                synod_scenario::swarm::SwarmTest::of_overlay(overlay).scenario(self.seed),
            )
        } else {
            let swarm = self.swarm.unwrap_or_default();
            let options = EngineOptions {
                engine: swarm,
                gossip: self.gossip.as_deref(),
                nodes: self.swarm_nodes,
                params: &self.params,
                switches: self.switches,
                twins: self.twins,
            };
            let test = options.test()?;
            let scenario = scenario_of(test, self.seed)?;
            (swarm.name(), format!("--swarm {swarm}{}", test.options()), scenario)
        };
        let path = Path::new("swarm").join(name);
        ScenarioFile { path, swarm: Some(options), scenario, overrides: self.overrides.clone() }
            .apply_overrides(None)
    }
}

/// A scenario, its path, and the overrides that were applied to it.
#[derive(Clone, Debug)]
pub(in crate::cli) struct ScenarioFile {
    /// The file, the name of a bundled scenario, or a name such as `swarm/pow`.
    pub(in crate::cli) path: PathBuf,
    /// The options that name the swarm that generated the scenario, if one did.
    pub(super) swarm: Option<String>,
    pub(in crate::cli) scenario: Scenario,
    pub(super) overrides: Overrides,
}

impl ScenarioFile {
    /// Reads a scenario and applies the overrides. If there is no file at `path`, it is the name of
    /// a scenario that is part of the program.
    pub(super) fn read(path: &Path, overrides: &Overrides) -> Result<Self, CommandError> {
        let to_error = |source| CommandError::Scenario { path: path.to_path_buf(), source };
        let bundled = path.to_str().filter(|_| !path.is_file()).and_then(bundled::text);
        let text = match bundled {
            Some(text) => text.to_owned(),
            None => {
                let bytes =
                    input::read(path, input::SETTINGS_BYTES_MAX).map_err(|source| match source
                        .kind()
                    {
                        io::ErrorKind::NotFound => {
                            CommandError::ScenarioNotFound { path: path.to_path_buf() }
                        }
                        _ => CommandError::io(path, source),
                    })?;
                text::decode(&bytes).map_err(|error| to_error(error.into()))?
            }
        };
        let scenario = Scenario::parse(&text).map_err(to_error)?;
        Self { path: path.to_path_buf(), swarm: None, scenario, overrides: overrides.clone() }
            .apply_overrides(Some(&text))
    }

    /// Reads a scenario, with the values of `--set` in some fields.
    pub(in crate::cli) fn with_fields(
        path: &Path,
        set: &[(String, String)],
    ) -> Result<Self, CommandError> {
        Self::read(path, &Overrides { set: set.to_vec(), ..Overrides::default() })
    }

    /// Like [`Self::with_fields`], for a scenario that is in no file. Errors call it `name`.
    pub(in crate::cli) fn generated(
        name: &Path,
        scenario: Scenario,
        set: &[(String, String)],
    ) -> Result<Self, CommandError> {
        let overrides = Overrides { set: set.to_vec(), ..Overrides::default() };
        Self { path: name.to_owned(), swarm: None, scenario, overrides }.apply_overrides(None)
    }

    /// The folder of the data files that the scenario names.
    pub(in crate::cli) fn folder(&self) -> &Path {
        self.path.parent().unwrap_or(Path::new(""))
    }

    /// Adds the scenario's file and its data files to the inputs of a command, and checks that no
    /// output replaces one.
    pub(in crate::cli) fn protect(&self, outputs: &Outputs) -> Result<Outputs, CommandError> {
        let data = self.scenario.file_paths().into_iter().map(|name| self.folder().join(name));
        outputs.clone().reading(data).reading([self.path.clone()]).check()
    }

    /// `text` is the scenario as the user wrote it, unless it was generated.
    fn apply_overrides(mut self, text: Option<&str>) -> Result<Self, CommandError> {
        // The other fields are checked against the number of nodes, and it may be among them.
        self.scenario.peers = self.overrides.peers.unwrap_or(self.scenario.peers);
        if !self.overrides.set.is_empty() {
            let changed = fields::set(&self.scenario, text, &self.overrides.set)?;
            // The text is in no file, so a line would mislead.
            let scenario = Scenario::parse(&changed.text).map_err(ScenarioError::unplaced);
            self.scenario = scenario
                .map_err(|source| CommandError::Scenario { path: self.path.clone(), source })?;
            changed.notes.iter().for_each(|note| write_remark("note", note));
        }
        self.scenario.peers = self.overrides.peers.unwrap_or(self.scenario.peers);
        self.scenario.codec |= self.overrides.codec;
        self.scenario
            .check()
            .map_err(|source| CommandError::Scenario { path: self.path.clone(), source })?;
        Ok(self)
    }

    /// All scenarios that are part of the program, sorted by name.
    pub(super) fn all_bundled() -> Vec<Self> {
        let read = |(name, text): (&str, &str)| {
            Some(Self {
                path: PathBuf::from(name),
                swarm: None,
                // A program's own engine may have the name of ours, and other parameters.
                scenario: Scenario::parse(text).ok()?,
                overrides: Overrides::default(),
            })
        };
        bundled::all().into_iter().filter_map(read).collect()
    }

    /// Reads all scenarios in a folder, sorted by file name.
    pub(super) fn read_all(folder: &Path) -> Result<Vec<Self>, CommandError> {
        let entries = fs::read_dir(folder).map_err(|error| CommandError::io(folder, error))?;
        let paths = entries.map(|entry| {
            entry.map(|entry| entry.path()).map_err(|error| CommandError::io(folder, error))
        });
        let mut paths = paths.collect::<Result<Vec<_>, _>>()?;
        paths.retain(|path| path.extension().is_some_and(|extension| extension == "toml"));
        paths.sort();
        paths.iter().map(|path| Self::read(path, &Overrides::default())).collect()
    }

    /// Plans the run of a seed, if its network fits into the memory. Other files that the scenario
    /// names are read from the scenario's folder.
    pub(in crate::cli) fn plan(&self, seed: u64) -> Result<ScenarioPlan, CommandError> {
        self.finish(self.draft(seed)?)
    }

    /// The first step of [`Self::plan`], which is enough for [`Self::jobs`].
    pub(in crate::cli) fn draft(&self, seed: u64) -> Result<PlanDraft, CommandError> {
        let scenario = &self.scenario;
        let read = |name: &str| input::read_data(&self.folder().join(name));
        let check = |need| MemoryBound::of_process().check(&need);
        let draft = check(MemoryNeed::of_network(scenario, scenario.link_count()))
            .and_then(|()| scenario.draft(seed, read))
            // The links and the load of files are known only now.
            .and_then(|draft| check(MemoryNeed::of_start(scenario, &draft)).map(|()| draft));
        let draft = draft.inspect(|draft| warn_once(draft.plan().warnings()));
        draft.map_err(|source| CommandError::Scenario { path: self.path.clone(), source })
    }

    /// The second step of [`Self::plan`].
    pub(in crate::cli) fn finish(&self, draft: PlanDraft) -> Result<ScenarioPlan, CommandError> {
        draft.finish().map_err(|source| CommandError::Scenario { path: self.path.clone(), source })
    }

    /// The network of real nodes for a seed.
    pub(super) fn real_scenario(&self, seed: u64) -> Result<RealScenario, CommandError> {
        // These errors are the same for both hosts.
        self.draft(seed)?;
        let folder = self.folder();
        Ok(RealScenario::new(&self.scenario, seed, |name| input::read_data(&folder.join(name)))?)
    }

    /// Checks that `runs` runs like that of `draft` fit into the memory up to their ends, and
    /// returns how many to execute at a time. `chosen` is the value of `--jobs`.
    ///
    /// A scenario without a real end is meant to be interrupted, so it only gets a warning.
    pub(in crate::cli) fn jobs(
        &self,
        draft: &PlanDraft,
        runs: u64,
        chosen: Option<u16>,
    ) -> Result<usize, CommandError> {
        let bound = MemoryBound::of_process();
        let mut need = MemoryNeed::of_draft(&self.scenario, draft);
        let stop = self.scenario.stop;
        if stop.blocks.is_none() && stop.time >= OPEN_END && bound.check(&need).is_err() {
            write_remark(
                "warning",
                &format!("this run will outgrow {bound} before `stop.time`; end it with Ctrl-C"),
            );
            need = MemoryNeed::of_start(&self.scenario, draft);
        }
        let jobs = bound
            .check(&need)
            .and_then(|()| bound.jobs(&[(need.bytes(), runs)], chosen.map(usize::from)));
        jobs.map_err(|source| CommandError::Scenario { path: self.path.clone(), source })
    }

    /// The command that replays a seed.
    pub(super) fn replay_command(&self, seed: u64) -> String {
        let options = self.overrides.options() + &protocols::options();
        if let Some(swarm) = &self.swarm {
            return format!("synod sim replay {swarm} --seed {seed}{options}");
        }
        format!("synod sim replay {} --seed {seed}{options}", quote_path(&self.path))
    }
}

/// Makes the paths of the scenario's data files absolute, so that a scenario in another folder
/// finds them. `folder` is where they are relative to.
pub(in crate::cli) fn name_files_from_anywhere(scenario: &mut Scenario, folder: &Path) {
    let absolute = |name: &mut String| {
        // A path that has no absolute form in UTF-8 stays as it is.
        let path = std::path::absolute(folder.join(&*name)).ok();
        if let Some(path) = path.and_then(|path| path.into_os_string().into_string().ok()) {
            *name = path;
        }
    };
    scenario.files_mut().for_each(absolute);
}

/// From this `stop.time` on, a scenario without `stop.blocks` has no real end: 30 days.
const OPEN_END: Span = Span::from_millis(30 * 86_400_000);
