//! The clients to which people consent: their redirect URIs, their metadata documents, their registrations,
//! and the lists with which a tenant allows them.

mod allow_list;
mod document;
mod plain_url;
mod redirect;
mod registration;

pub use allow_list::{ANY_DOCUMENT, AllowedClients, check_entry, is_allowed};
pub use document::{ClientDocument, document_url};
pub use redirect::{Redirect, redirect_url};
pub use registration::{REGISTERED_PREFIX, Registration, RegistrationError};
