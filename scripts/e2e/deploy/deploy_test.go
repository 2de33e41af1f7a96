// Package deploy runs the nodes of the Compose file and the Helm chart with their settings, as
// processes on separate hosts.
package deploy

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.MainInSandbox(m)) }

var packages = filepath.Join(harness.Root(), "scripts", "package")

// container is a node with its environment. Its volumes are /data and /key.
type container struct {
	name    string
	host    *harness.Host
	env     map[string]string
	data    string
	process *harness.Process
}

// start starts the node. key is the directory to use for the volume /key.
func (c *container) start(t *testing.T, key string) {
	t.Helper()
	env := []string{"TALLYGATE_DATA_DIR=" + c.data}
	for name, value := range c.env {
		if file, ok := strings.CutPrefix(value, "/key/"); ok {
			value = filepath.Join(key, file)
		}
		env = append(env, name+"="+value)
	}
	c.process = c.host.Start(t, c.name, env, harness.Binary(), "run")
}

func (c *container) command(args ...string) (string, error) {
	return c.host.Try([]string{"TALLYGATE_DATA_DIR=" + c.data}, append([]string{harness.Binary()}, args...)...)
}

func (c *container) awaitReady(t *testing.T) {
	t.Helper()
	harness.WaitFor(t, c.name+" to be ready", func() error {
		_, err := c.command("status", "--ready")
		return err
	})
}

// awaitThreeNodes waits until the node reports three alive members.
func (c *container) awaitThreeNodes(t *testing.T) {
	t.Helper()
	harness.WaitFor(t, c.name+" to report three nodes", func() error {
		out, err := c.command("members")
		if err == nil && strings.Count(out, " alive ") != 3 {
			err = errors.New(out)
		}
		return err
	})
}

// startCompose starts the nodes of the Compose file, the one without TALLYGATE_JOIN first. key is the
// directory of their common volume.
func startCompose(t *testing.T) (nodes []*container, key string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(packages, "compose.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Services map[string]struct{ Environment map[string]string }
	}
	if err := yaml.Unmarshal(text, &file); err != nil {
		t.Fatal(err)
	}
	names := map[string]string{}
	for name := range file.Services {
		names[name] = fmt.Sprintf("10.77.0.%d", 10+len(names))
	}
	network, key := harness.NewNetwork(t, names), t.TempDir()
	for name, service := range file.Services {
		nodes = append(nodes, &container{name: name, host: network.Host(name, names[name]), env: service.Environment, data: t.TempDir()})
	}
	slices.SortFunc(nodes, func(a, b *container) int { return strings.Compare(a.env["TALLYGATE_JOIN"], b.env["TALLYGATE_JOIN"]) })
	for i, c := range nodes {
		c.start(t, key)
		if i == 0 {
			c.awaitReady(t) // it creates the key
		}
	}
	nodes[0].awaitThreeNodes(t)
	return nodes, key
}

func TestComposeNodesReturnWithoutTheirVolumes(t *testing.T) {
	harness.Long(t, "waits for three nodes to be declared dead")
	nodes, key := startCompose(t)
	for i, c := range nodes {
		other := nodes[(i+1)%len(nodes)]
		harness.WaitFor(t, "three voters", func() error {
			out, err := other.command("members")
			if err == nil && strings.Count(out, " leader ")+strings.Count(out, " voter ") != 3 {
				err = errors.New(out)
			}
			return err
		})
		c.process.Stop()
		c.data = t.TempDir()
		c.start(t, key)
		c.awaitReady(t)
		other.awaitThreeNodes(t)
	}
}

// renderChart returns the nodes in the chart's stateful set.
func renderChart(t *testing.T, args ...string) []*container {
	t.Helper()
	helm, err := harness.LookPath("helm")
	if err != nil {
		t.Fatal(err)
	}
	var set struct {
		Kind string
		Spec struct {
			Replicas int
			Template struct {
				Spec struct {
					Containers []struct {
						Env []struct {
							Name, Value string
							ValueFrom   struct {
								FieldRef map[string]string `yaml:"fieldRef"`
							} `yaml:"valueFrom"`
						}
					}
				}
			}
		}
	}
	documents := yaml.NewDecoder(strings.NewReader(harness.Command(t, helm, append([]string{"template", "gate", filepath.Join(packages, "chart")}, args...)...)))
	for set.Kind != "StatefulSet" {
		if err := documents.Decode(&set); err != nil {
			t.Fatal(err)
		}
	}
	nodes := make([]*container, set.Spec.Replicas)
	for i := range nodes {
		c := &container{name: fmt.Sprintf("gate-%d", i), env: map[string]string{}}
		for _, v := range set.Spec.Template.Spec.Containers[0].Env {
			if v.ValueFrom.FieldRef["fieldPath"] == "metadata.name" {
				v.Value = c.name
			}
			c.env[v.Name] = v.Value
		}
		nodes[i] = c
	}
	return nodes
}

// This follows the steps in the chart's NOTES.txt.
func TestChartScalesFromOneNodeToThree(t *testing.T) {
	harness.Needs(t, "helm")
	network := harness.NewNetwork(t, map[string]string{"gate-nodes": "10.77.0.10"})
	first := renderChart(t)[0]
	first.host, first.data = network.Host(first.name, "10.77.0.10"), t.TempDir()
	first.start(t, "")
	first.awaitReady(t)
	key, err := first.command("key", "show")
	if err != nil {
		t.Fatal(err)
	}
	secret := t.TempDir()
	if err := os.WriteFile(filepath.Join(secret, "cluster.key"), []byte(key), 0o440); err != nil { // as Kubernetes mounts it
		t.Fatal(err)
	}

	nodes := renderChart(t, "--set", "replicas=3,clusterKeySecret=key")
	for i, c := range nodes[1:] {
		c.host, c.data = network.Host(c.name, fmt.Sprintf("10.77.0.%d", 11+i)), t.TempDir()
		c.start(t, secret)
		c.awaitReady(t)
	}
	// Restart the first node with the settings of the others.
	first.process.Stop()
	first.env = nodes[0].env
	first.start(t, secret)
	first.awaitReady(t)
	first.awaitThreeNodes(t)
}

func TestChartRequiresAKeyForSeveralNodes(t *testing.T) {
	harness.Needs(t, "helm")
	helm, err := harness.LookPath("helm")
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command(helm, "template", "gate", filepath.Join(packages, "chart"), "--set", "replicas=3").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "clusterKeySecret") {
		t.Errorf("got %v, %s, want an error with clusterKeySecret", err, out)
	}
}
