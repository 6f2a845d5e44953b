//! A scripted DNS resolver for tests.

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use reqwest::dns::{Name, Resolve, Resolving};

use super::{Guard, PrivateHosts};

/// Returns its scripted responses in order, then repeats the last one forever.
pub struct ScriptedResolver {
    responses: Vec<&'static [&'static str]>,
    lookups: AtomicUsize,
}

impl ScriptedResolver {
    pub fn new(responses: &[&'static [&'static str]]) -> Arc<Self> {
        Arc::new(Self { responses: responses.to_vec(), lookups: AtomicUsize::new(0) })
    }

    pub fn guarded(responses: &[&'static [&'static str]], allowed: PrivateHosts) -> Guard {
        Guard::new(Self::new(responses), allowed)
    }
}

impl Resolve for ScriptedResolver {
    fn resolve(&self, _: Name) -> Resolving {
        let index = self.lookups.fetch_add(1, Ordering::Relaxed).min(self.responses.len() - 1);
        let addresses: Vec<_> = self.responses[index]
            .iter()
            .map(|text| SocketAddr::new(text.parse().expect("an address"), 0))
            .collect();

        Box::pin(async move {
            Ok(Box::new(addresses.into_iter()) as Box<dyn Iterator<Item = SocketAddr> + Send>)
        })
    }
}
