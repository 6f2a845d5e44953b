//! The snapshot file format.
//!
//! ```text
//! file    = magic, version u8, length u32, checksum u32, header, chunk*, trailer
//! chunk   = length u32 (not 0), checksum u32, data
//! trailer = 0 u32, chunks u64, bytes u64, checksum u32 of the checksums and counts
//! ```
//!
//! The header is encoded with the codec; numbers are little-endian. The reader returns only data
//! from verified chunks, and reports EOF only at a valid trailer.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Cursor, Read, Write};

use crc32fast::Hasher;
use serde::{Deserialize, Serialize};

use crate::base::codec;
use crate::base::ids::ClusterId;
use crate::base::limits::{SNAPSHOT_CHUNK_BYTES, SNAPSHOT_META_MAX_BYTES};
use crate::base::types::Admitted;
use crate::store::journal::digest::Digest;
use crate::store::stored::{StoredLogId, StoredMembership};

const MAGIC: &[u8; 8] = b"ARAISNAP";
const VERSION: u8 = 1;

/// A snapshot's position, and the replicated state outside the state machine.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Header {
    pub cluster: ClusterId,
    pub last: Option<StoredLogId>,
    pub membership_at: Option<StoredLogId>,
    pub membership: StoredMembership,
    /// The ids of former members.
    pub removed: BTreeSet<u64>,
    /// The active state machine version.
    pub version: u32,
    /// The digest of all records up to `last`.
    pub digest: Digest,
    /// Pending admissions, by node id.
    pub admitted: BTreeMap<u64, Admitted>,
}

#[derive(Debug, thiserror::Error)]
#[error("the file has version {found}, but this binary reads version {supported}")]
pub(crate) struct UnknownVersion {
    pub found: u8,
    pub supported: u8,
}

fn damaged(detail: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, detail)
}

pub(crate) struct Writer<W: Write> {
    out: W,
    chunk: Vec<u8>,
    chunks: u64,
    bytes: u64,
    total: Hasher,
}

impl<W: Write> Writer<W> {
    pub(crate) fn new(mut out: W, header: &Header) -> io::Result<Writer<W>> {
        let header = codec::encode(header).map_err(io::Error::other)?;
        if header.len() > SNAPSHOT_META_MAX_BYTES {
            return Err(io::Error::other("the header exceeds its limit"));
        }

        let mut total = Hasher::new();
        out.write_all(MAGIC)?;
        out.write_all(&[VERSION])?;
        write_block(&mut out, &header, &mut total)?;

        let chunk = Vec::with_capacity(SNAPSHOT_CHUNK_BYTES);
        Ok(Writer { out, chunk, chunks: 0, bytes: 0, total })
    }

    pub(crate) fn finish(mut self) -> io::Result<W> {
        self.write_chunk()?;
        self.out.write_all(&0u32.to_le_bytes())?;
        self.out.write_all(&trailer(self.chunks, self.bytes, self.total))?;
        self.out.flush()?;
        Ok(self.out)
    }

    fn write_chunk(&mut self) -> io::Result<()> {
        if self.chunk.is_empty() {
            return Ok(());
        }

        self.chunks += 1;
        self.bytes += self.chunk.len() as u64;
        write_block(&mut self.out, &self.chunk, &mut self.total)?;
        self.chunk.clear();
        Ok(())
    }
}

