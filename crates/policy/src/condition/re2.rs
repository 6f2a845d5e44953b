//! Translates regular expressions from RE2 syntax, which CEL requires, to that of the `regex`
//! crates.
//!
//! They differ in `\d`, `\s`, `\w` and `\b`, which are ASCII-only in RE2. Syntax that RE2 lacks or
//! interprets differently is rejected.

use regex_syntax::ast::{
    self, AssertionKind, Ast, ClassPerl, ClassPerlKind, ClassSetBinaryOp, ClassSetItem,
    ClassUnicode, ClassUnicodeKind, Flag, HexLiteralKind, Literal, LiteralKind, Repetition,
    RepetitionKind, RepetitionRange, Span, Visitor, parse::Parser,
};

/// RE2's maximum repetition count.
const REPETITIONS_MAX: u32 = 1_000;

/// Translates the RE2 expression `text` into an equivalent one for the `regex` crates.
///
/// # Errors
///
/// A message naming the offending part of `text`.
pub fn translate(text: &str) -> Result<String, String> {
    let parsed = Parser::new().parse(text).map_err(|error| describe(error.kind()))?;
    ast::visit(&parsed, Translator { text, copied: 0, translated: String::new() })
}

fn describe(error: &ast::ErrorKind) -> String {
    let fix = match error {
        ast::ErrorKind::RepetitionMissing => "; write .* for any text, or use endsWith",
        ast::ErrorKind::UnsupportedLookAround => "; combine several matches with ! and &&",
        _ => "",
    };
    format!("this is not a valid regular expression: {error}{fix}")
}

/// Copies the source from left to right, replacing some spans.
struct Translator<'a> {
    text: &'a str,
    /// How many source bytes have been translated.
    copied: usize,
    translated: String,
}

type Checked = Result<(), String>;

impl Translator<'_> {
    fn part(&self, span: &Span) -> &str {
        &self.text[span.start.offset..span.end.offset]
    }

    fn replace(&mut self, span: &Span, new: &str) {
        self.translated += &self.text[self.copied..span.start.offset];
        self.translated += new;
        self.copied = span.end.offset;
    }

    fn require(&self, is_re2: bool, span: &Span, remedy: &str) -> Checked {
        if is_re2 {
            return Ok(());
        }
        let part = self.part(span);
        Err(format!("`{part}` is not supported in CEL's RE2 syntax; {remedy}"))
    }

    fn translate_perl_class(&mut self, class: &ClassPerl) {
        let members = match class.kind {
            ClassPerlKind::Digit => "0-9",
            ClassPerlKind::Space => r"\t\n\f\r ",
            ClassPerlKind::Word => "0-9A-Za-z_",
        };
        let negation = if class.negated { "^" } else { "" };
        self.replace(&class.span, &format!("[{negation}{members}]"));
    }

    fn check_unicode_class(&self, class: &ClassUnicode) -> Checked {
        let is_re2 = !matches!(class.kind, ClassUnicodeKind::NamedValue { .. });
        self.require(is_re2, &class.span, r"name a category or a script, as in \p{Greek}")
    }

    fn check_literal(&self, literal: &Literal) -> Checked {
        let is_re2 = match &literal.kind {
            LiteralKind::HexFixed(kind) | LiteralKind::HexBrace(kind) => *kind == HexLiteralKind::X,
            _ => true,
        };
        self.require(is_re2, &literal.span, r"write \x{…}")
    }

    fn check_flags(&self, flags: &ast::Flags) -> Checked {
        let others = [Flag::Unicode, Flag::CRLF, Flag::IgnoreWhitespace];
        let is_re2 = others.into_iter().all(|flag| flags.flag_state(flag).is_none());
        self.require(is_re2, &flags.span, "the flags are i, m, s and U")
    }

    fn check_repetition(&self, repetition: &Repetition) -> Checked {
        let Repetition { span, op, ast, .. } = repetition;
        let is_single = !matches!(**ast, Ast::Repetition(_));
        self.require(is_single, span, "put the first repetition in parentheses")?;

        let RepetitionKind::Range(
            RepetitionRange::Exactly(count)
            | RepetitionRange::AtLeast(count)
            | RepetitionRange::Bounded(_, count),
        ) = op.kind
        else {
            return Ok(());
        };

        // RE2 treats braces containing a space or leading zero as literal text.
        let mut numbers = self.part(&op.span).split(['{', ',', '}', '?']);
        let is_re2 = count <= REPETITIONS_MAX
            && numbers.all(|number| number.is_empty() || is_plain_number(number));
        self.require(
            is_re2,
            &op.span,
            "write counts of at most 1000, without spaces or leading zeros",
        )
    }

    /// Rejects a class that starts like `[--a]` or `[]-a]`. RE2 reads that as a range, but the
    /// `regex` crates read it as three separate characters.
    fn check_bracketed_class(&self, span: &Span) -> Checked {
        let members = &self.part(span)[1..];
        let members = members.strip_prefix('^').unwrap_or(members);
        let after_dash = members.strip_prefix("--").or_else(|| members.strip_prefix("]-"));
        self.require(after_dash.is_none_or(|rest| rest == "]"), span, ESCAPE)
    }
}

