//! An agent's token cache, which also deduplicates concurrent requests.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
};

use futures_util::{
    FutureExt,
    future::{BoxFuture, Shared, WeakShared},
};

use crate::{error::Error, system::lock, token::Token};

/// After this percentage of a token's lifetime, the next use starts a background renewal.
const RENEW_PERCENT: u32 = 70;
/// After this percentage of a token's lifetime, callers wait for a new token.
const USABLE_PERCENT: u32 = 90;
const ENTRIES_MAX: usize = 1_024;

/// A token request's parameters.
pub(crate) type Form = std::collections::BTreeMap<&'static str, String>;
pub(crate) type Pending = BoxFuture<'static, Result<Token, Error>>;

#[derive(Clone, Default)]
pub(crate) struct Cache(Arc<Mutex<HashMap<Form, Entry>>>);

#[derive(Default)]
struct Entry {
    token: Option<Token>,
    has_tried_renewal: bool,
    /// In-flight requests: one that does not wait for approval, and one that does. Callers hold the
    /// strong references, so a request is canceled when its last caller drops.
    requests: [Option<WeakShared<Pending>>; 2],
}

impl Entry {
    fn usable(&self) -> Option<Token> {
        self.token.clone().filter(|token| token.is_younger_than(USABLE_PERCENT))
    }
}

impl Cache {
    /// Returns the token for `form`. `start` starts a request, and is told whether to wait for
    /// approval.
    pub async fn get(
        &self,
        form: &Form,
        waits: bool,
        start: impl FnOnce(bool) -> Pending,
    ) -> Result<Token, Error> {
        let request = {
            let mut entries = lock(&self.0);
            let entry = entry_of(&mut entries, form);
            if let Some(token) = entry.usable() {
                if !token.is_younger_than(RENEW_PERCENT) && !entry.has_tried_renewal {
                    entry.has_tried_renewal = true;
                    let waits_for_approval = false;
                    tokio::spawn(self.share(entry, form, waits_for_approval, start));
                }
                return Ok(token);
            }
            self.share(entry, form, waits, start)
        };

        request.await
    }

    /// Returns the cached token for `form`, if any.
    pub fn peek(&self, form: &Form) -> Option<Token> {
        lock(&self.0).get(form)?.usable()
    }

    /// Evicts this token from the cache. Does nothing if it has already been replaced.
    pub fn forget(&self, text: &str) {
        for entry in lock(&self.0).values_mut() {
            entry.token.take_if(|token| token.expose() == text);
        }
    }

    /// Returns the in-flight request, or starts one that caches its token.
    fn share(
        &self,
        entry: &mut Entry,
        form: &Form,
        waits: bool,
        start: impl FnOnce(bool) -> Pending,
    ) -> Shared<Pending> {
        let slot = usize::from(waits);
        if let Some(running) = entry.requests[slot].as_ref().and_then(WeakShared::upgrade) {
            return running;
        }

        let cache = self.clone();
        let form = form.clone();
        let request = start(waits).inspect(move |result| {
            let mut entries = lock(&cache.0);
            let entry = entry_of(&mut entries, &form);
            entry.requests[slot] = None;
            if let Ok(token) = result {
                entry.token = Some(token.clone());
                entry.has_tried_renewal = false;
            }
        });

        let request = request.boxed().shared();
        entry.requests[slot] = request.downgrade();
        request
    }
}

fn entry_of<'a>(entries: &'a mut HashMap<Form, Entry>, form: &Form) -> &'a mut Entry {
    if entries.len() >= ENTRIES_MAX && !entries.contains_key(form) {
        let first_to_expire = entries
            .iter()
            .min_by_key(|(_, entry)| entry.token.as_ref().map(Token::expires_at))
            .map(|(form, _)| form.clone());
        if let Some(form) = first_to_expire {
            entries.remove(&form);
        }
    }

    entries.entry(form.clone()).or_default()
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, SystemTime};

    use serde_json::json;
    use tokio::sync::oneshot;

    use super::*;

    /// Returns a request for a token that is this many percent through its lifetime.
    fn aged(text: &str, percent: u64) -> Pending {
        let response = json!({"access_token": text, "expires_in": 10_000});
        let received = SystemTime::now() - Duration::from_secs(100 * percent);
        std::future::ready(Token::read(response, "", received)).boxed()
    }

    async fn get(cache: &Cache, request: Pending) -> String {
        cache.get(&Form::new(), true, |_| request).await.unwrap().expose().to_owned()
    }

    #[tokio::test]
    async fn a_token_is_renewed_in_the_background_before_callers_have_to_wait() {
        for (percent, expected) in
            [(60, ["old", "old"]), (80, ["old", "new"]), (95, ["new", "new"])]
        {
            let cache = Cache::default();
            get(&cache, aged("old", percent)).await;
            let first = get(&cache, aged("new", 0)).await;
            tokio::task::yield_now().await;
            assert_eq!([first, get(&cache, aged("third", 0)).await], expected, "{percent}");
        }
    }

    #[tokio::test]
    async fn a_request_outlives_its_first_caller_and_is_canceled_with_its_last() {
        let cache = Cache::default();
        assert!(get(&cache, std::future::pending().boxed()).now_or_never().is_none());
        let (response, answered) = oneshot::channel::<()>();
        let mut first = Box::pin(get(&cache, answered.then(|_| aged("shared", 0)).boxed()));
        let mut second = Box::pin(get(&cache, aged("own", 0)));
        assert!((&mut first).now_or_never().is_none() && (&mut second).now_or_never().is_none());
        drop((first, response));
        assert_eq!(second.await, "shared");
    }

    #[tokio::test]
    async fn the_number_of_entries_is_bounded() {
        let cache = Cache::default();
        for intent in 0..=ENTRIES_MAX {
            let form = Form::from([("intent", intent.to_string())]);
            cache.get(&form, true, |_| aged("a", 0)).await.unwrap();
        }
        assert_eq!(lock(&cache.0).len(), ENTRIES_MAX);
    }
}
