//! Plans, quotas and rate limits, and how a node withstands overload and hostile clients.

mod admission;
mod capacity;
mod connections;
mod fairness;
mod hostile;
mod long_work;
mod overload;
mod plans;
mod quotas;
mod rate_limits;
mod shared_address;
mod slow_clients;
mod smuggling;
mod urgent;
