//! Static rules for the source code. `docs/architecture.md` explains them.

mod dependencies;
mod imports;
mod layers;
mod layout;
mod parsed;
mod portable;
mod sources;
mod style;
mod syntax;
