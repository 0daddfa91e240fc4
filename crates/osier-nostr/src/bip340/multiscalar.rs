//! Pippenger's bucket method for a sum of many multiples. Neither libsecp256k1 nor k256 exports one.
//!
//! It only calls k256's complete formulas, so no choice of points is a special case. The time depends
//! on the scalars, which must be public.

use k256::{AffinePoint, ProjectivePoint, Scalar};

/// A byte per digit, and one for the last carry. Near the best width for 1,000 to 2,000 terms.
const DIGITS: usize = 33;

pub(super) fn sum(terms: &[(AffinePoint, Scalar)]) -> ProjectivePoint {
    let digits: Vec<_> = terms
        .iter()
        .map(|(_, scalar)| signed_digits(scalar))
        .collect();
    let mut total = ProjectivePoint::IDENTITY;
    for place in (0..DIGITS).rev() {
        // Bucket `n` sums the points whose digit is `±(n + 1)`.
        let mut buckets: Vec<Option<ProjectivePoint>> = vec![None; 128];
        for ((point, _), digits) in terms.iter().zip(&digits) {
            let digit = digits[place];
            let Some(n) = digit.unsigned_abs().checked_sub(1) else {
                continue;
            };
            let point = if digit < 0 { -*point } else { *point };
            match &mut buckets[usize::from(n)] {
                Some(bucket) => *bucket += &point,
                empty => *empty = Some(point.into()),
            }
        }
        total = (0..u8::BITS).fold(total, |total, _| total.double());
        // A bucket stays in the running sum for `n + 1` steps.
        let mut running = ProjectivePoint::IDENTITY;
        for bucket in buckets.iter().rev().skip_while(|bucket| bucket.is_none()) {
            if let Some(bucket) = bucket {
                running += bucket;
            }
            total += &running;
        }
    }
    total
}

/// Digits from -127 to 128 in base 256, lowest first. Negating a point is free, so signs halve the
/// buckets.
fn signed_digits(scalar: &Scalar) -> [i16; DIGITS] {
    let mut digits = [0; DIGITS];
    for (place, &byte) in scalar.to_bytes().iter().rev().enumerate() {
        digits[place] += i16::from(byte);
        if digits[place] > 128 {
            digits[place] -= 256;
            digits[place + 1] = 1;
        }
    }
    digits
}

#[cfg(test)]
mod tests {
    use k256::{FieldBytes, elliptic_curve::ops::Reduce};
    use proptest::{collection::vec, prelude::*, sample::select};

    use super::*;

    /// Mostly bytes at which a digit changes its sign or carries.
    fn scalar() -> impl Strategy<Value = Scalar> {
        let byte = prop_oneof![any::<u8>(), select(vec![0, 1, 127, 128, 129, 255])];
        let bytes = proptest::array::uniform32(byte);
        prop_oneof![
            4 => bytes.prop_map(|bytes| Scalar::reduce(&FieldBytes::from(bytes))),
            1 => select(vec![Scalar::ZERO, Scalar::ONE, -Scalar::ONE]),
        ]
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 48, ..crate::testing::cases() })]

        /// Few distinct points, so that equal and opposite ones and the identity meet in buckets.
        #[test]
        fn the_sum_equals_separate_multiplications(terms in vec((0..5_u64, scalar()), 0..24)) {
            let point = |n| ProjectivePoint::GENERATOR * (Scalar::from(n) - Scalar::from(2_u64));
            let expected: ProjectivePoint = terms.iter().map(|&(n, scalar)| point(n) * scalar).sum();
            let affine = |&(n, scalar): &(u64, Scalar)| (point(n).to_affine(), scalar);
            let terms: Vec<_> = terms.iter().map(affine).collect();
            prop_assert_eq!(sum(&terms), expected);
        }
    }
}
