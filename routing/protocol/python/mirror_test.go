package python

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestOwnIndexServesWhatAMirrorLacks(t *testing.T) {
	failing := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }
	for name, tt := range map[string]struct {
		own       http.HandlerFunc
		wantFiles int
		wantNew   string
	}{
		"the own index works": {(&index{page: pageB}).ServeHTTP, 2, "https://one.example/simple/x/x-2.0.tar.gz"},
		"the own index fails": {failing, 1, ""},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHandler(t, Options{
				Transport: origins{"one.example": tt.own, "mirror.cn": (&index{page: pageA}).ServeHTTP},
				Locate:    func(*http.Request) catalog.Place { return catalog.Place{Country: "CN"} },
			})
			p := xProject()
			p.Mirrors = []catalog.Mirror{{For: []string{"CN"}, Origin: "https://mirror.cn/simple/"}}
			host := hostWith(p)

			assert.Equal(t, tt.wantFiles, strings.Count(read(t, doGet(h, host, "/simple/x/")), "<a "), "files on the page")
			assert.Equal(t, "https://mirror.cn/simple/x/x-1.0.tar.gz", doGet(h, host, "/simple/x/x-1.0.tar.gz").Header.Get("Location"))
			assert.Equal(t, tt.wantNew, doGet(h, host, "/simple/x/x-2.0.tar.gz").Header.Get("Location"))
		})
	}
}

func TestOwnIndexCorrectsWhatAMirrorLists(t *testing.T) {
	own := &index{page: `<a href="x-1.0.tar.gz">x</a><a href="x-2.0.tar.gz" data-yanked="Broken">x</a>`}
	mirror := func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "x-2.0.tar.gz") {
			http.NotFound(w, r)
			return
		}
		(&index{page: pageB}).ServeHTTP(w, r)
	}
	h := newHandler(t, Options{
		Transport: origins{"one.example": own.ServeHTTP, "mirror.cn": mirror},
		Locate:    func(*http.Request) catalog.Place { return catalog.Place{Country: "CN"} },
	})
	p := xProject()
	p.Mirrors = []catalog.Mirror{{For: []string{"CN"}, Origin: "https://mirror.cn/simple/"}}
	host := hostWith(p)

	assert.Contains(t, read(t, doGet(h, host, "/simple/x/")), `data-yanked="Broken"`)
	assert.Equal(t, "https://one.example/simple/x/x-2.0.tar.gz", doGet(h, host, "/simple/x/x-2.0.tar.gz").Header.Get("Location"))
}
