//! How much the state can hold: the size of each record, and the shares of tenants and requesters.

pub(crate) mod budgets;
pub(crate) mod charges;
pub(crate) mod requester;
pub(crate) mod shares;
pub(crate) mod sizes;
pub(crate) mod stored;
