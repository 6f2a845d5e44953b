//! Export formats, with their names and media types.

use std::path::Path;

/// The format of an export.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// One array of events.
    Json,
    /// One event per line (JSON Lines), as in the archive.
    Jsonl,
    /// A header, then one event per line.
    Csv,
    /// One Open Cybersecurity Schema Framework (OCSF) object per line, for SIEMs.
    Ocsf,
}

impl Format {
    /// Every format.
    pub const ALL: [Self; 4] = [Self::Json, Self::Jsonl, Self::Csv, Self::Ocsf];

    /// Returns the name used in the API, which is also the file extension.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Json => "json",
            Self::Jsonl => "jsonl",
            Self::Csv => "csv",
            Self::Ocsf => "ocsf",
        }
    }

    /// Infers the format from a file's extension. OCSF is also JSON Lines, so `.ocsf.jsonl` is
    /// accepted.
    pub fn of_file(file: &Path) -> Option<Self> {
        let name = file.file_name()?.to_string_lossy().replace(".ocsf.jsonl", ".ocsf");
        let (_, extension) = name.rsplit_once('.')?;
        Self::named(extension)
    }

    /// Returns the format with this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|format| format.as_str() == name)
    }

    /// Whether an export in this format can be verified offline without converting it first.
    pub const fn is_verifiable(self) -> bool {
        matches!(self, Self::Json | Self::Jsonl)
    }

    /// Returns the `Content-Type` header value.
    pub const fn media_type(self) -> &'static str {
        match self {
            Self::Json => "application/json",
            Self::Jsonl | Self::Ocsf => "application/x-ndjson",
            Self::Csv => "text/csv; charset=utf-8; header=present",
        }
    }
}
