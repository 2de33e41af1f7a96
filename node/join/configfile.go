package join

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Paths of the Debian package.
const (
	configPath    = "/etc/tallygate/config.yaml"
	keyPath       = "/etc/tallygate/cluster.key"
	variablesPath = "/etc/default/tallygate"
	stateDir      = "/var/lib/tallygate"
)

// configFile edits a config.yaml, and keeps its comments.
type configFile struct {
	document yaml.Node
	root     *yaml.Node

	changed  bool
	replaced []string // names of the settings that had another value
}

func parseConfig(text []byte) (*configFile, error) {
	f := &configFile{}
	if err := yaml.Unmarshal(text, &f.document); err != nil {
		return nil, err
	}
	if len(f.document.Content) == 0 || f.document.Content[0].Tag == "!!null" {
		f.document = yaml.Node{Kind: yaml.DocumentNode, Content: []*yaml.Node{{Kind: yaml.MappingNode}}}
	}

	f.root = f.document.Content[0]
	if f.root.Kind != yaml.MappingNode {
		return nil, errors.New("expected settings such as `region: eu`")
	}
	return f, nil
}

// apply sets the settings that a plan specifies, and removes the settings that must keep their defaults.
func (f *configFile) apply(p *Plan) {
	f.set("name", p.Name)
	f.set("region", p.Region)
	f.set("advertise", p.Address.String())
	f.set("join", strings.Join(p.Seeds, ","))
	f.set("cluster-key-file", keyPath)
	if p.NoAnalytics {
		f.set("analytics", "false")
	}

	for _, name := range slices.Sorted(maps.Keys(p.Settings)) {
		f.set(name, p.Settings[name])
	}
	for _, name := range slices.Sorted(maps.Keys(p.Files)) {
		if f.get(name) == "" {
			f.set(name, p.Files[name])
		}
	}
	for _, name := range p.Defaults {
		f.set(name, "")
	}
}

// index returns the position of a setting's key in the mapping, or -1.
func (f *configFile) index(name string) int {
	for i := 0; i < len(f.root.Content); i += 2 {
		if f.root.Content[i].Value == name {
			return i
		}
	}
	return -1
}

// get returns the value of a setting, with commas between the elements of a list, or "".
func (f *configFile) get(name string) string {
	i := f.index(name)
	if i < 0 {
		return ""
	}

	value := f.root.Content[i+1]
	var list []string
	if value.Decode(&list) == nil {
		return strings.Join(list, ",")
	}
	return value.Value
}

// set changes a setting. An empty value removes it.
func (f *configFile) set(name, value string) {
	if f.get(name) == value {
		return
	}
	f.changed = true

	scalar := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: value}
	i := f.index(name)
	if i < 0 {
		f.root.Content = append(f.root.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: name}, scalar)
		return
	}

	f.replaced = append(f.replaced, name)
	if value == "" {
		f.root.Content = slices.Delete(f.root.Content, i, i+2)
		return
	}
	f.root.Content[i+1] = scalar
}

func (f *configFile) encode() ([]byte, error) { return yaml.Marshal(&f.document) }
