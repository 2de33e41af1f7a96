package repository

import (
	"encoding/binary"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/sassoftware/go-rpmutils"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases"
)

// tags maps the tag numbers of an RPM header to their values. A value is a list of numbers, or texts with "|" between them.
type tags map[int]any

func (h tags) bytes() []byte {
	var index []uint32
	var values []byte
	for _, tag := range slices.Sorted(maps.Keys(h)) {
		switch v := h[tag].(type) {
		case string:
			index = append(index, uint32(tag), rpmutils.RPM_STRING_ARRAY_TYPE, uint32(len(values)), uint32(strings.Count(v, "|")+1))
			values = append(values, strings.ReplaceAll(v+"|", "|", "\x00")...)
		case []uint32:
			index = append(index, uint32(tag), rpmutils.RPM_INT32_TYPE, uint32(len(values)), uint32(len(v)))
			values, _ = binary.Append(values, binary.BigEndian, v)
		}
	}

	start, _ := binary.Append(nil, binary.BigEndian, append([]uint32{0x8eade801, 0, uint32(len(h)), uint32(len(values))}, index...))
	return append(start, values...)
}

// rpmWith returns the headers of rocket-1.0-1.x86_64, with some tags changed. Real packages are tested in scripts/e2e.
func rpmWith(changed tags) []byte {
	all := tags{rpmutils.NAME: "rocket", rpmutils.VERSION: "1.0", rpmutils.RELEASE: "1", rpmutils.ARCH: "x86_64"}
	maps.Copy(all, changed)
	return slices.Concat([]byte(rpmMagic), make([]byte, leadSize-len(rpmMagic)), tags{}.bytes(), all.bytes())
}

func TestHeadersDescribeOnlyTheirOwnFile(t *testing.T) {
	manyFiles := tags{
		rpmutils.DIRNAMES: "/usr/share/|/usr/bin/", rpmutils.BASENAMES: "needed|" + strings.Repeat("x|", fewFiles) + "rocket",
		rpmutils.DIRINDEXES:  append(make([]uint32, fewFiles+1), 1),
		rpmutils.REQUIRENAME: "/usr/share/needed", rpmutils.REQUIREVERSION: "", rpmutils.REQUIREFLAGS: []uint32{0},
	}
	requires := tags{
		rpmutils.REQUIRENAME: "rpmlib(FileDigests)|fuel|(a >= 1 or b)", rpmutils.REQUIREVERSION: "4.6|2:1.4-1.el9|",
		rpmutils.REQUIREFLAGS: []uint32{less | equal, greater | equal | rpmutils.RPMSENSE_SCRIPT_PRE, 0},
	}

	for _, c := range []struct {
		file []byte
		want string
	}{
		{rpmWith(nil), `<version epoch="0" ver="1.0" rel="1">`},
		{rpmWith(tags{rpmutils.EPOCH: []uint32{2}}), `<version epoch="2" ver="1.0" rel="1">`},
		{rpmWith(tags{rpmutils.VERSION: "2.0~rc1^git"}), `href="pool/sum/rocket-2.0_rc1_git-1.x86_64.rpm"`},
		{rpmWith(tags{rpmutils.SUMMARY: "</package>\n\x01\xff|übersetzt"}), "<summary>&lt;/package&gt;&#xA;\uFFFD\uFFFD</summary>"},
		{rpmWith(requires), `<rpm:requires><rpm:entry name="fuel" flags="GE" epoch="2" ver="1.4" rel="1.el9" pre="1"></rpm:entry><rpm:entry name="(a &gt;= 1 or b)">`},
		{rpmWith(manyFiles), "</rpm:requires><file>/usr/share/needed</file><file>/usr/bin/rocket</file></format>"},
		{rpmWith(tags{rpmutils.NAME: "../x"}), "must begin with a letter"},
		{rpmWith(tags{rpmutils.REQUIRENAME: "a"}), "is damaged"},
		{rpmWith(tags{rpmutils.BASENAMES: "a", rpmutils.DIRINDEXES: []uint32{7}}), "is damaged"},
		{rpmWith(tags{rpmutils.ARCH: "amd64"}), "such as x86_64"},
		{rpmWith(nil)[:150], "is damaged"},
		{rpmWith(tags{rpmutils.DESCRIPTION: strings.Repeat("x", maxHead)}), "larger than 4 MiB"},
		{[]byte("<html>"), "not an rpm package"},
	} {
		var h head
		h.Write(c.file)
		if got := (rpm{}).read(&h, "sum"); !strings.Contains(got.Stanza+got.Invalid, c.want) {
			t.Errorf("result of reading the rpm header: got %+v, want Stanza or Invalid to contain %s", got, c.want)
		}
	}
}

