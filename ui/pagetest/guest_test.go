package pagetest

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// TestGuestSeesNothingElse visits all kinds of pages as the admin of one package of orbit.
func TestGuestSeesNothingElse(t *testing.T) {
	const hidden = "hush"
	s := open(t, func(o *fake.World) {
		v, target := o.Store.View(), "https://example.org/{file}"
		site := *v.Package("p-site")
		site.Routes = []catalog.Route{{ID: "r", IncomingPath: "/files/{file}", OutgoingURL: &target}}
		other := &catalog.Package{
			ID: "p-other", Owner: "orbit", Name: hidden, Type: catalog.File, Domains: site.Domains,
			Routes: []catalog.Route{{ID: "r2", IncomingPath: "/{" + hidden + "}/{file}", OutgoingURL: &target}},
		}
		o.Store.Must(catalog.Op{Package: &site}, catalog.Op{Package: other}, catalog.Op{Permission: v.NewPermission("guest", &site, fake.MemberID, catalog.RoleAdmin)},
			catalog.Op{Domain: &catalog.Domain{ID: "d-other", Owner: "orbit", Name: hidden + ".example", State: catalog.Verified}},
			catalog.Op{Pixel: &catalog.Pixel{ID: "px-other", Owner: "orbit", Name: hidden, PackageID: other.ID}},
			catalog.Op{Segment: &catalog.Segment{ID: "s-other", Owner: "orbit", Name: hidden, Query: "country=DE"}})

		e := fake.Request(other.ID, 3)
		e.Owner, e.Package, e.Version, e.Platform, e.Client = other.Owner, hidden, hidden, hidden, hidden
		e.Domain, e.Path, e.NetworkOwner, e.Company, e.NetworkType = hidden, hidden, hidden, hidden, "business"
		having(
			fake.Times(9, e), fake.Times(9, e, valued(report.ByCompany, "CERN")), failedPulls(9, e, hidden+".example.org"),
			downloadsBy(site.ID, report.ByCompany, tally{"CERN": 1}), downloadsBy("p-server", report.ByCompany, tally{"CERN": 1}),
		)(o)
	}).as(fake.Member)
	paths := strings.Fields(`/?q /packages?q /packages/orbit/file/site?q /packages/orbit/file/site?tab=settings /packages/orbit/file/site?tab=install /packages/orbit/file/site?tab=corrections /packages/edit?package=p-site /packages/access?package=p-site
		/packages/new?q /packages/registry?q /panel/problems?q /panel/packages?q /panel/latest?q /panel/values?dimension=package /search?q=hu /events?q /companies?q
		/panel/today?q /companies/CERN?q		/top/package?q /top/domain?q /segments?q /notes?q /domains?q /pixels?q /collections?q /notifications?q /people?q /sql?q /audit?q /account?q /cluster?q
		/history?package=p-site /history?package=p-other /history?domain=d-other /releases?q /releases?package=p-site /releases/apt?package=p-site
		/releases/installer?package=p-site /badge?package=p-site /organizations/orbit?q /download/top/package?q /?package=p-other`)
	for _, file := range []string{"files/a", "files/%2E%2E", "other/a"} {
		u := url.QueryEscape("https://" + s.opts.Gateway.Host(s.view().Package("p-site")) + "/" + file)
		paths = append(paths, "/search?q="+u, "/explain?url="+u)
	}
	for _, path := range paths {
		for _, scope := range []string{"", "&owner=orbit", "&in=p-site", "&in=p-other"} {
			body, _ := io.ReadAll(s.get(path + scope).Body)
			if i := strings.Index(string(body), hidden); i >= 0 {
				t.Errorf("%s shows %q", path+scope, body[max(i-200, 0):i+len(hidden)])
			}
		}
	}

	form := s.see("/packages/edit?package=p-site").fields("#package-form")
	form.Set("sample", "/other/a")
	s.submit("/packages/outlook", form, http.StatusOK).want("You don’t have access to this host’s routes").lacks(hidden)
	s.see("/packages/orbit/file/site")
	link := s.submit("/packages/access/invite", url.Values{"package": {"p-site"}, "role": {"member"}}, http.StatusOK).text("code")
	_, secret, _ := strings.Cut(link, "secret=")
	site := *s.view().Package("p-site")
	site.Owner, site.Domains = "nova", nil
	s.opts.Store.Must(catalog.Op{Package: &site})
	s.page("/packages/nova/file/site", http.StatusNotFound)
	s.post("/sign-out", nil)
	s.submit("/invitation", url.Values{"secret": {secret}, "name": {"lou"}, "password": {"another long horse"}}, http.StatusForbidden)
	s.as(fake.Organizer).see("/audit?owner=orbit").want("Changed package nova/site", "Created invitation for orbit/site")
}

