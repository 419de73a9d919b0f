//! Keeps the released names of renamed methods.

/// Defines hidden methods that forward to their new names. Each line is `old => new(parameters) -> result;`,
/// with the receiver written as `self: &Self`.
#[doc(hidden)]
#[macro_export]
macro_rules! renamed_methods {
    ($type:ty: $($old:ident => $new:ident($($name:ident: $kind:ty),*) -> $result:ty;)+) => {
        #[doc(hidden)]
        impl $type {
            $(pub fn $old($($name: $kind),*) -> $result { Self::$new($($name),*) })+
        }
    };
}
