//! Argument paths such as `body.amount`, which are used in `units`, `summary` and
//! `audit_arguments`.

use authrai_json::verbatim::Verbatim;

use super::{Signature, Type};
use crate::limits;

/// Separates the names in a path. It cannot be escaped, so an agent cannot pass off an argument
/// named `body.amount` as the `amount` in `body`.
pub const PATH_SEPARATOR: char = '.';

/// Returns the argument at `path`, if the call has it.
pub fn argument_at<'a, 'j>(arguments: &'a Verbatim<'j>, path: &str) -> Option<&'a Verbatim<'j>> {
    path.split(PATH_SEPARATOR).try_fold(arguments, |parent, name| parent.get(name))
}

/// Checks that a path is well formed. The error completes the message "names PATH, which …".
pub(super) fn check_form(path: &str) -> Result<(), String> {
    let max = limits::SIGNATURE_DEPTH_MAX;
    if path.split(PATH_SEPARATOR).any(str::is_empty) {
        Err("is not a path such as cents or body.amount".into())
    } else if path.split(PATH_SEPARATOR).count() > max {
        Err(format!("is more than {max} levels deep"))
    } else {
        Ok(())
    }
}

/// Returns the declared type at `path`, or `dyn` where the signature leaves it open. The error has
/// the same form as that of [`check_form`].
pub(super) fn declared_type<'a>(signature: &'a Signature, path: &str) -> Result<Type<'a>, String> {
    let mut ty = signature.root();
    let mut start = 0;
    for name in path.split(PATH_SEPARATOR) {
        let (parents, rest) = path.split_at(start);
        let object = match ty {
            Type::Dyn => break,
            Type::Object(object) => object,
            Type::Bool | Type::Integer | Type::Number | Type::String | Type::Array(_) => {
                let parent = parents.trim_end_matches(PATH_SEPARATOR);
                return Err(format!(
                    "leads through {parent} of type {ty}; a path leads only through objects"
                ));
            }
        };

        ty = match object.get(name) {
            Some(property) => property.ty(),
            None if object.get(rest).is_some() => {
                return Err(
                    "has a dot within a name; a path cannot refer to such an argument".into()
                );
            }
            None if object.is_open() => Type::Dyn,
            None => {
                let fix = match object.nearest(name) {
                    Some(nearest) => {
                        format!("did you mean {parents}{nearest}{}?", &rest[name.len()..])
                    }
                    None => "declare it there, or remove it here".to_owned(),
                };
                return Err(format!("the tool's input_schema does not have; {fix}"));
            }
        };
        start += name.len() + 1;
    }
    Ok(ty)
}
