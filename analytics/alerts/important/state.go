package important

import (
	"encoding/json"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// state reconstructs the catalog at an earlier time, limited to the parts needed to find important changes. An audit entry
// contains only the fields that changed, so the state starts from the current view, and entries are reverted from newest to
// oldest. Values in the maps override the view.
type state struct {
	view *catalog.View

	ownerIDs map[string]string // by name
	names    map[string]string // of users and tokens, by ID
	sources  map[catalog.Ref]source
	grants   map[catalog.Ref]grant
	roles    map[catalog.Ref]map[string]catalog.Role // by organization or package, and by the user's ID

	operators map[string]bool // the IDs of all operators
}

func newState(view *catalog.View) *state {
	operators := map[string]bool{}
	for user := range view.Users() {
		if user.Operator {
			operators[user.ID] = true
		}
	}

	return &state{
		view:     view,
		ownerIDs: map[string]string{},
		names:    map[string]string{},
		sources:  map[catalog.Ref]source{},
		grants:   map[catalog.Ref]grant{},
		roles:    map[catalog.Ref]map[string]catalog.Role{},

		operators: operators,
	}
}

// undoName restores the name of an owner or a token that an entry has renamed or deleted.
func (s *state) undoName(e *catalog.AuditEntry) {
	isOwner := e.Kind == catalog.KindOrganization || e.Kind == catalog.KindUser
	if !isOwner && e.Kind != catalog.KindToken {
		return
	}

	name := decode[struct{ Name string }](e.Before).Name
	if name == "" {
		return
	}
	s.names[e.ID] = name
	if isOwner {
		s.ownerIDs[name] = e.ID
	}
}

func (s *state) ownerID(name string) string {
	if id, ok := s.ownerIDs[name]; ok {
		return id
	}
	return s.view.OwnerID(name)
}

// nameOf returns the name of a user or a token, or "".
func (s *state) nameOf(id string) string {
	if name, ok := s.names[id]; ok {
		return name
	}
	if user := s.view.User(id); user != nil {
		return user.Name
	}
	if token := s.view.Token(id); token != nil {
		return token.Name
	}
	return ""
}

// decode parses the JSON in an audit entry's Before or After field.
func decode[T any](fields string) (object T) {
	_ = json.Unmarshal([]byte(fields), &object) // the catalog wrote this JSON, so it is valid, or empty if there was no object
	return object
}
