package notify

import (
	"encoding/json"
	"iter"
	"maps"
	"regexp"
	"slices"
	"sort"
	"strings"
	"unicode/utf16"
)

// Titles and texts contain user input, such as the reason for a withdrawal. Chat services must show it literally. If they parsed
// it as markup, characters would vanish, and words could become a link that hides its address.

// object is an object in JSON.
type object = map[string]any

// urlEnd matches a character that may end a URL, and urlChar any character of a URL. Both exclude writing systems such as
// Chinese, in which text follows a URL without a space.
const (
	urlEnd  = `[\p{Latin}\p{Cyrillic}\p{Greek}0-9_/=-]`
	urlChar = `(?:` + urlEnd + `|[.~:?#@!$&+,;%])`
)

// webAddress matches a URL in a text, with its pairs of parentheses, and without the punctuation after it.
var webAddress = regexp.MustCompile(`https?://[A-Za-z0-9](?:` + urlChar + `*(?:` + urlEnd + `|\([\pL0-9_.,%-]*\)))+`)

// spans yields the parts of a text, and whether each is a URL. None is empty.
func spans(text string) iter.Seq2[string, bool] {
	return func(yield func(string, bool) bool) {
		done := 0
		for _, at := range webAddress.FindAllStringIndex(text, -1) {
			start, end := at[0], at[1]
			if start > done && !yield(text[done:start], false) {
				return
			}
			if !yield(text[start:end], true) {
				return
			}
			done = end
		}

		if done < len(text) {
			yield(text[done:], false)
		}
	}
}

// slackBody returns a message for Slack. Slack's markup can't be escaped, so the message uses a rich text block, which is shown
// literally. The field "text" is for notifications, and for chats that take Slack's webhooks but ignore blocks. See
// https://docs.slack.dev/reference/block-kit/blocks/rich-text-block.
func slackBody(m Message, details, unsubscribe string) object {
	elements := []object{{"type": "text", "text": m.Title + "\n", "style": object{"bold": true}}}
	for span, isURL := range spans(m.Text) {
		if isURL {
			elements = append(elements, object{"type": "link", "url": span})
		} else {
			elements = append(elements, object{"type": "text", "text": span})
		}
	}

	links := "<" + details + "|Details> · <" + unsubscribe + "|Unsubscribe>"
	if characters(links) > slackLimit {
		links = "<" + unsubscribe + "|Unsubscribe>"
	}

	escape := strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace
	return object{
		"text": "*" + escape(m.Title) + "*\n" + escape(m.Text) + "\n" + links,
		"blocks": []object{
			{"type": "rich_text", "elements": []object{{"type": "rich_text_section", "elements": elements}}},
			{"type": "section", "text": object{"type": "mrkdwn", "text": links}},
		},
	}
}

// slackLimit is the maximum number of characters in a Slack section block. A link to a segment with many filters can exceed it.
const slackLimit = 3000

// teamsLimit is the size of a message in bytes. Teams refuses more than about 28 KB, after a workflow has accepted the message and
// added its own fields.
const teamsLimit = 20_000

// teamsBody returns a message for Teams, with as much of the text as fits.
func teamsBody(m Message, details, unsubscribe string) object {
	if len(details) > teamsLimit/12 { // as for a segment with many filters; JSON has six bytes for an ampersand
		details = ""
	}

	title := shorten(m.Title, 500)
	card := func(length int) object { return teamsCard(title, shorten(m.Text, length), details, unsubscribe) }
	firstTooLong := sort.Search(min(characters(m.Text), teamsLimit)+1, func(length int) bool {
		encoded, _ := json.Marshal(card(length)) // it contains only strings
		return len(encoded) > teamsLimit
	})
	return card(firstTooLong - 1)
}