impl<W: Write> Write for Writer<W> {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        let taken = data.len().min(SNAPSHOT_CHUNK_BYTES - self.chunk.len());
        self.chunk.extend_from_slice(&data[..taken]);
        if self.chunk.len() == SNAPSHOT_CHUNK_BYTES {
            self.write_chunk()?;
        }
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Writes the header or a chunk, and adds its checksum to `total`.
fn write_block(out: &mut impl Write, data: &[u8], total: &mut Hasher) -> io::Result<()> {
    let checksum = crc32fast::hash(data).to_le_bytes();
    total.update(&checksum);
    // The cast cannot truncate, because header and chunk lengths are bounded.
    out.write_all(&(data.len() as u32).to_le_bytes())?;
    out.write_all(&checksum)?;
    out.write_all(data)
}

fn trailer(chunks: u64, bytes: u64, mut total: Hasher) -> Vec<u8> {
    let mut trailer = [chunks.to_le_bytes(), bytes.to_le_bytes()].concat();
    total.update(&trailer);
    trailer.extend(total.finalize().to_le_bytes());
    trailer
}

pub(crate) struct Reader<R: Read> {
    from: R,
    pub header: Header,
    chunk: Cursor<Vec<u8>>,
    chunks: u64,
    bytes: u64,
    total: Hasher,
    ended: bool,
    /// The first error. Reading on would start in the middle of a chunk, and look like damage.
    failure: Option<io::Error>,
}

impl<R: Read> Reader<R> {
    pub(crate) fn new(mut from: R) -> io::Result<Reader<R>> {
        let mut start = [0; 9];
        fill(&mut from, &mut start)?;
        let (magic, version) = start.split_at(8);
        if magic != MAGIC {
            return Err(damaged("the file is not a snapshot"));
        }
        if version != [VERSION] {
            return Err(io::Error::other(UnknownVersion { found: version[0], supported: VERSION }));
        }

        let length = read_u32(&mut from)? as usize;
        if length > SNAPSHOT_META_MAX_BYTES {
            return Err(damaged("the header exceeds its limit"));
        }
        let mut total = Hasher::new();
        let header = codec::decode::<Header>(&read_block(&mut from, length, &mut total)?)
            .map_err(|e| damaged(&format!("header: {e}")))?;

        let chunk = Cursor::default();
        Ok(Reader { from, header, chunk, chunks: 0, bytes: 0, total, ended: false, failure: None })
    }

    /// Reads to the end and checks the trailer, since the state machine may leave data unread.
    pub(crate) fn finish(mut self) -> io::Result<()> {
        if let Some(error) = self.failure {
            return Err(error);
        }

        while !self.ended {
            self.next_chunk()?;
        }
        Ok(())
    }

    fn next_chunk(&mut self) -> io::Result<()> {
        let length = read_u32(&mut self.from)? as usize;
        if length == 0 {
            return self.read_trailer();
        }
        if length > SNAPSHOT_CHUNK_BYTES {
            return Err(damaged("a chunk exceeds its limit"));
        }

        self.chunk = Cursor::new(read_block(&mut self.from, length, &mut self.total)?);
        self.chunks += 1;
        self.bytes += length as u64;
        Ok(())
    }

    fn read_trailer(&mut self) -> io::Result<()> {
        let mut stored = [0; 20];
        fill(&mut self.from, &mut stored)?;
        if trailer(self.chunks, self.bytes, self.total.clone()) != stored {
            return Err(damaged("the trailer does not match"));
        }
        if self.from.read(&mut [0])? != 0 {
            return Err(damaged("the file has trailing bytes"));
        }

        self.ended = true;
        Ok(())
    }
}

impl<R: Read> Read for Reader<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        loop {
            let taken = self.chunk.read(into)?;
            if taken > 0 || self.ended || into.is_empty() {
                return Ok(taken);
            }
            if let Some(error) = &self.failure {
                return Err(io::Error::new(error.kind(), error.to_string()));
            }
            self.failure = self.next_chunk().err();
        }
    }
}

/// Fills `buffer`. An early end of the file is damage, and any other error is passed on.
fn fill(from: &mut impl Read, buffer: &mut [u8]) -> io::Result<()> {
    from.read_exact(buffer).map_err(|error| match error.kind() {
        io::ErrorKind::UnexpectedEof => damaged("the file is truncated"),
        _ => error,
    })
}

fn read_u32(from: &mut impl Read) -> io::Result<u32> {
    let mut bytes = [0; 4];
    fill(from, &mut bytes)?;
    Ok(u32::from_le_bytes(bytes))
}

