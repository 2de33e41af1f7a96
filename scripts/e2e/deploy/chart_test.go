package deploy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

var chart = filepath.Join(packages, "chart")

// noCluster is the API server of commands that need none.
const noCluster = "http://127.0.0.1:1"

// helm runs Helm with a values file, against the API server at a URL. An error includes its output.
func helm(t *testing.T, server, values string, args ...string) (string, error) {
	t.Helper()
	harness.Needs(t, "helm")
	program, err := harness.LookPath("helm")
	require.NoError(t, err)

	dir := t.TempDir()
	kubeconfig := fmt.Sprintf(`{current-context: test, contexts: [{name: test, context: {cluster: test, namespace: downloads}}],
		clusters: [{name: test, cluster: {server: %q}}]}`, server)
	for name, text := range map[string]string{"kubeconfig": "---\n" + kubeconfig, "values.yaml": values} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}

	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, append(args, "--kubeconfig", "kubeconfig", "--values", "values.yaml")...)
	var stderr strings.Builder
	cmd.Dir, cmd.Stderr = dir, &stderr
	cmd.Env = []string{"HOME=" + dir} // Helm's variables could name another cluster
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("helm: %w: %s", err, &stderr)
	}
	return string(out), nil
}

// object has the fields of the stateful set and the services that the tests read.
type object struct {
	Kind     string
	Metadata struct {
		Name        string
		Annotations map[string]any
	}
	Spec struct {
		Replicas int
		Template struct{ Spec pod }
		Ports    []struct {
			Name       string
			Port       int
			TargetPort string `yaml:"targetPort"`
		}
	}
}

type pod struct {
	ServiceAccountName string                  `yaml:"serviceAccountName"`
	ImagePullSecrets   []struct{ Name string } `yaml:"imagePullSecrets"`
	NodeSelector       map[string]any          `yaml:"nodeSelector"`
	Tolerations        []struct{ Key string }
	Containers         []struct {
		Lifecycle map[string]any
		Image     string
		Env       []struct {
			Name, Value string
			ValueFrom   struct {
				FieldRef map[string]string `yaml:"fieldRef"`
			} `yaml:"valueFrom"`
		}
		Ports []struct {
			Name          string
			ContainerPort int `yaml:"containerPort"`
		}
		VolumeMounts []struct {
			Name      string
			MountPath string `yaml:"mountPath"`
			ReadOnly  bool   `yaml:"readOnly"`
		} `yaml:"volumeMounts"`
	}
	Volumes []struct {
		Name   string
		Secret struct {
			SecretName  string `yaml:"secretName"`
			DefaultMode int    `yaml:"defaultMode"`
		}
	}
}

// manifest is the rendered chart.
type manifest struct {
	set, service, nodesService object
}

// render renders the chart for the release gate.
func render(t *testing.T, values string, args ...string) manifest {
	t.Helper()
	out, err := helm(t, noCluster, values, append([]string{"template", "gate", chart}, args...)...)
	require.NoError(t, err)

	var r manifest
	for documents := yaml.NewDecoder(strings.NewReader(out)); ; {
		var o object
		switch err := documents.Decode(&o); {
		case errors.Is(err, io.EOF):
			return r
		case err != nil:
			t.Fatal(err)
		case o.Kind == "StatefulSet":
			r.set = o
		case o.Kind == "Service" && o.Metadata.Name == "gate":
			r.service = o
		case o.Kind == "Service":
			r.nodesService = o
		}
	}
}

// nodes returns the nodes of the stateful set.
func (r manifest) nodes(t *testing.T) []*container {
	t.Helper()
	nodes := make([]*container, r.set.Spec.Replicas)
	for i := range nodes {
		c := &container{name: fmt.Sprintf("gate-%d", i), env: map[string]string{}}
		for _, v := range r.set.Spec.Template.Spec.Containers[0].Env {
			if _, ok := c.env[v.Name]; ok {
				t.Errorf("%s is listed twice, which server-side apply refuses", v.Name)
			}
			if v.ValueFrom.FieldRef["fieldPath"] == "metadata.name" {
				v.Value = c.name
			}
			c.env[v.Name] = v.Value
		}
		nodes[i] = c
	}
	return nodes
}

