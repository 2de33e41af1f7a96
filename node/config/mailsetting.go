package config

import (
	"cmp"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/cluster/safeguard"
)

// CheckMail validates a mail setting that a user has entered, and returns it in the form that is stored. Its error is a
// [*safeguard.FieldError].
func CheckMail(setting safeguard.Mail) (safeguard.Mail, error) {
	setting.Server = strings.TrimSpace(setting.Server)
	setting.User = strings.TrimSpace(setting.User)
	setting.Sender = cmp.Or(strings.TrimSpace(setting.Sender), setting.User)

	// Mail providers document only a host and a port, so add the scheme if it is missing.
	if !strings.Contains(setting.Server, "://") {
		scheme := "smtp://"
		if strings.HasSuffix(setting.Server, ":465") {
			scheme = "smtps://"
		}
		setting.Server = scheme + setting.Server
	}

	_, err := MailOf(setting)
	return setting, err
}

// MailOf returns the server that the catalog's setting describes. Error: [*safeguard.FieldError].
func MailOf(setting safeguard.Mail) (*Mail, error) {
	wrong := func(field, message string) (*Mail, error) {
		return nil, &safeguard.FieldError{Field: field, Message: message}
	}

	u := mailURL(setting.Server)
	switch {
	case strings.Contains(setting.Server, "@"):
		return wrong("server", "must not contain a user or password; enter them separately")
	case u == nil:
		return wrong("server", "must be a URL such as smtp://mail.example.org:587 or smtps://mail.example.org")
	case setting.User == "" && setting.Password != "":
		return wrong("user", "is required with a password")
	case setting.User != "" && setting.Password == "":
		return wrong("password", "is required with a user")
	}

	port, ok := mailPort(u, setting.User)
	if !ok {
		return wrong("server", "must have a port from 1 to 65535")
	}

	from, err := parseSender(setting.Sender)
	if err != nil || !text.IsAddress(from.Address) {
		return wrong("sender", "must be an e-mail address, such as downloads@example.org")
	}
	return &Mail{Host: u.Hostname(), Port: port, TLS: u.Scheme == "smtps", Username: setting.User, Password: setting.Password, From: from}, nil
}