/// Reads and checks the header or a chunk, and adds its checksum to `total`.
fn read_block(from: &mut impl Read, length: usize, total: &mut Hasher) -> io::Result<Vec<u8>> {
    let checksum = read_u32(from)?;
    let mut data = vec![0; length];
    fill(from, &mut data)?;
    if crc32fast::hash(&data) != checksum {
        return Err(damaged("the checksum does not match"));
    }

    total.update(&checksum.to_le_bytes());
    Ok(data)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::types::Membership;

    fn header(admitted: BTreeMap<u64, Admitted>) -> Header {
        Header {
            cluster: [9; 16],
            last: None,
            membership_at: None,
            membership: (&Membership::default()).into(),
            removed: BTreeSet::from([7]),
            version: 3,
            digest: Digest(5),
            admitted,
        }
    }

    fn file(data: &[u8]) -> Vec<u8> {
        let mut writer = Writer::new(Vec::new(), &header(BTreeMap::new())).expect("writes");
        writer.write_all(data).expect("writes");
        writer.finish().expect("writes")
    }

    fn read(bytes: &[u8]) -> io::Result<Vec<u8>> {
        let mut reader = Reader::new(bytes)?;
        let mut data = Vec::new();
        reader.read_to_end(&mut data)?;
        reader.finish()?;
        Ok(data)
    }

    #[test]
    fn admission_format_is_stable() {
        let admitted = Admitted { fingerprint: [4; 32], directory: 6, voter: true };
        let header = header(BTreeMap::from([(2, admitted)]));
        let bytes = codec::encode(&header).expect("encodes");
        assert_eq!(bytes[25..], [[1, 2].as_slice(), &[4; 32], &[6, 1]].concat());
        assert_eq!(codec::decode::<Header>(&bytes), Ok(header));
    }

    #[test]
    fn data_of_any_size_round_trips() {
        for len in [0, 1, SNAPSHOT_CHUNK_BYTES, SNAPSHOT_CHUNK_BYTES + 1, 3 * SNAPSHOT_CHUNK_BYTES]
        {
            let data = (0..len).map(|n| (n / 3) as u8).collect::<Vec<_>>();
            assert_eq!(read(&file(&data)).expect("reads"), data, "{len}");
        }
    }

    /// An empty source whose first read fails.
    struct FailsOnce(Option<io::Error>);

    impl Read for FailsOnce {
        fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
            self.0.take().map_or(Ok(0), Err)
        }
    }

    #[test]
    fn a_read_error_is_not_reported_as_damage() {
        let good = file(b"some state");
        let code = rustix::io::Errno::IO.raw_os_error();
        for offset in 0..=good.len() {
            let (before, after) = good.split_at(offset);
            let failure = FailsOnce(Some(io::Error::from_raw_os_error(code)));

            let finished =
                Reader::new(before.chain(failure).chain(after)).and_then(|mut reader| {
                    reader.read_to_end(&mut Vec::new()).expect_err("the read fails");
                    reader.finish()
                });
            let error = finished.expect_err("the read fails");
            assert_eq!(error.raw_os_error(), Some(code), "at {offset}: {error}");
        }
    }

    #[test]
    fn bit_flips_and_truncation_are_detected() {
        let good = file(b"some state");
        for bit in 0..good.len() * 8 {
            let mut bad = good.clone();
            bad[bit / 8] ^= 1 << (bit % 8);
            assert!(read(&bad).is_err(), "bit {bit}");
        }
        for cut in 0..good.len() {
            assert!(read(&good[..cut]).is_err(), "cut {cut}");
        }
        assert!(read(&[good.as_slice(), &[0]].concat()).is_err());
    }

    #[test]
    fn snapshot_format_is_stable() {
        let mut want = b"ARAISNAP\x01".to_vec();
        want.extend([26, 0, 0, 0, 148, 87, 39, 229, 1]);
        want.extend([9; 16]);
        want.extend([0, 0, 0, 0, 1, 7, 3, 5, 0]);
        want.extend([1, 0, 0, 0, 183, 239, 220, 131, b'1']);
        want.extend([0; 4]);
        want.extend([1, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 117, 124, 14, 212]);
        assert_eq!(file(b"1"), want);
    }
}
