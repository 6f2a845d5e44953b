//! A node's last clock readings, persisted across restarts.
//!
//! Without this record, a new process would trust any wall clock, and would not know up to what
//! time the node had already treated tokens as expired. The record is overwritten in place and not
//! synced, so it survives a process exit. After a power loss it may be missing or stale, which is
//! equivalent to having no record.

use std::io;

use super::data_dir::DataDir;
use crate::base::clock::{Reading, signed};
use crate::base::environment::files::{File, Files};
use crate::base::error::is_unreadable;
use crate::base::limits::MACHINE_OFF_MAX;
use crate::base::platform;
use crate::lease::WALL_SKEW_MAX_MS;

const VERSION: u8 = 1;
const RECORD_BYTES: usize = 1 + 16 + 3 * 8 + 4;
/// `CLOCK_BOOTTIME` is assumed to drift by at most 1/N of the elapsed time.
const CLOCK_ERROR_DIVISOR: u64 = 40;

/// The machine's boot id. All zeros if the system provides none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct BootId([u8; 16]);

impl BootId {
    /// Reads the current boot id from the kernel.
    pub(crate) fn read(files: &Files) -> BootId {
        let text =
            platform::boot_id_file().and_then(|file| files.read(file).ok()).unwrap_or_default();
        BootId::parse(&String::from_utf8_lossy(&text))
    }

    fn parse(text: &str) -> BootId {
        let mut id = [0; 16];
        // The kernel always returns a valid id. In the simulation, the string is empty.
        let _ = hex::decode_to_slice(text.trim().replace('-', ""), &mut id);

        // Mix the test drift rate into the id, so that changing the rate looks like a reboot.
        #[cfg(feature = "skewed-clock")]
        for (byte, rate) in id
            .iter_mut()
            .zip(std::env::var("AUTHRAI_TEST_CLOCK_PPM").iter().flat_map(|ppm| ppm.bytes()))
        {
            *byte ^= rate;
        }
        BootId(id)
    }

    fn is_known(self) -> bool {
        self != BootId::default()
    }
}

/// A node's clock readings at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ClockRecord {
    pub boot_id: BootId,
    /// `CLOCK_BOOTTIME`.
    pub boottime_ms: u64,
    /// The wall clock, excluding any untrusted jump.
    pub believed_ms: u64,
    /// A lower bound on cluster time, or 0 if the node had none.
    pub time_ms: u64,
}

/// A record and its age.
#[derive(Debug, Clone, Copy)]
pub(crate) struct AgedRecord {
    record: ClockRecord,
    /// `None` after a reboot, since the downtime is unknown.
    elapsed_ms: Option<u64>,
}

impl ClockRecord {
    /// Pairs the record with its age at `now`, a reading from the boot `boot_id`.
    pub(crate) fn since(self, boot_id: BootId, now: Reading) -> AgedRecord {
        let elapsed_ms = if boot_id.is_known() && boot_id == self.boot_id {
            (now.boottime_ns / 1_000_000).checked_sub(self.boottime_ms)
        } else {
            None
        };
        AgedRecord { record: self, elapsed_ms }
    }

    fn encode(&self) -> Vec<u8> {
        let ClockRecord { boot_id: BootId(boot_id), boottime_ms, believed_ms, time_ms } = *self;
        let mut bytes = vec![VERSION];
        bytes.extend(boot_id);
        for ms in [boottime_ms, believed_ms, time_ms] {
            bytes.extend(ms.to_le_bytes());
        }
        bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
        bytes
    }

    fn decode(bytes: &[u8]) -> Option<ClockRecord> {
        let (body, checksum) = bytes.split_last_chunk::<4>()?;
        if crc32fast::hash(body) != u32::from_le_bytes(*checksum) {
            return None;
        }
        let (version, body) = body.split_first()?;
        if *version != VERSION {
            return None;
        }

        let (boot_id, body) = body.split_first_chunk::<16>()?;
        let (boottime_ms, body) = body.split_first_chunk::<8>()?;
        let (believed_ms, time_ms) = body.split_first_chunk::<8>()?;
        Some(ClockRecord {
            boot_id: BootId(*boot_id),
            boottime_ms: u64::from_le_bytes(*boottime_ms),
            believed_ms: u64::from_le_bytes(*believed_ms),
            time_ms: u64::from_le_bytes(time_ms.try_into().ok()?),
        })
    }
}

/// Returns whether the machine could plausibly have been off for `ms` milliseconds. There is an
/// upper limit, because trusting a clock that is years ahead does lasting harm.
pub(crate) fn is_plausible_downtime(ms: i64) -> bool {
    u64::try_from(ms).is_ok_and(|ms| ms > 0 && u128::from(ms) <= MACHINE_OFF_MAX.as_millis())
}

impl AgedRecord {
    /// Returns the difference between `wall_ms` and the expected wall clock, or 0 if within the
    /// allowed skew. After a reboot, a clock up to [`MACHINE_OFF_MAX`] ahead is accepted, because
    /// the machine may have been off that long.
    pub(crate) fn jump_ms(&self, wall_ms: u64) -> i64 {
        let expected_ms = self.record.believed_ms.saturating_add(self.elapsed_ms.unwrap_or(0));
        let by_ms = signed(wall_ms).saturating_sub(signed(expected_ms));
        let explained = is_plausible_downtime(by_ms) && self.may_have_been_off();
        if explained || by_ms.unsigned_abs() <= WALL_SKEW_MAX_MS { 0 } else { by_ms }
    }

