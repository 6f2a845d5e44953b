//! The limits of journal records, and the number of records that fit in a message.
//!
//! This module must not know where records are stored.

use crate::base::error::Fatal;
use crate::base::limits::{CHAIN_KEY_MAX_BYTES, RECORD_MAX_BYTES, RECORD_TAGS_MAX, TAG_MAX_BYTES};
use crate::base::machine::Record;

/// Returns an error if `record` exceeds a limit.
pub(crate) fn check_limits(record: &Record) -> Result<(), Fatal> {
    let Some(detail) = exceeded_limit(record) else { return Ok(()) };
    let chain = record.chain.escape_ascii().to_string();
    Err(Fatal::RecordTooLarge { chain, seq: record.seq, detail })
}

/// Describes the limit that `record` exceeds.
pub(crate) fn exceeded_limit(record: &Record) -> Option<String> {
    if record.chain.len() > CHAIN_KEY_MAX_BYTES {
        Some(format!("a chain key of {} bytes", record.chain.len()))
    } else if record.bytes.len() > RECORD_MAX_BYTES {
        Some(format!("{} bytes", record.bytes.len()))
    } else if record.tags.len() > RECORD_TAGS_MAX {
        Some(format!("{} tags", record.tags.len()))
    } else {
        let tag = record.tags.iter().find(|tag| tag.len() > TAG_MAX_BYTES)?;
        Some(format!("a tag of {} bytes", tag.len()))
    }
}

/// Returns the first of `records` that fit in a message of about `max_bytes`, but at least one.
/// Their size includes framing and tags, which can be longer than the record itself.
pub(crate) fn within(mut records: Vec<Record>, max_bytes: usize) -> Vec<Record> {
    const LENGTH_BYTES: usize = 10;
    let mut bytes = 0;
    let fits = records.iter().take_while(|record| {
        bytes += record.bytes.len() + 2 * LENGTH_BYTES;
        bytes += record.tags.iter().map(|tag| tag.len() + LENGTH_BYTES).sum::<usize>();
        bytes <= max_bytes
    });
    let fits = fits.count().max(1);
    records.truncate(fits);
    records
}
