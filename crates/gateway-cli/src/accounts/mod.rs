//! Sets up upstreams at which each person uses their own account.

mod callback;
mod discovery;
mod gateway_secret;
mod operator;
mod remote;
mod sign_in;

pub use self::{
    discovery::{OAuthFlags, requires_sign_in},
    gateway_secret::{check_gateway_secret, finish},
    operator::Operator,
    sign_in::secret_in,
};