func TestRPMsNameTheirDistribution(t *testing.T) {
	for _, c := range []struct{ file, version, want string }{
		{"rocket-1.0-1.x86_64.rpm", "1.0-1", ""},
		{"rocket_1.0_linux_386.rpm", "1.0-1", ""},
		{"rocket-1.0-1.gitfc42a1b.x86_64.rpm", "1.0-1.fc42a1b", ""},
		{"rocket-langpack-el-1.0.rpm", "1.0-1", ""},
		{"rocket.rpm", "2:1.0-1.el9_4", "el9"},
		{"rocket.rpm", "1.0-1.el7.centos", "el7"},
		{"rocket.rpm", "1.0-1.amzn2023.0.1", "amzn2023"},
		{"rocket.rpm", "1.0-lp156.2.1", "suse15"},
		{"Rocket-1.0-Fedora-42-x86_64.rpm", "1.0-1", "fc42"},
		{"rocket-1.0-opensuse-leap-15.6.rpm", "1.0-1", "suse15"},
		{"rocket-rhel93-x86_64-1.0.rpm", "1.0-1", "el9"},
		{"rocket.rpm", "1.0-1.el10", "el10"},
		{"rocket-1.0-opensuse-tumbleweed.rpm", "1.0-1", "tumbleweed"},
		{"rocket-fedora-1.0.rpm", "1.0-1", "fc"},
	} {
		if got := (rpm{}).builtFor(c.file, Content{Name: "rocket", Version: c.version}); got != c.want {
			t.Errorf("%s with %s: got %q, want %q", c.file, c.version, got, c.want)
		}
	}
}

func (w *world) rpmFile(version, release string) releases.File {
	content := rpmWith(tags{rpmutils.VERSION: version, rpmutils.RELEASE: release, rpmutils.DESCRIPTION: strings.Repeat("x", usualHead)})
	sum := digest(string(content))
	w.files.Store(sum, content)
	return releases.File{Name: "rocket-" + version + "-" + release + ".x86_64.rpm", SHA256: sum, URL: "https://host.test/files/" + sum}
}

var href = regexp.MustCompile(`href="([^"]+)"`)

// signedList returns the path of the list that a client finds in the folder of a suite, after it has checked the signature.
func signedList(t *testing.T, x *Index, folder string) string {
	t.Helper()
	file := func(path string) string { text, _ := x.File(path, ""); return text }

	keys, _ := openpgp.ReadArmoredKeyRing(strings.NewReader(file("acme.asc")))
	repomd, signature := file(folder+"repodata/repomd.xml"), file(folder+"repodata/repomd.xml.asc")
	if _, err := openpgp.CheckArmoredDetachedSignature(keys, strings.NewReader(repomd), strings.NewReader(signature), nil); err != nil {
		t.Fatalf("signature of %srepodata/repomd.xml: %v", folder, err)
	}
	return folder + href.FindStringSubmatch(repomd)[1]
}

func TestADistributionGetsItsOwnRPMsAndGeneralOnes(t *testing.T) {
	leading(t, func(t *testing.T, w *world) {
		w.stop()
		w.Repositories = New(w.store)[catalog.RPM]
		p := *w.catalog.View().Package("p")
		p.RPM = true
		w.apply(catalog.Op{Package: &p})
		w.newKeys()
		w.run()

		w.release("1", w.rpmFile("1", "1"), w.file("a.deb", "1", "a"), releases.File{Name: "rocket-1-1.src.rpm"})
		former := signedList(t, w.expect("1-1"), "el9/stable/")
		w.release("2", w.rpmFile("2", "1.el9"), w.rpmFile("2", "1.fc42"), w.rpmFile("2", "1.suse"))
		w.release("0.9", w.rpmFile("0.9", "1.el7"))
		x := w.expect("2-1.el9 2-1.fc42 2-1.suse 1-1 0.9-1.el7")

		for folder, want := range map[string]string{
			"": "1-1", "el10/": "2-1.el9 1-1", "fcrawhide/": "2-1.fc42 1-1", "el9.4/": "2-1.el9 1-1", "el7Server/": "1-1 0.9-1.el7",
			"fc42/": "2-1.fc42 1-1", "suse20261231/": "2-1.suse 1-1",
		} {
			list, _ := x.File(signedList(t, x, folder+"stable/"), "")

			var got []string
			for _, m := range href.FindAllStringSubmatch(list, -1) {
				file, ok := ParsePoolPath(catalog.RPM, "/rpm/"+folder+"stable/"+m[1])
				require.True(t, ok, "%s is not a valid pool path", m[1])
				assert.Equal(t, "rocket", file.Name, "package name in %s", m[1])

				_, version, _ := strings.Cut(strings.TrimSuffix(m[1], ".x86_64.rpm"), "rocket-")
				got = append(got, version)
			}
			if strings.Join(got, " ") != want {
				t.Errorf("%q gets %v, want %s", folder, got, want)
			}
		}

		list, _ := x.File(former, "")
		assert.Contains(t, former, digest(list), "the former list must match the digest in its path; got %.200q", list)

		if got := w.ranges.Load(); got != 2 {
			t.Errorf("the long header of the older file was read with %d ranges", got)
		}

		ofApt, _ := New(w.store)[catalog.Apt].Keys("acme")
		_, _, err := w.ChangeKeys(KeyChange{Owner: "acme", Key: ofApt.Private, Force: true})
		assert.ErrorContains(t, err, "RSA", "apt's key for rpm")
	})
}

