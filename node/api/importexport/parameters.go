package importexport

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tallygate/tallygate/cluster/lib/syntax"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
)

// documentedParameters returns the names of the query parameters in [Document], by the pattern of their operation.
var documentedParameters = sync.OnceValue(func() map[string][]string {
	names := map[string][]string{}
	collect := func(_ *huma.OpenAPI, op *huma.Operation) {
		pattern := op.Method + " " + op.Path
		for _, p := range op.Parameters {
			if p.In == "query" {
				names[pattern] = append(names[pattern], p.Name)
			}
		}
	}

	Document(&huma.OpenAPI{
		Components:     &huma.Components{Schemas: huma.NewMapRegistry("#/components/schemas/", huma.DefaultSchemaNamer)},
		OnAddOperation: []huma.AddOpFunc{collect},
	})
	return names
})

// booleans lists the parameters that are ignored if their value is neither true nor false. The parameter for a dry run isn't
// listed, because an invalid value there must make the request fail.
var booleans = []string{"counted", "bots", groupParam, lowConfidenceParam, progressParam, wire.AllParam}

// withCheckedParameters returns an operation that gets only its documented parameters, with booleans spelled true or false.
// Other parameters get a warning, even if they look misspelled, because clients that were written for Scarf must keep working.
func withCheckedParameters(serve operation) operation {
	return func(w http.ResponseWriter, r *http.Request) error {
		isKnown := identityOf(r.Context()).Known() // a missing token is reported first
		isStrict := isKnown && api.IsStrict(r)

		query, malformed := url.ParseQuery(r.URL.RawQuery)
		documented := documentedParameters()[r.Pattern]

		if isKnown {
			if err := checkDryRun(r, documented); err != nil {
				return err
			}
		}

		unknown := removeUnknown(query, documented)
		if isStrict && len(unknown) > 0 {
			remedy := "it has none"
			if len(documented) > 0 {
				remedy = syntax.DidYouMean(unknown[0], documented)
			}
			return invalidParameter(strconv.Quote(unknown[0]) + " is not a parameter of this operation; " + remedy)
		}
		api.WarnIgnored(w.Header(), "parameters", unknown)

		var faults []string
		if malformed != nil {
			faults = append(faults, "each parameter must be percent-encoded, with %25 for % and %3B for ;")
		}
		for _, name := range respellBooleans(query) {
			faults = append(faults, name+" must be true or false")
		}
		for _, fault := range faults {
			if isStrict {
				return invalidParameter(fault)
			}
			api.AddWarning(w.Header(), "ignored a parameter: "+fault)
		}

		r = r.Clone(r.Context())
		r.URL.RawQuery = query.Encode()
		return serve(w, r)
	}
}

// checkDryRun returns an error if a request asks for a dry run that its operation doesn't have, or that can't be read. The
// operation itself can't tell, because it doesn't get unknown or malformed parameters.
func checkDryRun(r *http.Request, documented []string) error {
	switch {
	case r.Method == http.MethodGet || r.Method == http.MethodHead:
		return nil
	case !slices.Contains(documented, wire.DryRunParam):
		return api.RefuseDryRun(r)
	}

	if _, err := api.IsDryRun(r.URL.RawQuery); err != nil {
		return invalidParameter(err.Error())
	}
	return nil
}

// removeUnknown removes the parameters that aren't documented, and returns their names.
func removeUnknown(query url.Values, documented []string) (unknown []string) {
	hasDryRun := slices.Contains(documented, wire.DryRunParam)
	for _, name := range slices.Sorted(maps.Keys(query)) {
		isKnown := slices.Contains(documented, name) || hasDryRun && api.IsDryRunName(name)
		if !isKnown {
			unknown = append(unknown, name)
			query.Del(name)
		}
	}
	return unknown
}

// respellBooleans rewrites boolean parameters such as True and 0 as true and false, so that they accept the same spellings as in
// reports. It removes the booleans that it can't parse, and returns their names.
func respellBooleans(query url.Values) (unreadable []string) {
	for _, name := range booleans {
		if !query.Has(name) {
			continue
		}

		if value, err := strconv.ParseBool(query.Get(name)); err == nil {
			query.Set(name, strconv.FormatBool(value))
		} else {
			unreadable = append(unreadable, name)
			query.Del(name)
		}
	}
	return unreadable
}
