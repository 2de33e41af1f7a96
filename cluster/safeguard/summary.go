package safeguard

import (
	"context"
	"net/url"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// Summary is what operators may see of a setting. It contains no secrets.
type Summary struct {
	Kind   Kind `json:"kind"`
	Set    bool `json:"set"`
	Paused bool `json:"paused"`

	Target string `json:"target,omitempty"` // the archive's URL, the mail server, or only the host of the monitor
	Node   string `json:"node,omitempty"`   // name of the archive's writer; empty if the cluster has no such node
	User   string `json:"user,omitempty"`   // of mail
	Sender string `json:"sender,omitempty"` // of mail

	RestoreCommand string `json:"restore_command,omitempty"` // of the archive

	Status
}

// Summary returns the state of one of [Kinds].
func (m *Manager) Summary(ctx context.Context, kind Kind) Summary {
	view := m.View()
	switch kind {
	case KindArchive:
		s, archive := summarize(ctx, m.Archive, view, m.Sealer)
		s.Target = archive.URL
		if archive.URL != "" {
			s.RestoreCommand = RestoreCommand(archive.URL, m.DataDir)
		}
		if writer := view.NodeByID(archive.Node); writer != nil {
			s.Node = writer.Name
		}
		return s

	case KindMail:
		s, mail := summarize(ctx, m.Mail, view, m.Sealer)
		s.Target, s.User, s.Sender = mail.Server, mail.User, mail.Sender
		return s

	default:
		s, heartbeat := summarize(ctx, m.Heartbeat, view, m.Sealer)
		if u, err := url.Parse(heartbeat.URL); err == nil {
			s.Target = u.Host
		}
		return s
	}
}

// summarize returns what all kinds have in common, and the stored value, which may be empty.
func summarize[V Value](ctx context.Context, service Service[V], view *catalog.View, sealer Sealer) (s Summary, value V) {
	s = Summary{Kind: value.Kind(), Status: service.Status(ctx)}

	stored, err := Load[V](view, sealer)
	switch {
	case err != nil:
		s.Set, s.Problem = true, "cannot "+err.Error()+"; enter it again"
	case stored != nil:
		s.Set, s.Paused, value = true, stored.Paused, stored.Value
	}
	return s, value
}

// AfterDeparture returns the warning to show when the archive's writer leaves the cluster. node is the ID of the departing node.
// For any other node, it returns nil.
func (m *Manager) AfterDeparture(node string) []Warning {
	stored, _ := Load[Archive](m.View(), m.Sealer) // the cluster reports a setting that can't be decrypted
	if !stored.InUse() || stored.Value.Node != node {
		return nil
	}
	return []Warning{writerGone}
}

// IsCopy reports whether a catalog was restored and hasn't been resumed. In one that 0.9.0 restored, only the heartbeat tells.
func IsCopy(view *catalog.View, sealer Sealer) bool {
	return view.Setup().Paused || len(ifPaused[Heartbeat](view, sealer)) > 0
}

// Paused returns the kinds of a catalog's paused settings.
func Paused(view *catalog.View, sealer Sealer) []Kind { return kindsOf(pausedValues(view, sealer)) }

func kindsOf(values []Value) []Kind { return slicesx.Map(values, Value.Kind) }

func pausedValues(view *catalog.View, sealer Sealer) []Value {
	return slices.Concat(ifPaused[Archive](view, sealer), ifPaused[Mail](view, sealer), ifPaused[Heartbeat](view, sealer))
}

func ifPaused[V Value](view *catalog.View, sealer Sealer) []Value {
	stored, _ := Load[V](view, sealer) // an undecryptable setting can't be resumed; its summary shows the error
	if stored == nil || !stored.Paused {
		return nil
	}
	return []Value{stored.Value}
}