func TestAnIndexWithoutSuccessorsKeepsItsGeneralRPMs(t *testing.T) {
	x := &Index{Entries: []Entry{{}, {BuiltFor: "el7"}}, Distributions: []string{"el7", otherDistribution}}
	if got := x.rpmListFor("el9/"); got != otherDistribution {
		t.Errorf("el9 gets the list of %s", got)
	}
}

func TestADistributionWithoutRPMsGetsThoseOfTheNearestOlderOne(t *testing.T) {
	for _, c := range []struct {
		name   string
		builds string            // as PACKAGE-VERSION-DISTRIBUTION, in the order of an index
		want   map[string]string // the stable builds, by folder
	}{
		{"never a newer one, or another family", "a-1-el8 a-1-el10 a-1-fc41", map[string]string{
			"el7": "", "el9": "a-1-el8", "rocky9.4": "a-1-el8", "el12": "a-1-el10", "fc40": "", "fc100": "a-1-fc41",
			"amzn2023": "", "suse15.6": "", "other": "", "unknown99": "",
		}},
		{"a rolling release is the newest", "a-1-suse15 a-1-suse42 a-1-amzn2 a-1-amzn2023", map[string]string{
			"suse16.0": "a-1-suse15", "suse20270101": "a-1-suse15", "tumbleweed": "a-1-suse15", "suse42.3": "a-1-suse42",
			"amznlatest": "a-1-amzn2023",
		}},
		{"Leap gets no build for Tumbleweed", "a-1-tumbleweed", map[string]string{"suse16.0": "", "suse20270101": "a-1-tumbleweed"}},
		{"a general build wins over an older one", "a-1- a-1-el7 a-1-fc a-1-fc41", map[string]string{
			"el7": "a-1-el7", "el8": "a-1-", "el10": "a-1-", "fc40": "a-1-fc", "fc41": "a-1-fc41", "fc44": "a-1-fc",
		}},
		{"each package falls back by itself", "a-1-el8 b-1-el9", map[string]string{"el8": "a-1-el8", "el9": "a-1-el8 b-1-el9"}},
		{"a dropped distribution keeps its version", "a-2-el8 a-1-el8 a-1-el9", map[string]string{"el9": "a-1-el9", "el10": "a-1-el9"}},
		{"a pre-release hides no release", "a-1-fc42 a-2rc-fc43", map[string]string{"fc43": "a-1-fc42", "fc45": "a-1-fc42"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var entries []Entry
			for build := range strings.FieldsSeq(c.builds) {
				parts := strings.Split(build, "-")
				e := Entry{Name: parts[0], Version: build, File: build, Suite: Stable, Tag: parts[1], BuiltFor: parts[2]}
				if strings.HasSuffix(e.Tag, "rc") {
					e.Suite = Next
				}
				entries = append(entries, e)
			}
			distribute(rpm{}, entries, newPrevious(nil))
			x := &Index{Entries: entries, Distributions: distributionsOf(rpm{}, entries)}

			for folder, want := range c.want {
				id := listID{x.rpmListFor(folder + "/"), Stable}
				var got []string
				for _, e := range entries {
					if e.isIn(id) {
						got = append(got, e.File)
					}
				}
				if strings.Join(got, " ") != want {
					t.Errorf("%s gets %v, want %q", folder, got, want)
				}
			}
		})
	}
}
