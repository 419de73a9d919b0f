//! Compresses the journal's duty records. sled rewrites each row about ten times, and records are mostly
//! identical text.
//!
//! A packed value is [`PACKED_TAG`] followed by pieces. A byte `n` below 128 precedes `n + 1` literal bytes.
//! Any other stands for `n - 124` bytes of [`COMMON`], whose offset is in the next two bytes, little-endian.

use std::sync::LazyLock;

/// First byte of a packed value. Older, JSON rows never start with it.
const PACKED_TAG: u8 = 0xff;
const REPEAT: u8 = 128;
const SHORTEST: usize = 4;
const LONGEST: usize = SHORTEST + 127;
/// The compression dictionary. Part of the stored format: never change it. Other text stays raw.
const COMMON: &str = concat!(
    r#"{"slot":1,"epoch":1,"role":"aggregator","validator_index":1,"committee_index":1,"outcome":"not_selected","reason":null,"#,
    r#""outcome":"submitted","reason":null,"room":null,"round":1,"leader":1,"start_cause":"head_event","head_event_unix_micros":17,"#,
    r#""heard":{"round":1,"proposals":{"1":1},"prepares":{"1":1},"commits":{"1":1},"round_changes":{},"pre_signatures":{},"#,
    r#""post_signatures":{"1":1}},"rounds":{"1":{"start":1,"end":6000000,"leader":1}},"included":{"slot":1,"block_root":"0x","#,
    r#""head":true,"target":true,"source":true},"warnings":[]},"role":"sync_committee_contribution","role":"attester","#,
    r#""validator_index":1,"public_key":"0x","committee_id":"0x","committee_index":1,"outcome":"running","reason":null,"room":null,"#,
    r#""round":null,"leader":null,"micros":{"scheduled":1,"start":null,"pre_quorum":null,"data":null,"proposal":null,"decided":null,"#,
    r#""post_quorum":null,"submit_start":null,"submitted":null,"included":null},"start_cause":null,"head_event_unix_micros":null,"#,
    r#""bad_partial_signatures":[],"disagreeing":[],"beacon_answer":null,"operators":[1,2,3,4],"own_operator":1,"heard":{"round":null,"#,
    r#""proposals":{},"prepares":{},"commits":{},"round_changes":{},"pre_signatures":{},"post_signatures":{}},"rounds":{},"#,
    r#""included":null,"warnings":[]}"#,
);

/// Every four-byte window of [`COMMON`] with its offset, sorted.
static WINDOWS: LazyLock<Vec<([u8; SHORTEST], usize)>> = LazyLock::new(|| {
    let starts = COMMON.as_bytes().windows(SHORTEST).filter_map(|start| start.try_into().ok());
    let mut places: Vec<_> = starts.zip(0..).collect();
    places.sort_unstable();
    places
});

pub(super) fn pack(value: &[u8]) -> Vec<u8> {
    let (mut packed, mut plain, mut at) = (vec![PACKED_TAG], 0, 0);
    let put_plain = |packed: &mut Vec<u8>, bytes: &[u8]| {
        for piece in bytes.chunks(REPEAT.into()) {
            packed.push(u8::try_from(piece.len() - 1).unwrap_or_default());
            packed.extend_from_slice(piece);
        }
    };
    while at < value.len() {
        let Some((length, piece)) = longest_match(&value[at..]) else {
            at += 1;
            continue;
        };
        put_plain(&mut packed, &value[plain..at]);
        packed.extend(piece);
        at += length;
        plain = at;
    }
    put_plain(&mut packed, &value[plain..]);
    packed
}

/// Finds the longest prefix of `rest` in [`COMMON`]; returns its length and encoding.
fn longest_match(rest: &[u8]) -> Option<(usize, [u8; 3])> {
    // Matches begin with a separator, so skip digits, which make up most of a record.
    let start = rest.first_chunk::<SHORTEST>().filter(|start| !start[0].is_ascii_alphanumeric())?;
    let first = WINDOWS.partition_point(|(bytes, _)| bytes < start);
    let places = WINDOWS.get(first..)?.iter().take_while(|(bytes, _)| bytes == start);
    let length = |place: usize| {
        COMMON.as_bytes()[place..].iter().zip(rest).take(LONGEST).take_while(|(a, b)| a == b).count()
    };
    let (length, place) = places.map(|(_, place)| (length(*place), *place)).max()?;
    let [low, high] = u16::try_from(place).ok()?.to_le_bytes();
    Some((length, [REPEAT + u8::try_from(length - SHORTEST).ok()?, low, high]))
}

/// Decompresses a value; `None` if malformed.
pub(super) fn unpack(stored: &[u8]) -> Option<Vec<u8>> {
    let Some(mut pieces) = stored.strip_prefix(&[PACKED_TAG]) else { return Some(stored.to_vec()) };
    let mut value = Vec::new();
    while let Some(&kind) = pieces.split_off_first() {
        let bytes = match kind.checked_sub(REPEAT) {
            None => pieces.split_off(..=usize::from(kind))?,
            Some(length) => {
                let place = usize::from(u16::from_le_bytes(pieces.split_off(..2)?.try_into().ok()?));
                COMMON.as_bytes().get(place..place + usize::from(length) + SHORTEST)?
            }
        };
        value.extend_from_slice(bytes);
    }
    Some(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    const RECORD: &str = concat!(
        r#"{"slot":304,"epoch":38,"role":"attester","validator_index":31,"committee_index":3,"outcome":"running","reason":null,"room":null,"#,
        r#""round":null,"leader":null,"micros":{"scheduled":19955,"start":null,"pre_quorum":null,"data":null,"proposal":null}}"#,
    );

    #[test]
    fn any_value_reads_back_and_a_record_takes_less_than_a_third() {
        let noise: Vec<u8> = (0..1000).map(|_| rand::random()).collect();
        let long = RECORD.repeat(400);
        for value in [&[][..], &[PACKED_TAG], &noise, long.as_bytes(), COMMON.as_bytes(), RECORD.as_bytes()] {
            assert_eq!(unpack(&pack(value)).unwrap(), value);
        }
        assert!(pack(RECORD.as_bytes()).len() < RECORD.len() / 3);
    }

    #[test]
    fn a_row_of_an_earlier_schema_is_as_it_is_and_broken_pieces_are_none() {
        assert_eq!(unpack(RECORD.as_bytes()).unwrap(), RECORD.as_bytes());
        for broken in [&[PACKED_TAG, 1, 0][..], &[PACKED_TAG, REPEAT, 0], &[PACKED_TAG, REPEAT, 255, 255]] {
            assert_eq!(unpack(broken), None, "{broken:?}");
        }
    }

    #[test]
    fn the_common_text_is_the_released_one() {
        assert_eq!(crc32fast::hash(COMMON.as_bytes()), 0x90eb8c50);
    }
}
