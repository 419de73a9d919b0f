//! Makes [`Reason`](crate::Reason) and [`Code`](crate::Code) from one list, so that no reason can lack a
//! property.

/// An unrecognized health code name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unknown health code {0}")]
pub struct UnknownCode(pub String);

/// `fitness` and `says` (the arguments of `write!`) see the variant's fields by reference. `explains` is a
/// list of slices of codes.
macro_rules! reasons {
    ($(
        $(#[doc = $meaning:literal])+
        $name:literal $variant:ident $({ $($field:ident: $kind:ty),+ })? => {
            is: $standing:ident, fault: $fault:ident, stops: $stops:ident, urgency: $urgency:ident, fitness: $fitness:expr,
            explains: [$($explained:expr),*],
            says: ($($sentence:tt)+),
            remedy: $remedy:literal,
        }
    )+) => {
        /// A finding of a health check. It displays as a human-readable sentence; never compare that, use
        /// [`Code`]. A `detail` field holds a whole sentence from a crate that does not depend on this one.
        #[derive(Debug, Clone, PartialEq, Eq)]
        #[allow(missing_docs, reason = "its sentence shows what a variant's fields mean")]
        pub enum Reason {
            $($(#[doc = $meaning])+ $variant $({ $($field: $kind),+ })?,)+
        }

        /// The kind of a [`Reason`]. A cause is ordered before whatever it can explain.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Code {
            $($(#[doc = $meaning])+ $variant,)+
        }

        #[allow(unused_variables, reason = "each property needs only some of the fields")]
        impl Reason {
            /// Its kind.
            #[must_use]
            pub const fn code(&self) -> Code {
                match self { $(Self::$variant { .. } => Code::$variant,)+ }
            }

            /// Its effect on standby elections.
            #[must_use]
            pub fn fitness(&self) -> $crate::Fitness {
                match self { $(Self::$variant $({ $($field),+ })? => $fitness,)+ }
            }
        }

        #[allow(unused_variables, reason = "a sentence needs only some of the fields")]
        impl std::fmt::Display for Reason {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                match self { $(Self::$variant $({ $($field),+ })? => write!(f, $($sentence)+),)+ }
            }
        }

        impl Code {
            /// Every code, in order.
            pub const ALL: &[Self] = &[$(Self::$variant),+];

            /// The name in the status, in metrics and in the manual. It never changes.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self { $(Self::$variant => $name,)+ }
            }

            /// Describes the problem, without the details.
            #[must_use]
            pub const fn meaning(self) -> &'static str {
                match self { $(Self::$variant => concat!($($meaning),+).trim_ascii_start(),)+ }
            }

            /// The fix.
            #[must_use]
            pub const fn remedy(self) -> &'static str {
                match self { $(Self::$variant => $remedy,)+ }
            }

            /// Who has to act.
            #[must_use]
            pub const fn fault(self) -> $crate::Fault {
                match self { $(Self::$variant => $crate::Fault::$fault,)+ }
            }

            /// What it stops, at worst.
            #[must_use]
            pub const fn stops(self) -> $crate::Stops {
                match self { $(Self::$variant => $crate::Stops::$stops,)+ }
            }

            /// How soon someone must look, if it lasts.
            #[must_use]
            pub const fn urgency(self) -> $crate::Urgency {
                match self { $(Self::$variant => $crate::Urgency::$urgency,)+ }
            }

            /// Whether it makes a node of this role unready.
            #[must_use]
            pub const fn is_obstacle(self, role: $crate::Role) -> bool {
                use $crate::terms::Standing;
                let standing = match self { $(Self::$variant => Standing::$standing,)+ };
                matches!((standing, role), (Standing::Obstacle, _) | (Standing::ObstacleOfOperator, $crate::Role::Operator))
            }

            /// Whether `other` can be a consequence of this code. Whether it really is may depend on the
            /// details.
            #[must_use]
            pub fn explains(self, other: Self) -> bool {
                let groups: &[&[Self]] = match self { $(Self::$variant => &[$($explained),*],)+ };
                groups.iter().any(|group| group.contains(&other))
            }
        }

        impl types::Named for Code {
            fn all() -> impl Iterator<Item = Self> {
                Self::ALL.iter().copied()
            }

            fn name(self) -> &'static str {
                Self::name(self)
            }
        }

        impl std::fmt::Display for Code {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(self.name())
            }
        }

        impl std::str::FromStr for Code {
            type Err = $crate::UnknownCode;

            fn from_str(name: &str) -> Result<Self, Self::Err> {
                let known = Self::ALL.iter().copied().find(|code| code.name() == name);
                known.ok_or_else(|| $crate::UnknownCode(name.to_owned()))
            }
        }
    };
}

pub(crate) use reasons;
