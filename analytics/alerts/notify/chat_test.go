package notify

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestDiscordShowsTextAsItIs(t *testing.T) {
	for text, want := range map[string]string{
		"Version 1.2-rc1 (beta) at 10:30:15":   "Version 1.2-rc1 (beta) at 10:30:15",
		"__proto__ *a* ~~b~~ ||c|| `d` \\ :x:": "\\_\\_proto\\_\\_ \\*a\\* \\~\\~b\\~\\~ \\|\\|c\\|\\| \\`d\\` \\\\ \\:x:",
		"[the update](https://a.test)":         `\[the update\](<https://a.test>)`,
		"(https://a.test/Lücke_(bug))":         "(<https://a.test/Lücke_(bug)>)",
		"See https://a.test/b_c_d.":            "See <https://a.test/b_c_d>.",
		"https://a.test/*b* <t:1>":             `<https://a.test/>\*b\* \<t:1>`,
		"# a\n> b\n - c\n12. d\n1.2 e":         "\\# a\n\\> b\n \\- c\n12\\. d\n1.2 e",
	} {
		if got := escapeDiscord(text); got != want {
			t.Errorf("text escaped for Discord: got %q, want %q", got, want)
		}
	}
}

// withMarkup is a message whose title and text would be markup in all chats.
var withMarkup = Message{Title: "<!channel> & @everyone", Text: "__proto__ <c>\n[here](https://a.test/x)", Path: "/path"}

// chatBody returns the decoded JSON that a chat gets for a message.
func chatBody(t *testing.T, channel Channel, m Message) (decoded any) {
	t.Helper()
	data, err := json.Marshal(body(channel, m, "DETAILS", "STOP"))
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(data, &decoded))
	return decoded
}

func TestSlackGetsTextWithoutMarkup(t *testing.T) {
	wantJSON(t, chatBody(t, Slack, withMarkup), `{
		"text": "*&lt;!channel&gt; &amp; @everyone*\n__proto__ &lt;c&gt;\n[here](https://a.test/x)\n<DETAILS|Details> · <STOP|Unsubscribe>",
		"blocks": [
			{"type": "rich_text", "elements": [{"type": "rich_text_section", "elements": [
				{"type": "text", "text": "<!channel> & @everyone\n", "style": {"bold": true}},
				{"type": "text", "text": "__proto__ <c>\n[here]("},
				{"type": "link", "url": "https://a.test/x"},
				{"type": "text", "text": ")"}
			]}]},
			{"type": "section", "text": {"type": "mrkdwn", "text": "<DETAILS|Details> · <STOP|Unsubscribe>"}}
		]
	}`)
}

func TestTeamsGetsTextWithoutMarkup(t *testing.T) {
	wantJSON(t, chatBody(t, Teams, withMarkup), `{"type": "message", "attachments": [{
		"contentType": "application/vnd.microsoft.card.adaptive",
		"content": {
			"$schema": "http://adaptivecards.io/schemas/adaptive-card.json", "type": "AdaptiveCard", "version": "1.4",
			"body": [
				{"type": "RichTextBlock", "inlines": [{"type": "TextRun", "text": "<!channel> & @everyone", "weight": "Bolder", "size": "Medium"}]},
				{"type": "RichTextBlock", "inlines": [{"type": "TextRun", "text": "__proto__ <c>"}]},
				{"type": "RichTextBlock", "inlines": [
					{"type": "TextRun", "text": "[here]("},
					{"type": "TextRun", "text": "https://a.test/x", "selectAction": {"type": "Action.OpenUrl", "title": "https://a.test/x", "url": "https://a.test/x"}},
					{"type": "TextRun", "text": ")"}
				]}
			],
			"actions": [
				{"type": "Action.OpenUrl", "title": "Details", "url": "DETAILS"},
				{"type": "Action.OpenUrl", "title": "Unsubscribe", "url": "STOP"}
			]
		}
	}]}`)
}

func TestDiscordGetsEscapedTextAndMentionsNobody(t *testing.T) {
	wantJSON(t, chatBody(t, Discord, withMarkup), `{
		"content": "**\\<!channel> & @everyone**\n\\_\\_proto\\_\\_ \\<c>\n\\[here\\](<https://a.test/x>)\n[Details](<DETAILS>) · [Unsubscribe](<STOP>)",
		"allowed_mentions": {"parse": []}
	}`)
}

func TestCardForTeamsStaysBelowItsLimit(t *testing.T) {
	for name, text := range map[string]string{
		"many links":  strings.Repeat("https://get.acme.org/a?b&c\n", 1000),
		"escapes":     strings.Repeat("<", 30_000),
		"four bytes":  strings.Repeat("🚀", 30_000),
		"short lines": strings.Repeat("a\n", 2000),
	} {
		card, err := json.Marshal(teamsBody(Message{Title: text, Text: text}, "https://gate.test/?"+strings.Repeat("a&", 20_000), "https://gate.test/end"))
		require.NoError(t, err)
		assert.LessOrEqual(t, len(card), teamsLimit, name)
		assert.Greater(t, len(card), teamsLimit*9/10, name)
		assert.Contains(t, string(card), "https://gate.test/end", name)
	}
}
