//! A protocol, a hundred nodes, a run and a figure: a rumour that everybody passes on once.

use std::time::Duration;

use synod_experiment::plot::{Plot, Series};
use synod_machine::{Input, Key, Out, PeerId, Protocol, Time};
use synod_sim::{Network, Simulation};

#[derive(Default)]
struct Gossiper {
    neighbours: Vec<PeerId>,
    has_heard: bool,
}

impl Protocol for Gossiper {
    type Params = ();
    type Message = ();
    type Timer = ();
    type Command = ();
    type Event = ();
    type Record = ();

    fn restore((): (), _: impl Iterator<Item = (Key, ())>) -> Self {
        Self::default()
    }

    fn start(&mut self, _: Time, _: &mut Out<Self>) {}

    fn handle(&mut self, _: Time, input: Input<Self>, out: &mut Out<Self>) {
        match input {
            Input::Command(()) | Input::Message { .. }
                if !std::mem::replace(&mut self.has_heard, true) =>
            {
                out.broadcast(self.neighbours.clone(), ());
                out.emit(());
            }
            Input::PeerUp(peer) => self.neighbours.push(peer),
            _ => {}
        }
    }
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut simulation = Simulation::<Gossiper>::start(Network::default(), |_| ())?;
    simulation.command(PeerId(0), ());
    let heard = simulation.run_for(Duration::from_secs(1));
    let line = heard
        .iter()
        .zip(1..)
        .map(|((at, ..), count)| (at.as_millis() as f64, f64::from(count)))
        .collect();
    let series = vec![Series { name: "flood".into(), points: Vec::new(), line }];
    let plot = Plot {
        x: "time [ms]".into(),
        y: "peers that have heard".into(),
        series,
        ..Plot::default()
    };
    println!("{} nodes have heard it: rumour.svg", heard.len());
    Ok(std::fs::write("rumour.svg", plot.svg())?)
}