// teamsCard returns an Adaptive Card for a Teams workflow that is triggered by a webhook. It uses TextRun elements, which are
// shown literally. A TextBlock would parse Markdown, and the Teams apps differ in how that is escaped.
func teamsCard(title, text, details, unsubscribe string) object {
	actions := []object{teamsLink("Unsubscribe", unsubscribe)}
	if details != "" {
		actions = slices.Insert(actions, 0, teamsLink("Details", details))
	}

	body := []object{teamsLine(title, object{"weight": "Bolder", "size": "Medium"})}
	for line := range strings.SplitSeq(text, "\n") {
		if line != "" {
			body = append(body, teamsLine(line, nil))
		}
	}

	return object{"type": "message", "attachments": []object{{
		"contentType": "application/vnd.microsoft.card.adaptive",
		"content": object{
			"$schema": "http://adaptivecards.io/schemas/adaptive-card.json", "type": "AdaptiveCard", "version": "1.4",
			"body":    body,
			"actions": actions,
		},
	}}}
}

// teamsLine returns the block for a line of text. style may be nil.
func teamsLine(text string, style object) object {
	var runs []object
	for span, isURL := range spans(text) {
		run := object{"type": "TextRun", "text": span}
		maps.Copy(run, style)
		if isURL {
			run["selectAction"] = teamsLink(span, span)
		}
		runs = append(runs, run)
	}
	return object{"type": "RichTextBlock", "inlines": runs}
}

func teamsLink(title, url string) object {
	return object{"type": "Action.OpenUrl", "title": title, "url": url}
}

// discordBody returns a message for Discord. See https://docs.discord.com/developers/resources/webhook#execute-webhook.
func discordBody(m Message, details, unsubscribe string) object {
	return object{
		"content":          discordText(m, details, unsubscribe),
		"allowed_mentions": object{"parse": []string{}}, // keeps a name such as @everyone from notifying anyone
	}
}

// discordLimit is how many characters a message may have.
const discordLimit = 2000

// discordText returns a message's title, text and links in at most discordLimit characters. Usually only the text is shortened. A
// very long title is shortened too, and a very long Details link, as for a segment with many filters, is dropped.
func discordText(m Message, details, unsubscribe string) string {
	title := "**" + shorten(escapeDiscord(m.Title), discordLimit/4) + "**\n"
	links := "\n[Details](<" + details + ">) · [Unsubscribe](<" + unsubscribe + ">)"
	if characters(links) > discordLimit/2 {
		links = "\n[Unsubscribe](<" + unsubscribe + ">)"
	}
	return title + shorten(escapeDiscord(m.Text), discordLimit-characters(title)-characters(links)) + links
}

var (
	// discordMarkup matches what begins a style, a link, a mention, a time or the name of an emoji.
	discordMarkup = regexp.MustCompile("[\\\\*_~|`\\[\\]<]|:[a-z][a-z0-9]*:")

	// discordLineMarkup matches what makes a line a quote, a heading or an item of a list. Groups 2 and 4 begin
	// with the character to escape.
	discordLineMarkup = regexp.MustCompile(`(?m)^( *)([>#-])|^( *[0-9]+)(\. )`)
)

// escapeDiscord escapes text so that Discord shows it literally. A backslash would break a URL, so URLs are put in angle brackets
// instead, which also turns off link previews.
func escapeDiscord(text string) string {
	var escaped strings.Builder
	for span, isURL := range spans(text) {
		if isURL {
			escaped.WriteString("<" + span + ">")
		} else {
			escaped.WriteString(discordMarkup.ReplaceAllString(span, `\$0`))
		}
	}
	return discordLineMarkup.ReplaceAllString(escaped.String(), `${1}${3}\${2}${4}`)
}

// characters returns the length of text in UTF-16 code units. No chat service counts more characters than that.
func characters(text string) int { return len(utf16.Encode([]rune(text))) }

// shorten returns a text with at most limit characters.
func shorten(text string, limit int) string {
	if characters(text) <= limit {
		return text
	}

	length := 1 // of the ellipsis
	for i, r := range text {
		length += utf16.RuneLen(r)
		if length > limit {
			return text[:i] + "…"
		}
	}
	return text
}
