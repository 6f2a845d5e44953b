//! Generates random bytes and ULIDs. The ULIDs are monotonic within this process, so sorting by id
//! also sorts by creation time.

use parking_lot::Mutex;
use ulid::Generator;

static GENERATOR: Mutex<Generator> = Mutex::new(Generator::new());

/// Returns a new ULID, greater than all previous ones from this process.
pub fn ulid() -> u128 {
    let mut generator = GENERATOR.lock();
    match generator.generate() {
        Ok(ulid) => ulid.into(),
        // Overflow requires 2^80 ids in one millisecond. If it happens, carry into the timestamp.
        Err(overflow) => overflow.commit_overflow_increment().into(),
    }
}

/// Returns a random salt, so that a hash cannot be used to confirm a guess.
///
/// # Panics
///
/// Panics if the operating system's random number generator fails.
pub fn salt() -> [u8; 16] {
    let mut salt = [0; 16];
    getrandom::fill(&mut salt).expect("the operating system gives randomness");
    salt
}

/// Returns 128 random bits for each of `tokens` tokens, using one system call.
///
/// # Panics
///
/// Panics if the operating system's random number generator fails.
pub fn entropy(tokens: usize) -> Vec<[u8; 16]> {
    let mut entropy = vec![[0; 16]; tokens];
    getrandom::fill(entropy.as_flattened_mut()).expect("the operating system gives randomness");
    entropy
}

#[cfg(test)]
mod tests {
    #[test]
    fn ids_ascend() {
        let ids: Vec<u128> = (0..1000).map(|_| super::ulid()).collect();
        assert!(ids.windows(2).all(|pair| pair[0] < pair[1]));
    }
}
