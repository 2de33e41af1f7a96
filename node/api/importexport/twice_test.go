package importexport

import (
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/routing/event"
)

func TestTheLogOfAProxyLeavesOutWhatTheGatewayHasRecorded(t *testing.T) {
	env := newTestEnv(t)
	at := time.Now().UTC().Truncate(time.Second)
	env.handler.opts.Now = func() time.Time { return at.Add(time.Hour) }

	line := func(client, version string, offset time.Duration, status int) string {
		const format = `%s - - [%s] "GET /dl/%s.tgz HTTP/1.1" %d 500000 "-" "curl/8.5.0"` + "\n"
		return fmt.Sprintf(format, client, at.Add(offset).Format("02/Jan/2006:15:04:05 -0700"), version, status)
	}
	serve := func(client, version string) {
		e := &event.Event{
			ID: event.NewID(at), Time: at, Type: event.BinaryDownload, Owner: "acme", PackageID: "p-file", Package: "rocket",
			Path: "/dl/" + version + ".tgz", Version: version, UserAgent: "curl/8.5.0", Status: http.StatusFound, Countable: true,
		}
		env.handler.opts.Enricher.Enrich(e, event.Source{Addr: netip.MustParseAddr(client)})
		require.NoError(t, env.put(t.Context(), []*event.Event{e}))
	}
	const kim, lee = "198.51.100.1", "198.51.100.2"
	serve(kim, "1")
	serve(lee, "2")

	proxied := line(kim, "1", 0, 302) + line(lee, "2", -time.Second, 302)
	others := line(lee, "1", 0, 302) + line(kim, "1", 0, 200) + line(kim, "1", time.Second, 302) + line(lee, "2", time.Minute, 302)
	for range 2 {
		i := env.importBody(importPath, line(kim, "2", 0, 302)+proxied+others, nil)
		assert.EqualValues(t, 2, i.Summary.LeftOut[imports.Served])
		assert.EqualValues(t, 5, i.Imported)
		assert.Equal(t, "7", env.query("SELECT count(*) FROM events WHERE counted"))
	}
}

func TestAPipeThatRepeatsARotatedLogIsRefused(t *testing.T) {
	env := newTestEnv(t)
	lines := func(first, last int) (text string) {
		start := time.Now().UTC().AddDate(0, 0, -3).Truncate(24 * time.Hour)
		for second := first; second <= last; second++ {
			text += fmt.Sprintf(`{"$time": %q}`+"\n", start.Add(time.Duration(second)*time.Second).Format(time.RFC3339))
		}
		return text
	}
	pipe := map[string]string{"Content-Type": wire.ImportMedia}
	total := func() string { return env.query("SELECT count(*) FROM events") }

	env.importBody(rocketPath, lines(1, 10), pipe)
	env.importBody(rocketPath, lines(1, 20), pipe)
	assert.Equal(t, "20", total(), "after the log has grown")

	status, _, answer := env.ask("POST", rocketPath, "ada", pipe, strings.NewReader(lines(21, 30)+lines(1, 20)))
	assert.Equal(t, http.StatusUnprocessableEntity, status)
	assert.Contains(t, answer, "name the files")
	assert.Equal(t, "20", total(), "after a rotation")

	env.sendFile(rocketPath, lines(1, 20))
	env.importBody(rocketPath, lines(19, 30), pipe)
	assert.Equal(t, "32", total(), "after the next log, which begins a second earlier than the last ends")
}
