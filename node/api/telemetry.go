package api

import (
	"context"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// TelemetryBody has the settings for events and update checks. Absent ones stay as they are.
type TelemetryBody struct {
	InstallationID *string  `json:"installation_id,omitempty" doc:"Event packages and update checks: the variable that identifies an installation. Only a pseudonym of it is stored. Empty: none. Absent: unchanged"`
	Variables      []string `json:"variables,omitzero" nullable:"true" required:"false" doc:"Event packages and update checks: the only variables to record, apart from version, platform and page. Absent or null: unchanged"`
	AllVariables   bool     `json:"all_variables,omitempty" doc:"true removes variables, even if the request has them, so that events are recorded with all of theirs"`
	PublicPage     *bool    `json:"public_page,omitempty" doc:"Publish a page that tells users what is collected. Absent: unchanged"`
	OptOut         *string  `json:"opt_out,omitempty" doc:"How users turn telemetry off, for that page. Absent: unchanged"`
}

// Telemetry is what a package records of events and update checks.
type Telemetry struct {
	InstallationID string   `json:"installation_id,omitempty" doc:"The variable that identifies an installation"`
	Variables      []string `json:"variables,omitzero" nullable:"false" required:"false" doc:"The only variables that are recorded, apart from version, platform and page. Absent: not declared"`
	PublicPage     bool     `json:"public_page,omitempty" doc:"A page at /collected-data/ID on the gateway's address tells users what is collected"`
	OptOut         string   `json:"opt_out,omitempty" doc:"How users turn telemetry off, for that page"`
}

func showTelemetry(t catalog.Telemetry) Telemetry {
	out := Telemetry{InstallationID: t.InstallationID, PublicPage: t.PublicPage, OptOut: t.OptOut}
	if t.Declared {
		out.Variables = append([]string{}, t.Variables...)
	}
	return out
}

// VariablesReport lists the variables that programs send.
type VariablesReport struct {
	Period
	report.Variables
}

// ValuesQuery has the parameters of the report on one variable.
type ValuesQuery struct {
	TopQuery
	Per report.Unit `query:"per" enum:"event,installation,source" default:"event" doc:"Count each event, update check or download, or the last value of each installation or source"`
}

// ValuesReport describes the values of a variable.
type ValuesReport struct {
	Period
	report.Values
	Counted string `json:"counted,omitempty" doc:"For one event or file package, what carries its variables: events, update_checks or downloads"`
}

func (a *API) telemetryReports() {
	const variables = "List the variables of events and update checks, or of one file package's downloads, and which of them look like personal data"
	mountReport(a, "variables", "getReportVariables", variables, func(ctx context.Context, _ *ReportQuery, q report.Query) (VariablesReport, error) {
		found, err := a.opts.Reports.Variables(ctx, q)
		return VariablesReport{Period: periodOf(q), Variables: found}, err
	})

	const values = "Describe a variable of events and update checks, or of one file package's downloads: its most frequent values and, for numbers, sum, median, 95th percentile and distribution"
	mountReport(a, "values", "getReportValues", values, func(ctx context.Context, in *ValuesQuery, q report.Query) (ValuesReport, error) {
		found, err := report.ValuesWithShares(ctx, a.opts.Reports, q, in.By, in.Per, in.Share, in.Limit)
		counted := report.VariablesCountedIn(a.opts.Catalog.View().Package(q.PackageID))
		return ValuesReport{Period: periodOf(q), Values: found, Counted: counted}, err
	})
}
