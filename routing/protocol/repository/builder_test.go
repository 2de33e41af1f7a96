package repository

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"crypto"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/clearsign"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/ulikunitz/xz"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/releases"
)

func debWith(control string) []byte { return debOf("", tarWith(control)) }

func debOf(suffix string, archive []byte) []byte {
	return fmt.Appendf(nil, "!<arch>\n%-58s`\n2.0\n%-48s%-10d`\n%s", "debian-binary", "control.tar"+suffix, len(archive), archive)
}

func tarWith(control string) []byte {
	var archive bytes.Buffer
	files := tar.NewWriter(&archive)
	files.WriteHeader(&tar.Header{Name: "./control", Size: int64(len(control))})
	files.Write([]byte(control))
	files.Close()
	return archive.Bytes()
}

func TestControlFilesDescribeOnlyTheirOwnFile(t *testing.T) {
	const valid = "Package: rocket\nVersion: 1:1.2~rc1\nArchitecture: all\n"
	for content, want := range map[string]string{
		string(debWith(valid + "filename: x\nSHA512: y\nSize: 1\nDescription: \xff\n more\n\n")):                 valid + "Description: ?\n more\nFilename: pool/sum/rocket_all.deb\nSize: 2180\nSHA256: sum\n\n",
		string(debWith(valid + "\nPackage: sudo\n")):                                                             "is invalid",
		string(debWith(valid + "Description: x\n \r\nSource: sudo\n")):                                           "is invalid",
		string(debWith(valid + "Depends: runtime (= )\n")):                                                       "is invalid",
		string(debWith(valid + "Depends: libc6 >= 2.17\n")):                                                      "is invalid",
		string(debWith(valid + "Provides:\nDepends: a (>= 1:2~b) | c:any,\n d\n")):                               valid + "Depends: a (>= 1:2~b) | c:any,\n d\nFilename: pool/sum/rocket_all.deb\nSize: 2180\nSHA256: sum\n\n",
		string(debWith(valid + "PACKAGE: sudo\n")):                                                               "has the field PACKAGE twice",
		string(debWith("Package: ../x\nVersion: 1\nArchitecture: all")):                                          "lacks a valid",
		string(debWith(valid + "X: " + strings.Repeat("x", maxControl))):                                         "larger than 32 KiB",
		string(debWith(valid)[:300]):                                                                             "is damaged",
		string(debOf(".bz2", tarWith(valid))):                                                                    `compressed as ".bz2"`,
		string(debOf("", make([]byte, 1024))):                                                                    "has no control file",
		string(debWith(valid + "Depends: a |\n")):                                                                "its field Depends is invalid",
		string(debWith(valid + "Description-md5: unknown\nEssential: maybe\nMulti-Arch: odd\nProtected: yes\n")): valid + "Protected: yes\nFilename: pool/sum/rocket_all.deb\nSize: 2180\nSHA256: sum\n\n",
		string(debWith("Package: r2\nVersion: v1.1\nArchitecture: all")):                                         "dpkg refuses its version",
		string(debWith("Package: r2\nVersion: 1.1-\nArchitecture: all")):                                         "dpkg refuses its version",
		string(debWith(valid + "Multi-Arch: same\nProvides: a | b\nX-C++: 1\n")):                                 valid + "X-C++: 1\nFilename: pool/sum/rocket_all.deb\nSize: 2180\nSHA256: sum\n\n",
		"<html>": "not a Debian package",
	} {
		var h head
		h.Write([]byte(content))
		if d := (apt{}).read(&h, "sum"); d.Stanza != want && (d.Stanza != "" || !strings.Contains(d.Invalid, want)) {
			t.Errorf("got stanza %q and refusal %q, want %q as the stanza or in the refusal", d.Stanza, d.Invalid, want)
		}
	}
}

