//! Macros that declare stored enums. A crate that uses them must depend on serde.
//!
//! A variant that was added after the first release names its version, as in
//! `9 (since 2) => Archived`. An item that contains the variant has at least that version.

/// Expands to the version in a variant's `(since N)`, or to the first version.
#[doc(hidden)]
#[macro_export]
macro_rules! added_in {
    () => {
        $crate::Version::FIRST
    };
    ($since:literal) => {
        const { $crate::Version::since($since) }
    };
}

/// Expands to a variant's payload, as a pattern or an expression. A unit variant's is `()`.
#[doc(hidden)]
#[macro_export]
macro_rules! payload {
    ($binding:ident) => {
        ()
    };
    ($binding:ident: $type:ty) => {
        $binding
    };
}

/// Declares an enum in which each variant has at most one payload and an explicit stored tag.
///
/// A value is stored as a (tag, payload) pair. Never reuse a tag. Unknown tags fail to decode.
#[macro_export]
macro_rules! stored_enum {
    (
        $(#[$meta:meta])*
        $vis:vis enum $name:ident {
            $(
                $(#[$variant_meta:meta])*
                $tag:literal $( (since $since:literal) )? => $variant:ident $( ($payload:ty) )?
            ),+ $(,)?
        }
    ) => {
        $(#[$meta])*
        $vis enum $name {
            $( $(#[$variant_meta])* $variant $( ($payload) )? ),+
        }

        impl $name {
            /// All variant names, in declaration order.
            #[allow(dead_code, reason = "some enums do not use it")]
            pub const VARIANTS: [&'static str; [$( $tag ),+].len()] = [$( stringify!($variant) ),+];

            /// Returns the name of the variant.
            #[allow(dead_code, reason = "some enums do not use it")]
            pub const fn variant(&self) -> &'static str {
                match self { $( Self::$variant { .. } => stringify!($variant) ),+ }
            }
        }

        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                match self {
                    $( Self::$variant $( ($crate::payload!(value: $payload)) )? => {
                        $( $crate::added_in!($since).require(); )?
                        let pair = ($tag as u16, $crate::payload!(value $( : $payload )?));
                        serde::Serialize::serialize(&pair, serializer)
                    } )+
                }
            }
        }

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                struct Pair;
                impl<'de> serde::de::Visitor<'de> for Pair {
                    type Value = $name;

                    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        f.write_str(concat!("a tagged ", stringify!($name)))
                    }

                    fn visit_seq<A: serde::de::SeqAccess<'de>>(
                        self,
                        mut pair: A,
                    ) -> Result<$name, A::Error> {
                        use serde::de::Error;
                        let tag: u16 =
                            pair.next_element()?.ok_or_else(|| A::Error::custom("no tag"))?;
                        match tag {
                            $( $tag => {
                                $( $crate::added_in!($since).require(); )?
                                let $crate::payload!(value $( : $payload )?) = pair
                                    .next_element()?
                                    .ok_or_else(|| A::Error::custom("no payload"))?;
                                Ok($name::$variant $( ($crate::payload!(value: $payload)) )?)
                            } )+
                            other => Err(A::Error::custom(format_args!(
                                concat!("unknown ", stringify!($name), " tag {}"),
                                other
                            ))),
                        }
                    }
                }
                deserializer.deserialize_tuple(2, Pair)
            }
        }
    };
}

