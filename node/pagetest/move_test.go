package pagetest

import (
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/pagetest/fake"
)

// copied gives acme four images on Docker Hub. quay.io/inc has all pulled tags, except for one of license.
func copied(o *fake.World) {
	o.Images.Digests, o.Images.Pulls = map[string]map[string]string{}, map[string][]report.Pulled{}
	for _, name := range []string{"alarm", "backup", "dashboard", "license"} {
		image := &catalog.Image{Registry: "docker.io", Repository: "acme/" + name, Mirrors: []catalog.Mirror{{Origin: "mirror.example/cn/" + name, For: []string{"CN"}}}}
		o.Store.Must(catalog.Op{Package: &catalog.Package{ID: name, Owner: fake.Member, Name: name, Type: catalog.Docker, Image: image}})
		o.Images.Digests["docker.io/acme/"+name] = map[string]string{"4.1": "a", "4.2": "b"}
		o.Images.Digests["quay.io/inc/"+name] = map[string]string{"4.1": "a", "4.2": "b"}
		o.Images.Pulls[name] = []report.Pulled{{Reference: "4.1", Pulls: 40}, {Reference: "4.2", Pulls: 1, Failed: 3}}
	}
	delete(o.Images.Digests["quay.io/inc/license"], "4.2")
}

func moveForm(do string, images ...string) url.Values {
	return url.Values{"owner": {"acme"}, "from": {"docker.io/acme"}, "to": {"quay.io/inc"}, "do": {do}, "package": images}
}

func (d *doc) want(texts ...string) {
	d.t.Helper()
	for _, text := range texts {
		if !d.says(text) {
			d.t.Errorf("missing %q in %q", text, d.text("main"))
		}
	}
}

// moveImages goes through all pages of a move, and returns the last one.
func moveImages(s *site) *doc {
	s.t.Helper()
	v := s.page("/packages/registry", http.StatusOK).fields(".move-form")
	v.Set("to", "quay.io/inc")
	d := s.submit("/packages/registry", v, http.StatusOK)
	d.want("1 image isn’t ready", "It stays on Docker Hub", "The new registry has no tag 4.2. It has 4.1.", "3 images are ready", "quay.io/inc/alarm", "all 2 tags",
		"crane copy docker.io/acme/license:4.2 quay.io/inc/license:4.2")
	v = d.fields("#move")
	v.Set("do", "ask")
	d = s.submit("/packages/registry", v, http.StatusOK)
	d.want("Move 3 images to quay.io?", "1 image stays on Docker Hub.")
	v = d.fields(".move-question")
	v.Set("do", "move")
	d = s.submit("/packages/registry", v, http.StatusSeeOther)
	s.page("/history?package=alarm", http.StatusOK).want("moved to quay.io", "All 3 changes made together")
	return d
}

func TestMoveImagesAndUndo(t *testing.T) {
	now := fake.Now
	s := open(t, func(o *fake.World) { copied(o); o.Now = func() time.Time { return now } }).as(fake.Member)
	image := func(id string) catalog.Image { return *s.opts.Store.View().Package(id).Image }
	before := image("alarm")
	s.submit("/packages/registry", moveForm("move", "alarm", "license"), http.StatusConflict).want("Nothing was moved, because 1 image is no longer ready")
	s.submit("/packages/registry", moveForm("move", "alarm", "p-worker"), http.StatusConflict)
	for to, want := range map[string]string{"quay": "Enter a registry", "http://quay.io": "operator"} {
		v := moveForm("")
		v.Set("to", to)
		s.submit("/packages/registry", v, http.StatusUnprocessableEntity).within("#wrong-to").want(want)
	}

	d := moveImages(s)
	d.want("3 images moved to quay.io.", "Undo is possible until 24 December.")
	if got := image("alarm"); got.Registry != "quay.io" || got.Repository != "inc/alarm" || got.PublicName() != "acme/alarm" || image("license").Registry != "docker.io" {
		t.Errorf("moved to %+v", got)
	}
	if got := d.within("tbody").within("tr").texts("td"); !slices.Equal(got, []string{"quay.io/inc/alarm", "41", "3"}) {
		t.Errorf("first row: %q", got)
	}
	undo := d.fields(".undo")
	changed := *s.opts.Store.View().Package("backup")
	changed.Image = new(image("backup"))
	changed.Image.Repository = "inc/backups"
	described := *s.opts.Store.View().Package("alarm")
	described.Website = "https://acme.example"
	s.opts.Store.Must(catalog.Op{Package: &changed}, catalog.Op{Package: &described})
	s.page(s.page("/packages/registry", http.StatusOK).link("3 images to quay.io"), http.StatusOK).want("It skips 1 image that was changed since.")

	now = now.AddDate(0, 0, 31)
	s.submit("/packages/moved", undo, http.StatusNotFound)
	now = now.AddDate(0, 0, -2)
	for range 2 {
		s.submit("/packages/moved", undo, http.StatusSeeOther).want("2 images are back on Docker Hub. 1 image was changed after the move, and skipped.")
	}
	if !reflect.DeepEqual(image("alarm"), before) || image("backup").Registry != "quay.io" || s.opts.Store.View().Package("alarm").Website == "" {
		t.Errorf("after undoing: %+v and %+v", image("alarm"), image("backup"))
	}
	s.page("/audit", http.StatusOK).want("Moved 3 images to quay.io", "Moved 2 images back to Docker Hub")
	s.as("kim").submit("/packages/moved", undo, http.StatusNotFound)
}

