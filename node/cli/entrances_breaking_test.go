//go:build cgo && unix

package cli

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/config"
)

const kiteFile = "/dl/1.2/kite.tgz"

// busyKite is a node with the package wind/kite, which two clients have downloaded.
type busyKite struct {
	*entrances
	origin string // serves the files below /old and /new
}

func startBusyKite(t *testing.T, change ...func(*config.Config)) *busyKite {
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, "/old/") && !strings.HasPrefix(r.URL.Path, "/new/") {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/gzip")
		fmt.Fprint(w, "kite")
	}))
	t.Cleanup(origin.Close)

	tryFiles := func(c *config.Config) { c.CheckFiles, c.AllowPrivate, c.Proxies = true, true, []string{"127.0.0.0/8"} }
	k := &busyKite{startEntrances(t, append(change, tryFiles)...), origin.URL}
	k.run(t, k.file("/dl/{version}/{file}", k.leadingTo("old")), "apply", "-f", "-")
	for _, client := range []string{"192.0.2.1", "198.51.100.1"} {
		require.True(t, k.serves(t, client), "the first downloads work")
	}
	return k
}

func (k *busyKite) awaitDownloads(t *testing.T) {
	testwait.Until(t, "the stored downloads", func() bool {
		return strings.Contains(k.run(t, "", "sql", "--format", "csv", "select count(*) >= 2 from events"), "true")
	})
}

func (k *busyKite) leadingTo(folder string) string {
	return k.origin + "/" + folder + "/{version}/{file}"
}

// file returns a catalog file in which kite has one route. to may be empty.
func (*busyKite) file(path, to string) string {
	return "owner: wind\norganizations: [{name: wind}]\npackages:\n" +
		fmt.Sprintf("  - {id: kite, name: kite, type: file, domains: [get.wind.test], routes: [{incoming_path: %q, outgoing_url: %s}]}\n", path, yamlOrNull(to))
}

func yamlOrNull(text string) string {
	if text == "" {
		return "null"
	}
	return fmt.Sprintf("%q", text)
}

// serves reports whether a client gets the file.
func (k *busyKite) serves(t *testing.T, client string) bool { return k.servesAt(t, client, kiteFile) }

func (k *busyKite) servesAt(t *testing.T, client, target string) bool {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, k.gateway+target, nil)
	require.NoError(t, err)
	request.Host = "get.wind.test"
	request.Header.Set("X-Forwarded-For", client)
	request.Header.Set("User-Agent", "curl/8.5.0")

	response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK && response.Header.Get("Content-Type") == "application/gzip"
}

// breakingEntrance gives kite's route a path and a destination. It returns whether that was refused, and what the user was told.
type breakingEntrance func(t *testing.T, path, to string, force bool) (refused bool, said string)

func (k *busyKite) all() map[string]breakingEntrance {
	command := func(t *testing.T, stdin string, force bool, args ...string) (bool, string) {
		code, stdout, stderr := runWithInput(t, stdin, append(args, "--data-dir", k.dir, fmt.Sprint("--force=", force))...)
		return code != exitDone && strings.Contains(stderr, "--force"), stdout + stderr
	}
	request := func(t *testing.T, method, path string, force bool, body any) (bool, string) {
		response, text := exchange(t, k.socket, method, fmt.Sprint("http://node", path, "?force=", force), "application/json", asJSON(t, body))
		isRefusal := strings.Contains(text, `"code":"`+api.CodeBreakingChange+`"`) && strings.Contains(text, "force=true")
		return response.StatusCode == http.StatusUnprocessableEntity && isRefusal, text + fmt.Sprint(response.Header.Values("Warning"))
	}
	route := func(path, to string) map[string]any {
		if to == "" {
			return map[string]any{"incoming_path": path, "outgoing_url": nil}
		}
		return map[string]any{"incoming_path": path, "outgoing_url": to}
	}

	return map[string]breakingEntrance{
		"apply": func(t *testing.T, path, to string, force bool) (bool, string) {
			return command(t, k.file(path, to), force, "apply", "-f", "-")
		},
		"update": func(t *testing.T, path, to string, force bool) (bool, string) {
			return command(t, "", force, "update", "package", "wind/kite", "routes:="+asJSON(t, []any{route(path, to)}))
		},
		"PATCH": func(t *testing.T, path, to string, force bool) (bool, string) {
			return request(t, "PATCH", "/v1/entries/wind/packages/kite", force, api.EntryBody{Keys: map[string]any{"routes": []any{route(path, to)}}})
		},
		"PUT": func(t *testing.T, path, to string, force bool) (bool, string) {
			id := strings.Fields(strings.Split(k.run(t, "", "get", "routes", "wind/kite"), "\n")[1])[0]
			return request(t, "PUT", "/v2/packages/wind/kite/routes/"+id, force, route(path, to))
		},
		"page": func(t *testing.T, path, to string, force bool) (bool, string) {
			fields := inputsOf(t, k.page(t, "GET", "/packages/edit?package=kite", nil))
			fields.Set("owner", "wind")
			fields.Set("route_path", path)
			fields.Set("route_url", to)

			form := k.page(t, "POST", "/packages/edit", fields)
			if form != "" && force {
				fields.Set("ending", inputsOf(t, form).Get("ending"))
				return k.page(t, "POST", "/packages/edit", fields) != "", form
			}
			return strings.Contains(form, "Save anyway"), form
		},
	}
}

