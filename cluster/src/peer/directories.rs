//! The request header that identifies the sender's and the receiver's data directories.

use hyper::header::{HeaderName, HeaderValue};

use crate::base::ids::DirectoryId;

/// The header that carries [`Directories`].
pub(super) const DIRECTORIES: HeaderName = HeaderName::from_static("authrai-directories");

/// The sender's and the intended receiver's data directories.
///
/// A node whose directory was wiped has lost its vote and its log. If it continued under its old
/// id, it could vote twice in one term, and committed entries could be lost. A message is therefore
/// accepted only if both directories match the membership.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Directories {
    pub from: DirectoryId,
    /// The receiver's data directory. `None` if the sender does not know it, which is only allowed
    /// on first contact.
    pub to: Option<DirectoryId>,
}

impl Directories {
    pub(super) fn header(self) -> String {
        match self.to {
            Some(to) => format!("{:016x} {to:016x}", self.from),
            None => format!("{:016x} any", self.from),
        }
    }

    pub(super) fn parse(header: &HeaderValue) -> Option<Directories> {
        let (from, to) = header.to_str().ok()?.split_once(' ')?;
        let from = DirectoryId::from_str_radix(from, 16).ok()?;
        let to = if to == "any" { None } else { Some(DirectoryId::from_str_radix(to, 16).ok()?) };
        Some(Directories { from, to })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_survive_a_round_trip_and_invalid_ones_are_rejected() {
        for to in [None, Some(9)] {
            let directories = Directories { from: 10, to };
            let header = directories.header().parse().expect("text");
            assert_eq!(Directories::parse(&header), Some(directories));
        }
        for bad in ["", "1", "1 ", "any any", "x 1", "1 2 3"] {
            let header = HeaderValue::from_static(bad);
            assert_eq!(Directories::parse(&header), None, "{bad}");
        }
    }
}