func TestHistories(t *testing.T) {
	s := open(t, nil).as(fake.Organizer)
	s.submit("/packages/access", url.Values{"package": {"p-site"}, "member": {"acme"}, "role": {"member"}}, http.StatusSeeOther).want("Access is given.")
	s.submit("/packages/access", url.Values{"package": {"p-site"}, "member": {"acme"}, "role": {"admin"}}, http.StatusSeeOther)
	var ops []catalog.Op
	for _, name := range strings.Split("abcdefghijklmnopqrstuvwxy", "") {
		ops = append(ops, catalog.Op{Package: &catalog.Package{ID: name, Owner: "orbit", Name: name, Type: catalog.File, Domains: []catalog.PackageDomain{{ID: "d", Name: "get.orbit.example"}}}})
	}
	s.opts.Store.Must(ops...)
	rows := func(path string) []string {
		return slices.DeleteFunc(s.page(path, http.StatusOK).within(".audit").texts("summary"), func(text string) bool { return strings.HasPrefix(text, "Created package orbit/") })
	}
	for path, want := range map[string][]string{
		s.page("/packages/orbit/file/site", http.StatusOK).link("History"):     {"Changed permission of acme for orbit/site (level)", "Created permission of acme for orbit/site", "Changed package orbit/site (website)"},
		s.page("/domains", http.StatusOK).link("History of get.orbit.example"): {"Created 25 packages", "Created domain get.orbit.example"},
		s.page("/organizations/orbit", http.StatusOK).link("History of kim"):   {"Changed package orbit/site (website)", "Created invitation for alex@example.org", "Created membership of kim"},
	} {
		if got := rows(path); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
	if all := s.page(s.page("/audit?owner=orbit", http.StatusOK).link("All 25 changes"), http.StatusOK); len(all.all("time")) != 25 {
		t.Errorf("%d rows, want one for each change", len(all.all("time")))
	}
	s.page("/history?person=kim", http.StatusNotFound)
	s.page("/history?person=kim&owner=nova", http.StatusForbidden)
	s.as(fake.Member).page("/history?package=p-site", http.StatusForbidden) // it names the members
	s.page("/history?domain=claim-get.orbit.example", http.StatusNotFound)
	s.page(s.page("/account", http.StatusOK).link("History"), http.StatusOK).want("Created user acme")
}

func TestInvitationToOnePackage(t *testing.T) {
	s := open(t, nil).as(fake.Organizer)
	link := s.submit("/packages/access/invite", url.Values{"package": {"p-site"}, "role": {"member"}}, http.StatusOK).text("code")
	_, secret, _ := strings.Cut(link, "secret=")
	s.post("/sign-out", nil)
	s.page("/invitation?secret="+secret, http.StatusOK).want("Join orbit/site")
	if d := s.submit("/invitation", url.Values{"secret": {secret}, "name": {"lou"}, "password": {"another long horse"}}, http.StatusSeeOther); !strings.HasPrefix(d.text("h1"), "site") {
		t.Errorf("the invitation leads to %q", d.text("h1"))
	}
	if d := s.page("/", http.StatusOK); !strings.Contains(d.link("site"), "/packages/orbit/file/site") || d.says("worker") {
		t.Errorf("the overview has %q, want only site", d.text("main"))
	}
	s.page("/organizations/orbit", http.StatusNotFound)
	s.page("/packages/orbit/docker/worker", http.StatusNotFound)
}

func TestMovesAndHistoriesAreAccessible(t *testing.T) {
	after := func(v url.Values) string { // shows the response to a form
		return `fetch("/packages/registry", {method: "POST", body: new URLSearchParams("` + v.Encode() + `")}).then((r) => r.text()).then((text) => {
			document.querySelector("main").replaceWith(new DOMParser().parseFromString(text, "text/html").querySelector("main")); ` + openDetails + `})`
	}
	checkAccessibility(t, []look{
		{"checked", "/packages/registry", fake.Member, copied, after(moveForm(""))},
		{"question", "/packages/registry", fake.Member, copied, after(moveForm("ask", "alarm"))},
		{"history", "/history?package=p-site", fake.Organizer, nil, openDetails},
		{"access", "/packages/access?package=p-site", fake.Organizer, nil, ""},
	})
}

func TestMoveByKeyboard(t *testing.T) {
	b, s := openTab(t), open(t, copied)
	b.show(s, "/packages/registry", fake.Member, 1280, "light")
	eval[bool](b, `document.getElementById("to").focus(), true`)
	b.press("quay.io/inc\r")
	b.until(`document.querySelector("[data-selected]")?.textContent === "3 of 4 images selected"`)
	eval[bool](b, `document.querySelector("[value=dashboard]").focus(), true`)
	b.press(" \t\r")
	b.until(`document.querySelector("dialog:modal h2")?.textContent === "Move 2 images to quay.io?" && document.activeElement.value === "move"`)
	b.press("\r")
	b.until(`document.querySelector(".undo b")?.textContent === "2 images moved to quay.io."`)
}