func TestLargeFilesWithEachCompressionAreRead(t *testing.T) {
	var archive bytes.Buffer
	for suffix, compressor := range map[string]func() (io.WriteCloser, error){
		".gz/": func() (io.WriteCloser, error) { return gzip.NewWriter(&archive), nil },
		".xz":  func() (io.WriteCloser, error) { return xz.WriterConfig{DictCap: 4096}.NewWriter(&archive) },
		".zst": func() (io.WriteCloser, error) { return zstd.NewWriter(&archive) },
	} {
		archive.Reset()
		w, _ := compressor()
		w.Write(tarWith("Package: Rocket\nVersion: 1\nArchitecture: arm64"))
		w.Close()
		var h head
		size, _ := io.Copy(&h, io.MultiReader(bytes.NewReader(debOf(suffix, archive.Bytes())), bytes.NewReader(make([]byte, maxHead))))
		d := (apt{}).read(&h, "sum")
		assert.Contains(t, d.Stanza, fmt.Sprintf("/rocket_arm64.deb\nSize: %d\n", size), "%s: stanza; refusal: %q", suffix, d.Invalid)
		assert.Equal(t, maxHead, len(h.data), "%s: bytes kept in memory", suffix)
	}
}

type plain struct{}

func (plain) Seal(_ *catalog.View, _ string, b []byte) ([]byte, error) { return b, nil }
func (plain) Open(_ *catalog.View, _ string, b []byte) ([]byte, error) { return b, nil }

// world is a catalog with the package acme/rocket, and the host of its files.
type world struct {
	*Repositories
	t       *testing.T
	catalog *catalog.Store
	list    releases.List
	stop    func()       // the leader
	files   sync.Map     // content or error by digest; a download of others hangs
	skew    atomic.Int64 // of the host's clock

	downloads, ranges, clocks atomic.Int64  // requests for whole files, for their parts, and for the time
	turn                      chan struct{} // if set, downloads wait for each other
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, catalog: catalog.NewStore()}
	w.Repositories = New(&webapi.Store{
		View: w.catalog.View, Sealer: plain{}, Actor: catalog.Actor{Kind: "node", Operator: true}, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
		ProposeAs: func(_ context.Context, _ uint64, cmd *catalog.Command) (catalog.Result, error) {
			result, _ := w.catalog.Apply(cmd)
			return result, nil
		},
	})[catalog.Apt]
	w.apply(catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "acme"}}, catalog.Op{Package: &catalog.Package{
		ID: "p", Owner: "acme", Name: "rocket", Type: catalog.File, Apt: true,
		Routes: []catalog.Route{{ID: "r", Kind: catalog.TemplateRoute, IncomingPath: "/{version}/{file}", OutgoingURL: new("https://host.test/acme/rocket/releases/download/v{version}/{file}")}},
	}})
	return w
}

func (w *world) apply(ops ...catalog.Op) {
	w.t.Helper()
	result, _ := w.catalog.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true}, ops...))
	require.NoError(w.t, result.Err())
}

// RoundTrip answers with the host's time, or with a part of a file.
func (w *world) RoundTrip(req *http.Request) (*http.Response, error) {
	answer := httptest.NewRecorder()
	answer.Header().Set("Date", time.Now().Add(time.Duration(w.skew.Load())).UTC().Format(http.TimeFormat))

	sha256, isFile := strings.CutPrefix(req.URL.Path, "/files/")
	content, _ := w.files.Load(sha256)
	if data, ok := content.([]byte); ok {
		http.ServeContent(answer, req, "", time.Time{}, bytes.NewReader(data))
	} else if strings.HasSuffix(req.URL.Path, ".deb") || isFile {
		answer.WriteHeader(http.StatusNotFound)
	} else {
		w.clocks.Add(1)
	}

	if req.Header.Get("Range") != "" {
		w.ranges.Add(1)
	}
	return answer.Result(), nil
}

func (w *world) newKeys() {
	op, _, err := w.ChangeKeys(KeyChange{Owner: "acme", Force: true})
	require.NoError(w.t, err)
	w.apply(op)
}

