package notify

import (
	"fmt"
	"strings"
	"testing"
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
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestSlackAndTeamsGetTextWithoutMarkup(t *testing.T) {
	m := Message{Title: "a_b_c", Text: "__proto__ [here](https://a.test/x)"}
	for channel, want := range map[Channel]string{
		Slack: "map[text:__proto__ [here]( type:text] map[type:link url:https://a.test/x] map[text:) type:text]",
		Teams: "map[text:__proto__ [here]( type:TextRun] map[selectAction:map[title:https://a.test/x type:Action.OpenUrl url:https://a.test/x] text:https://a.test/x",
	} {
		if got := fmt.Sprint(body(channel, m, "DETAILS", "STOP")); !strings.Contains(got, want) || strings.Contains(got, "type:TextBlock") {
			t.Errorf("%s: got %s", channel, got)
		}
	}
}
