package join

import (
	"errors"
	"fmt"
	"io"

	"go.yaml.in/yaml/v3"

	"github.com/tallygate/tallygate/cluster/lib/shell"
)

// script is one compound command, so that a shell runs no part of a truncated copy. The plan is a quoted here-document, so the
// shell expands nothing in it, and the key doesn't appear in the process list. YAML indents multi-line values, so no value can end
// the here-document.
const script = `#!/bin/sh
{
# Joins this server to a Tallygate cluster. Run it with sudo sh.
# It contains the cluster key: keep it secret, and delete it afterwards.
# It writes config.yaml and cluster.key in /etc/tallygate, and starts the service. It deletes no data.
version=%s

if ! command -v tallygate >/dev/null; then
	echo "Tallygate is not installed. Install the package of $version, don't start it, and run this script again." >&2
	exit 1
fi
if ! tallygate join --help >/dev/null 2>&1; then
	echo "Tallygate $(tallygate version) is too old. Install the package of $version, and run this script again." >&2
	exit 1
fi

tallygate join <<'END_OF_PLAN'
%sEND_OF_PLAN
}
`

// WriteScript writes the script that carries out the plan.
func (p *Plan) WriteScript(w io.Writer) error {
	plan, err := yaml.Marshal(p)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(w, script, shell.Quote(p.Version), plan)
	return err
}

// ReadPlan reads the plan that a script passes to the program.
func ReadPlan(r io.Reader) (*Plan, error) {
	const remedy = "run `tallygate add-node` on a member, and run its script here"

	var p Plan
	if err := yaml.NewDecoder(r).Decode(&p); err != nil {
		return nil, fmt.Errorf("read the script's settings: %w; %s", err, remedy)
	}
	if p.Name == "" || !p.Address.IsValid() || len(p.Seeds) == 0 {
		return nil, errors.New("the script's settings are incomplete; " + remedy)
	}
	return &p, nil
}
