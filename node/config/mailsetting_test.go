package config

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/safeguard"
)

func TestATypedMailSettingGetsDefaultsOrNamesItsMistake(t *testing.T) {
	for want, typed := range map[string]safeguard.Mail{
		"m.test 587 false <kim@m.test>": {Server: " m.test ", User: "kim@m.test", Password: "s3cret"},
		"m.test 465 true <a@m.test>":    {Server: "m.test:465", Sender: "a@m.test"},
		"server must be a URL":          {},
		"server must not contain":       {Server: "smtp://kim:s3cret@m.test"},
		"server must have a port":       {Server: "m.test:0"},
		"password is required":          {Server: "m.test", User: "kim"},
		"user is required":              {Server: "m.test", Password: "s3cret"},
		"sender must be":                {Server: "m.test", User: "kim", Password: "s3cret"},
	} {
		checked, err := CheckMail(typed)
		got := fmt.Sprint(err)
		if m, _ := MailOf(checked); m != nil {
			got = fmt.Sprintln(m.Host, m.Port, m.TLS, m.From)
		}

		assert.Regexp(t, "^"+regexp.QuoteMeta(want), got, "%+v", typed)
		assert.NotContains(t, got, "s3cret", "%+v: the password must stay hidden", typed)
	}
}
