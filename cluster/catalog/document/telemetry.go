package document

import (
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/syntax"
)

// telemetry reads the keys that define what a package records from events and update checks.
func (e entry) telemetry(k *Package) {
	change := &k.TelemetryChange
	e.recordedVariables(change)

	change.PublicPage = e.flagOrDefault(catalog.KindPackage, "public_page", statedOfPackages)
	if !e.omits("opt_out") {
		e.mark("opt_out", "opt_out")
		change.OptOut = new(e.Text("opt_out"))
	}

	change.AllVariables = isTrue(e.Bool("all_variables"))
	if change.AllVariables && change.Variables != nil {
		e.Report("all_variables", "all_variables and variables can't be used together", "remove one of them")
	}
}

// telemetryOfRoute reads installation_id and variables from the route of an update check, as settings of the route's package. It
// rejects these keys on other routes.
func (e entry) telemetryOfRoute(k *Package, r catalog.Route) {
	if r.Kind == catalog.CheckRoute {
		e.field = ""
		e.recordedVariables(&k.TelemetryChange)
		return
	}

	for _, key := range []string{"installation_id", "variables"} {
		if e.Has(key) {
			e.reject(key, key+" applies to all events or update checks of a package", "move it to the package")
		}
	}
}

// recordedVariables reads the keys installation_id and variables into change. It reports a conflict if an update check has
// already set other values.
func (e entry) recordedVariables(change *catalog.TelemetryChange) {
	reportConflict := func(key string) {
		e.Report(key, "an update check of this package has another value for "+key, "set it only once, for the package")
	}

	if !e.omits("installation_id") {
		e.mark("installation_id", "installation_id")
		name := e.Text("installation_id")
		if change.InstallationID != nil && *change.InstallationID != name {
			reportConflict("installation_id")
		}
		change.InstallationID = &name
	}

	n := e.Get("variables")
	if n != nil {
		if syntax.IsNull(n) {
			e.Report("variables", "variables has no value", "list the names, use [] for none, or use all_variables: true")
		}
		e.mark("variables", "variables")
		names := e.texts("variables", "variables")
		if change.Variables != nil && !slices.Equal(change.Variables, names) {
			reportConflict("variables")
		}
		change.Variables = names
	}
}

func (ks *keys) telemetry(t catalog.Telemetry) {
	ks.text("installation_id", t.InstallationID)
	ks.texts("variables", t.Variables)
	if t.Declared && len(t.Variables) == 0 {
		ks.set("variables", word("[]"))
	}
	ks.flag("public_page", t.PublicPage)
	ks.text("opt_out", t.OptOut)
}