/// Declares a fieldless enum. Each variant has an explicit one-byte stored tag and an optional
/// public name.
///
/// A value is stored as its tag. Never reuse a tag. Unknown tags fail to decode.
#[macro_export]
macro_rules! stored_tags {
    (
        $(#[$meta:meta])*
        $vis:vis enum $name:ident {
            $(
                $(#[$variant_meta:meta])*
                $tag:literal $( (since $since:literal) )? => $variant:ident = $text:literal
            ),+ $(,)?
        }
    ) => {
        $crate::stored_tags! {
            $(#[$meta])*
            $vis enum $name {
                $( $(#[$variant_meta])* $tag $( (since $since) )? => $variant ),+
            }
        }

        impl $name {
            /// Returns the stable public name.
            #[must_use]
            pub const fn as_str(self) -> &'static str {
                match self {
                    $( Self::$variant => $text ),+
                }
            }
        }
    };
    (
        $(#[$meta:meta])*
        $vis:vis enum $name:ident {
            $(
                $(#[$variant_meta:meta])*
                $tag:literal $( (since $since:literal) )? => $variant:ident
            ),+ $(,)?
        }
    ) => {
        $(#[$meta])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        $vis enum $name {
            $( $(#[$variant_meta])* $variant ),+
        }

        impl $name {
            /// All variants, in declaration order.
            #[allow(dead_code, reason = "some enums do not use it")]
            pub const ALL: [Self; [$( $tag ),+].len()] = [$( Self::$variant ),+];

            /// Returns the version that added this variant.
            #[must_use]
            pub const fn added_in(self) -> $crate::Version {
                match self {
                    $( Self::$variant => $crate::added_in!($( $since )?) ),+
                }
            }
        }

        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                self.added_in().require();
                serializer.serialize_u8(u8::from(*self))
            }
        }

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let tag = <u8 as serde::Deserialize>::deserialize(deserializer)?;
                let variant = Self::try_from(tag).map_err(serde::de::Error::custom)?;
                variant.added_in().require();
                Ok(variant)
            }
        }

        impl From<$name> for u8 {
            fn from(value: $name) -> u8 {
                match value {
                    $( $name::$variant => $tag ),+
                }
            }
        }

        impl TryFrom<u8> for $name {
            type Error = String;

            fn try_from(tag: u8) -> Result<Self, String> {
                match tag {
                    $( $tag => Ok(Self::$variant), )+
                    other => Err(format!(concat!("unknown ", stringify!($name), " tag {}"), other)),
                }
            }
        }
    };
}

/// Declares an enum stored as a flat record: a one-byte tag followed by every field of `record`.
/// Each variant lists the fields it uses; the rest are stored as defaults.
///
/// A record field must have the same type as the variant's field, or be an `Option` of it.
#[macro_export]
macro_rules! stored_record {
    (
        $(#[$meta:meta])*
        $vis:vis enum $name:ident
        record { $( $(#[$field_meta:meta])* $field:ident: $type:ty ),+ $(,)? }
        {
            $(
                $(#[$variant_meta:meta])* $tag:literal $( (since $since:literal) )? => $variant:ident
                $( ( $( $item:ident: $place_type:ty ),+ ) )?
                $( { $( $(#[$named_meta:meta])* $key:ident: $named_type:ty ),+ $(,)? } )?
            ),+ $(,)?
        }
    ) => {
        $(#[$meta])*
        $vis enum $name {
            $(
                $(#[$variant_meta])* $variant
                $( ( $( $place_type ),+ ) )?
                $( { $( $(#[$named_meta])* $key: $named_type ),+ } )?
            ),+
        }

        const _: () = {
            #[derive(Default, serde::Serialize, serde::Deserialize)]
            struct Record {
                tag: u8,
                $( $(#[$field_meta])* $field: $type ),+
            }

            impl Record {
                fn require_version(&self) {
                    $( $(
                        if self.tag == $tag {
                            $crate::added_in!($since).require();
                        }
                    )? )+
                }
            }

            impl serde::Serialize for $name {
                #[allow(clippy::needless_update, reason = "a variant can use every field")]
                fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                    let record = match self.clone() {
                        $( Self::$variant $( ( $( $item ),+ ) )? $( { $( $key ),+ } )? => Record {
                            tag: $tag,
                            $( $( $item: $item.into(), )+ )?
                            $( $( $key: $key.into(), )+ )?
                            ..Record::default()
                        } ),+
                    };
                    record.require_version();
                    record.serialize(to)
                }
            }

            impl<'de> serde::Deserialize<'de> for $name {
                fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                    use serde::de::Error;
                    use $crate::Field;
                    let record = Record::deserialize(from)?;
                    record.require_version();
                    match record.tag {
                        $( $tag => Ok(Self::$variant
                            $( ( $( Field::<$place_type>::take(record.$item)
                                .ok_or_else(|| D::Error::missing_field(stringify!($item)))? ),+ ) )?
                            $( { $( $key: Field::<$named_type>::take(record.$key)
                                .ok_or_else(|| D::Error::missing_field(stringify!($key)))? ),+ } )?
                        ), )+
                        other => Err(D::Error::custom(format_args!(
                            concat!("unknown ", stringify!($name), " tag {}"),
                            other
                        ))),
                    }
                }
            }
        };
    };
}