func TestChartPassesSettingsAsTheNodeReadsThem(t *testing.T) {
	for _, tt := range []struct{ values, set, variable, want string }{
		{values: "settings: {trusted-proxies: [cloudflare]}", variable: "TRUSTED_PROXIES", want: "cloudflare"},
		{values: "settings: {trusted-proxies: [10.0.0.0/8, null, 'fd00::/8']}", variable: "TRUSTED_PROXIES", want: "10.0.0.0/8,fd00::/8"},
		{values: "settings: {trusted-proxies: '10.0.0.0/8,cloudflare'}", variable: "TRUSTED_PROXIES", want: "10.0.0.0/8,cloudflare"},
		{values: "settings: {trusted-proxies: []}", variable: "TRUSTED_PROXIES", want: ""},
		{set: "settings.trusted-proxies={10.0.0.0/8,cloudflare}", variable: "TRUSTED_PROXIES", want: "10.0.0.0/8,cloudflare"},
		{values: "settings: {spool-max-bytes: 5000000000}", variable: "SPOOL_MAX_BYTES", want: "5000000000"},
		{set: "settings.spool-max-bytes=5000000000", variable: "SPOOL_MAX_BYTES", want: "5000000000"},
		{values: "settings: {archive-retention: 0}", variable: "ARCHIVE_RETENTION", want: "0"},
		{values: "settings: {archive-retention: 90d}", variable: "ARCHIVE_RETENTION", want: "90d"},
		{values: "settings: {retention: null}", variable: "RETENTION", want: "unset"},
		{values: "settings: {analytics: off}", variable: "ANALYTICS", want: "false"},
		{values: "settings: {acme-directory: [off]}", variable: "ACME_DIRECTORY", want: "off"},
		{values: "settings: {DNS_LISTEN: off}", variable: "DNS_LISTEN", want: "off"},
		{values: `settings: {smtp-from: '"A, B" <a@example.org>'}`, variable: "SMTP_FROM", want: `"A, B" <a@example.org>`},
		{values: "region: 20261229", variable: "REGION", want: "20261229"},
		{values: "settings: {region: eu}", variable: "REGION", want: "eu"},
		{values: "{serviceMonitor: true, settings: {admin-listen: ':9090'}}", variable: "ADMIN_LISTEN", want: ":9090"},
		{values: "clusterKeySecret: key", variable: "JOIN", want: "gate-nodes"},
		{values: "{clusterKeySecret: key, settings: {gossip-listen: ':7000'}}", variable: "JOIN", want: "gate-nodes:7000"},
	} {
		got, ok := render(t, tt.values, "--set", tt.set).nodes(t)[0].env["TALLYGATE_"+tt.variable]
		if !ok {
			got = "unset"
		}
		if got != tt.want {
			t.Errorf("%s%s: %s is %q, want %q", tt.values, tt.set, tt.variable, got, tt.want)
		}
	}
}

// The flags come from the binary, so that the chart can't miss a new one.
func TestChartKnowsWhichFlagsTakeOff(t *testing.T) {
	want := map[string]string{}
	values := "settings:\n"
	for _, help := range regexp.MustCompile(`(?m)^  --(\[no-\])?`).Split(harness.Command(t, harness.Binary(), "run", "--help"), -1)[1:] {
		name, _, takesValue := strings.Cut(strings.Fields(help)[0], "=")
		variable := "TALLYGATE_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
		switch {
		case !takesValue:
			want[variable] = "false"
		case regexp.MustCompile(`\|off\b|\soff:|\sor\s+off\b`).MatchString(help):
			want[variable] = "off"
		default:
			continue
		}
		values += "  " + name + ": off\n"
	}
	require.Equal(t, "off", want["TALLYGATE_ACME_DIRECTORY"], "TALLYGATE_ACME_DIRECTORY among the flags read from the help: %v", want)
	require.Equal(t, "false", want["TALLYGATE_ANALYTICS"], "TALLYGATE_ANALYTICS among the flags read from the help: %v", want)

	env := render(t, values).nodes(t)[0].env
	for variable, value := range want {
		if env[variable] != value {
			t.Errorf("%s is %q, want %q", variable, env[variable], value)
		}
	}
}

func TestChartKeepsNumbersInTagsAndAnnotations(t *testing.T) {
	r := render(t, "{image: {repository: gate, tag: 20261229}, service: {annotations: {id: 123456789, internal: true}}}")
	if got := r.set.Spec.Template.Spec.Containers[0].Image; got != "gate:20261229" {
		t.Errorf("the image is %s", got)
	}
	got := r.service.Metadata.Annotations
	assert.Equal(t, "123456789", got["id"], "the annotation id must be a string")
	assert.Equal(t, "true", got["internal"], "the annotation internal must be a string")
}

