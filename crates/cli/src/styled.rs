//! Human-readable text: colored and wrapped on a terminal, plain and untruncated in a pipe.
//!
//! A [`Text`] contains no hidden characters, so the colors added by [`joined`] are the only escapes
//! that reach the terminal.

use std::{fmt, iter, ops::Add};

use authrai_sys::untrusted;
use console::{Style, Term, measure_text_width};

use super::{Failure, output};

/// The fallback width for a terminal that does not report one.
const USUAL_COLUMNS: usize = 80;
/// The width of non-terminal output.
pub const UNLIMITED: usize = usize::MAX;

/// The semantic style of a span of text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Look {
    Plain,
    /// A name, a heading, or a secret.
    Strong,
    /// Secondary information, such as an ID.
    Faint,
    /// A scope or a command.
    Code,
    Good,
    Bad,
    Waiting,
}

impl Look {
    /// Returns `text` in this style, with hidden characters escaped.
    pub fn of(self, text: impl AsRef<str>) -> Text {
        Text(untrusted::line(text.as_ref()).chars().map(|c| (c, self)).collect())
    }

    fn style(self) -> Style {
        match self {
            Self::Plain => Style::new(),
            Self::Strong => Style::new().bold(),
            Self::Faint => Style::new().dim(),
            Self::Code => Style::new().cyan(),
            Self::Good => Style::new().green(),
            Self::Bad => Style::new().red(),
            Self::Waiting => Style::new().yellow(),
        }
    }
}

/// A line or part of one. Widths are in terminal columns. `Display` omits colors.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Text(Vec<(char, Look)>);

impl Text {
    /// Returns the parts with `separator` between them.
    pub fn join(parts: impl IntoIterator<Item = Self>, separator: &str) -> Self {
        parts.into_iter().reduce(|before, part| before + separator + part).unwrap_or_default()
    }

    /// Returns `columns` spaces.
    pub fn blank(columns: usize) -> Self {
        Self(vec![(' ', Look::Plain); columns])
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn width(&self) -> usize {
        self.0.iter().map(|(c, _)| width(*c)).sum()
    }

    /// Truncates the text to `columns`, with an ellipsis.
    pub fn cut(&self, columns: usize) -> Self {
        if self.width() <= columns {
            return self.clone();
        }
        Self(self.0[..fitting(&self.0, columns.saturating_sub(1))].to_vec()) + Look::Faint.of("…")
    }

    /// Like [`Text::cut`], but keeps the end too.
    pub fn cut_in_middle(&self, columns: usize) -> Self {
        if self.width() <= columns {
            return self.clone();
        }
        let reversed: Vec<_> = self.0.iter().rev().copied().collect();
        let end = Self(self.0[self.0.len() - fitting(&reversed, columns / 3)..].to_vec());
        self.cut(columns - end.width()) + end
    }

    /// Pads the text to `columns`.
    pub fn padded(self, columns: usize) -> Self {
        let missing = columns.saturating_sub(self.width());
        self + Self::blank(missing)
    }

    /// Wraps the text into one or more lines of at most `columns`. Breaks a word only if it is
    /// wider than a line.
    pub fn wrapped(&self, columns: usize) -> Vec<Self> {
        let (mut lines, mut rest) = (Vec::new(), &self.0[..]);
        loop {
            let most = fitting(rest, columns).max(1);
            let Some(reach) = rest.get(..=most) else { break };
            let space = reach.iter().rposition(|(c, _)| *c == ' ').filter(|space| *space > 0);
            lines.push(Self(rest[..space.unwrap_or(most)].to_vec()));
            rest = &rest[space.map_or(most, |space| space + 1)..];
        }
        lines.push(Self(rest.to_vec()));
        lines
    }

    /// Breaks the text wherever a line of `columns` is full, and starts each further line with
    /// `mark`. Unlike [`Text::wrapped`], this keeps every space.
    pub fn folded(&self, mark: &str, columns: usize) -> Vec<Self> {
        let mut lines = Vec::new();
        let mut head = Self::default();
        let mut rest = &self.0[..];
        while !rest.is_empty() {
            let most = fitting(rest, columns.saturating_sub(head.width())).max(1);
            let (line, after) = rest.split_at(most);
            lines.push(head + Self(line.to_vec()));
            head = Look::Faint.of(mark);
            rest = after;
        }
        lines
    }

    /// Appends the text to `head` and wraps it to `columns` with a hanging indent.
    pub fn behind(&self, head: Self, columns: usize) -> Vec<Self> {
        let lines = self.wrapped(columns.saturating_sub(head.width()));
        head.before(lines)
    }

    /// Like [`Text::behind`], using the first `chars` characters as the head.
    pub fn hanging(&self, chars: usize, columns: usize) -> Vec<Self> {
        let (head, rest) = self.0.split_at(chars.min(self.0.len()));
        Self(rest.to_vec()).behind(Self(head.to_vec()), columns)
    }

    /// Returns the width of the widest word, the minimum at which [`Text::wrapped`] keeps words
    /// intact.
    pub fn widest_word(&self) -> usize {
        let words = self.0.split(|(c, _)| *c == ' ');
        words.map(|word| word.iter().map(|(c, _)| width(*c)).sum()).max().unwrap_or_default()
    }

    /// Prefixes the first of `lines` with this text, and indents the rest to match.
    pub fn before(self, lines: Vec<Self>) -> Vec<Self> {
        let indent = Self::blank(self.width());
        let heads = iter::once(self).chain(iter::repeat(indent));
        heads.zip(lines).map(|(head, line)| head + line).collect()
    }

    /// Renders the line without trailing spaces, in color if stdout supports it.
    fn painted(&self) -> String {
        let end = self.0.iter().rposition(|(c, _)| *c != ' ').map_or(0, |last| last + 1);
        let paint = |run: &[(char, Look)]| {
            let text: String = run.iter().map(|(c, _)| c).collect();
            run[0].1.style().apply_to(text).to_string()
        };
        self.0[..end].chunk_by(|a, b| a.1 == b.1).map(paint).collect()
    }
}

fn width(c: char) -> usize {
    measure_text_width(c.encode_utf8(&mut [0; 4]))
}

/// Returns how many leading characters fit in `columns`.
fn fitting(text: &[(char, Look)], columns: usize) -> usize {
    let mut used = 0;
    let fits = |(c, _): &&(char, Look)| {
        used += width(*c);
        used <= columns
    };
    text.iter().take_while(fits).count()
}

impl<T: AsRef<str>> From<T> for Text {
    fn from(text: T) -> Self {
        Look::Plain.of(text)
    }
}

impl<T: Into<Text>> Add<T> for Text {
    type Output = Self;

