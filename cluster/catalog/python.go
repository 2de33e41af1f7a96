package catalog

import (
	"errors"
	"slices"
	"strings"
	"time"
	"unique"
)

// PyPI is the default index, for Python packages that name no index and list no files.
const PyPI = "https://pypi.org/simple/"

// PythonProject is a project in a package index (PEP 503).
type PythonProject struct {
	Project string `json:"project"` // normalized by PEP 503

	// RepositoryURL is the simple index of the origin, with a trailing slash. The project's page is
	// RepositoryURL + Project + "/". If it is empty, only Files are served.
	RepositoryURL   string       `json:"repository_url,omitempty"`
	FailoverIndexes []string     `json:"failover_indexes,omitempty"`
	Mirrors         []Mirror     `json:"mirrors,omitempty"` // indexes for certain clients; since format 3
	Files           []PythonFile `json:"files,omitempty"`
	PlainHTTP       bool         `json:"plain_http,omitempty"` // RepositoryURL may be http; only operators may set it
}

// Indexes returns the URLs of all package indexes, in this order: the main index, the failover indexes, the mirrors. It returns
// nil if only Files are served.
func (p *PythonProject) Indexes() []string {
	if p.RepositoryURL == "" {
		return nil
	}
	return originsOf(p.RepositoryURL, p.FailoverIndexes, p.Mirrors)
}

// PythonFile is a distribution file that is not in the origin's index.
type PythonFile struct {
	FileName       string `json:"file_name"`
	Version        string `json:"version"`
	URL            string `json:"url"`
	HashType       string `json:"hash_type,omitempty"` // as in the fragment of a simple index: "sha256"
	Hash           string `json:"hash,omitempty"`      // hex
	GPGSig         *bool  `json:"gpg_sig,omitempty"`
	RequiresPython string `json:"requires_python,omitempty"`
	Domain         string `json:"domain,omitempty"` // one of the package's domains; default: all

	// UploadTime is when the file was published, as returned by [CanonicalTime]. Installers can ignore
	// files that are too new. Since format 4.
	UploadTime string `json:"upload_time,omitempty"`
}

// CanonicalTime returns a time in the form that package indexes use (PEP 700): in UTC, as in
// 2026-11-30T09:05:00Z. Without an offset, s is in UTC.
func CanonicalTime(s string) (string, error) {
	for _, layout := range []string{time.RFC3339, "2006-01-02 15:04:05Z07:00", time.DateTime, "2006-01-02T15:04:05", time.DateOnly} {
		if t, err := time.Parse(layout, s); err == nil {
			return t.UTC().Truncate(time.Microsecond).Format(time.RFC3339Nano), nil
		}
	}
	return "", errors.New("is not a time such as 2026-11-30T09:05:00Z")
}

// NormalizePythonProject returns the normalized name of a project (PEP 503): lower case, with "-"
// instead of each sequence of "-", "_" and ".".
func NormalizePythonProject(name string) string {
	var b strings.Builder
	separated := false
	for _, r := range strings.ToLower(name) {
		if r == '-' || r == '_' || r == '.' {
			separated = true
			continue
		}

		if separated {
			b.WriteByte('-')
			separated = false
		}
		b.WriteRune(r)
	}
	if separated {
		b.WriteByte('-')
	}
	return b.String()
}

// isPythonProject checks a name by PEP 508: ASCII letters and digits, with ".",
// "_" and "-" inside.
func isPythonProject(s string) bool { return isPlainWord(s, "._-") && isAlphanumeric(s[len(s)-1]) }

// checked checks the project and returns a copy to store.
func (p *PythonProject) checked(c *checker, pkg, before *Package) *PythonProject {
	project := *p
	normal := NormalizePythonProject(p.Project)
	switch {
	case len(p.Project) > MaxNameBytes || !isPythonProject(p.Project):
		c.fail("index.project", CodeInvalidPythonProject,
			"%s is not a project name; use letters and digits, with \".\", \"_\" and \"-\" between them (PEP 508)", quoted(p.Project))
	case normal != p.Project:
		c.fail("index.project", CodeInvalidPythonProject, "must be normalized (PEP 503); use %s", quoted(normal))
	case p.Project == pkg.Name:
		project.Project = pkg.Name // share the memory
	}

	wasPlain := before != nil && before.Index != nil && before.Index.PlainHTTP
	c.operatorOnly("index.plain_http", p.PlainHTTP && !wasPlain)
	if p.RepositoryURL != "" {
		project.RepositoryURL = c.indexURL("index.repository_url", p.RepositoryURL, p.PlainHTTP)
	} else if len(p.Files) == 0 {
		c.fail("index.repository_url", CodeRepositoryURLInvalid, "must be the URL of the origin's simple index, such as https://pypi.org/simple/, unless files are listed")
	}

	if c.count("index.failover_indexes", len(p.FailoverIndexes), MaxFailovers, "failover indexes", "remove some") {
		project.FailoverIndexes = slices.Clone(p.FailoverIndexes)
		for i, u := range p.FailoverIndexes {
			project.FailoverIndexes[i] = c.indexURL(at("index.failover_indexes", i, ""), u, p.PlainHTTP)
		}
	}
	if p.RepositoryURL == "" && len(p.FailoverIndexes) > 0 {
		c.fail("index.failover_indexes", CodeRepositoryURLInvalid, "requires repository_url")
	}

	if p.RepositoryURL == "" && len(p.Mirrors) > 0 {
		c.fail("index.mirrors", CodeRepositoryURLInvalid, "requires repository_url, for other clients")
	}
	project.Mirrors = c.mirrors("index.mirrors", p.Mirrors, func(field, u string) string { return c.indexURL(field, u, p.PlainHTTP) })

	project.Files = c.pythonFiles(p.Files, pkg)
	return &project
}

