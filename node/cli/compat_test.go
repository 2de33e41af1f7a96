package cli

import (
	"strconv"
	"testing"

	"github.com/alecthomas/kong"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/node/internal/compat"
)

func TestCommandLineInterfacesAreCompatible(t *testing.T) {
	parser, err := kong.New(&grammar{}, kong.Name("tallygate"), kong.DefaultEnvars("TALLYGATE"), kong.Vars{"data": dataDir()})
	require.NoError(t, err)
	var lines []string
	add := func(kind, command, name string, v *kong.Value) {
		lines = append(lines, kind+" "+command+" "+name)
		for value := range v.EnumMap() {
			if value != "" {
				lines = append(lines, "value "+command+" "+name+" "+value)
			}
		}
	}
	var walk func(n *kong.Node, command string)
	walk = func(n *kong.Node, command string) {
		lines = append(lines, "command "+command)
		for _, alias := range n.Aliases {
			lines = append(lines, "alias "+command+" "+alias)
		}
		for i, argument := range n.Positional {
			add("argument", command, strconv.Itoa(i+1), argument)
		}
		for _, f := range n.Flags {
			add("flag", command, "--"+f.Name, f.Value)
			if f.Short != 0 {
				lines = append(lines, "flag "+command+" -"+string(f.Short))
			}
			for _, alias := range f.Aliases {
				lines = append(lines, "flag "+command+" --"+alias)
			}
			for _, name := range f.Envs {
				lines = append(lines, "environment "+command+" "+name)
			}
			if command == "tallygate run" {
				lines = append(lines, "configuration "+f.Name)
			}
		}
		for _, child := range n.Children {
			walk(child, command+" "+child.Name)
		}
	}
	walk(parser.Model.Node, parser.Model.Name)
	compat.Keep(t, lines)
}
