package api

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/member"
)

// failing is a catalog that can't be changed.
type failing struct {
	local
	err error
}

func (f failing) Propose(context.Context, *catalog.Command) (catalog.Result, error) {
	return catalog.Result{}, f.err
}

func TestErrorsOfTheCluster(t *testing.T) {
	env := newTestEnv(t)
	for _, tt := range []struct {
		err    error
		status int
		want   string
	}{
		{&fs.PathError{Op: "write", Path: "raft/log", Err: syscall.ENOSPC}, 503, "disk of this node is full"},
		{member.ErrNoLeader, 503, member.ErrNoLeader.Error()},
		{member.ErrLate, 503, member.ErrLate.Error()},
		{member.ErrNotJoined, 503, member.ErrNotJoined.Error()},
		{errors.New("raft/log is damaged"), 500, "request_id"},
	} {
		env.api.opts.Catalog = failing{env.catalog.(local), fmt.Errorf("commit: %w", tt.err)}
		env.as("ann", "DELETE", acme+"/npm", "").expect(t, tt.status, tt.want, "!raft/log")
	}
}

func TestRequestsWithoutAnOperation(t *testing.T) {
	env := newTestEnv(t)
	env.as("ann", "GET", "/v2/nothing", "").expect(t, 404, "not part of this API")
	allowed := env.as("ann", "PATCH", acme+"/npm", "").expect(t, 405).Header()["Allow"]
	assert.Equal(t, []string{"GET", "PUT", "DELETE"}, allowed, "allowed methods")
}
