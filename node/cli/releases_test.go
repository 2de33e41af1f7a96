package cli

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/admin"
	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/table/publish"
)

type plainSealer struct{}

func (plainSealer) Seal(_ *catalog.View, _ string, plain []byte) ([]byte, error) { return plain, nil }

func (plainSealer) Open(_ *catalog.View, _ string, sealed []byte) ([]byte, error) { return sealed, nil }

type noTables struct{ admin.SQL }

func (noTables) Schema() []sql.View { return nil }

func TestConfirmAReplacedFile(t *testing.T) {
	c, dir, digest := localCatalog{catalog.NewStore()}, t.TempDir(), strings.Repeat("cd", 32)
	r, _ := c.store.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local"},
		catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "acme"}},
		catalog.Op{Package: &catalog.Package{ID: "p", Owner: "acme", Name: "rocket", Type: catalog.File, Website: "https://github.com/acme/rocket"}}))
	require.NoError(t, r.Err())
	secrets := &webapi.Store{
		View: c.View, Sealer: plainSealer{}, Actor: catalog.Actor{Kind: "node", Operator: true},
		ProposeAs: func(ctx context.Context, _ uint64, cmd *catalog.Command) (catalog.Result, error) {
			return c.Propose(ctx, cmd)
		},
	}
	replaced := releases.File{Name: "rocket.tgz", Replaced: time.Now(), First: strings.Repeat("ab", 32), SHA256: digest}
	list := &releases.List{Releases: []releases.Release{{Tag: "v1.2", Files: []releases.File{replaced}}}}
	require.NoError(t, secrets.Save(t.Context(), 1, catalog.ReleaseLists+"https://github.com/acme/rocket", list))
	lists := releases.NewLists(secrets, func(context.Context, releases.Question) (time.Duration, error) { return time.Hour, nil })
	defer lists.Close(t.Context())
	socket, err := net.Listen("unix", filepath.Join(dir, "admin.sock"))
	require.NoError(t, err)
	server := &http.Server{Handler: admin.New(admin.Options{
		Options: api.Options{
			Catalog: c, Logger: slog.New(slog.DiscardHandler), Releases: &withdraw.Finder{Lists: lists},
			Check: func(*catalog.View, *catalog.Command) []*catalog.Error { return nil },
		},
		Routes: publish.Checker{Table: func() *table.Table { return nil }},
		Access: access.New(access.Options{Catalog: c}), SQL: noTables{}, Pages: http.NotFoundHandler(), Gatherer: prometheus.NewRegistry(),
	}).Local()}
	go server.Serve(socket)
	defer server.Close()

	for _, step := range []struct {
		args, want string
		code       int
	}{
		{"releases acme rocket", `"rocket.tgz" was replaced by ` + digest, exitDone},
		{"confirm acme rocket 1.2 rocket.tgz " + replaced.First, "no replaced file", exitRefused},
		{"confirm acme rocket v1.2 rocket.tgz " + strings.ToUpper(digest), "rocket.tgz is confirmed.", exitDone},
		{"confirm acme rocket 1.2 rocket.tgz " + digest, "no replaced file", exitRefused},
	} {
		code, stdout, stderr := runCLI(t, append(strings.Fields(step.args), "--data-dir", dir)...)
		assert.Equal(t, step.code, code, "%s: exit code; output:\n%s%s", step.args, stdout, stderr)
		assert.Contains(t, stdout+stderr, step.want, step.args)
	}

	p := c.View().Package("p")
	assert.True(t, p.Confirms("1.2", "rocket.tgz", digest), "the new digest of rocket.tgz isn't among the confirmed files %+v", p.Confirmed)
}
