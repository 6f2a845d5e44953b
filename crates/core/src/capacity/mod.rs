//! How much the state can hold: the size of each record, and the shares of the tenants.

pub(crate) mod shares;
pub(crate) mod sizes;
pub(crate) mod stored;