func (w *world) run() {
	var ctx context.Context
	ctx, w.stop = context.WithCancel(w.t.Context())
	lists := releases.NewLists(w.store, func(context.Context, releases.Question) (time.Duration, error) { return time.Hour, nil })
	b := &Builder{Repositories: w.Repositories, Lists: lists, Hosts: w}
	b.Download = func(ctx context.Context, _ releases.Project, _ *releases.Release, f *releases.File, to io.Writer) (string, error) {
		w.downloads.Add(1)
		if w.turn != nil {
			select {
			case w.turn <- struct{}{}:
				defer func() { <-w.turn }()
			case <-ctx.Done():
				return "", ctx.Err()
			}
		}

		if content, ok := w.files.Load(f.SHA256); ok {
			if err, ok := content.(error); ok {
				return "", err
			}
			_, err := to.Write(content.([]byte))
			return f.SHA256, err
		}
		<-ctx.Done()
		return "", ctx.Err()
	}
	b.AwaitView = func(ctx context.Context, version uint64) error {
		for w.store.View().Version() < version && ctx.Err() == nil {
			select {
			case <-time.After(100 * time.Millisecond): // on the clock of synctest
			case <-ctx.Done():
			}
		}
		return ctx.Err()
	}
	go b.Run(ctx)
}

// pause lets much time pass without a leader, whose rounds would be thousands.
func (w *world) pause(d time.Duration) {
	w.stop()
	time.Sleep(d)
	w.run()
}

// leading runs a test in a bubble, with a leader.
func leading(t *testing.T, test func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		time.Sleep(30 * 365 * 24 * time.Hour) // the clock of a bubble starts before the keys' creation
		w.newKeys()
		w.run()
		test(t, w)
	})
}

func (w *world) file(name, version, description string) releases.File {
	return w.fileWith(name, "Package: rocket\nVersion: "+version+"\nArchitecture: all\nDescription: "+description+"\n")
}

func (w *world) fileWith(name, control string) releases.File {
	content := debWith(control)
	w.files.Store(digest(string(content)), content)
	return releases.File{Name: name, SHA256: digest(string(content)), URL: "https://host.test/files/" + digest(string(content))}
}

// packages returns the general list of a suite.
func (x *Index) packages(suite string) string {
	return newLists(apt{}, x.Entries, nil).of(listID{suite: suite}).text
}

func (w *world) release(version string, files ...releases.File) {
	w.list.Releases = append(w.list.Releases, releases.Release{Tag: "v" + version, Files: files})
}

// expect stores the list, lets the leader work, and compares the versions that it has signed.
func (w *world) expect(want string) *Index {
	w.t.Helper()
	require.NoError(w.t, w.store.Save(w.t.Context(), 1, catalog.ReleaseLists+"https://host.test/acme/rocket", &w.list))
	time.Sleep(3500 * time.Millisecond)
	x, _ := w.Index("acme", "")
	var got []string
	for _, e := range x.Entries {
		if e.Omitted == "" {
			got = append(got, e.Version)
		}
	}
	if strings.Join(got, " ") != want {
		w.t.Fatalf("versions that the repository's index lists: got %v, want %s", got, want)
	}
	return x
}

func TestIndexFollowsReleasesAndDecisions(t *testing.T) {
	leading(t, func(t *testing.T, w *world) {
		for v := range strings.FieldsSeq("1 2 3 4 5 10 11-rc1") {
			w.release(v, w.file("a.deb", v, "a"), w.file("b.deb", v, "the same for another distribution"))
		}
		added := w.file("_added.deb", "10", "later")
		added.Late = true
		w.list.Releases[5].Files = append(w.list.Releases[5].Files, added)
		first := w.expect("10 5 4 3 2 1 11-rc1")
		if strings.Contains(first.packages(Stable), added.SHA256) {
			t.Error("a file that was added later has displaced one")
		}
		byHash := "stable/by-hash/SHA256/" + digest(first.packages(Stable))

		w.release("12", w.file("a.deb", "12", "a"), releases.File{Name: "hangs.deb", SHA256: "0"})
		p := *w.catalog.View().Package("p")
		p.Withdrawn = []catalog.Withdrawal{{Version: "10", Reason: "Broken"}}
		w.apply(catalog.Op{Package: &p})
		second := w.expect("5 4 3 2 1 11-rc1")
		text, _ := second.File(byHash, "")
		assert.Equal(t, first.packages(Stable), text, "former list, fetched by its hash")
		assert.True(t, second.Date.After(first.Date), "the new date %s must be after the former date %s", second.Date, first.Date)
		assert.False(t, second.Date.After(time.Now()), "the new date %s is in the future", second.Date)

		replaced := w.file("a.deb", "5", "other")
		replaced.Replaced, w.list.Releases = time.Now(), w.list.Releases[:7]
		w.list.Releases[4].Files = []releases.File{replaced}
		w.expect("4 3 2 1 11-rc1")
		w.pause(25 * time.Hour)
		w.apply(catalog.Op{Approve: &catalog.Approval{PackageID: "p", Version: "5", File: "a.deb", SHA256: replaced.SHA256}})
		if _, kept := w.expect("5 4 3 2 1 11-rc1").File(byHash, ""); kept {
			t.Error("a list is kept for more than a day")
		}
	})
}