// asGuest signs in the new user gil, whose only access is a role in some packages of orbit.
func asGuest(t *testing.T, change func(*fake.World), role catalog.Role, packages ...string) *site {
	return open(t, func(o *fake.World) {
		with(change)(o)
		o.Store.Must(catalog.Op{User: &catalog.User{ID: "u-gil", Name: "gil"}})
		for _, id := range packages {
			v := o.Store.View()
			o.Store.Must(catalog.Op{Permission: v.NewPermission("gil-"+id, v.Package(id), "u-gil", role)})
		}
	}).as("gil")
}

func TestGuestsCanSwitchToTheirOwnPackagesAndBack(t *testing.T) {
	s := asGuest(t, func(*fake.World) {}, catalog.RoleMember, "p-site")
	s.opts.Store.Must(catalog.Op{Package: &catalog.Package{ID: "p-gil", Owner: "gil", Name: "tool", Type: catalog.File}})

	for _, path := range []string{"/events", "/companies"} {
		for _, next := range []string{"orbit/site", "Your own packages", "orbit/site"} {
			menu := s.see(path).within("#shared-packages")
			equal(t, "the menu of "+path, menu.linkTexts(), []string{"Your own packages", "orbit/site"})
			path = menu.link(next)
		}
	}
}

func TestGuestsSeeTheirPackagesEverywhere(t *testing.T) {
	reports := new(fake.Recorder)
	s := asGuest(t, record(reports), catalog.RoleMember, "p-site", "p-worker")
	onlyAbout := func(id, path string) *doc {
		t.Helper()
		reports.Take()
		d := s.see(path)
		queries := reports.Take()
		equal(t, path+" has reports", len(queries) > 0, true)
		for _, q := range queries {
			if !strings.Contains(q, " orbit "+id) {
				t.Errorf("%s asks for more than %s: %s", path, id, q)
			}
		}
		return d
	}

	for _, path := range []string{"/events", "/companies", "/companies/CERN"} {
		menu := onlyAbout("p-site", path).within("#shared-packages")
		equal(t, "packages in the menu", menu.linkTexts(), []string{"orbit/site", "orbit/worker"})
		onlyAbout("p-worker", menu.link("orbit/worker"))
		s.page(path+"?in=p-agent", http.StatusNotFound)
	}
	equal(t, "owner in SQL", s.see("/sql").link("Failed requests")[:len("/sql?owner=orbit")], "/sql?owner=orbit")
}

func TestAdminsOfOnePackageAreOfferedOnlyWhatTheyMayChange(t *testing.T) {
	s := asGuest(t, nil, catalog.RoleAdmin, "p-site")
	edit := s.see("/packages/edit?package=p-site").want("Only admins of orbit").lacks("Add route", "Another domain")
	equal(t, "the name is read-only", has(edit.within("#name").root, "readonly"), true)

	form := edit.fields("#package-form")
	form.Set("description", "Our website")
	s.submit("/packages/edit", form, http.StatusSeeOther).want("Our website")

	for _, path := range []string{"/releases/installer", "/releases/apt"} {
		s.see(path + "?package=p-site").within("main").want("Only admins of orbit").lacks("Turn on")
	}
}

func TestAdminsOfOnePackageChangeItsInstallerByAPI(t *testing.T) {
	s := asGuest(t, func(o *fake.World) {
		site := *o.Store.View().Package("p-site")
		site.Installer = &catalog.Installer{Main: new(true)}
		o.Store.Must(catalog.Op{Package: &site})
	}, catalog.RoleAdmin, "p-site")

	for installer, want := range map[string]int{`{"program":"two"}`: http.StatusOK, `{"main":false}`: http.StatusForbidden} {
		body := strings.NewReader(`{"name":"site","installer":` + installer + `}`)
		request, answer := httptest.NewRequest(http.MethodPut, "/v2/packages/orbit/p-site", body), httptest.NewRecorder()
		request.Header.Set("Content-Type", "application/json")
		s.opts.API(s.opts.SignIn("gil")).ServeHTTP(answer, request)
		equal(t, installer, answer.Code, want)
	}
}
