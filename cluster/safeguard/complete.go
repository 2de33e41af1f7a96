package safeguard

import (
	"cmp"
	"net/url"
	"strings"
)

// completable is a value whose secrets the operator may leave out, because no form can show them. The stored secrets are reused
// only if the host stays the same. Otherwise, anyone who may change a setting could send its secrets to their own server.
type completable[V Value] interface {
	Value
	comparable

	// completed returns the value with its omitted fields filled in from the stored setting.
	completed(stored Setting[V]) (V, error)
}

func (a Archive) completed(stored Setting[Archive]) (Archive, error) {
	was := stored.Value
	a.URL = cmp.Or(a.URL, was.URL)
	if !stored.isForeign { // otherwise, the writer belongs to another cluster
		a.Node = cmp.Or(a.Node, was.Node)
	}

	switch {
	case sameHost(a.URL, was.URL):
		a.AccessKey = cmp.Or(a.AccessKey, was.AccessKey)
		a.SecretKey = cmp.Or(a.SecretKey, was.SecretKey)
		a.Passphrase = cmp.Or(a.Passphrase, was.Passphrase)
	case a.AccessKey == "" || a.SecretKey == "" || a.Passphrase == "":
		return a, &FieldError{Field: "url", Message: "has another host, so enter both keys and the passphrase again"}
	}
	return a, nil
}

func (m Mail) completed(stored Setting[Mail]) (Mail, error) {
	was := stored.Value
	switch {
	case m == Mail{}:
		return was, nil
	case m.User == "" || m.Password != "":
		return m, nil
	case !sameHost(m.Server, was.Server) || m.User != was.User:
		return m, &FieldError{Field: "password", Message: "must be entered again for another server or user"}
	}

	m.Password = was.Password
	return m, nil
}

func (h Heartbeat) completed(stored Setting[Heartbeat]) (Heartbeat, error) {
	return cmp.Or(h, stored.Value), nil
}

// sameHost reports whether two URLs have the same scheme, host and port.
func sameHost(a, b string) bool {
	first, errFirst := url.Parse(a)
	second, errSecond := url.Parse(b)
	if errFirst != nil || errSecond != nil || first.Host == "" {
		return false
	}
	return first.Scheme == second.Scheme && strings.EqualFold(first.Host, second.Host)
}
