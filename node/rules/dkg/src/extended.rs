//! SSZ containers to which version 4 of the protocol added a last field of fixed size.

/// Defines a container whose last field is absent in version 3.
///
/// Each has a field of variable size, and SSZ requires the first offset to equal the length of the fixed
/// part. So no bytes decode in both versions, and an owner's signature of one never holds for the other.
macro_rules! extended_container {
    (
        $(#[$doc:meta])*
        pub struct $name:ident { $($(#[$field_doc:meta])* pub $field:ident: $kind:ty,)+ }
        since version 4 { $(#[$last_doc:meta])* pub $last:ident: Option<$last_kind:ty>, }
    ) => {
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub struct $name {
            $($(#[$field_doc])* pub $field: $kind,)+
            $(#[$last_doc])*
            pub $last: Option<$last_kind>,
        }

        impl ssz::Encode for $name {
            fn is_ssz_fixed_len() -> bool {
                false
            }

            fn ssz_bytes_len(&self) -> usize {
                let mut bytes = Vec::new();
                ssz::Encode::ssz_append(self, &mut bytes);
                bytes.len()
            }

            fn ssz_append(&self, bytes: &mut Vec<u8>) {
                let last = self.$last.map_or(0, |_| <$last_kind as ssz::Encode>::ssz_fixed_len());
                let fixed = [$(<$kind as ssz::Encode>::ssz_fixed_len(),)+ last].into_iter().sum();
                let mut encoder = ssz::SszEncoder::container(bytes, fixed);
                $(encoder.append(&self.$field);)+
                if let Some(last) = &self.$last {
                    encoder.append(last);
                }
                encoder.finalize();
            }
        }

        impl ssz::Decode for $name {
            fn is_ssz_fixed_len() -> bool {
                false
            }

            fn from_ssz_bytes(bytes: &[u8]) -> Result<Self, ssz::DecodeError> {
                Self::decode_as(bytes, true).or_else(|_| Self::decode_as(bytes, false))
            }
        }

        impl $name {
            fn decode_as(bytes: &[u8], has_last: bool) -> Result<Self, ssz::DecodeError> {
                let mut builder = ssz::SszDecoderBuilder::new(bytes);
                $(builder.register_type::<$kind>()?;)+
                if has_last {
                    builder.register_type::<$last_kind>()?;
                }
                let mut decoder = builder.build()?;
                Ok(Self {
                    $($field: decoder.decode_next()?,)+
                    $last: has_last.then(|| decoder.decode_next()).transpose()?,
                })
            }
        }
    };
}

pub(crate) use extended_container;
