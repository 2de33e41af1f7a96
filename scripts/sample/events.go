package sample

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
)

const (
	installations = 300
	eventsPerDay  = 90    // on a working day at the year's end
	flakyVersion  = "1.8" // fails more often than the others
)

// installation is a copy of the project's program, which reports each of its runs.
type installation struct {
	*machine
	id, runner   string
	nodes        int
	upgradeDelay int // days
}

func newInstallations(r *rand.Rand) (list []installation) {
	for _, m := range newMachines(r, installations) {
		list = append(list, installation{
			machine:      m,
			id:           fmt.Sprintf("%016x", r.Uint64()),
			runner:       pickByRank(r, []string{"docker", "local", "kubernetes"}),
			nodes:        1 + int(4*r.ExpFloat64()),
			upgradeDelay: upgradeDelay(r),
		})
	}
	return list
}

// writeEvents writes what the installations report, as JSON lines.
func (y Year) writeEvents(w io.Writer) error {
	r := rand.New(rand.NewPCG(3, 0))
	all := newInstallations(r)

	encoder := json.NewEncoder(w)
	for at, age := range y.times(r, eventsPerDay) {
		i := pickEarly(r, all)
		if !i.network.isActive(age) {
			continue
		}

		version := latestAt(age + i.upgradeDelay)
		event := map[string]any{
			"$time": at, "$package": y.Events, "$domain": y.Domain, "$remote_address": i.address, "$user_agent": goProgram,

			"instance": i.id, "version": version, "os": i.system.goos, "arch": i.system.goarch, "runner": i.runner, "nodes": i.nodes,
			"status": pickStatus(r, version), "seconds": math.Round(20+300*r.ExpFloat64()) / 10,
		}
		if err := encoder.Encode(event); err != nil {
			return err
		}
	}
	return nil
}

// pickStatus draws the result of a run.
func pickStatus(r *rand.Rand, version string) string {
	failures := 0.04
	if version == flakyVersion {
		failures = 0.23
	}

	if r.Float64() < failures {
		return "failed"
	}
	return "success"
}
