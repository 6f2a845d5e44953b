//! What happens to a request before its route: its id, its trace, the direct way of the
//! frequent requests, and forwarding to a voter.

pub mod direct;
pub mod forwarding;
pub mod malformed;
pub mod request;
pub mod request_id;
pub mod trace;
