package document

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/unicode/norm"
	"pgregory.net/rapid"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestApplyingExportedEntriesChangesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newTestCatalog(t)
		w.store = drawCatalog(t)
		view := w.store.View()

		sections := map[string][]any{"packages": {}}
		for d := range view.Domains() {
			if !d.State.Serves() {
				sections["domains"] = append(sections["domains"], keysOf(&catalog.Domain{Owner: d.Owner, Name: d.Name, State: catalog.Pending, HSTS: d.HSTS}).asJSON())
			}
		}
		for p := range view.Packages() {
			sections["packages"] = append(sections["packages"], ExportEntry(view, p))
		}
		for x := range view.Pixels() {
			sections["pixels"] = append(sections["pixels"], ExportEntry(view, x))
		}
		for c := range view.Collections() {
			sections["collections"] = append(sections["collections"], ExportEntry(view, c))
		}

		file, err := json.Marshal(sections)
		require.NoError(t, err)
		if !norm.NFC.IsNormal(file) {
			t.Skip("reading a file normalizes its text")
		}
		w.applyUnchanged(string(file))
	})
}
