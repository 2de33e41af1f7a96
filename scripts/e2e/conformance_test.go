package e2e

import (
	"bufio"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// The conformance suite of the distribution specification must not find more problems through the
// gateway than at the registry itself. It runs the pull and content discovery workflows for a
// renamed image.
func TestConformanceSuite(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "docker-registry")
	suite, err := harness.LookPath("conformance")
	if err != nil {
		t.Skip("runs in make e2e-full: it needs the suite, which make conformance builds")
	}
	for name, reg := range map[string]*harness.Registry{
		"without authentication": harness.StartRegistry(t, harness.RegistryOptions{}),
		"with tokens":            startRegistry(t),
	} {
		t.Run(name, func(t *testing.T) {
			data := conformanceData(t, reg)
			n := harness.StartNode(t)
			n.Apply(fmt.Sprintf(`
organizations: [{name: acme}]
packages:
  - {owner: acme, name: rocket, type: docker, image: "%s/acme/rocket-skates", public_name: deep/er/rocket, plain_http: true, always_proxy: true, domains: [localhost]}
`, reg.Address))
			_, port, _ := strings.Cut(n.Gateway, ":")
			direct := runConformanceSuite(t, suite, reg.Address, "acme/rocket-skates", data)
			viaGateway := runConformanceSuite(t, suite, "localhost:"+port, "deep/er/rocket", data)
			// This registry doesn't support referrers and fails for one kind of invalid digest. The
			// gateway may do better, but not worse.
			passed := 0
			for _, test := range slices.Sorted(maps.Keys(viaGateway)) {
				status := viaGateway[test]
				if status == "Pass" {
					passed++
				}
				if direct[test] != status && status != "Pass" {
					t.Errorf("%s: got %q through the gateway, want %q as at the registry", test, status, direct[test])
				} else if status == "FAIL" {
					t.Logf("%s also fails at the registry", test)
				}
			}
			for test := range direct {
				if _, ran := viaGateway[test]; !ran {
					t.Errorf("%s did not run through the gateway", test)
				}
			}
			t.Logf("%d of %d tests passed; the others write, or also fail at the registry", passed, len(viaGateway))
			if passed < 10 {
				t.Errorf("only %d tests passed, want at least 10", passed)
			}
		})
	}
}

// conformanceData pushes images to a repository and returns the suite's variables that describe
// them.
func conformanceData(t *testing.T, reg *harness.Registry) []string {
	t.Helper()
	index := harness.NewIndex(t, harness.OCIFormat)
	image := harness.NewImage(t, harness.OCIFormat, "amd64")
	digest := reg.Push(t, "acme/rocket-skates", "1.2", index)
	single := reg.Push(t, "acme/rocket-skates", "single", image)
	size, err := image.Size()
	require.NoError(t, err)
	hash, err := image.Digest()
	require.NoError(t, err)
	mediaType, err := image.MediaType()
	require.NoError(t, err)
	signature, ok := mutate.Subject(harness.NewImage(t, harness.OCIFormat, "arm64"), v1.Descriptor{MediaType: mediaType, Digest: hash, Size: size}).(v1.Image)
	if !ok {
		t.Fatal("mutate.Subject didn't return an image")
	}
	reg.Push(t, "acme/rocket-skates", "signature", signature)
	config, err := image.ConfigName()
	require.NoError(t, err)
	layers, err := image.Layers()
	require.NoError(t, err)
	blobs := []string{config.String()}
	for _, layer := range layers {
		of, err := layer.Digest()
		require.NoError(t, err)
		blobs = append(blobs, of.String())
	}
	return []string{
		"OCI_RO_DATA_TAGS=1.2 single signature",
		"OCI_RO_DATA_MANIFESTS=" + digest + " " + single,
		"OCI_RO_DATA_BLOBS=" + strings.Join(blobs, " "),
		"OCI_RO_DATA_REFERRERS=" + single,
	}
}

// runConformanceSuite runs the suite's read-only tests and returns their results.
func runConformanceSuite(t *testing.T, suite, registry, repository string, data []string) map[string]string {
	t.Helper()
	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), suite)
	cmd.Dir = dir
	cmd.Env = append(append(os.Environ(), data...),
		"OCI_RESULTS_DIR="+dir, "OCI_REGISTRY="+registry, "OCI_TLS=disabled", "OCI_REPO1="+repository,
		"OCI_VERSION=1.1", "OCI_API_PUSH=false", "OCI_API_BLOBS_DELETE=false", "OCI_API_MANIFESTS_DELETE=false", "OCI_API_TAGS_DELETE=false")
	out, _ := cmd.CombinedOutput() // it exits with an error if any test fails
	statuses := make(map[string]string)
	line := regexp.MustCompile(`^\s*(\S.*): (Pass|FAIL|Skip|Disabled|Error|Unknown)\s*$`)
	for s := bufio.NewScanner(strings.NewReader(string(out))); s.Scan(); {
		if m := line.FindStringSubmatch(s.Text()); m != nil {
			statuses[strings.ReplaceAll(m[1], repository, "REPOSITORY")] = m[2]
		}
	}
	if len(statuses) == 0 {
		t.Fatalf("no results in the output of the suite:\n%s", out)
	}
	return statuses
}
