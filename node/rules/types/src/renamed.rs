//! Keeps the released names of renamed methods.

/// Defines hidden methods that forward to their new names. Each line is `old => new(parameters) -> result;`,
/// with the receiver written as `self: &Self`. The line of a `const fn` begins with `[const]`.
#[doc(hidden)]
#[macro_export]
macro_rules! renamed_methods {
    ($type:ty: $($([$qualifier:tt])? $old:ident => $new:ident($($name:ident: $kind:ty),*) $(-> $result:ty)?;)+) => {
        #[doc(hidden)]
        impl $type {
            $(pub $($qualifier)? fn $old($($name: $kind),*) $(-> $result)? { Self::$new($($name),*) })+
        }
    };
}
