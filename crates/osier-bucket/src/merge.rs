//! Chooses the small segments to merge.

use crate::limit::MERGE_SEGMENTS_MIN;

/// Given the segments' sizes and that of a full one, returns how many stay. The rest are written
/// again, together.
///
/// A merge starts only at a segment that it doubles or fills. A quiet topic would otherwise send
/// the same megabytes every few minutes.
pub(crate) fn kept(sizes: &[u64], full: u64) -> usize {
    let mut kept = sizes.len();
    let mut following = 0;
    for (at, &size) in sizes.iter().enumerate().rev() {
        // Far enough back: dropped bodies may have left any number of segments short.
        if size >= full || following >= full && kept < sizes.len() {
            break;
        }
        let grows = size <= following || size + following >= full;
        if grows && sizes.len() - at >= MERGE_SEGMENTS_MIN {
            kept = at;
        }
        following += size;
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    const SEGMENT_BYTES: u64 = 4096;

    #[test]
    fn tiny_uploads_leave_few_segments_and_are_rarely_sent_again() {
        let mut sizes = Vec::new();
        let mut sent = 0;
        let total = 5 * SEGMENT_BYTES;
        for _ in 0..total {
            let mut rest = 1 + sizes
                .split_off(kept(&sizes, SEGMENT_BYTES))
                .iter()
                .sum::<u64>();
            sent += rest;
            while rest > 0 {
                sizes.push(rest.min(SEGMENT_BYTES));
                rest -= rest.min(SEGMENT_BYTES);
            }
            assert!(sizes.len() < 25, "{sizes:?}");
        }
        assert!(sent < 12 * total, "{sent}");
    }
}
