//! The macro that declares a type for each schema.

macro_rules! schemas {
    ($( $(#[$meta:meta])* $name:ident $(($value:ty))? = $build:expr; )+) => { $(
        $(#[$meta])*
        #[derive(Debug, Serialize)]
        pub struct $name($(pub $value)?);

        #[cfg(feature = "openapi")]
        impl PartialSchema for $name {
            fn schema() -> RefOr<Schema> {
                RefOr::T($build.into())
            }
        }

        #[cfg(feature = "openapi")]
        impl ToSchema for $name {}
    )+

    /// Returns all schemas by name. Some appear only in parameters, where utoipa does not find
    /// them.
    #[cfg(feature = "openapi")]
    pub fn all() -> impl Iterator<Item = (String, RefOr<Schema>)> {
        [$( (stringify!($name).to_owned(), $name::schema()) ),+].into_iter()
    }
    };
}

pub(super) use schemas;
