package life

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

var (
	seeds       = flag.Int("seeds", 1, "number of sequences")
	steps       = flag.Int("steps", 10, "steps in each sequence")
	onlySeed    = flag.Int("seed", 0, "run only the sequence with this seed")
	onlyKinds   = flag.String("kinds", "", "choose only from these kinds of steps: NAME,...")
	play        = flag.String("play", "", "run these steps instead of random ones: NAME:SEED,...")
	waitTimeout = flag.Duration("patience", harness.Patience, "how long nodes may differ from the model")
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// kind is a kind of step.
type kind struct {
	name   string
	weight int // how often it is chosen, relative to the others

	// run returns false, and changes nothing, if the step has nothing to work on, such as an undo before any import.
	run func(*world) bool
}

var kinds = []kind{
	{"download", 4, (*world).download},
	{"pull", 3, (*world).pull},
	{"telemetry", 3, (*world).telemetry},

	{"import-log", 3, func(w *world) bool { return w.importNew(accessLog) }},
	{"import-json", 3, func(w *world) bool { return w.importNew(jsonLines) }},
	{"import-csv", 3, func(w *world) bool { return w.importNew(csvTable) }},
	{"import-again", 5, (*world).importAgain},
	{"import-grown", 8, (*world).importGrown},
	{"import-elsewhere", 6, (*world).importElsewhere},
	{"import-overlapping", 3, (*world).importOverlapping},
	{"import-changed", 4, (*world).importChanged},
	{"import-killed", 3, (*world).importKilled},
	{"export", 4, (*world).export},
	{"import-export", 6, (*world).importExport},

	{"undo", 8, (*world).undo},
	{"delete-undo", 5, (*world).deleteUndo},
	{"exclude", 4, (*world).exclude},
	{"exclude-addresses", 1, (*world).excludeAddresses},
	{"delete-exclusion", 4, (*world).deleteExclusion},
	{"erase", 3, (*world).erase},

	{"create", 2, (*world).create},
	{"rename", 2, (*world).rename},
	{"rename-owner", 2, (*world).renameOwner},
	{"transfer", 5, (*world).transfer},
	{"delete", 2, (*world).delete},
	{"create-again", 10, (*world).createAgain},
	{"delete-and-apply", 2, (*world).deleteAndApply},
	{"recreate-owner", 1, (*world).recreateOwner},

	{"kill", 3, (*world).kill},
	{"join", 5, (*world).join},
	{"leave", 4, (*world).leave},
	{"expire", 2, (*world).expire},

	{"backup", 3, (*world).backUp},
	{"backup-catalog", 1, (*world).backUpCatalog},
	{"backup-behind", 3, (*world).backUpBehind},
	{"archive", 2, func(w *world) bool { return w.archive(false) }},
	{"archive-forever", 1, func(w *world) bool { return w.archive(true) }},
	{"move", 1, (*world).move},
	{"apply-then-restore", 2, (*world).applyThenRestore},
	{"restore", 3, func(w *world) bool { return w.restore(w.backups) }},
	{"restore-replace", 3, func(w *world) bool { return w.restoreReplace(w.backups) }},
	{"restore-after-decisions", 2, (*world).restoreAfterDecisions},
	{"restore-statistics", 2, func(w *world) bool { return w.restoreStatistics(w.backups) }},
	{"restore-archive", 4, func(w *world) bool { return w.restore(w.archives) }},
	{"restore-archive-replace", 3, func(w *world) bool { return w.restoreReplace(w.archives) }},
	{"restore-archive-statistics", 3, func(w *world) bool { return w.restoreStatistics(w.archives) }},
}

// faults are the kinds of steps in which an operator or a disk does one thing wrong. Each makes sure that the events have a
// second copy, causes the fault, and follows the advice of the problem, if the nodes need help.
var faults = []kind{
	{"mistype-retention", 1, (*world).mistypeRetention},
	{"mistype-archive-retention", 1, (*world).mistypeArchiveRetention},
	{"forget-retention", 1, (*world).forgetRetention},
	{"old-copy", 3, (*world).putOldCopyBack},
	{"damage-month", 3, (*world).damageMonthFile},
	{"damage-database", 2, (*world).damageDatabase},
	{"damage-archive", 3, (*world).damageArchive},
	{"damage-sealed", 1, (*world).damageSealedFile},
}

var allKinds = slices.Concat(kinds, faults)

// stepsForAllKinds is the size of a run in which each kind must occur.
const stepsForAllKinds = 800

func TestFiguresStayTrue(t *testing.T) {
	if *play != "" {
		replay(t, *play)
		return
	}

	first, last := 1, *seeds
	if *onlySeed != 0 {
		first, last = *onlySeed, *onlySeed
	}
	selected := selectedKinds(t)

	var ran sync.Map // names of kinds
	t.Run("seed", func(t *testing.T) {
		for seed := first; seed <= last; seed++ {
			t.Run(strconv.Itoa(seed), func(t *testing.T) {
				t.Parallel()
				runSequence(t, seed, selected, &ran)
			})
		}
	})

	total := *steps * (last - first + 1)
	if t.Failed() || total < stepsForAllKinds {
		return
	}
	for _, k := range selected {
		if _, ok := ran.Load(k.name); !ok {
			t.Errorf("the step %s never ran; raise its weight, or the weights of the steps that it needs", k.name)
		}
	}
}

// runSequence runs the steps of a seed, and adds their kinds to ran.
func runSequence(t *testing.T, seed int, selected []kind, ran *sync.Map) {
	var weighted []kind
	for _, k := range selected {
		weighted = append(weighted, slices.Repeat([]kind{k}, k.weight)...)
	}

	w := newWorld(t)
	random := rand.New(rand.NewPCG(uint64(seed), 0))
	for attempt := 0; len(w.played) < *steps; attempt++ {
		if attempt > *steps*1000 {
			t.Fatal("none of the selected steps is possible; add others to KINDS")
		}

		k := weighted[random.IntN(len(weighted))]
		possible := w.step(k, random.Uint64N(1000))
		if possible {
			ran.Store(k.name, true)
		}
	}
	w.finish()
}

// replay runs a list of steps, as a failed sequence prints it.
func replay(t *testing.T, list string) {
	w := newWorld(t)
	for step := range strings.SplitSeq(list, ",") {
		name, number, _ := strings.Cut(step, ":")
		var seed uint64
		if _, err := fmt.Sscan(number, &seed); err != nil {
			t.Fatalf("step %q has no seed; write it as %s:1", step, name)
		}

		possible := w.step(kindNamed(t, name), seed)
		if !possible {
			t.Logf("skipped %s, which has nothing to work on", step)
		}
	}
	w.finish()
}

func selectedKinds(t *testing.T) (selected []kind) {
	if *onlyKinds == "" && isShortRun() {
		return kinds // a fault takes many restarts
	}
	if *onlyKinds == "" {
		return allKinds
	}

	for name := range strings.SplitSeq(*onlyKinds, ",") {
		selected = append(selected, kindNamed(t, name))
	}
	return selected
}

// isShortRun reports whether no flag chooses the sequences, as in `make test-integration`.
func isShortRun() bool {
	isChosen := false
	flag.Visit(func(f *flag.Flag) { isChosen = isChosen || slices.Contains([]string{"seed", "seeds", "steps"}, f.Name) })
	return !isChosen
}

func kindNamed(t *testing.T, name string) kind {
	var names []string
	for _, k := range allKinds {
		if k.name == name {
			return k
		}
		names = append(names, k.name)
	}
	t.Fatalf("unknown step %q; use one of %s", name, strings.Join(names, ", "))
	return kind{}
}
