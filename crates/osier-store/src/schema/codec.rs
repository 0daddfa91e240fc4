//! The encoding of keys and rows (`STO-2`): fields back to back, integers big-endian.

use bytes::BufMut;
use osier_core::{
    DropReason, EntryHash, ItemHash, NodeId, Seq, SetSum, Slot, StateHash, SubjectId, Timestamp,
};
use osier_view::Lsn;

use crate::{
    error::{Cause, Result, ensure},
    schema::key::{AuthorNo, TopicNo},
};

/// A value that can be part of a key or row.
pub(crate) trait Field: Sized {
    fn write(&self, out: &mut impl BufMut);

    /// Consumes the value from the front of `bytes`. Returns `None` if it is truncated or invalid.
    fn read(bytes: &mut &[u8]) -> Option<Self>;
}

/// The value of a table row.
pub(crate) trait Row: Field {
    /// Names the row in errors.
    const NAME: &'static str;

    /// Checks invariants that span fields.
    fn is_valid(&self) -> bool {
        true
    }

    fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(size_of::<Self>());
        self.write(&mut out);
        out
    }

    fn decode(bytes: &[u8]) -> Result<Self> {
        let row: Self = decode(Self::NAME, bytes)?;
        ensure(row.is_valid(), Self::NAME)?;
        Ok(row)
    }
}

/// Encodes a fixed-width value without allocating.
pub(crate) fn fixed<const N: usize>(value: &impl Field) -> [u8; N] {
    let mut bytes = [0; N];
    let mut out = bytes.as_mut_slice();
    value.write(&mut out);
    assert!(out.is_empty(), "the fields fill the array");
    bytes
}

/// Decodes a value that must span all of `bytes`.
pub(crate) fn decode<T: Field>(what: &'static str, mut bytes: &[u8]) -> Result<T> {
    match T::read(&mut bytes) {
        Some(value) if bytes.is_empty() => Ok(value),
        _ => Err(Cause::Damaged(what)),
    }
}

/// Encodes a struct as the listed fields. Their order is the format on disk.
macro_rules! struct_fields {
    ($type:ty: $($field:ident),+) => {
        impl $crate::schema::codec::Field for $type {
            fn write(&self, out: &mut impl bytes::BufMut) {
                $($crate::schema::codec::Field::write(&self.$field, out);)+
            }

            fn read(bytes: &mut &[u8]) -> Option<Self> {
                Some(Self { $($field: $crate::schema::codec::Field::read(bytes)?),+ })
            }
        }
    };
}
pub(crate) use struct_fields;

/// Encodes types through simpler ones, given a conversion each way. Decoding may return an
/// `Option`.
macro_rules! converted_fields {
    ($($type:ty as $stored:ty: $to:expr, $from:expr;)+) => {$(
        impl Field for $type {
            fn write(&self, out: &mut impl BufMut) {
                let to: fn(Self) -> $stored = $to;
                to(*self).write(out);
            }

            fn read(bytes: &mut &[u8]) -> Option<Self> {
                <$stored>::read(bytes).map($from)?.into()
            }
        }
    )+};
}

converted_fields! {
    u8 as [u8; 1]: Self::to_be_bytes, Self::from_be_bytes;
    u16 as [u8; 2]: Self::to_be_bytes, Self::from_be_bytes;
    u32 as [u8; 4]: Self::to_be_bytes, Self::from_be_bytes;
    u64 as [u8; 8]: Self::to_be_bytes, Self::from_be_bytes;
    bool as u8: u8::from, |byte| (byte <= 1).then_some(byte == 1);
    TopicNo as u32: Self::get, Self;
    AuthorNo as u32: |number| number.0, Self;
    Lsn as u64: Self::get, Self::new;
    Seq as u64: Self::get, Self::new;
    Timestamp as u64: Self::as_millis, Self::from_millis;
    DropReason as u8: Self::to_byte, Self::from_byte;
    NodeId as [u8; 32]: |id| *id.as_bytes(), Self::from_bytes;
    EntryHash as [u8; 32]: |hash| *hash.as_bytes(), Self::from_bytes;
    ItemHash as [u8; 32]: |hash| *hash.as_bytes(), Self::from_bytes;
    SubjectId as [u8; 32]: |id| *id.as_bytes(), Self::from_bytes;
    Slot as [u8; 16]: |slot| *slot.as_bytes(), Self::from_bytes;
    StateHash as [u8; 32]: |hash| *hash.as_bytes(), Self::from_bytes;
    SetSum as (u64, [u8; 32]): |set| (set.count(), *set.sum()), |(n, sum)| Self::from_parts(n, sum);
}

macro_rules! tuple_fields {
    ($($type:ident $index:tt),+) => {
        impl<$($type: Field),+> Field for ($($type),+) {
            fn write(&self, out: &mut impl BufMut) {
                $(self.$index.write(out);)+
            }

            fn read(bytes: &mut &[u8]) -> Option<Self> {
                Some(($($type::read(bytes)?),+))
            }
        }
    };
}
tuple_fields!(A 0, B 1);
tuple_fields!(A 0, B 1, C 2);
tuple_fields!(A 0, B 1, C 2, D 3);

impl<const N: usize> Field for [u8; N] {
    fn write(&self, out: &mut impl BufMut) {
        out.put_slice(self);
    }

    fn read(bytes: &mut &[u8]) -> Option<Self> {
        bytes.split_off(..N)?.try_into().ok()
    }
}

/// A flag, then the value if present.
impl<T: Field> Field for Option<T> {
    fn write(&self, out: &mut impl BufMut) {
        self.is_some().write(out);
        if let Some(value) = self {
            value.write(out);
        }
    }

    fn read(bytes: &mut &[u8]) -> Option<Self> {
        if bool::read(bytes)? {
            T::read(bytes).map(Some)
        } else {
            Some(None)
        }
    }
}

/// A one-byte count, then the elements.
impl<T: Field> Field for Vec<T> {
    fn write(&self, out: &mut impl BufMut) {
        out.put_u8(self.len().try_into().expect("lists in rows are bounded"));
        for element in self {
            element.write(out);
        }
    }

    fn read(bytes: &mut &[u8]) -> Option<Self> {
        (0..u8::read(bytes)?).map(|_| T::read(bytes)).collect()
    }
}

/// A two-byte length, then UTF-8.
impl Field for String {
    fn write(&self, out: &mut impl BufMut) {
        out.put_u16(self.len().try_into().expect("strings in rows are bounded"));
        out.put_slice(self.as_bytes());
    }

    fn read(bytes: &mut &[u8]) -> Option<Self> {
        let length = usize::from(u16::read(bytes)?);
        Self::from_utf8(bytes.split_off(..length)?.to_vec()).ok()
    }
}
