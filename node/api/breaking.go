package api

import (
	"net/http"
	"net/url"
	"strconv"

	"github.com/tallygate/tallygate/analytics/effects"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// ForceParam is the query parameter with which a change is made although it breaks downloads.
const ForceParam = "force"

// CodeBreakingChange is the code of the error for a change that needs [ForceParam]. Its field errors name what would break.
const CodeBreakingChange = "breaking-change"

// maxBreaking is how many effects of each kind a refusal lists.
const maxBreaking = 20

// IsForced reports whether a query has [ForceParam]. An empty value, as scripts send it for an unset variable, means false.
func IsForced(query url.Values) (bool, error) {
	if query.Get(ForceParam) == "" {
		return false, nil
	}

	force, err := strconv.ParseBool(query.Get(ForceParam))
	if err != nil {
		return false, invalidParameter(ForceParam, ForceParam+" must be true or false")
	}
	return force, nil
}

// BreakingChange returns the response to a change that is refused because it would break downloads.
func BreakingChange(refused *effects.BreakingChange) *Error {
	breaking := refused.Effects.Limit(maxBreaking)
	return &Error{
		Status: http.StatusUnprocessableEntity, Code: CodeBreakingChange, Title: "the change would break downloads",
		Message: breaking[0].Text + ". Nothing was changed; to make the change anyway, send " + ForceParam + "=true",
		Errors: slicesx.Map(breaking, func(e effects.Effect) FieldError {
			return FieldError{Code: CodeBreakingChange, Message: e.Text, Digest: e.Digest()}
		}),
	}
}
