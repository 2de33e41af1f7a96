package importexport

import (
	"errors"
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
	serve(lee, "4")

	proxied := line(kim, "1", 0, 302) + line(lee, "2", -time.Second, 302)
	others := line(lee, "1", 0, 302) + line(kim, "1", 0, 200) + line(kim, "1", time.Second, 302) + line(lee, "2", time.Minute, 302)
	others += strings.Replace(line(lee, "4", 0, 302), "curl/8.5.0", "Wget/1.21", 1)
	for range 2 {
		i := env.importBody(importPath, line(kim, "2", 0, 302)+proxied+others, nil)
		assert.EqualValues(t, 2, i.Summary.LeftOut[imports.Served])
		assert.EqualValues(t, 6, i.Imported)
		assert.Equal(t, "9", env.query("SELECT count(*) FROM events WHERE counted"))
	}

	mirror := env.importBody(importPath, line("203.0.113.5", "1", 0, 302), nil)
	assert.EqualValues(t, 1, mirror.Imported, "of another server's client")

	serve("127.0.0.1", "3")
	serve("127.0.0.1", "3")
	untrusted := env.importBody(importPath, line(kim, "3", 0, 302)+line(lee, "3", 0, 302)+proxied, nil)
	assert.EqualValues(t, 4, untrusted.Summary.LeftOut[imports.Served], "behind a proxy that the gateway doesn't trust")

	env.stores.down = errors.New("down")
	assert.EqualValues(t, 2, env.importBody(importPath, line(kim, "5", -time.Hour, 302)+line(kim, "5", 0, 200), nil).Imported, "without a store")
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
	assert.Contains(t, answer, "import only the later lines")
	assert.Equal(t, "20", total(), "after a rotation")

	env.sendFile(rocketPath, lines(1, 20))
	env.importBody(rocketPath, lines(19, 30), pipe)
	assert.Equal(t, "32", total(), "after the next log, which begins a second earlier than the last ends")

	status, _, _ = env.ask("POST", rocketPath, "ada", pipe, strings.NewReader(lines(1, 20)+lines(19, 40)))
	assert.Equal(t, http.StatusUnprocessableEntity, status, "for a known log after another")

	env.importBody("/v2/acme/import", strings.ReplaceAll(lines(1, 5), "{", `{"$package": "rocket", `), pipe)
	env.importBody("/v2/acme/import", strings.ReplaceAll(lines(1, 5), "{", `{"$package": "left-pad", `), pipe)
	assert.Equal(t, "42", total(), "after the same times of another package")

	env.importBody(rocketPath, strings.ReplaceAll(lines(1, 30), "{", `{"server": "second", `), pipe)
	assert.Equal(t, "72", total(), "after the same times of another server")
}
