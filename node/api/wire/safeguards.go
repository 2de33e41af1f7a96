package wire

import "github.com/tallygate/tallygate/cluster/safeguard"

// Safeguards is the response to GET /v1/safeguards.
type Safeguards struct {
	Safeguards []safeguard.Summary `json:"safeguards"`
	Paused     bool                `json:"paused,omitempty" doc:"Whether the cluster is a restored copy that was not resumed"`
}

// Resumed is the response to POST /v1/safeguards/resume.
type Resumed struct {
	Resumed []safeguard.Kind `json:"resumed"`
	Copy    bool             `json:"copy,omitempty" doc:"Whether messages, the export and an archive of --archive-url were resumed too"`
}
