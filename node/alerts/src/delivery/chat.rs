//! Messages for Slack and Microsoft Teams. Both use elements that show their text literally, so
//! that code can neither add markup nor mention people.

use aeterna_node_api::summary::{Item, Summary};
use serde_json::{Value, json};

use super::Message;

const MAX_MATCHES: usize = 10;
/// Teams refuses messages of more than 28 KB.
const MAX_BYTES: usize = 24_000;

/// Returns the message with as many matches as fit.
pub(super) fn body(message: &Message, format: fn(&Message, &Summary) -> Value) -> Vec<u8> {
    let with = |most| aeterna_node_api::json(&format(message, &Summary::new(&message.event, most)));
    let fitting = (1..=MAX_MATCHES).rev().map(with).find(|body| body.len() <= MAX_BYTES);
    fitting.unwrap_or_else(|| with(0))
}

/// Builds a `rich_text` block: <https://docs.slack.dev/reference/block-kit/blocks/rich-text-block>.
pub(super) fn slack(message: &Message, summary: &Summary) -> Value {
    let title = summary.title(&message.alert.name);
    let section = |element: Value| json!({"type": "rich_text_section", "elements": [element]});
    let text = |text: &str| json!({"type": "text", "text": text});
    let heading =
        json!({"type": "link", "url": message.page, "text": title, "style": {"bold": true}});
    let mut elements = vec![section(heading)];
    for Item { label, text: line, url } in &summary.items {
        elements.push(section(json!({"type": "link", "url": url, "text": label})));
        if !line.is_empty() {
            elements.push(json!({"type": "rich_text_preformatted", "elements": [text(line)]}));
        }
    }
    elements.extend(summary.notes.iter().map(|note| section(text(note))));
    json!({
        // Notifications show this text, in which Slack reads `<…>` as a mention or a link.
        "text": title.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;"),
        "mrkdwn": false,
        "unfurl_links": false,
        "unfurl_media": false,
        "blocks": [{"type": "rich_text", "elements": elements}],
    })
}

/// Builds an Adaptive Card for the trigger "When a Teams webhook request is received". Unlike a
/// `TextBlock`, a `TextRun` does not interpret Markdown.
pub(super) fn teams(message: &Message, summary: &Summary) -> Value {
    let block = |run: Value| json!({"type": "RichTextBlock", "inlines": [run]});
    let title = summary.title(&message.alert.name);
    let mut body = vec![block(json!({"type": "TextRun", "text": title, "weight": "Bolder"}))];
    for Item { label, text, url } in &summary.items {
        let action = json!({"type": "Action.OpenUrl", "url": url});
        body.push(block(json!({"type": "TextRun", "text": label, "selectAction": action})));
        if !text.is_empty() {
            body.push(block(json!({"type": "TextRun", "text": text, "fontType": "Monospace"})));
        }
    }
    let note = |note: &String| block(json!({"type": "TextRun", "text": note, "isSubtle": true}));
    body.extend(summary.notes.iter().map(note));
    json!({
        "type": "message",
        "attachments": [{
            "contentType": "application/vnd.microsoft.card.adaptive",
            "contentUrl": null,
            "content": {
                "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
                "type": "AdaptiveCard",
                "version": "1.2",
                "body": body,
                "actions": [{"type": "Action.OpenUrl", "title": "Open the alert", "url": message.page}],
            },
        }],
    })
}
