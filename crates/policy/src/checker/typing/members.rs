//! Type-checks the terms that read an object's member or test for its presence.

use authrai_core::protected_resource::{DeclaredDefault, ObjectType, Property};

use super::{
    Check, Fix, LIST_ADVICE, TypeErrorKind, Typer, guards,
    value::{Ty, Value},
};
use crate::condition::{ARGUMENTS, Selection, Term, normalized_name};

impl<'a> Typer<'_, 'a> {
    /// Type-checks `term`, which reads or tests `object.name`. `parent` is the type of `object`.
    pub(super) fn member(
        &mut self,
        term: &Term,
        object: &Term,
        parent: Value<'a>,
        name: &str,
    ) -> Value<'a> {
        let Value { ty, declaration } = parent;
        let property = declaration.unwrap_or_else(Property::undeclared).member(name);
        self.check_default(term, object, name, property);

        let is_optional = !property.is_required() && property.default().is_none();
        let declared = match ty {
            Ty::Object(declared) => declared,
            Ty::Map => return Ty::String.into(),
            Ty::Skipped | Ty::Undeclared | Ty::Dyn => {
                self.accept(term, Check::Operands, &[&ty]);
                return ty.into();
            }
            _ => {
                let problem = format!("{object} is {ty}, so it has no member {name:?}");
                let advice = member_advice(object, &ty);
                return self.reject(term, Check::Operands, problem, advice).into();
            }
        };

        if declared.get(name).is_none() {
            return self.check_undeclared_member(term, object, declared, name).into();
        }
        self.accept(term, Check::Operands, &[]);
        if is_optional && !self.is_guarded(term, object, name) {
            self.report_optional(term, object, name);
        }
        property.into()
    }

    /// Reports a declared default that makes `term` misleading.
    fn check_default(&mut self, term: &Term, object: &Term, name: &str, property: Property<'a>) {
        let member = Selection(name);
        let (problem, advice) = match property.default() {
            Some(DeclaredDefault::Unknown) if !property.is_required() => (
                format!(
                    "{object}{member} may have a default that is too large or ambiguous to keep, \
                     so calls that omit it cannot be evaluated"
                ),
                "Give it one small default in the input_schema, or make it required.",
            ),
            Some(DeclaredDefault::Known(_))
                if term.tested_member().is_some() && !self.is_read(object, name) =>
            {
                (
                    format!(
                        "{object}{member} has a default, so it is present even if a call omits it"
                    ),
                    "Compare its value instead.",
                )
            }
            Some(_) | None => return,
        };

        self.report(
            term,
            Check::Presence,
            TypeErrorKind::Optional,
            problem,
            Fix::Advice(advice.into()),
        );
    }

    /// Whether the expression reads the member anywhere, rather than only testing for it.
    fn is_read(&mut self, object: &Term, name: &str) -> bool {
        self.typed.extra_steps += 4 * self.outline.size;
        reads(&self.outline.root, object, name)
    }

    /// Whether `term` can be evaluated if the call omits the member.
    fn is_guarded(&mut self, term: &Term, object: &Term, name: &str) -> bool {
        self.typed.extra_steps += self.outline.size;
        term.tested_member().is_some()
            || self.assumptions.iter().any(|assumption| {
                guards::proves_presence(*assumption, object, name, &self.tool.name)
            })
    }

    fn report_optional(&mut self, term: &Term, object: &Term, name: &str) {
        let test = if object.is_variable(ARGUMENTS) && !Selection(name).is_identifier() {
            format!("({name:?} in {object})")
        } else {
            format!("has({term})")
        };
        let (consequence, advice) = if self.is_cost {
            ("are denied", format!("Give them a cost, as in {test} ? … : 1."))
        } else {
            let advice = format!(
                "Write !{test} || … if they should match, or {test} && … if they should not."
            );
            ("cannot be evaluated and match the rule", advice)
        };

        let problem =
            format!("{term} is optional and has no default, so calls that omit it {consequence}");
        self.report(term, Check::Presence, TypeErrorKind::Optional, problem, Fix::Advice(advice));
    }

    fn check_undeclared_member(
        &mut self,
        term: &Term,
        object: &Term,
        declared: ObjectType<'a>,
        name: &str,
    ) -> Ty<'a> {
        let count = declared.properties().count();
        if declared.is_open() && count == 0 {
            self.accept(term, Check::Operands, &[&Ty::Undeclared]);
            return Ty::Undeclared;
        }

        // If the tool spells the name differently, evaluation fails even if the object is open.
        self.typed.extra_steps += 8 * count;
        let normalized = normalized_name(name);
        let is_misspelled =
            declared.properties().any(|(other, _)| normalized_name(other) == normalized);

        let is_top_level = object.is_variable(ARGUMENTS);
        let mut problem = if is_top_level {
            format!("there is no argument {name:?}")
        } else {
            format!("{object} has no member {name:?}")
        };

        let (kind, ty) = if is_misspelled {
            problem += " in this spelling";
            (TypeErrorKind::Fails, Ty::Skipped)
        } else if declared.is_open() {
            problem += ", although undeclared names are accepted";
            (TypeErrorKind::Doubtful, Ty::Undeclared)
        } else if self.is_guarded(term, object, name) {
            (TypeErrorKind::Absent, Ty::Skipped)
        } else {
            (TypeErrorKind::Fails, Ty::Skipped)
        };

        let fix = Fix::Name { given: name.to_owned(), object: declared, is_top_level };
        self.report(term, Check::Operands, kind, problem, fix);
        ty
    }
}

fn reads(term: &Term, object: &Term, name: &str) -> bool {
    if let Some((tested, _)) = term.tested_member() {
        return reads(tested, object, name);
    }
    term.member().is_some_and(|(parent, member)| member == name && parent.is_same_path(object))
        || term.operands.iter().any(|operand| reads(operand, object, name))
}

fn member_advice(object: &Term, ty: &Ty<'_>) -> String {
    match ty {
        Ty::List(_) => format!("{LIST_ADVICE} To count them, use size({object})."),
        Ty::String => format!("Use {object} itself, or size({object})."),
        _ => format!("Use {object} itself."),
    }
}