func TestNoFileTakesThePlaceOfAnother(t *testing.T) {
	leading(t, func(t *testing.T, w *world) {
		w.release("1", w.file("a.deb", "1", "a"))
		w.release("2", w.file("a.deb", "2", "a"), w.file("b.deb", "2", "for another distribution"))
		listed := w.expect("2 1").packages(Stable)

		late := w.file("late.deb", "9", "added to an old release")
		late.Late = true
		w.list.Releases[0].Files = append(w.list.Releases[0].Files, late)
		w.release("3", w.file("a.deb", "2", "its version was forgotten"))
		assert.Equal(t, listed, w.expect("2 1").packages(Stable), "stable packages")

		w.list.Releases = w.list.Releases[:2]
		w.list.Releases[1].Files[0].Replaced = time.Now()
		w.expect("1")
	})
}

func TestClientsGetSignedListsOfEachSuite(t *testing.T) {
	leading(t, func(t *testing.T, w *world) {
		w.release("1", w.file("a.deb", "1", "a"), releases.File{Name: "a.rpm"})
		w.release("2-rc1", w.file("a.deb", "2~rc1", "a"))
		x := w.expect("1 2~rc1")
		for suite, want := range map[string]struct{ version, sourcesFile, suites string }{
			Stable: {version: "1", sourcesFile: "acme.sources", suites: "stable/"},
			Next:   {version: "2~rc1", sourcesFile: "next/any.sources", suites: "stable/ next/"},
		} {
			sources, _ := x.File(want.sourcesFile, "https://get.test/apt")
			fields, keys, _ := strings.Cut(sources, "Signed-By:\n ")
			trusted, _ := openpgp.ReadArmoredKeyRing(strings.NewReader(strings.NewReplacer("\n .\n ", "\n\n", "\n ", "\n").Replace(keys)))
			assert.Equal(t, "Types: deb\nURIs: https://get.test/apt\nSuites: "+want.suites+"\n", fields, "fields of %s", want.sourcesFile)
			assert.Len(t, trusted, 2, "keys in %s:\n%s", want.sourcesFile, sources)
			assert.NotContains(t, keys, "\n \n", "blank line in the keys of %s", want.sourcesFile)

			list, _ := x.File(suite+"/Packages", "")
			byHash, _ := x.File(suite+"/by-hash/SHA256/"+digest(list), "")
			assert.Equal(t, list, byHash, "%s: list fetched by its hash", suite)
			assert.Equal(t, 1, strings.Count(list, "Package:"), "%s: packages in the list:\n%s", suite, list)
			assert.Contains(t, list, "Version: "+want.version+"\n", suite)

			signed, _ := x.File(suite+"/InRelease", "")
			block, _ := clearsign.Decode([]byte(signed))
			text := fmt.Sprintf("Suite: %s\nCodename: %[1]s\nDate: %s\nAcquire-By-Hash: yes\nSHA256:\n %s %d Packages", suite, x.Date.Format(time.RFC1123), digest(list), len(list))
			_, err := block.VerifySignature(trusted, nil)
			require.NoError(t, err, "%s: signature of InRelease:\n%s", suite, signed)
			assert.Equal(t, text, strings.TrimSpace(string(block.Plaintext)), "%s: signed text of InRelease", suite)
		}
		if _, ok := x.File("stable/a.sources", ""); ok {
			t.Error("a suite has a .sources file")
		}
		w.pause(time.Hour)
		if w.expect("1 2~rc1") != x {
			t.Error("the next leader has signed the same index again")
		}
		if w.newKeys(); w.expect("1 2~rc1").Keys == x.Keys {
			t.Error("new clients don't get the new spare key")
		}
	})
}

