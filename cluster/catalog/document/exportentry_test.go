package document

import (
	"encoding/json"
	"testing"

	"pgregory.net/rapid"
)

func TestApplyingExportedEntriesChangesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newTestCatalog(t)
		w.store = drawCatalog(t)
		view := w.store.View()

		sections := map[string][]any{"packages": {}}
		for d := range view.Domains() {
			if !d.State.Serves() {
				sections["domains"] = append(sections["domains"], keysOf(d).asJSON())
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
		if err != nil {
			t.Fatal(err)
		}
		w.applyUnchanged(string(file))
	})
}