    fn add(mut self, next: T) -> Self {
        self.0.extend(next.into().0);
        self
    }
}

impl fmt::Display for Text {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(c, _)| fmt::Write::write_char(out, *c))
    }
}

/// Returns the width of standard output, which is [`UNLIMITED`] unless it is a terminal.
pub fn columns() -> usize {
    let terminal = Term::stdout();
    match terminal.size_checked() {
        _ if !terminal.is_term() => UNLIMITED,
        Some((_, columns)) => columns.into(),
        None => USUAL_COLUMNS,
    }
}

/// Joins the lines for stdout, each ending in a newline.
pub fn joined(lines: &[Text]) -> String {
    lines.iter().map(|line| line.painted() + "\n").collect()
}

/// Writes the lines to standard output.
///
/// # Errors
/// As [`output::print`].
pub fn show(lines: &[Text]) -> Result<(), Failure> {
    output::pass_on(&joined(lines)).map(drop)
}

/// Returns a blank line followed by a note, wrapped to `columns`.
pub fn footnote(remark: &str, columns: usize) -> Vec<Text> {
    [vec![Text::default()], Look::Faint.of(remark).wrapped(columns)].concat()
}

/// Returns the closing lines for a command that created a secret, described by `what`. The secret
/// is alone on the last line and is never wrapped.
pub fn shown_once(what: &str, secret: &str) -> Vec<Text> {
    let warning = Look::Waiting.of(format!("! Save this {what} now. It is not shown again."));
    vec![Text::default(), warning, Text::default(), Look::Strong.of(secret)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrapped_text_fits_and_loses_nothing() {
        let text = Text::from("mailer 検索検索検索 got https://example.com/a/long/path\u{1b}[2J");
        let all = |lines: &[Text]| Text::join(lines.to_vec(), "").to_string().replace(' ', "");
        for columns in 0..70 {
            let lines = text.wrapped(columns);
            assert!(lines.iter().all(|line| line.width() <= columns.max(2)), "{lines:?}");
            assert_eq!(all(&lines), text.to_string().replace(' ', ""));
        }
        assert_eq!(text.wrapped(23)[0].to_string(), "mailer 検索検索検索 got");
        assert!(text.to_string().ends_with("\\u001b[2J"));
    }
}