func TestDateFollowsTheSlowerClockAndNeverGoesBack(t *testing.T) {
	leading(t, func(t *testing.T, w *world) {
		var versions string
		var last time.Time
		for i, step := range []struct{ skew, age time.Duration }{{-5 * time.Hour, 29 * time.Hour}, {5 * time.Hour, 24 * time.Hour}, {-5 * time.Hour, 24 * time.Hour}} {
			w.skew.Store(int64(step.skew))
			versions = strings.TrimSpace(fmt.Sprint(i, " ", versions))
			w.release(fmt.Sprint(i), w.file("a.deb", fmt.Sprint(i), "a"))
			date := w.expect(versions).Date
			assert.Equal(t, step.age, time.Since(date).Truncate(time.Minute), "the host's clock is off by %s: age of the index", step.skew)
			assert.True(t, date.After(last), "the host's clock is off by %s: the date %s must be after %s", step.skew, date, last)

			last = date
		}
	})
}

func TestFilesOfANewReleaseAppearTogether(t *testing.T) {
	leading(t, func(t *testing.T, w *world) {
		w.release("1", w.file("a.deb", "1", "a"))
		w.release("2", w.file("a.deb", "2", "a"))
		w.release("nightly", w.file("a.deb", "9", "a"))
		r := &w.list.Releases[1]
		r.Uploading = true
		w.expect("1")

		broken := w.file("b.deb", "2.1", "b")
		content, _ := w.files.Swap(broken.SHA256, errors.New("the host is down"))
		r.Uploading, r.Files = false, append(r.Files, broken)
		entries := w.expect("1").Entries
		assert.Equal(t, "its release waits for b.deb", entries[0].Omitted, "why the readable file is omitted")
		assert.Equal(t, "it can't be read: the host is down", entries[1].Omitted, "why b.deb is omitted")

		w.files.Store(broken.SHA256, content)
		time.Sleep(9 * time.Minute)
		w.expect("1")
		time.Sleep(2 * time.Minute)
		w.expect("2 2.1 1")

		// What clients have seen stays, and isn't read again.
		w.files.Clear()
		w.files.Store("invalid", []byte("<html>"))
		w.files.Store("fails", errors.New("the host is down"))
		r.Files = append(r.Files, releases.File{Name: "c.deb", SHA256: "invalid"}, releases.File{Name: "d.deb", SHA256: "fails"}, releases.File{Name: "e.deb", SHA256: "hangs"})
		w.pause(time.Minute)
		entries = w.expect("2 2.1 1").Entries
		assert.Equal(t, "it is not a Debian package", entries[2].Omitted, "why c.deb is omitted")
	})
}

// leaveUnused lets one leader find the indexes unused before and after d, without the thousands of rounds in between.
func (w *world) leaveUnused(d time.Duration) {
	w.stop()
	defer w.run()

	leader := &Builder{Repositories: w.Repositories, Term: 1}
	leader.round(w.t.Context(), w.catalog.View())
	time.Sleep(d)
	leader.round(w.t.Context(), w.catalog.View())
}

func TestOnlyUnusedIndexesAreDeletedAfter90Days(t *testing.T) {
	leading(t, func(t *testing.T, w *world) {
		w.release("1", w.file("a.deb", "1", "a"))
		w.expect("1")
		w.pause(100 * 24 * time.Hour)
		w.files.Clear() // so that it can't be made again
		w.expect("1")
		w.newKeys()
		w.expect("1")
		p := *w.catalog.View().Package("p")
		p.Apt = false
		w.apply(catalog.Op{Package: &p})
		w.leaveUnused(89 * 24 * time.Hour)
		w.expect("1")
		w.leaveUnused(2 * 24 * time.Hour)
		w.expect("")
	})
}

