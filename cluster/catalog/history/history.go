// Package history reads the audit log by request, and selects what concerns one package, domain or person. It also
// describes the changes of packages, and works out how to undo them. Its callers decide whose entries someone may read.
package history

import (
	"encoding/json"
	"iter"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Request is what one request changed.
type Request struct {
	Entries []*catalog.AuditEntry // the entries about the subject, newest first

	All         int    // total number of the request's entries, including entries about other subjects
	First, Last uint64 // the numbers of the request's first and last entry
}

// Subject reports whether an entry is about something. It is called with the entries of one pass
// through the log, newest first.
type Subject func(e *catalog.AuditEntry) bool

// Requests groups consecutive entries by command or request, and returns the requests that concern a subject.
// If about is nil, it returns all requests.
func Requests(entries iter.Seq[*catalog.AuditEntry], about Subject) iter.Seq[Request] {
	return func(yield func(Request) bool) {
		var r Request
		var previous *catalog.AuditEntry
		for e := range entries {
			if previous == nil || !sameRequest(e, previous) {
				if len(r.Entries) > 0 && !yield(r) {
					return
				}
				r = Request{Last: e.Number}
			}
			previous = e

			r.First = e.Number
			r.All++
			if about == nil || about(e) {
				r.Entries = append(r.Entries, e)
			}
		}

		if len(r.Entries) > 0 {
			yield(r)
		}
	}
}

// sameRequest reports whether two entries are from one command, or from commands of one request.
func sameRequest(a, b *catalog.AuditEntry) bool {
	if a.Version == b.Version {
		return true
	}
	return a.Actor.RequestID != "" && a.Actor == b.Actor
}

// Package selects the changes of a package, and of its permissions, invitations, shared links and pixels.
func Package(view *catalog.View, id string) Subject {
	belongs := refersTo(view, "package_id", id)
	return func(e *catalog.AuditEntry) bool {
		isPackage := e.Kind == catalog.KindPackage && e.ID == id
		return isPackage || belongs(e)
	}
}

// Domain selects the changes of the claims on a domain name, and the changes that attach objects to the domain or detach them.
func Domain(name string) Subject {
	quoted := `"` + name + `"`
	return func(e *catalog.AuditEntry) bool {
		switch e.Kind {
		case catalog.KindDomain:
			return e.Label == name
		case catalog.KindPackage, catalog.KindPixel, catalog.KindCollection:
			return strings.Contains(e.Before+e.After, quoted) && hasDomain(e.Before, quoted) != hasDomain(e.After, quoted)
		}
		return false
	}
}

// hasDomain reports whether the JSON object from an entry's Before or After uses a domain. The domain's name must be passed with
// its JSON quotes.
func hasDomain(value, quoted string) bool {
	var object struct{ Domain, Domains json.RawMessage }
	_ = json.Unmarshal([]byte(value), &object) // written by the catalog; may be empty
	return string(object.Domain) == quoted || strings.Contains(string(object.Domains), quoted)
}

// Person selects the changes that a user made, in person or with a token, and the changes to the user's account and roles.
func Person(view *catalog.View, user *catalog.User) Subject {
	belongs := refersTo(view, "user_id", user.ID)
	tokens := map[string]bool{} // IDs of the user's tokens that newer entries mention, including deleted tokens

	return func(e *catalog.AuditEntry) bool {
		isAccount := e.Kind == catalog.KindUser || e.Kind == catalog.KindLogin
		isOwnAccount := isAccount && e.ID == user.ID
		if belongs(e) || isOwnAccount {
			tokens[e.ID] = e.Kind == catalog.KindToken
			return true
		}

		if e.Actor.Kind != "token" {
			return e.Actor.Kind == "user" && e.Actor.ID == user.ID
		}
		t := view.Token(e.Actor.ID)
		if t != nil {
			return t.UserID == user.ID
		}

		// The token was deleted. An organization's part of the log has no entries about tokens, so also match by the actor's name.
		// Check the time too, because an earlier user may have had the same name.
		hasUsersName := e.Actor.Name == user.Name && !e.Time.Before(user.CreatedAt)
		return tokens[e.Actor.ID] || hasUsersName
	}
}

// refersTo selects the changes of objects whose given field contains id. The entry of an update lists only the changed fields, so
// the ID is then looked up in a later entry about the object, or else in the current object.
func refersTo(view *catalog.View, field, id string) Subject {
	value, _ := json.Marshal(id) // never fails for a string
	pair := `"` + field + `":` + string(value)
	known := map[catalog.Ref]bool{} // whether an object had the ID before the last entry that was seen

	return func(e *catalog.AuditEntry) bool {
		if e.Kind == catalog.KindPackage || e.Kind == catalog.KindSecret {
			return false // skip these large objects, which never refer to a package or a user
		}

		ref := catalog.Ref{Kind: e.Kind, ID: e.ID}
		referred := strings.Contains(e.Before, pair)
		if referred || strings.Contains(e.After, pair) {
			known[ref] = referred
			return true
		}
		if e.Action() != "update" {
			return false
		}

		refers, ok := known[ref]
		if !ok {
			object, _ := json.Marshal(view.Object(e.Kind, e.ID)) // never fails for the catalog's objects
			refers = strings.Contains(string(object), pair)
			known[ref] = refers
		}
		return refers
	}
}
