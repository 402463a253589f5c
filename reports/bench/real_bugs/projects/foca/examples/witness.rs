mod agent;
use agent::{Agent, Id};

// Two members consider each other down, as after a partition. One then sends a single message.
fn main() {
    let mut agents = [Agent::new("a", 0, 1, &["b"]), Agent::new("b", 0, 2, &["a"])];
    for (agent, other) in agents.iter_mut().zip(["b", "a"]) {
        let down = foca::Member::new(Id(other.into(), 0), 0, foca::State::Down);
        agent.foca.apply_many([down].into_iter(), &mut agent.effects).unwrap();
    }
    let mut messages = agents[0].tick();
    for _ in 0..1000 {
        let Some((to, data)) = messages.pop() else { return println!("quiet") };
        messages.extend(agents[usize::from(to == "b")].receive(&data));
    }
    println!("endless");
}