func TestOldIndexSurvivesABriefMistakeInItsPackage(t *testing.T) {
	leading(t, func(t *testing.T, w *world) {
		w.release("1", w.file("a.deb", "1", "a"))
		w.expect("1")
		w.pause(100 * 24 * time.Hour)

		p := *w.catalog.View().Package("p")
		p.Apt = false
		w.apply(catalog.Op{Package: &p})
		w.leaveUnused(23 * time.Hour)

		w.expect("1")
	})
}

func TestOnlyKeysThatClientsKeepAcceptingSign(t *testing.T) {
	w := newWorld(t)
	key := func(config packet.Config, passphrase string) string {
		e, err := openpgp.NewEntity("own", "", "", &config)
		if err == nil && passphrase != "" {
			err = e.EncryptPrivateKeys([]byte(passphrase), nil)
		}
		text, failed := armored(openpgp.PrivateKeyType, func(w io.Writer) error { return e.SerializePrivateWithoutSigning(w, nil) })
		err = errors.Join(err, failed)
		require.NoError(t, err)
		return text
	}
	ed := packet.Config{Algorithm: packet.PubKeyAlgoEdDSA, DefaultHash: crypto.SHA256}
	change := func(c KeyChange) (k Keys, spare string, err error) {
		c.Owner = "acme"
		op, spare, err := w.ChangeKeys(c)
		if err == nil {
			w.apply(op)
			k, err = w.Keys("acme")
		}
		return k, spare, err
	}
	own, spare, err := change(KeyChange{Key: key(packet.Config{RSABits: 2048}, "")})
	require.NoError(t, err)
	for name, c := range map[string]KeyChange{
		"not the spare one": {Key: key(ed, "")},
		"public":            {Key: own.Public, Force: true},
		"a passphrase":      {Key: key(ed, "secret"), Force: true},
		"it expires":        {Key: key(packet.Config{Algorithm: ed.Algorithm, KeyLifetimeSecs: 1e8}, ""), Force: true},
		"two keys":          {Key: own.Public + own.Public, Force: true},
		"weak":              {Key: key(packet.Config{RSABits: 1024}, ""), Force: true},
		"ECDSA":             {Key: key(packet.Config{Algorithm: packet.PubKeyAlgoECDSA, Curve: packet.CurveNistP256}, ""), Force: true},
		"version 6":         {Key: key(packet.Config{Algorithm: packet.PubKeyAlgoEd25519, V6Keys: true}, ""), Force: true},
	} {
		_, _, err := change(c)
		assert.ErrorAs(t, err, new(releases.Refusal), "the key must be refused: %s", name)
	}
	stale, _, _ := w.ChangeKeys(KeyChange{Owner: "acme", Key: spare})
	replaced, _, err := change(KeyChange{Key: spare})
	require.NoError(t, err, "changing to the spare key")
	require.NotContains(t, own.Private, spare, "the spare private key was stored")

	if result, _ := w.catalog.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true}, stale)); result.Err() == nil {
		t.Error("of two changes at once, the second has replaced the spare key of the first")
	}
	trusted, _ := openpgp.ReadArmoredKeyRing(strings.NewReader(own.Public))
	if slices.ContainsFunc(trusted, func(e *openpgp.Entity) bool { return e.PrivateKey != nil }) {
		t.Error("clients get a private key")
	}
	for _, k := range []Keys{own, replaced} {
		private, _ := w.signer(k)
		signed, _ := w.format.signList(&list{suite: Stable}, epoch, private)
		block, _ := clearsign.Decode([]byte(signed))
		signer, err := block.VerifySignature(trusted, nil)
		require.NoError(t, err, "the first clients don't accept %s", k.Signing)
		assert.Equal(t, k.Signing, fmt.Sprintf("%X", signer.PrimaryKey.Fingerprint), "fingerprint of the signer")
	}
	again, _, err := change(KeyChange{Force: true})
	require.NoError(t, err, "a new spare key")
	assert.Equal(t, replaced.Signing, again.Signing, "a new spare key must not change the signing key")
	assert.NotEqual(t, replaced.Spare, again.Spare, "the spare key wasn't replaced")
}