fn is_plain_number(text: &str) -> bool {
    text.parse::<u32>().is_ok_and(|number| number.to_string() == text)
}

const ESCAPE: &str = r"in a class, write \[, \], \-, \& and \~ for these characters";

impl Visitor for Translator<'_> {
    type Output = String;
    type Err = String;

    fn finish(self) -> Result<String, String> {
        Ok(self.translated + &self.text[self.copied..])
    }

    fn visit_pre(&mut self, part: &Ast) -> Checked {
        match part {
            Ast::ClassPerl(class) => self.translate_perl_class(class),
            Ast::Assertion(assertion) => match assertion.kind {
                AssertionKind::WordBoundary => self.replace(&assertion.span, r"(?-u:\b)"),
                AssertionKind::NotWordBoundary => self.replace(&assertion.span, r"(?-u:\B)"),
                AssertionKind::StartLine
                | AssertionKind::EndLine
                | AssertionKind::StartText
                | AssertionKind::EndText => {}
                _ => self.require(false, &assertion.span, r"write \b, or < and > without \")?,
            },
            Ast::Flags(set) => self.check_flags(&set.flags)?,
            Ast::Group(group) => {
                if let Some(flags) = group.flags() {
                    self.check_flags(flags)?;
                }
            }
            Ast::Literal(literal) => self.check_literal(literal)?,
            Ast::ClassUnicode(class) => self.check_unicode_class(class)?,
            Ast::ClassBracketed(class) => self.check_bracketed_class(&class.span)?,
            Ast::Repetition(repetition) => self.check_repetition(repetition)?,
            Ast::Empty(_) | Ast::Dot(_) | Ast::Alternation(_) | Ast::Concat(_) => {}
        }
        Ok(())
    }

    fn visit_class_set_item_pre(&mut self, item: &ClassSetItem) -> Checked {
        match item {
            ClassSetItem::Perl(class) => self.translate_perl_class(class),
            ClassSetItem::Bracketed(class) => self.require(false, &class.span, ESCAPE)?,
            ClassSetItem::Unicode(class) => self.check_unicode_class(class)?,
            ClassSetItem::Literal(literal) => self.check_literal(literal)?,
            ClassSetItem::Range(range) => {
                self.check_literal(&range.start)?;
                self.check_literal(&range.end)?;
            }
            ClassSetItem::Empty(_) | ClassSetItem::Ascii(_) | ClassSetItem::Union(_) => {}
        }
        Ok(())
    }

    fn visit_class_set_binary_op_pre(&mut self, operation: &ClassSetBinaryOp) -> Checked {
        self.require(false, &operation.span, ESCAPE)
    }
}
