//! Renders list pages on dedicated threads.
//!
//! A large page takes CPU time to render, and occupies memory until it is sent. Requests therefore
//! wait in a per-organization queue, and reserve memory for the largest possible page up front.

use std::sync::Arc;

use authrai_core::id::OrgId;
use authrai_scheduling::{FairQueue, Full, Job, Limiter, Output, Permit, Slot};
use axum::{
    Extension,
    body::Body,
    http::header,
    response::{IntoResponse, Response},
};
use serde::Serialize;

use super::budget::{Reserved, too_much_unread};
use crate::{
    limits,
    problem::{ApiResult, Problem, error::shutting_down, unserializable},
    request::client::Client,
};

/// Renders list pages. Clones share the threads.
#[derive(Clone)]
pub struct PageRenderer {
    waiting: Limiter<OrgId>,
    threads: FairQueue<OrgId>,
    responses: Limiter<Client>,
}

/// A permit to render one page, with its memory reserved.
pub struct PagePermit {
    charge: Permit<Client>,
    slot: Slot<OrgId>,
    permit: Permit<OrgId>,
}

impl PageRenderer {
    /// Creates an idle renderer that charges pages to `responses`.
    pub fn new(responses: Limiter<Client>) -> Self {
        Self {
            waiting: Limiter::new(limits::PAGES),
            threads: FairQueue::new(limits::PAGE_THREADS),
            responses,
        }
    }

    /// Waits for a permit for `org`, which is [`OrgId::SYSTEM`] for an operator.
    ///
    /// # Errors
    ///
    /// If the queue is full or the client has too many unread responses.
    pub async fn permit(&self, org: OrgId) -> ApiResult<PagePermit> {
        let permit = self.waiting.enter(org).map_err(too_many)?;
        let slot = self.threads.take(org, 1).await;
        let mut charge = self.responses.empty_permit(Client::Organization(org));
        charge.grow(authrai_node::limits::PAGE_MAX_BYTES).map_err(too_much_unread)?;
        Ok(PagePermit { charge, slot, permit })
    }

    /// Waits for a permit for `org`, then renders the result of `make` as JSON.
    ///
    /// # Errors
    ///
    /// See [`PageRenderer::permit`].
    pub async fn render<T: Serialize>(
        &self,
        org: OrgId,
        make: impl FnOnce() -> T + Send + 'static,
    ) -> ApiResult<Response> {
        self.respond(org, Box::new(move || to_json(&make()))).await
    }

    async fn respond(&self, org: OrgId, render: Render) -> ApiResult<Response> {
        self.permit(org).await?.respond(render).await
    }

    /// Waits for a permit for `org`, then runs `work`, which prepares a page.
    ///
    /// # Errors
    ///
    /// See [`PageRenderer::permit`].
    pub async fn run<T: Send + 'static>(
        &self,
        org: OrgId,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> ApiResult<T> {
        self.run_job(org, Job::new(work)).await.map(Output::take)
    }

    async fn run_job(&self, org: OrgId, job: Job) -> ApiResult<Output> {
        let (output, _) = self.permit(org).await?.run(job).await?;
        Ok(output)
    }
}

impl PagePermit {
    /// Renders the result of `make` as JSON.
    ///
    /// # Errors
    ///
    /// If `make` fails.
    pub async fn render<T: Serialize>(
        self,
        make: impl FnOnce() -> ApiResult<T> + Send + 'static,
    ) -> ApiResult<Response> {
        self.respond(Box::new(move || to_json(&make()?))).await
    }

    async fn respond(self, render: Render) -> ApiResult<Response> {
        let (json, charge) = self.run(Job::new(render)).await?;
        let json = json.take::<ApiResult<Vec<u8>>>()?;

        let headers = [(header::CONTENT_TYPE, "application/json")];
        Ok((Extension(Reserved(Arc::new(charge))), headers, Body::from(json)).into_response())
    }