func TestChartPortsFollowTheListeners(t *testing.T) {
	for setting, want := range map[string]string{
		"":                                "[{http 80 http}]",
		"gateway-tls-listen: off":         "[{http 80 http}]",
		"gateway-tls-listen: 'off'":       "[{http 80 http}]",
		"gateway-tls-listen: auto":        "[{http 80 http}]",
		"gateway-tls-listen: ':8443'":     "[{http 80 http} {https 443 8443}]",
		"gateway-tls-listen: '[::]:8443'": "[{http 80 http} {https 443 8443}]",
		"gateway-tls-listen: ':$PORT'":    "[{http 80 http} {https 443 443}]",
	} {
		if got := fmt.Sprint(render(t, "settings: {"+setting+"}").service.Spec.Ports); got != want {
			t.Errorf("%s: the service has %s, want %s", setting, got, want)
		}
	}

	r := render(t, "settings: {gateway-listen: ':1', admin-listen: '127.0.0.1:2', gossip-listen: ':3', cluster-listen: ':4', nats-listen: ':5'}")
	if got := fmt.Sprint(r.set.Spec.Template.Spec.Containers[0].Ports); got != "[{http 1} {admin 2} {gossip 3} {gossip-udp 3} {cluster 4} {events 5}]" {
		t.Errorf("the container has %s", got)
	}
	if got := fmt.Sprint(r.nodesService.Spec.Ports); got != "[{gossip 3 } {cluster 4 } {events 5 } {admin 2 }]" {
		t.Errorf("the nodes' service has %s", got)
	}
}

func TestChartMountsSecretsAndTakesAServiceAccount(t *testing.T) {
	spec := render(t, "{serviceAccountName: archive, clusterKeySecret: key, mountedSecrets: [bucket, tls.example.org, key, bucket]}").set.Spec.Template.Spec
	assert.Equal(t, "archive", spec.ServiceAccountName, "ServiceAccountName")

	var got []string
	for _, mount := range spec.Containers[0].VolumeMounts {
		for _, v := range spec.Volumes {
			if v.Name == mount.Name && mount.ReadOnly && !strings.Contains(v.Name, ".") {
				got = append(got, fmt.Sprintf("%s %s %o", v.Secret.SecretName, mount.MountPath, v.Secret.DefaultMode))
			}
		}
	}
	want := []string{"key /key 400", "bucket /secrets/bucket 440", "tls.example.org /secrets/tls.example.org 440", "key /secrets/key 440"}
	if !slices.Equal(got, want) {
		t.Errorf("read-only mounts (secret, path, mode): got %q, want %q", got, want)
	}
}

// Kubernetes expands $(NAME) only if that variable is listed earlier.
func TestChartSettingsCanUseThePodsName(t *testing.T) {
	env := render(t, "settings: {archive-url: 's3://bucket/$(TALLYGATE_NAME)'}").set.Spec.Template.Spec.Containers[0].Env
	assert.Equal(t, "TALLYGATE_NAME", env[0].Name, "name of the first variable in %v", env)
	assert.Equal(t, "s3://bucket/$(TALLYGATE_NAME)", env[len(env)-1].Value, "value of the last variable in %v", env)
}

func TestChartPlacesItsPods(t *testing.T) {
	spec := render(t, "{imagePullSecrets: [{name: one}, two], nodeSelector: {spot: true}, tolerations: [{key: edge}]}").set.Spec.Template.Spec
	got := fmt.Sprintf("%v %q %v", spec.ImagePullSecrets, spec.NodeSelector["spot"], spec.Tolerations)
	if want := `[{one} {two}] "true" [{edge}]`; got != want {
		t.Errorf("the pod's imagePullSecrets, nodeSelector.spot and tolerations: got %s, want %s", got, want)
	}
}

func TestChartDelaysTheStopWhereKubernetesCan(t *testing.T) {
	for version, want := range map[string]bool{"1.29.9": false, "v1.30.0-eks-036c24b": true, "1.34.1": true} {
		node := render(t, "", "--kube-version", version).set.Spec.Template.Spec.Containers[0]
		if got := node.Lifecycle["preStop"] != nil; got != want {
			t.Errorf("%s: got the hooks %v", version, node.Lifecycle)
		}
	}
}

