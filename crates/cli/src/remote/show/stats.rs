//! Output of `authrai stats`: totals, a chart over time, and the largest groups.

use serde_json::Value;

use super::{
    table::{Column, Fit, table},
    units::{duration, minute, number},
    value::Reader,
};
use crate::{
    output::counted,
    remote::api::{
        render::{count, items},
        request::Request,
    },
    styled::{Look, Text, footnote},
};

/// Fields with counts, and their colors.
type Counts = &'static [(&'static str, Look)];

const TOKENS: Counts = &[("issued", Look::Good), ("denied", Look::Bad), ("revoked", Look::Waiting)];
const CALLS: Counts = &[
    ("calls_allowed", Look::Good),
    ("calls_denied", Look::Bad),
    ("calls_throttled", Look::Bad),
    ("calls_held", Look::Waiting),
];
const BARS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
/// Maximum bars per chart, so that it fits in 80 columns with its label and total.
const BARS_MAX: usize = 60;
/// Width reserved for a chart's label and total.
const LEGEND_COLUMNS: usize = 20;

/// Renders the response to `request` in at most `room` columns.
pub fn lines(request: &Request, stats: &Value, room: usize) -> Vec<Text> {
    let reader = Reader::new(&stats["names"]);
    let [from, to] = ["from", "to"].map(|field| minute(stats[field].as_str().unwrap_or_default()));
    let series = items(&stats["series"]);
    let step = series.len().div_ceil(room.saturating_sub(LEGEND_COLUMNS).clamp(1, BARS_MAX)).max(1);
    let bar = duration(count(&stats["interval"]).saturating_mul(step as u64));
    let title = Look::Strong.of(format!("Tokens from {} to {to}", from.trim_end_matches(" UTC")));
    let mut lines = (title + Look::Faint.of(format!(", in steps of {bar}"))).wrapped(room);
    lines.push(Text::default());
    lines.extend(charts(TOKENS, stats, step, room));
    if calls(&stats["totals"]) > 0 {
        lines.extend([Text::default(), Look::Strong.of("Calls"), Text::default()]);
        lines.extend(charts(CALLS, stats, step, room));
    }
    lines.push(Text::default());
    lines.extend(Text::from(summary(stats)).wrapped(room));
    if let Some(by) = request.parameter("group_by").filter(|_| !items(&stats["groups"]).is_empty())
    {
        lines.push(Text::default());
        lines.extend(groups(by, stats, &reader, room));
    }
    lines
}

fn label(kind: &str) -> &str {
    kind.trim_start_matches("calls_")
}

fn calls(counts: &Value) -> u64 {
    CALLS.iter().map(|(kind, _)| count(&counts[*kind])).sum()
}

/// Returns a line per count, with its total and a bar for every `step` buckets.
fn charts(counts: Counts, stats: &Value, step: usize, room: usize) -> Vec<Text> {
    let total = |kind: &str| number(count(&stats["totals"][kind]));
    let labels = counts.iter().map(|(kind, _)| label(kind).len()).max().unwrap_or_default();
    let totals = counts.iter().map(|(kind, _)| total(kind).len()).max().unwrap_or_default();
    let line = |&(kind, look): &(&str, Look)| {
        let parts = items(&stats["series"]).chunks(step);
        let sums = parts.map(|part| part.iter().map(|it| count(&it[kind])).sum());
        let legend = Text::from(format!("{:<labels$}  {:>totals$}  ", label(kind), total(kind)));
        (legend + chart(&sums.collect::<Vec<u64>>(), look)).cut(room)
    };
    counts.iter().map(line).collect()
}

/// Returns one bar per sum. Only zero is drawn as blank.
fn chart(sums: &[u64], look: Look) -> Text {
    let highest = sums.iter().copied().max().unwrap_or_default().max(1);
    let bar = |sum: &u64| match sum.saturating_mul(BARS.len() as u64).div_ceil(highest) {
        0 => Look::Faint.of("·"),
        height => look.of(BARS[height as usize - 1].to_string()),
    };
    Text::join(sums.iter().map(bar), "")
}

fn summary(stats: &Value) -> String {
    let of = |field: &str, noun| stats[field].as_u64().map(|it| counted(number(it), noun));
    let active =
        of("active_agents", "agent").map(|it| format!("{it} made requests in this period."));
    let live = of("live_tokens", "live token").map(|it| format!("{it} now."));
    let pruned = stats["complete_from"].as_str();
    let pruned = pruned
        .map(|from| format!("Events before {} were pruned and are not counted.", minute(from)));
    [active, live, pruned].into_iter().flatten().collect::<Vec<_>>().join(" ")
}

fn groups(by: &str, stats: &Value, reader: &Reader<'_>, room: usize) -> Vec<Text> {
    let groups = items(&stats["groups"]);
    let column = |heading: &str, fit, field: &str, meaning: &str| {
        Column::new(heading, fit, groups.iter().map(|group| reader.value(meaning, &group[field])))
    };
    let mut columns =
        vec![column(by, Fit::Cut, "key", if by == "resource" { "target_service" } else { by })];
    let amount = |amount: u64| match amount {
        0 => Look::Faint.of("0"),
        amount => number(amount).into(),
    };
    for &(kind, _) in if by == "tool" { CALLS } else { TOKENS } {
        let cells = groups.iter().map(|group| amount(count(&group[kind])));
        columns.push(Column::new(label(kind), Fit::Number, cells));
    }
    if by != "tool" && calls(&stats["totals"]) > 0 {
        columns.push(Column::new("calls", Fit::Number, groups.iter().map(calls).map(amount)));
    }
    columns.push(column("last", Fit::Whole, "last_at", "last_at").optional());
    let mut lines = table(columns, room);
    let total = count(&stats["groups_total"]);
    if total > groups.len() as u64 {
        let more =
            format!("Showing {} of {}. For more, raise --limit", groups.len(), number(total));
        lines.extend(footnote(&more, room));
    }
    lines
}