func TestABreakingChangeIsRefusedAtEveryEntrance(t *testing.T) {
	k := startBusyKite(t)
	k.awaitDownloads(t)
	const path = "/dl/{version}/{file}"
	repair := func(t *testing.T) { k.run(t, k.file(path, k.leadingTo("old")), "apply", "-f", "-", "--force") }

	for name, change := range map[string]struct{ path, to, named string }{
		"the path is mistyped":        {"/ld/{version}/{file}", k.leadingTo("old"), "get.wind.test" + path},
		"the destination is mistyped": {path, k.leadingTo("typo"), kiteFile},
		"the destination is cleared":  {path, "", "get.wind.test" + path},
	} {
		for entrance, try := range k.all() {
			t.Run(name+"/"+entrance, func(t *testing.T) {
				// On a busy machine, the trial or the statistics can run out of time, and the change is then made.
				testwait.For(t, "the refusal", func() error {
					repair(t)
					refused, said := try(t, change.path, change.to, false)
					if !refused || !strings.Contains(said, change.named) {
						return fmt.Errorf("refused: %t; the user was told: %s", refused, said)
					}
					return nil
				})
				assert.True(t, k.serves(t, "192.0.2.1"), "the download works after the refusal")

				refused, said := try(t, change.path, change.to, true)
				require.False(t, refused, "a forced change is refused: %s", said)
				assert.False(t, k.serves(t, "192.0.2.1"), "the download works after the forced change")
			})
		}
	}

	for entrance, try := range k.all() {
		repair(t)
		refused, said := try(t, path, k.leadingTo("new"), false)
		assert.False(t, refused, "%s refuses a complete move: %s", entrance, said)
	}
}

func TestOnlyPruningAPackageInUseNeedsForce(t *testing.T) {
	k := startBusyKite(t)
	k.run(t, "packages: [{owner: wind, name: sail, type: file, domains: [get.wind.test], incoming_path: /sail}]", "apply", "-f", "-")
	k.awaitDownloads(t)
	const empty = "organizations: [{name: wind}]\ndomains: [{owner: wind, name: get.wind.test}]"

	testwait.Until(t, "the dry run's warning", func() bool {
		return strings.Contains(k.run(t, empty, "apply", "-f", "-", "--prune", "--dry-run"), "refused without --force")
	})
	code, _, stderr := runWithInput(t, empty, "apply", "-f", "-", "--prune", "--data-dir", k.dir)
	require.NotEqual(t, exitDone, code, "exit code of --prune")
	assert.Contains(t, stderr, "get.wind.test/dl/{version}/{file}")
	assert.NotContains(t, stderr, "get.wind.test/sail", "nobody has requested it")
	assert.Contains(t, stderr, "package wind/file/sail", "--force would delete it too")

	renamed := strings.Replace(k.file("/dl/{version}/{file}", k.leadingTo("old")), "id: kite, name: kite", "name: glider", 1)
	testwait.Until(t, "the warning about the package that another one replaces", func() bool {
		said := k.run(t, renamed, "apply", "-f", "-", "--prune", "--dry-run")
		return strings.Contains(said, "the ID kite") && strings.Contains(said, "refused without --force")
	})

	k.run(t, "", "update", "package", "wind/sail", "incoming_path=/mast")
	k.run(t, "", "delete", "package", "wind/kite")
	assert.False(t, k.serves(t, "192.0.2.1"), "the download works after the deletion")
}

