package document

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

const twoImages = `
owner: acme
organizations: [{name: acme}]
packages:
  - {name: compose, id: short, type: docker, image: r.example/acme/compose}
  - {name: docker/compose, id: long, type: docker, image: r.example/docker/compose}
`

func TestFileRefusesAWordWithTwoMeanings(t *testing.T) {
	const want = `use one of compose (the docker package "compose"), docker/docker/compose`
	for _, entry := range []string{
		"pixels: [{name: a, package: docker/compose}]",
		"exclusions: [{package: docker/compose, query: version=1}]",
		"exclusions: [{query: package=docker/compose}]",
	} {
		w := newTestCatalog(t)
		_, problems := w.plan(twoImages + entry)
		assertOneProblem(t, problems, want, entry+" with the packages in the file")

		w.apply(twoImages)
		_, problems = w.plan("owner: acme\n" + entry)
		assertOneProblem(t, problems, want, entry+" with the packages in the catalog")
	}
}

func TestFileAndExportCanNameEveryPackage(t *testing.T) {
	for word, want := range map[string]string{"compose": "short", "short": "short", "docker/docker/compose": "long", "long": "long"} {
		w := newTestCatalog(t)
		w.apply(twoImages + "pixels: [{name: a, id: x, package: " + word + "}]")
		assert.Equal(t, want, w.store.View().Pixel("x").PackageID, "package of %s", word)

		other := newTestCatalog(t)
		other.apply(w.export())
		assert.Equal(t, want, other.store.View().Pixel("x").PackageID, "package of %s after an export", word)
	}
}
