package api

import (
	"net/http"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// PreferCurrent is the value of the header Prefer (RFC 7240) with which a request that only reads gets the
// leader's catalog or fails. It is for programs that decide on a change by what they read.
const PreferCurrent = "catalog=current"

// catchUp gives a call the leader's catalog if it needs that. Operations decide by this node's copy
// what to change. On an old one, they would find nothing to do, and report success.
func (c *Call) catchUp() error {
	opts := &c.api.opts
	if opts.CatchUp == nil || !c.mayChangeCatalog() && !prefers(c.Request, PreferCurrent) {
		return nil
	}

	err := opts.CatchUp(c.Context())
	if err != nil && c.op.withoutLeader != "" {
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

// mayChangeCatalog reports whether the operation plans a change of the catalog, even as a dry run. Those on the
// cluster itself ask the leader themselves, or must work without one, like drain and backup.
func (c *Call) mayChangeCatalog() bool {
	reads := c.Method == http.MethodGet || c.Method == http.MethodHead
	mayWrite := c.op.scope == catalog.ScopeWrite || c.op.scope == catalog.ScopeCluster
	return !reads && mayWrite && !strings.HasPrefix(c.URL.Path, "/v1/cluster/")
}