    /// Returns whether the machine may have been off since the record was written.
    pub(crate) fn may_have_been_off(&self) -> bool {
        self.elapsed_ms.is_none()
    }

    /// Returns a lower bound on the current cluster time, or 0 if unknown.
    pub(crate) fn time_ms(&self) -> u64 {
        let elapsed_ms = self.elapsed_ms.unwrap_or(0);
        match self.record.time_ms {
            // If cluster time was unknown before the restart, it is still unknown.
            0 => 0,
            time_ms => time_ms.saturating_add(elapsed_ms - elapsed_ms / CLOCK_ERROR_DIVISOR),
        }
    }
}

pub(crate) struct ClockFile(File);

impl ClockFile {
    /// Opens the file in `data_dir` and reads its record. An unreadable file is recreated.
    pub(crate) fn open(data_dir: &DataDir) -> io::Result<(ClockFile, Option<ClockRecord>)> {
        let path = data_dir.join("clock");
        let file = data_dir.files.open_to_change(&path)?;

        let mut bytes = [0; RECORD_BYTES];
        let record = match file.read_exact_at(&mut bytes, 0) {
            Ok(()) => ClockRecord::decode(&bytes),
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => None,
            Err(error) if is_unreadable(&error) => {
                data_dir.files.remove_file(&path)?;
                return Ok((ClockFile(data_dir.files.open_to_change(&path)?), None));
            }
            Err(error) => return Err(error),
        };
        Ok((ClockFile(file), record))
    }

    pub(crate) fn write(&self, record: &ClockRecord) -> io::Result<()> {
        self.0.write_all_at(&record.encode(), 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RECORD: ClockRecord = ClockRecord {
        boot_id: BootId([7; 16]),
        boottime_ms: 100_000,
        believed_ms: 1_700_000_000_000,
        time_ms: 1_700_000_000_040,
    };

    fn since(boot: u8, boottime_ms: u64) -> AgedRecord {
        let ns = boottime_ms * 1_000_000;
        RECORD.since(BootId([boot; 16]), Reading { boottime_ns: ns, raw_ns: 0 })
    }

    #[test]
    fn wall_clock_jump_across_a_restart_is_detected() {
        // Columns: boot id, boot time, offset from the recorded wall clock, expected jump.
        for (boot, boottime_ms, wall_ms, jumped_ms) in [
            (7, 160_000, 60_000, 0),
            (7, 160_000, 64_999, 0),
            (7, 160_000, 3_660_000, 3_600_000),
            (7, 160_000, -3_600_000, -3_660_000),
            // After a reboot, a month of downtime is plausible, but negative downtime is not. A
            // year needs an operator's confirmation.
            (8, 9_000, 2_592_000_000, 0),
            (8, 9_000, 31_536_000_000, 31_536_000_000),
            (8, 9_000, -3_600_000, -3_600_000),
            // The same applies if the system provides no boot id.
            (0, 160_000, 3_660_000, 0),
            (0, 160_000, -3_600_000, -3_600_000),
            // An earlier boot time cannot be from the same boot, even with the same id.
            (7, 90_000, 3_600_000, 0),
        ] {
            let wall_ms = RECORD.believed_ms.saturating_add_signed(wall_ms);
            let jumped = since(boot, boottime_ms).jump_ms(wall_ms);
            assert_eq!(jumped, jumped_ms, "{boot} {boottime_ms} {wall_ms}");
        }
    }

    #[test]
    fn cluster_time_includes_known_downtime() {
        assert_eq!(since(7, 140_000).time_ms(), RECORD.time_ms + 39_000);
        assert_eq!(since(8, 140_000).time_ms(), RECORD.time_ms);
        let none = ClockRecord { time_ms: 0, ..RECORD };
        let now = Reading { boottime_ns: 140_000_000_000, raw_ns: 0 };
        assert_eq!(none.since(BootId([7; 16]), now).time_ms(), 0);
    }

    #[test]
    fn a_record_is_read_back_and_a_damaged_one_is_ignored() {
        let dir = tempfile::tempdir().expect("a directory");
        let (file, none) = ClockFile::open(&DataDir::system(dir.path())).expect("opens");
        assert_eq!(none, None);
        file.write(&RECORD).expect("writes");
        assert_eq!(ClockFile::open(&DataDir::system(dir.path())).expect("opens").1, Some(RECORD));
        for bit in 0..RECORD_BYTES * 8 {
            let mut bad = RECORD.encode();
            bad[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(ClockRecord::decode(&bad), None, "bit {bit}");
        }
    }

    #[test]
    fn an_unreadable_record_is_replaced() {
        let dir = tempfile::tempdir().expect("a directory");
        // Every read of this file fails.
        std::os::unix::fs::symlink("/proc/self/mem", dir.path().join("clock")).expect("links");
        let (file, none) = ClockFile::open(&DataDir::system(dir.path())).expect("opens");
        assert_eq!(none, None);
        file.write(&RECORD).expect("writes");
        assert_eq!(ClockFile::open(&DataDir::system(dir.path())).expect("opens").1, Some(RECORD));
    }

    #[test]
    fn kernel_boot_id_is_parsed() {
        let id = BootId::parse("00112233-4455-6677-8899-aabbccddeeff\n");
        assert_eq!(id.0[..3], [0x00, 0x11, 0x22]);
        assert_eq!(id.0[15], 0xff);
        assert!(!BootId::parse("").is_known());
    }
}