func TestOtherPackagesAndArchitecturesAreNoDuplicates(t *testing.T) {
	leading(t, func(t *testing.T, w *world) {
		other := func(name, version, arch string, late bool) releases.File {
			f := w.fileWith(name+"_"+arch+".deb", "Package: "+name+"\nVersion: "+version+"\nArchitecture: "+arch)
			f.Late = late
			return f
		}
		w.release("1", w.file("a.deb", "1", "a"), other("rocket", "1", "arm64", false), other("tools", "1", "all", false),
			other("rocket", "1.1", "amd64", true), other("docs", "1.2", "all", true))
		for v := range strings.FieldsSeq("2 3 4 5 6") {
			w.release(v, releases.File{Name: "a.rpm"})
		}
		w.expect("1 1 1 1.2 1.1")
	})
}

func TestEachProductKeepsItsOwnVersions(t *testing.T) {
	leading(t, func(t *testing.T, w *world) {
		p := *w.catalog.View().Package("p")
		p.Routes = []catalog.Route{{ID: "r", Kind: catalog.TemplateRoute, IncomingPath: "/{version}/{file}", OutgoingURL: new("https://host.test/acme/rocket/releases/download/{version}/{file}")}}
		w.apply(catalog.Op{Package: &p})
		for v := range strings.FieldsSeq("2 3 4 5 6 7") {
			w.release(v, w.file("a.deb", v, "a"))
		}
		w.list.Releases = append(w.list.Releases, releases.Release{Tag: "agent-1.0", Files: []releases.File{w.file("a.deb", "1", "a")}})
		w.expect("7 6 5 4 3 2 1")
	})
}

func TestEachOwnerAndDomainHasItsOwnIndex(t *testing.T) {
	leading(t, func(t *testing.T, w *world) {
		own, theirs := *w.catalog.View().Package("p"), *w.catalog.View().Package("p")
		own.ID, own.Name, own.Domains = "own", "own", []catalog.PackageDomain{{ID: "pd", Name: "get.acme.test"}}
		theirs.ID, theirs.Owner = "theirs", "orbit"
		own.Routes, theirs.Routes = slices.Clone(own.Routes), slices.Clone(theirs.Routes)
		own.Routes[0].ID, own.Routes[0].IncomingPath, theirs.Routes[0].ID = "r2", "/own/{version}/{file}", "r3"
		w.apply(catalog.Op{Domain: &catalog.Domain{ID: "d", Owner: "acme", Name: "get.acme.test", State: catalog.Asserted}})
		w.apply(catalog.Op{Organization: &catalog.Organization{ID: "other", Name: "orbit"}}, catalog.Op{Package: &own}, catalog.Op{Package: &theirs})
		w.release("1", w.file("a.deb", "1", "a"))
		w.expect("1")
		x, err := w.Index("acme", "get.acme.test")
		require.NoError(t, err, "index of the domain")
		require.Len(t, x.Entries, 1, "entries in the index of the domain")
		assert.Equal(t, "own", x.Entries[0].PackageID, "package in the index of the domain")

		x, err = w.Index("orbit", "")
		require.NoError(t, err, "index of an owner without keys")
		assert.True(t, x.Date.IsZero(), "an owner without keys has an index dated %s", x.Date)
	})
}

func TestLateFileThatCannotBeReadHoldsNothingBackAndFormerListsStay(t *testing.T) {
	leading(t, func(t *testing.T, w *world) {
		w.files.Store("fails", errors.New("the host is down"))
		w.release("1", w.file("a.deb", "1", "a"), releases.File{Name: "b.deb", SHA256: "fails", Late: true})
		lists := []string{w.expect("1").packages(Stable)}
		for _, want := range []string{"2 1", "3 2 1"} {
			w.release(want[:1], w.file("a.deb", want[:1], "a"))
			x := w.expect(want)
			for _, list := range lists {
				if got, _ := x.File("stable/by-hash/SHA256/"+digest(list), ""); got != list {
					t.Errorf("%s: a former list is %q", want, got)
				}
			}
			lists = append(lists, x.packages(Stable))
		}
	})
}
