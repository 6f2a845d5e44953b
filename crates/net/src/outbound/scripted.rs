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
pub struct ScriptedResolver(Vec<&'static [&'static str]>, AtomicUsize);

impl ScriptedResolver {
    pub fn new(responses: &[&'static [&'static str]]) -> Arc<Self> {
        Arc::new(Self(responses.to_vec(), AtomicUsize::new(0)))
    }

    pub fn guarded(responses: &[&'static [&'static str]], allowed: PrivateHosts) -> Guard {
        Guard::new(Self::new(responses), allowed)
    }
}

impl Resolve for ScriptedResolver {
    fn resolve(&self, _: Name) -> Resolving {
        let turn = self.1.fetch_add(1, Ordering::Relaxed).min(self.0.len() - 1);
        let parse = |text: &&str| SocketAddr::new(text.parse().expect("an address"), 0);
        let found: Vec<SocketAddr> = self.0[turn].iter().map(parse).collect();
        Box::pin(async move {
            Ok(Box::new(found.into_iter()) as Box<dyn Iterator<Item = SocketAddr> + Send>)
        })
    }
}
