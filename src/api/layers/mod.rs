//! What happens to a request before its route: its id, its trace, the short way of a verification,
//! and forwarding to a voter.

pub mod forwarding;
pub mod malformed;
pub mod quick;
pub mod request;
pub mod request_id;
pub mod trace;