    /// Runs `job` on a blocking thread. Returns its output and the page's memory reservation.
    async fn run(self, job: Job) -> ApiResult<(Output, Permit<Client>)> {
        let Self { charge, slot, permit } = self;
        // Hold the reservation, the thread slot and the queue permit until the job ends, even if
        // the client disconnects.
        let task = Job::new(move || (job.run(), charge)).holding((slot, permit)).spawn();

        match task.await {
            Ok(output) => Ok(output.take()),
            Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            Err(_) => Err(shutting_down()),
        }
    }
}

/// Builds a page and serializes it. It is boxed for the same reason as a [`Job`].
type Render = Box<dyn FnOnce() -> ApiResult<Vec<u8>> + Send>;

fn to_json(page: &impl Serialize) -> ApiResult<Vec<u8>> {
    serde_json::to_vec(page).map_err(|error| unserializable(&error))
}

fn too_many(full: Full) -> Problem {
    Problem::limit_reached(
        full,
        "Too many list requests are queued on this node. Retry shortly, or use another node.",
        "Your organization has reached its limit for concurrent list requests on this node. Wait \
         for some to complete, or use another node.",
    )
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use axum::http::Method;

    use super::*;
    use crate::{
        admission::budget::{self, Budgets},
        problem::Code,
    };

    const ONE: OrgId = OrgId::from_ulid(1);

    #[tokio::test(flavor = "multi_thread")]
    async fn concurrent_pages_per_organization_are_bounded() {
        let pages = PageRenderer::new(Budgets::default().responses);
        let (inside, most) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(0)));
        let mut asked = tokio::task::JoinSet::new();
        for _ in 0..32 {
            let (pages, inside, most) = (pages.clone(), Arc::clone(&inside), Arc::clone(&most));
            asked.spawn(async move {
                let make = move || {
                    most.fetch_max(inside.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
                    std::thread::yield_now();
                    inside.fetch_sub(1, Ordering::SeqCst);
                    "a page"
                };
                pages.render(ONE, make).await.map_err(|problem| problem.code)
            });
        }
        for answered in asked.join_all().await {
            assert_eq!(answered.expect("made").status(), 200);
        }
        let most = most.load(Ordering::SeqCst);
        assert!((1..=limits::PAGE_THREADS.per_key).contains(&most), "{most} at a time");
    }

    #[tokio::test]
    async fn unread_responses_block_further_pages() {
        let budgets = Budgets::default();
        let pages = PageRenderer::new(budgets.responses.clone());
        let fits = limits::RESPONSE_BYTES.per_key / authrai_node::limits::PAGE_MAX_BYTES;
        let make = || "x".repeat(authrai_node::limits::PAGE_MAX_BYTES - 2);
        let mut unread = Vec::new();
        for _ in 0..fits {
            let page = pages.render(ONE, make).await.map_err(|problem| problem.code).expect("made");
            let page =
                budget::charged(&budgets, Client::Organization(OrgId::SYSTEM), &Method::GET, page);
            unread.push(page.map_err(|problem| problem.code).expect("charged"));
        }
        let made = Arc::new(AtomicUsize::new(0));
        let count = |made: &Arc<AtomicUsize>| {
            let made = Arc::clone(made);
            move || made.fetch_add(1, Ordering::SeqCst)
        };
        let rejected = pages.render(ONE, count(&made)).await.map_err(|problem| problem.code);
        assert_eq!(rejected.err(), Some(Code::LIMIT_REACHED));
        assert_eq!(made.load(Ordering::SeqCst), 0);
        unread.pop();
        // A small page releases its reservation.
        for _ in 0..2 {
            let page = pages.render(ONE, count(&made)).await.map_err(|problem| problem.code);
            let page = budget::charged(
                &budgets,
                Client::Organization(ONE),
                &Method::GET,
                page.expect("made"),
            );
            unread.push(page.map_err(|problem| problem.code).expect("charged"));
        }
        assert_eq!(made.load(Ordering::SeqCst), 2);
    }
}
