//! Strings and lists in RLP. An *item* is either, with its header.

use alloy_rlp::Header;

pub(super) fn string(bytes: &[u8]) -> Vec<u8> {
    alloy_rlp::encode(bytes)
}

pub(super) fn list(items: impl IntoIterator<Item = Vec<u8>>) -> Vec<u8> {
    let (payload, mut list) = (items.into_iter().collect::<Vec<_>>().concat(), Vec::new());
    Header { list: true, payload_length: payload.len() }.encode(&mut list);
    list.extend(payload);
    list
}

fn payload(mut item: &[u8], is_list: bool) -> Option<&[u8]> {
    Header::decode_bytes(&mut item, is_list).ok().filter(|_| item.is_empty())
}

/// The payload of an RLP string item.
pub(super) fn bytes(item: &[u8]) -> Option<&[u8]> {
    payload(item, false)
}

/// Splits an RLP list of up to `most` items.
pub(super) fn items(item: &[u8], most: usize) -> Option<Vec<&[u8]>> {
    let (mut rest, mut items) = (payload(item, true)?, Vec::new());
    while !rest.is_empty() && items.len() < most {
        let mut after = rest;
        let length = Header::decode(&mut after).ok()?.payload_length;
        let (first, later) =
            rest.split_at_checked(rest.len().checked_sub(after.len())?.checked_add(length)?)?;
        items.push(first);
        rest = later;
    }
    rest.is_empty().then_some(items)
}
