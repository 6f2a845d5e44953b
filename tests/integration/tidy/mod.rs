//! Static rules for the source code. `docs/architecture.md` explains them.

mod bodies;
mod dependencies;
mod imports;
mod layers;
mod layout;
mod portable;
mod sources;
mod style;
