// Package safeguard stores the settings that keep an unattended cluster safe: its mail server, its archive and its heartbeat.
// Each is one sealed secret of the catalog. Other packages check and use their values.
//
// A restored cluster that may be a copy is paused ([catalog.Setup.Paused]), so that it neither sends messages, nor writes to the archive or
// the export, nor tells the monitor that the original is alive. A setting also carries the ID of its cluster, and is paused in any
// other one. That is how 0.9.0 paused it, and how a recovery pauses only the archive.
package safeguard

import "github.com/tallygate/tallygate/cluster/catalog"

// Kind names a setting.
type Kind string

// The kinds of settings.
const (
	KindArchive   Kind = "archive"
	KindMail      Kind = "mail"
	KindHeartbeat Kind = "heartbeat"
)

// Kinds lists all kinds, in the order in which they are shown.
var Kinds = []Kind{KindArchive, KindMail, KindHeartbeat}

// Secret returns the secret with the setting, or nil if a catalog has none.
func (k Kind) Secret(view *catalog.View) *catalog.Secret { return view.SecretByName(k.secretName()) }

func (k Kind) secretName() string { return catalog.Safeguards + string(k) }

// Value is an [Archive], a [Mail] or a [Heartbeat]. Its secret fields must never be shown or logged.
type Value interface{ Kind() Kind }

// Archive is a bucket to which one node continuously writes the events and the catalog.
type Archive struct {
	URL  string `json:"url"`  // of the bucket and a prefix, as for --archive-url
	Node string `json:"node"` // ID of the analytics node that writes it

	// These are secret.
	AccessKey  string `json:"access_key"`
	SecretKey  string `json:"secret_key"`
	Passphrase string `json:"passphrase"` // of the catalog
}

// Kind implements [Value].
func (Archive) Kind() Kind { return KindArchive }

// Mail is the server that sends notifications.
type Mail struct {
	Server   string `json:"server"`   // smtp://HOST[:PORT] or smtps://HOST[:PORT]
	User     string `json:"user"`     // empty: no authentication
	Password string `json:"password"` // secret
	Sender   string `json:"sender"`
}

// Kind implements [Value].
func (Mail) Kind() Kind { return KindMail }

// Heartbeat is an outside monitor that raises an alarm when the leader stops requesting its URL.
type Heartbeat struct {
	URL string `json:"url"` // secret
}

// Kind implements [Value].
func (Heartbeat) Kind() Kind { return KindHeartbeat }
