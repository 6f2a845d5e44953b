//! The two payload formats: Slack's Block Kit, and Adaptive Cards 1.4 for Teams.

use serde_json::{Value, json};

use super::entry::{Entry, Link};
use crate::limits::CHAT_LINE_MAX_BYTES;

/// Slack's limit for the text of a section.
const SECTION_MAX_BYTES: usize = 3_000;
/// The length beyond which Slack truncates a message's plain text.
const PLAIN_TEXT_MAX_BYTES: usize = 4_000;
/// A sentence is never cut below this length to make room for its link.
const SENTENCE_MIN_BYTES: usize = 40;
/// An invisible character that does not allow a line break.
const WORD_JOINER: char = '\u{2060}';

/// Returns a payload for an incoming webhook (<https://docs.slack.dev/reference/block-kit>).
pub(super) fn slack(entries: &[Entry]) -> Value {
    let mut blocks = Vec::new();
    for entry in entries {
        let lines: Vec<_> = std::iter::once(&entry.text)
            .chain(&entry.details)
            .map(|line| cut(escape_for_slack(&defang(line)), CHAT_LINE_MAX_BYTES))
            .collect();
        let text = cut(lines.join("\n"), SECTION_MAX_BYTES);
        blocks.push(json!({
            "type": "section",
            "text": {"type": "plain_text", "text": text, "emoji": false},
        }));

        // Use a text link. Slack shows a warning on a button unless the app handles interactions.
        if let Some(Link { label, url }) = &entry.link {
            let link = format!("<{}|{label}>", escape_for_slack(url));
            blocks.push(json!({
                "type": "section",
                "text": {"type": "mrkdwn", "text": link, "verbatim": true},
            }));
        }
    }

    json!({
        "text": plain_text(entries),
        "blocks": blocks,
        "mrkdwn": false,
        "unfurl_links": false,
        "unfurl_media": false,
    })
}

/// Returns each entry's sentence and link, for notifications and for clients that show no blocks.
/// Sentences are shortened, but links never are.
fn plain_text(entries: &[Entry]) -> String {
    let share = PLAIN_TEXT_MAX_BYTES / entries.len().max(1);

    let mut lines = Vec::new();
    for entry in entries {
        let url = entry.link.as_ref().map(|link| escape_for_slack(&link.url));
        let room = share.saturating_sub(url.as_ref().map_or(0, String::len) + "\n\n".len());
        let max_bytes = room.clamp(SENTENCE_MIN_BYTES, CHAT_LINE_MAX_BYTES);
        lines.push(cut(escape_for_slack(&defang(&entry.text)), max_bytes));
        lines.extend(url);
    }
    lines.join("\n")
}

/// Returns the text that a client shows if it cannot render the card. Teams may parse this text as
/// markup, so it contains only the links, and nothing that an agent wrote.
fn fallback_text(entries: &[Entry]) -> String {
    let links = entries.iter().filter_map(|entry| entry.link.as_ref());
    let lines: Vec<_> = links.map(|link| format!("{}: {}", link.label, link.url)).collect();
    if lines.is_empty() { "A message from AuthRAI".to_owned() } else { lines.join("\n") }
}

/// Returns a payload for the workflow trigger "When a Teams webhook request is received". Text goes
/// into `TextRun` elements, because a `TextBlock` would be parsed as Markdown.
pub(super) fn teams(entries: &[Entry]) -> Value {
    let mut body = Vec::new();
    for entry in entries {
        body.push(teams_text_block(&entry.text, true));
        body.extend(entry.details.iter().map(|detail| teams_text_block(detail, false)));
        if let Some(Link { label, url }) = &entry.link {
            let action = json!({"type": "Action.OpenUrl", "title": label, "url": url});
            body.push(json!({"type": "ActionSet", "actions": [action]}));
        }
    }

    json!({
        "type": "message",
        "attachments": [{
            "contentType": "application/vnd.microsoft.card.adaptive",
            "content": {
                "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
                "type": "AdaptiveCard",
                "version": "1.4",
                "fallbackText": fallback_text(entries),
                "body": body,
            },
        }],
    })
}

fn teams_text_block(text: &str, is_first: bool) -> Value {
    let run = json!({
        "type": "TextRun",
        "text": cut_as_json(defang(text)),
        "isSubtle": !is_first,
    });
    let spacing = if is_first { "Medium" } else { "None" };
    json!({"type": "RichTextBlock", "inlines": [run], "spacing": spacing})
}

/// Breaks up everything that a client could turn into a mention, a link or a template function.
fn defang(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for (index, c) in text.char_indices() {
        out.push(c);
        if matches!(c, '@' | '<' | ']' | '{') || text[index..].starts_with("://") {
            out.push(WORD_JOINER);
        }
    }
    out
}

/// Escapes Slack's three control characters.
fn escape_for_slack(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

/// Like [`cut`], but counts the bytes that JSON escapes add.
fn cut_as_json(text: String) -> String {
    let mut bytes = 0;
    for (index, c) in text.char_indices() {
        bytes += c.len_utf8() + usize::from(matches!(c, '"' | '\\'));
        if bytes > CHAT_LINE_MAX_BYTES {
            return cut(text, index);
        }
    }
    text
}

fn cut(mut text: String, max_bytes: usize) -> String {
    if text.len() > max_bytes {
        text.truncate(text.floor_char_boundary(max_bytes - '…'.len_utf8()));
        text.push('…');
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn untrusted_text_can_neither_mention_nor_link() {
        let attacks =
            ["<!channel>", "@here", "<@U1>", "<at>", "[ok](a)", "https://a.example", "{{DATE("];
        let text = attacks.join(" ");
        let entries = [Entry { details: vec![text.clone()], text, ..Entry::default() }];
        for payload in [slack(&entries), teams(&entries)].map(|it| it.to_string()) {
            assert!(attacks.iter().all(|attack| !payload.contains(attack)), "{payload}");
        }
    }
}
