//! Enums whose variants have fixed names in records, responses and metrics.

/// A value with a fixed name. [`named_enum!`](crate::named_enum) implements it.
pub trait Named: Copy + Eq {
    /// Every value that this version knows.
    fn all() -> impl Iterator<Item = Self>;

    /// The name that users see.
    fn name(self) -> &'static str;
}

/// Defines an enum with a name for each variant, and from the same list `ALL`, `name`, `from_name`, `Display`
/// and [`Named`].
/// A new variant therefore cannot be missing from a table or a metric.
#[macro_export]
macro_rules! named_enum {
    (
        $(#[$meta:meta])*
        $visibility:vis enum $enum:ident {
            $($(#[$variant_meta:meta])* $variant:ident => $name:literal,)+
        }
    ) => {
        $(#[$meta])*
        $visibility enum $enum {
            $($(#[$variant_meta])* $variant,)+
        }

        impl $enum {
            /// Every variant, in the order of their declaration.
            pub const ALL: [Self; [$($name),+].len()] = [$(Self::$variant),+];

            /// The name that users see. It must not change once it is released.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)+
                }
            }

            /// The variant with exactly this name.
            #[must_use]
            pub fn from_name(name: &str) -> Option<Self> {
                Self::ALL.into_iter().find(|variant| variant.name() == name)
            }
        }

        impl $crate::Named for $enum {
            fn all() -> impl Iterator<Item = Self> {
                Self::ALL.into_iter()
            }

            fn name(self) -> &'static str {
                Self::name(self)
            }
        }

        impl ::std::fmt::Display for $enum {
            fn fmt(&self, f: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                f.write_str(self.name())
            }
        }
    };
}
