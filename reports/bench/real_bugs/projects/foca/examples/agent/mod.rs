//! A member with the settings for a local network, whose caller carries its messages.
use bincode::{DefaultOptions, Options};
use foca::{BincodeCodec, Config, Foca, Identity, NoCustomBroadcast, Notification, Runtime, Timer};
use rand::{rngs::SmallRng, SeedableRng};
use std::time::Duration;

pub type Messages = Vec<(String, Vec<u8>)>;
type Limited = bincode::config::WithOtherLimit<DefaultOptions, bincode::config::Bounded>;

#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Id(pub String, pub u64);

impl Identity for Id {
    fn renew(&self) -> Option<Id> {
        Some(Id(self.0.clone(), self.1.wrapping_add(1)))
    }

    fn has_same_prefix(&self, other: &Id) -> bool {
        self.0 == other.0
    }
}

#[derive(Default)]
pub struct Effects {
    now: Duration,
    timers: Vec<(Duration, Timer<Id>)>,
    messages: Messages,
}

impl Runtime<Id> for Effects {
    fn notify(&mut self, _: Notification<Id>) {}

    fn send_to(&mut self, to: Id, data: &[u8]) {
        self.messages.push((to.0, data.to_vec()));
    }

    fn submit_after(&mut self, event: Timer<Id>, after: Duration) {
        self.timers.push((self.now + after, event));
    }
}

pub struct Agent {
    pub foca: Foca<Id, BincodeCodec<Limited>, SmallRng, NoCustomBroadcast>,
    pub effects: Effects,
    peers: Vec<String>,
}

impl Agent {
    pub fn new(name: &str, generation: i64, seed: i64, peers: &[&str]) -> Agent {
        let foca = Foca::new(
            Id(name.into(), (generation as u64) << 16),
            Config::new_lan(5.try_into().unwrap()),
            SmallRng::seed_from_u64(seed as u64),
            BincodeCodec(DefaultOptions::new().with_limit(1400)),
        );
        let peers = peers.iter().map(|peer| peer.to_string()).collect();
        Agent { foca, effects: Effects::default(), peers }
    }

    /// Announce this member to the peers that it misses, and run the timers that are due.
    ///
    /// The agent's clock goes at a quarter of the speed, so that a probe's answer has time to come.
    pub fn tick(&mut self) -> Messages {
        let members = self.members();
        for peer in self.peers.iter().filter(|peer| !members.contains(peer)) {
            let _ = self.foca.announce(Id(peer.clone(), 0), &mut self.effects);
        }
        self.effects.now += Duration::from_millis(250);
        self.effects.timers.sort_by_key(|timer| timer.0);
        let due = self.effects.timers.partition_point(|timer| timer.0 <= self.effects.now);
        for (_, timer) in self.effects.timers.drain(..due).collect::<Vec<_>>() {
            let _ = self.foca.handle_timer(timer, &mut self.effects);
        }
        std::mem::take(&mut self.effects.messages)
    }

    /// Handle a message. As in the crate's own example, an error only drops the message.
    pub fn receive(&mut self, data: &[u8]) -> Messages {
        let _ = self.foca.handle_data(data, &mut self.effects);
        std::mem::take(&mut self.effects.messages)
    }

    pub fn members(&self) -> Vec<String> {
        let mut names: Vec<_> = self.foca.iter_members().map(|member| member.id().0.clone()).collect();
        names.push(self.foca.identity().0.clone());
        names.sort();
        names.dedup();
        names
    }
}
