package api

import (
	"errors"
	"net/http"
	"strings"

	"github.com/tallygate/tallygate/cluster/member"
)

// PreferCurrent is a value of the Prefer header (RFC 7240). With it, even a read-only request is answered from the leader's
// catalog, or fails. It is for programs that base a change on what they read.
const PreferCurrent = "catalog=current"

// catchUp waits for the leader's catalog if the call may change the catalog or asks for [PreferCurrent]. Operations decide what
// to change from this node's copy. With a stale copy, they might find nothing to do and wrongly report success.
func (c *Call) catchUp() error {
	opts := &c.api.opts
	if opts.CatchUp == nil || !c.mayChangeCatalog() && !prefers(c.Request, PreferCurrent) {
		return nil
	}

	err := opts.CatchUp(c.Context())
	if err != nil && c.op.withoutLeader != "" && !errors.Is(err, member.ErrDiskFails) {
		return &Error{Status: http.StatusServiceUnavailable, Code: "no-leader", Message: c.op.withoutLeader}
	}
	if err != nil {
		return err
	}

	c.Caller, c.view = opts.Identify(c.Request), opts.Catalog.View() // the caller's rights may have changed too
	if !c.Caller.Known() {
		return NotSignedIn()
	}
	return nil
}

// mayChangeCatalog reports whether the operation plans a change of the catalog, even as a dry run. Operations below /v1/cluster/
// don't count: they either ask the leader themselves, or must work without a leader, like drain and backup.
func (c *Call) mayChangeCatalog() bool {
	return c.mayChange() && !strings.HasPrefix(c.URL.Path, "/v1/cluster/")
}
