package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	catalogschema "github.com/tallygate/tallygate/cluster/catalog/document/schema"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
)

const onePixel = "pixels: [{owner: acme, name: docs}]"

func TestFilesThatApplySends(t *testing.T) {
	t.Chdir(t.TempDir())
	for path, content := range map[string]string{
		"a.yaml": onePixel, "b, c.yaml": onePixel,
		"flat/a.yaml": onePixel, "flat/b.YML": onePixel, "flat/c.json": `{"pixels": []}`, "flat/a.yaml.orig": onePixel, "flat/README.md": "# Our catalog",
		"flat/catalog.schema.json": catalogschema.JSON(), "flat/.gitlab-ci.yml": "stages: [apply]", "flat/.github/ci.yml": "on: push", "flat/docs/a.txt": "text",
		"nested/a.yaml": onePixel, "nested/eu/west/b.yaml": onePixel,
		"hidden/a.yaml": onePixel, "hidden/.b.yaml": onePixel,
		"misnamed/a.yaml": onePixel, "misnamed/b.yam": onePixel,
		"empty/a.yaml": onePixel, "empty/b.yaml": "\n",
		"header/a.yaml": onePixel, "header/b.yaml": "# generated\r\n--- # pixels\r\n",
		"linked/a.yaml": onePixel, "linked/#a.yaml#": onePixel, "linked/eu/README.md": "",
	} {
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	}

	require.NoError(t, os.Symlink("../../flat", "linked/eu/all"))

	// The node answers with the names of the files.
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		assert.NoError(t, err)
		io.WriteString(w, r.URL.Query().Get("name"))
		if r.URL.Query().Get("format") == wire.FilesFormat {
			files, err := wire.DecodeFiles(body, r.Header.Get("Content-Type"))
			assert.NoError(t, err)
			for _, file := range files {
				io.WriteString(w, file.Name+";")
			}
		}
	}))
	defer node.Close()

	for _, tt := range []struct {
		name, args, sent, says string
		code                   int
	}{
		{name: "one file", args: "-f|flat/a.yaml", sent: "a.yaml"},
		{name: "several", args: "-f|a.yaml|--file=b, c.yaml|-f|-", sent: "a.yaml;b, c.yaml;stdin;"},
		{name: "a folder", args: "-f|flat|--prune", sent: "flat/a.yaml;flat/b.YML;flat/c.json;"},
		{name: "a file that is named twice", args: "-f|./flat/c.json|-f|flat", sent: "./flat/c.json;flat/a.yaml;flat/b.YML;"},
		{name: "a subfolder", args: "-f|nested", sent: "a.yaml;", says: "skipped nested/eu/west/b.yaml"},
		{name: "a subfolder with prune", args: "-f|nested|--prune", code: exitRefused, says: "would delete the entries of nested/eu/west/b.yaml"},
		{name: "a subfolder that is named too", args: "-f|nested|-f|nested/eu/west|--prune", sent: "nested/a.yaml;nested/eu/west/b.yaml;"},
		{name: "a hidden file with prune", args: "-f|hidden|--prune", code: exitRefused, says: "hidden/.b.yaml"},
		{name: "a wrong extension with prune", args: "-f|misnamed|--prune", code: exitRefused, says: "misnamed/b.yam"},
		{name: "an empty file", args: "-f|empty", code: exitRefused, says: "empty/b.yaml: the file is empty"},
		{name: "only comments", args: "-f|header", sent: "header/a.yaml;header/b.yaml;"},
		{name: "only comments with prune", args: "-f|header|--prune", code: exitRefused, says: "header/b.yaml: the file has no entries, or only comments"},
		{name: "a link in a subfolder with prune", args: "-f|linked|--prune", code: exitRefused, says: "would delete the entries of linked/eu/all/a.yaml and 2 more;"},
		{name: "a folder without files", args: "-f|a.yaml|-f|flat/docs", code: exitRefused, says: "flat/docs has no catalog files"},
		{name: "a missing file", args: "-f|gone.yaml|-f|a.yaml", code: exitRefused, says: "gone.yaml"},
		{name: "a variable that isn't set", args: "-f||-f|a.yaml", code: exitUsage, says: "the path is empty"},
		{name: "several manifests", args: "-f|flat|--format|manifest", code: exitUsage, says: "a manifest is one file"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			code, stdout, stderr := runWithInput(t, onePixel, append([]string{"apply", "--addr", node.URL, "--token", "t"}, strings.Split(tt.args, "|")...)...)
			assert.Equal(t, tt.code, code, "exit code; stderr: %s", stderr)
			assert.Equal(t, tt.sent, stdout, "files")
			assert.Contains(t, stderr, tt.says, "stderr")
			if tt.says == "" {
				assert.Empty(t, stderr, "stderr")
			}
		})
	}
}

func TestANodeThatTakesOneFileIsExplained(t *testing.T) {
	node := httptest.NewServer(&api.Error{Status: http.StatusBadRequest, Title: `unknown format "catalog-files"`, Message: "use catalog or manifest"})
	defer node.Close()

	code, _, stderr := runWithInput(t, onePixel, "apply", "-f", "-", "-f", tempFile(t, "a.yaml", onePixel), "--addr", node.URL, "--token", "t")
	assert.Equal(t, exitRefused, code, "exit code")
	assert.Contains(t, stderr, "the node takes only one file; upgrade it")
}
