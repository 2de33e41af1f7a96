package imageref

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const digest = "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

func TestParse(t *testing.T) {
	for text, want := range map[string]Image{
		"rocket":                            {"docker.io", "rocket", "", ""},
		"library/rocket":                    {"docker.io", "rocket", "", ""},
		"rocket:1.2":                        {"docker.io", "rocket", "1.2", ""},
		"acme/rocket":                       {"docker.io", "acme/rocket", "", ""},
		"docker.io/rocket":                  {"docker.io", "rocket", "", ""},
		"index.docker.io/acme/rocket":       {"docker.io", "acme/rocket", "", ""},
		"ghcr.io/acme/rocket:1.2@" + digest: {"ghcr.io", "acme/rocket", "1.2", digest},
		"GHCR.io/acme/rocket":               {"ghcr.io", "acme/rocket", "", ""},
		"ghcr.io/acme/deep/er@" + digest:    {"ghcr.io", "acme/deep/er", "", digest},
		"localhost:5000/x":                  {"localhost:5000", "x", "", ""},
		"localhost/x":                       {"localhost", "x", "", ""},
		"[::1]:5000/x":                      {"[::1]:5000", "x", "", ""},
		"helm pull oci://ghcr.io/acme/charts/rocket --version 1.2": {"ghcr.io", "acme/charts/rocket", "", ""},
		"helm install <release> oci://ghcr.io/acme/rocket:1.2":     {"ghcr.io", "acme/rocket", "1.2", ""},
		"docker pull rocket":                                       {"docker.io", "rocket", "", ""},
		"$ sudo docker pull ghcr.io/acme/rocket":                   {"ghcr.io", "acme/rocket", "", ""},
		"docker pull --platform linux/arm64 ghcr.io/acme/rocket:2": {"ghcr.io", "acme/rocket", "2", ""},
		"docker image pull -q quay.io/acme/rocket":                 {"quay.io", "acme/rocket", "", ""},
		"podman pull docker://quay.io/acme/rocket":                 {"quay.io", "acme/rocket", "", ""},
		"ctr images pull docker.io/library/rocket:1":               {"docker.io", "rocket", "1", ""},
		"  rocket\n":                                                            {"docker.io", "rocket", "", ""},
		`"ghcr.io/acme/rocket:1.2"`:                                             {"ghcr.io", "acme/rocket", "1.2", ""},
		"“ghcr.io/acme/rocket”":                                                 {"ghcr.io", "acme/rocket", "", ""},
		`"docker pull ghcr.io/acme/rocket"`:                                     {"ghcr.io", "acme/rocket", "", ""},
		"docker run --rm -it ghcr.io/acme/rocket:1.2 sh":                        {"ghcr.io", "acme/rocket", "1.2", ""},
		"docker run -d -p 80:80 acme/rocket":                                    {"docker.io", "acme/rocket", "", ""},
		"docker run -dp 80:80 -p81:81 acme/rocket serve --port 80":              {"docker.io", "acme/rocket", "", ""},
		"docker run -e 'A=b c' --name=x --gpus all quay.io/acme/rocket ls /":    {"quay.io", "acme/rocket", "", ""},
		"docker run \\\n  --volume /srv:/srv \\\n  acme/rocket:2 \\\n  migrate": {"docker.io", "acme/rocket", "2", ""},
		"docker --context far container run --init acme/rocket":                 {"docker.io", "acme/rocket", "", ""},
		"podman create --replace --name x -- acme/rocket":                       {"docker.io", "acme/rocket", "", ""},
		"skopeo copy docker://quay.io/acme/rocket:1 dir:/tmp/x":                 {"quay.io", "acme/rocket", "1", ""},
		"https://hub.docker.com/_/rocket":                                       {"docker.io", "rocket", "", ""},
		"https://hub.docker.com/r/acme/rocket/tags?page=1":                      {"docker.io", "acme/rocket", "", ""},
		"https://hub.docker.com/layers/acme/rocket/1.2/images":                  {"docker.io", "acme/rocket", "", ""},
		"docker run --warp=9 acme/rocket":                                       {"docker.io", "acme/rocket", "", ""},
		"ghcr.io/library/rocket":                                                {"ghcr.io", "library/rocket", "", ""},
		"hub.docker.com/r/acme/rocket":                                          {"docker.io", "acme/rocket", "", ""},
		"https://quay.io/repository/acme/rocket?tab=tags":                       {"quay.io", "acme/rocket", "", ""},
		"https://github.com/Acme/rocket-src/pkgs/container/rocket":              {"ghcr.io", "acme/rocket", "", ""},
	} {
		got, err := Parse(text)
		if assert.NoError(t, err, "Parse(%q)", text) {
			assert.Equal(t, want, got, "Parse(%q)", text)
		}
	}
}

func TestParseErrors(t *testing.T) {
	for text, want := range map[string]string{
		"":                              "empty",
		"$":                             "empty",
		"https://ghcr.io/acme/rocket":   "https://",
		"acme/Rocket":                   "lowercase",
		"npm install rocket":            "neither",
		"docker rm rocket":              "neither",
		"docker compose run rocket":     "neither",
		"docker network create rocket":  "neither",
		"docker run --warp 9 rocket":    "--warp",
		"docker run -e":                 "-e",
		"ghcr.io/acme/rocket$SUFFIX":    "",
		"ghcr.io/acme/rocket:$(date)":   "not a command",
		"rocket\nskates":                "several lines",
		"‘rocket":                       "not a command",
		"rocket skates":                 "neither",
		"docker run --rm":               "neither",
		"docker --warp 9 pull rocket":   "--warp",
		"https://hub.docker.com/r/acme": "https://",
		"docker pull":                   "neither",
		"ghcr.io/":                      "",
		"ghcr.io/acme/rocket@sha256:1":  "",
		"../etc":                        "",
		digest[7:]:                      "",
		strings.Repeat("a", 4096):       "too long",
		"a\x00b":                        "",
	} {
		got, err := Parse(text)
		assert.ErrorIs(t, err, ErrInvalid, "Parse(%.100q) = %+v", text, got)
		assert.ErrorContains(t, err, want, "Parse(%.100q) = %+v", text, got)
	}
}

func FuzzParse(f *testing.F) {
	for _, s := range []string{"rocket", "docker pull a.b/c:d@" + digest, "[::1]:1/x", "A/b"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		image, err := Parse(text)
		if err != nil {
			return
		}
		again, err := Parse(image.Registry + "/" + image.Repository)
		require.NoError(t, err, "second parse of %+v, from %q", image, text)
		assert.Equal(t, image.Registry, again.Registry, "registry of %q after a second parse", text)
		assert.Equal(t, image.Repository, again.Repository, "repository of %q after a second parse", text)
	})
}