func TestANewPackageIsTriedWithTheDownloadsThatItTakesFromACatchAll(t *testing.T) {
	k := startBusyKite(t)
	k.run(t, k.file("/*", k.origin+"/old/*"), "apply", "-f", "-", "--force")
	k.awaitDownloads(t)
	sail := func(folder string) string {
		return fmt.Sprintf("packages: [{owner: wind, name: sail, type: file, domains: [get.wind.test], incoming_path: '/dl/{version}/{file}', outgoing_url: %q}]", k.leadingTo(folder))
	}

	testwait.Until(t, "the dry run's warning", func() bool {
		return strings.Contains(k.run(t, sail("typo"), "apply", "-f", "-", "--dry-run"), "refused without --force")
	})
	k.run(t, sail("new"), "apply", "-f", "-")
}

func TestWithoutStatisticsAnAddressEndsAndThatIsSaid(t *testing.T) {
	k := startBusyKite(t, func(c *config.Config) { c.Analytics = false })
	said := k.run(t, k.file("/ld/{version}/{file}", k.leadingTo("old")), "apply", "-f", "-")
	assert.Contains(t, said, "it isn't known whether clients still use the addresses")
}

func TestARefusedChangeIsForcedOnlyIfTheUserAgreesToAllOfIt(t *testing.T) {
	for name, tt := range map[string]struct {
		refusals []string // of the requests without force
		answers  []bool
		isForced bool
	}{
		"no":                      {[]string{"a"}, []bool{false}, false},
		"yes":                     {[]string{"a", "a"}, []bool{true}, true},
		"other files are named":   {[]string{"a: x", "a: y"}, []bool{true}, true},
		"more breaks meanwhile":   {[]string{"a", "a and b"}, []bool{true, false}, false},
		"the user agrees to that": {[]string{"a", "a and b", "a and b"}, []bool{true, true}, true},
	} {
		var refusal string
		body := strings.NewReader("catalog")
		send := func(query url.Values) (*http.Response, error) {
			assert.Equal(t, len("catalog"), body.Len(), "%s: unread bytes of the body", name)
			_, _ = body.Read(make([]byte, 16))
			if query.Has(api.ForceParam) {
				return nil, nil
			}

			refusal, tt.refusals = tt.refusals[0], tt.refusals[1:]
			cause, _, _ := strings.Cut(refusal, ":")
			return nil, &api.Error{Code: api.CodeBreakingChange, Errors: []api.FieldError{{Message: refusal, Digest: cause}}}
		}
		in := insistence{ask: func(_ context.Context, question string) (answer bool) {
			assert.Contains(t, question, "  "+refusal+"\n", name)
			answer, tt.answers = tt.answers[0], tt.answers[1:]
			return answer
		}}

		_, err := in.send(t.Context(), nil, body, send) //nolint:bodyclose // there is no response
		assert.Equal(t, tt.isForced, err == nil, "%s: the change is forced; error: %v", name, err)
		assert.Empty(t, tt.answers, "%s: unused answers", name)
	}
}

func TestARouteWithAQueryIsTriedWithItsDownloads(t *testing.T) {
	k := startBusyKite(t)
	const path = "/get?v={version}&name={file}"
	k.run(t, k.file(path, k.leadingTo("old")), "apply", "-f", "-", "--force")
	for _, client := range []string{"192.0.2.1", "198.51.100.1"} {
		require.True(t, k.servesAt(t, client, "/get?name=kite.tgz&v=1.2"))
	}

	testwait.Until(t, "the dry run's warning", func() bool {
		return strings.Contains(k.run(t, k.file(path, k.leadingTo("typo")), "apply", "-f", "-", "--dry-run"), "lacks /get?v=1.2&name=kite.tgz")
	})
	k.run(t, k.file(path, k.leadingTo("new")), "apply", "-f", "-")
}

func TestRemovingTheGatewaysAddressIsRefusedWhileItsHostsAreInUse(t *testing.T) {
	k := startBusyKite(t, func(c *config.Config) { c.BaseDomain = catalog.LocalBase })
	k.run(t, "", "update", "package", "wind/kite", `domains:=["get.wind.test", "default_host"]`)
	response, text := exchange(t, k.socket, "PUT", "http://node/v1/address", "application/json", `{"name": "gate.wind.test"}`)
	require.Less(t, response.StatusCode, http.StatusBadRequest, text)
	k.awaitDownloads(t)

	code, _, stderr := runWithInput(t, "", "setup", "--local", "--data-dir", k.dir)
	require.NotEqual(t, exitDone, code, "exit code of setup --local")
	assert.Contains(t, stderr, "wind.gateway.gate.wind.test/dl/{version}/{file}")
	k.run(t, "", "setup", "--local", "--force")
}