// pythonFiles checks the files of a package's project, and returns a copy to store.
func (c *checker) pythonFiles(given []PythonFile, pkg *Package) []PythonFile {
	if !c.count("index.files", len(given), MaxPythonFiles, "files", "remove old ones, or serve them from a package index with repository_url") {
		return given
	}

	type fileKey struct{ domain, name string }
	seen := make(map[fileKey]bool)
	files := slices.Clone(given)
	for i := range files {
		f := &files[i]
		f.Domain = pkg.onDomain(c, at("index.files", i, "domain"), f.Domain)
		f.check(c, i)

		key := fileKey{f.Domain, f.FileName}
		if seen[key] {
			c.fail(at("index.files", i, "file_name"), CodeDuplicate, "%s is listed twice", quoted(f.FileName))
		}
		seen[key] = true
	}
	return files
}

// indexURL checks the URL of a simple index.
func (c *checker) indexURL(field, s string, plainHTTP bool) string {
	if !c.text(field, s, MaxURLBytes) {
		return s
	}
	if err := checkURL(s, "https", "http"); err != nil {
		c.fail(field, CodeRepositoryURLInvalid, "%s; use a URL such as https://pypi.org/simple/", err)
		return s
	}

	if !plainHTTP && !strings.HasPrefix(strings.ToLower(s), "https:") {
		c.fail(field, CodeRepositoryURLNotHTTPS, "must start with https://, unless an operator allows plain HTTP")
	}
	if strings.ContainsAny(s, "?#{}") {
		c.fail(field, CodeRepositoryURLInvalid, "must not have a query, a fragment or variables")
	} else if !strings.HasSuffix(s, "/") {
		c.fail(field, CodeRepositoryURLNoTrailing, "must end with \"/\"; use %s/", printable(s))
	}
	return unique.Make(s).Value() // share the memory, because most projects use a few indexes
}

// hashBytes maps the hash algorithms that an index may use to the length of their hashes in bytes. The names
// come from Python's hashlib.
var hashBytes = map[string]int{
	"md5": 16, "sha1": 20, "sha224": 28, "sha256": 32, "sha384": 48, "sha512": 64,
	"sha3_224": 28, "sha3_256": 32, "sha3_384": 48, "sha3_512": 64, "blake2b": 64, "blake2s": 32,
}

func (f *PythonFile) check(c *checker, i int) {
	field := func(name string) string { return at("index.files", i, name) }
	if c.required(field("file_name"), f.FileName, MaxNameBytes) && strings.ContainsAny(f.FileName, "/\\?# \"<>") {
		c.fail(field("file_name"), CodeFileNameInvalid, "%s is not the file name of a distribution", quoted(f.FileName))
	}
	c.required(field("version"), f.Version, MaxNameBytes)
	c.text(field("requires_python"), f.RequiresPython, MaxNameBytes)

	if c.text(field("url"), f.URL, MaxURLBytes) {
		if err := checkURL(f.URL, "https", "http"); err != nil {
			c.fail(field("url"), CodeFileURLInvalid, "%s", err)
		}
	}

	if f.UploadTime != "" {
		uploaded, err := CanonicalTime(f.UploadTime)
		if err != nil {
			c.fail(field("upload_time"), CodeOperationInvalid, "%s", err)
		}
		f.UploadTime = uploaded
	}

	if f.HashType == "" && f.Hash == "" {
		return
	}
	n, known := hashBytes[f.HashType]
	switch {
	case !known:
		c.fail(field("hash_type"), CodeHashInvalid, "%s is not a supported hash; use sha256", quoted(f.HashType))
	case !isHex(f.Hash, n):
		c.fail(field("hash"), CodeHashInvalid, "must be a %s hash in %d lower-case hex digits", f.HashType, 2*n)
	default:
		f.HashType = unique.Make(f.HashType).Value()
	}
}