// With --reuse-values, Helm doesn't add the defaults of a newer chart.
func TestChartNeedsNoNewValues(t *testing.T) {
	spec := render(t, "{mountedSecrets: null, serviceAccountName: null, podManagementPolicy: null, imagePullSecrets: null, nodeSelector: null, tolerations: null}").set.Spec.Template.Spec
	assert.Len(t, spec.Volumes, 1, "Volumes")
	assert.Empty(t, spec.ServiceAccountName, "ServiceAccountName")
}

func TestChartRefusesWrongValues(t *testing.T) {
	for values, want := range map[string]string{
		"replicas: 3":                          "need clusterKeySecret",
		"podManagementPolicy: parallel":        "must be Parallel, OrderedReady or empty",
		"settings: {gateway-tls-listen: 8443}": "settings.gateway-tls-listen",
		"settings: {gateway-listen: off}":      "settings.gateway-listen",
		"settings: {dns-regions: {eu: DE}}":    "not a mapping",
	} {
		_, err := helm(t, noCluster, values, "template", "gate", chart)
		assert.ErrorContains(t, err, want, values)
	}
}

// startAPIServer starts a stand-in for Kubernetes that answers what a dry run asks, and returns its URL. It has
// the stateful set of the release gate with a policy, unless that is empty.
func startAPIServer(t *testing.T, policy string) string {
	const resource = `{"name": %q, "kind": %q, "namespaced": true, "verbs": ["get", "list"]}`
	const group = `{"name": %q, "versions": [{"groupVersion": "%[1]s/v1", "version": "v1"}]}`
	answers := map[string]string{
		"/version":        `{"major": "1", "minor": "34", "gitVersion": "v1.34.0"}`,
		"/api":            `{"versions": ["v1"]}`,
		"/apis":           fmt.Sprintf(`{"groups": [%s, %s]}`, fmt.Sprintf(group, "apps"), fmt.Sprintf(group, "policy")),
		"/api/v1":         fmt.Sprintf(`{"groupVersion": "v1", "resources": [`+resource+`]}`, "services", "Service"),
		"/apis/apps/v1":   fmt.Sprintf(`{"groupVersion": "apps/v1", "resources": [`+resource+`]}`, "statefulsets", "StatefulSet"),
		"/apis/policy/v1": fmt.Sprintf(`{"groupVersion": "policy/v1", "resources": [`+resource+`]}`, "poddisruptionbudgets", "PodDisruptionBudget"),
	}
	if policy != "" {
		answers["/apis/apps/v1/namespaces/downloads/statefulsets/gate"] = fmt.Sprintf(`{"apiVersion": "apps/v1", "kind": "StatefulSet",
			"metadata": {"name": "gate", "namespace": "downloads"}, "spec": {"podManagementPolicy": %q}}`, policy)
	}

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer, ok := answers[r.URL.Path]
		if !ok {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, answer)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestChartKeepsThePolicyOfAnInstalledRelease(t *testing.T) {
	const remedy = "kubectl -n downloads delete statefulset gate --cascade=orphan"
	for _, tt := range []struct{ installed, value, want string }{
		{"", "", "Parallel"},
		{"", "OrderedReady", "OrderedReady"},
		{"OrderedReady", "", "OrderedReady"},
		{"Parallel", "", "Parallel"},
		{"Parallel", "Parallel", "Parallel"},
		{"OrderedReady", "Parallel", "refused"},
	} {
		out, err := helm(t, startAPIServer(t, tt.installed), fmt.Sprintf("podManagementPolicy: %q", tt.value),
			"install", "gate", chart, "--dry-run=server", "--disable-openapi-validation", "--take-ownership")
		switch {
		case tt.want == "refused":
			assert.ErrorContains(t, err, remedy, "%+v", tt)
		case err != nil:
			t.Errorf("%+v: %v", tt, err)
		case !strings.Contains(out, "\n  podManagementPolicy: "+tt.want+"\n"):
			t.Errorf("%+v: got another policy:\n%s", tt, out)
		case strings.Contains(out, remedy) != (tt.want == "OrderedReady"):
			t.Errorf("%+v: the notes should have the remedy only for pods that start in order:\n%s", tt, out)
		}
	}
}
