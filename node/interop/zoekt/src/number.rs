//! Numeric repository ids, which Zoekt's API uses instead of UUIDs.

use uuid::Uuid;

/// Sourcebot's database stores ids as signed 32-bit numbers.
const LARGEST: u32 = i32::MAX as u32;

/// Derives Zoekt's id of a repository. Among ten thousand repositories, the chance of a collision
/// is one in forty.
pub fn number_of(repository: Uuid) -> u32 {
    let [.., a, b, c, d] = *repository.as_bytes();
    current(u32::from_be_bytes([a, b, c, d]).into())
}

/// Maps an id into `1..=LARGEST`. Clients may have stored ids that use all 32 bits.
pub fn current(number: u64) -> u32 {
    // 0 is not a valid id.
    ((number & u64::from(LARGEST)) as u32).max(1)
}
