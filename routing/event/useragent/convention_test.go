package useragent

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestCrawlersAreRecognizedByTheirForm(t *testing.T) {
	r := New()
	for agent, name := range map[string]string{
		"Mozilla/5.0 (compatible; Unheard/1.0)": "Unheard",
		"Mozilla/5.0 (compatible;Unheard)":      "Unheard",
		"Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko; compatible; Unheard/2.0) Chrome/120.0.0.0 Safari/537.36": "Unheard",
		"Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko; Unheard) Chrome/120.0.0.0 Safari/537.36":                 "Unheard",
		"Mozilla/5.0 (X11; Linux x86_64; rv:80.0) Gecko/20100101 Firefox/80.0 (team@unheard.example)":                                    "crawler",
		"UnheardBot-Prices/1.0":                           "UnheardBot-Prices",
		"unheardbot (gocrawl v0.4)":                       "unheardbot",
		"Unheard Bot 1.0":                                 "Unheard",
		"Unheard/1.0 (+https://unheard.example/bot.html)": "Unheard",
	} {
		got := r.Recognize(agent)
		assert.True(t, got.Bot, "%s must be a bot", agent)
		assert.Equal(t, Bot, got.Class, "%s: Class", agent)
		assert.Equal(t, name, got.Name, "%s: Name", agent)
	}
}

func TestPeopleAndToolsAreNotCrawlers(t *testing.T) {
	r := New()
	for _, agent := range []string{
		"Mozilla/5.0 (compatible; MSIE 10.0; Windows NT 6.2; Trident/6.0)",
		"Mozilla/5.0 (compatible; Konqueror/3.5) KHTML/3.5.10 (like Gecko)",
		"Mozilla/5.0 (compatible; iCab 3.0; Macintosh; U; PPC; Mac OS X)",
		"Mozilla/4.0 (compatible; ms-office; MSOffice 16)",
		"Mozilla/5.0 (Linux; Android 10; CUBOT X30) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/120.0.0.0 Mobile Safari/537.36",
		"CUBOT_X9 Linux/3.4.67 Android/4.4.2",
		"Botocore/1.34.0 Python/3.12.1 Linux/6.8.0",
		"RenovateBot/37.61.4 (https://github.com/renovatebot/renovate)",
		"rocket/1.2 (+https://github.com/acme/rocket)",
	} {
		got := r.Recognize(agent)
		assert.False(t, got.Bot, "%s must not be a bot: %+v", agent, got)
	}
}
